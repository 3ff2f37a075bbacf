openapi: 3.1.0
info:
  title: registry HTTP API
  version: "1"
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  description: |
    The HTTP API of a registry agent. It answers as Consul 1.9.8 does, one namespace, ACLs off.
    A path parameter at the end of a path may contain slashes. Bodies are JSON whatever their Content-Type says; names in
    them are matched in any case, unknown ones are refused. Errors are plain text. HEAD is answered 405, OPTIONS 200 with
    an Allow header, on every path. docs/http-api.md tells what holds for all requests.
    A name, value or parameter that exceeds a limit listed there is rejected with 400.
servers:
  - url: http://127.0.0.1:8500
tags:
  - name: catalog
    description: What the cluster knows of nodes and services
  - name: health
    description: Checks, and the instances of a service with theirs
  - name: kv
    description: Keys and values
  - name: agent
    description: The agent that is asked, its services and its checks
  - name: status
    description: Who the servers are
  - name: operator
    description: The servers' own group, and autopilot
  - name: acl
    description: Tokens, and what they may do; 401 while access control is off
  - name: absent
    description: What clients of Consul may ask and a registry does not have
paths:
  /v1/catalog/register:
    put:
      operationId: catalogRegister
      tags: [catalog]
      summary: Register a node, an instance and checks in one step
      parameters:
        - $ref: '#/components/parameters/pretty'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/CatalogRegistration'
      responses:
        '200':
          description: Done
          content:
            application/json:
              schema:
                type: boolean
        '503':
          $ref: '#/components/responses/Overloaded'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
        '413':
          $ref: '#/components/responses/TooLarge'
  /v1/catalog/deregister:
    put:
      operationId: catalogDeregister
      tags: [catalog]
      summary: Remove a node, an instance or a check
      parameters:
        - $ref: '#/components/parameters/pretty'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/CatalogDeregistration'
      responses:
        '200':
          description: Done
          content:
            application/json:
              schema:
                type: boolean
        '503':
          $ref: '#/components/responses/Overloaded'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
        '413':
          $ref: '#/components/responses/TooLarge'
  /v1/catalog/datacenters:
    get:
      operationId: catalogDatacenters
      tags: [catalog]
      summary: Names of the datacenters, the agent's own first, then the nearest
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items: {type: string}
  /v1/catalog/nodes:
    get:
      operationId: catalogNodes
      tags: [catalog]
      summary: All nodes
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/node_meta'
        - $ref: '#/components/parameters/near'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/Node'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/catalog/services:
    get:
      operationId: catalogServices
      tags: [catalog]
      summary: Names of services with the tags of their instances
      parameters:
        - $ref: '#/components/parameters/filter'
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/node_meta'
        - $ref: '#/components/parameters/cached'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                type: object
                additionalProperties:
                  type: array
                  items: {type: string}
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/catalog/service/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: catalogService
      tags: [catalog]
      summary: Instances of a service
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/tag'
        - $ref: '#/components/parameters/node_meta'
        - $ref: '#/components/parameters/near'
        - $ref: '#/components/parameters/cached'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/CatalogService'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/catalog/connect/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: catalogConnect
      tags: [absent]
      summary: Instances that speak to a mesh, of which there are none
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/CatalogService'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/catalog/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: catalogNode
      tags: [catalog]
      summary: A node and its services by id
      description: |
        An unknown node is `null`. A node may be named by its UUID.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                oneOf:
                  - type: 'null'
                  - $ref: '#/components/schemas/NodeServices'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/catalog/node-services/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: catalogNodeServices
      tags: [catalog]
      summary: A node and a list of its services
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/NodeServiceList'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/catalog/gateway-services/{gateway}:
    parameters:
      - $ref: '#/components/parameters/gateway'
    get:
      operationId: catalogGatewayServices
      tags: [absent]
      summary: Services of a gateway, of which there are none
      parameters:
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/dc'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: 'null'
  /v1/internal/ui/indexes:
    get:
      operationId: uiIndexes
      tags: [catalog]
      summary: When the parts of the state changed last; not in Consul
      description: A page that shows several of them waits for this one answer, and then reads what has changed.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: object
                properties:
                  Catalog: {type: integer, format: uint64, description: 'Nodes, services, checks and their history'}
                  Keys: {type: integer, format: uint64}
                  Sessions: {type: integer, format: uint64}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/internal/ui/nodes:
    get:
      operationId: uiNodes
      tags: [catalog]
      summary: All nodes with all that is on them
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/UiNode'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/internal/ui/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: uiNode
      tags: [catalog]
      summary: A node with all that is on it
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/UiNode'
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          $ref: '#/components/responses/Unknown'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/internal/ui/services:
    get:
      operationId: uiServices
      tags: [catalog]
      summary: All services, one line each
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/UiService'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/health/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: healthNode
      tags: [health]
      summary: Checks of a node
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/HealthCheck'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/health/checks/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: healthChecks
      tags: [health]
      summary: Checks of a service
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/node_meta'
        - $ref: '#/components/parameters/near'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/HealthCheck'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/health/state/{state}:
    parameters:
      - $ref: '#/components/parameters/state'
    get:
      operationId: healthState
      tags: [health]
      summary: Checks in a state
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/node_meta'
        - $ref: '#/components/parameters/near'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/HealthCheck'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/health/summary:
    get:
      operationId: healthSummary
      tags: [health]
      summary: Whether all is well, and what is not, the worst first
      description: |
        Not in Consul. The judgement that the web page, `registry status` and the metrics show. It is made of what the token may see,
        and answered at once, also without a leader: then with the last known state.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
        - {name: service, in: query, description: Name of a service that is reported even if it is well, schema: {type: string}}
      responses:
        '200':
          description: The judgement
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/HealthSummary'
        '403':
          $ref: '#/components/responses/AclForbidden'
  /v1/health/history:
    get:
      operationId: healthHistory
      tags: [health]
      summary: Changes of health on all nodes, newest first
      description: |
        Not in Consul. The last 100 changes of each check and the last 20,000 of all: checks that got another status, instances
        that were registered or deregistered, nodes whose agent failed or returned.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - {name: service, in: query, description: Name of a service, schema: {type: string}}
        - {name: node, in: query, description: Name of a node, schema: {type: string}}
        - {name: check, in: query, description: ID of a check, schema: {type: string}}
        - {name: limit, in: query, description: The most changes to return, schema: {type: integer, minimum: 1, default: 100}}
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/HealthChange'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/health/service/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: healthService
      tags: [health]
      summary: Instances of a service with their node and checks
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/tag'
        - $ref: '#/components/parameters/node_meta'
        - $ref: '#/components/parameters/passing'
        - name: passing-index
          in: query
          allowEmptyValue: true
          description: Adds PassingIndex to each entry. Not in Consul
          schema: {type: string}
        - $ref: '#/components/parameters/near'
        - $ref: '#/components/parameters/cached'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
            X-Consul-Effective-Consistency:
              $ref: '#/components/headers/X-Consul-Effective-Consistency'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ServiceEntry'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/health/connect/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: healthConnect
      tags: [absent]
      summary: Instances that speak to a mesh, of which there are none
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ServiceEntry'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/health/ingress/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: healthIngress
      tags: [absent]
      summary: Gateways into a mesh, of which there are none
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ServiceEntry'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/kv/{key}:
    parameters:
      - $ref: '#/components/parameters/key'
    get:
      operationId: kvGet
      tags: [kv]
      summary: Read a key, or all below a prefix
      description: |
        With `keys` the names below the prefix, with `raw` the bare value as text/plain.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/recurse'
        - name: locked
          in: query
          allowEmptyValue: true
          description: With `recurse` only the keys that a session holds. Not in Consul
          schema: {type: string}
        - $ref: '#/components/parameters/keys'
        - $ref: '#/components/parameters/separator'
        - $ref: '#/components/parameters/raw'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                oneOf:
                  - type: array
                    items:
                      $ref: '#/components/schemas/KvPair'
                  - type: array
                    items: {type: string}
        '404':
          $ref: '#/components/responses/NoKey'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: kvPut
      tags: [kv]
      summary: Write a key
      description: |
        `false` when the CAS or the lock failed.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/flags'
        - $ref: '#/components/parameters/cas'
        - $ref: '#/components/parameters/acquire'
        - $ref: '#/components/parameters/release'
        - $ref: '#/components/parameters/pretty'
      requestBody:
        content:
          application/octet-stream:
            schema: {}
      responses:
        '200':
          description: Done
          content:
            application/json:
              schema:
                type: boolean
        '503':
          $ref: '#/components/responses/Overloaded'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
        '413':
          $ref: '#/components/responses/TooLarge'
    delete:
      operationId: kvDelete
      tags: [kv]
      summary: Delete a key, or all below a prefix
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/recurse'
        - $ref: '#/components/parameters/cas'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Done
          content:
            application/json:
              schema:
                type: boolean
        '503':
          $ref: '#/components/responses/Overloaded'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/self:
    get:
      operationId: agentSelf
      tags: [agent]
      summary: The agent, its configuration and figures
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Self'
  /v1/agent/version:
    get:
      operationId: agentVersion
      tags: [agent]
      summary: The version whose behaviour is served
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Version'
  /v1/agent/members:
    get:
      operationId: agentMembers
      tags: [agent]
      summary: Members of the gossip cluster
      parameters:
        - $ref: '#/components/parameters/filter'
        - $ref: '#/components/parameters/wan'
        - $ref: '#/components/parameters/segment'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/Member'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/join/{address}:
    parameters:
      - $ref: '#/components/parameters/address'
    put:
      operationId: agentJoin
      tags: [agent]
      summary: Join a cluster through the agent at an address
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/force-leave/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    put:
      operationId: agentForceLeave
      tags: [agent]
      summary: Declare a failed member left
      parameters:
        - $ref: '#/components/parameters/prune'
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/leave:
    put:
      operationId: agentLeave
      tags: [agent]
      summary: Leave the cluster, then end
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/reload:
    put:
      operationId: agentReload
      tags: [agent]
      summary: Read the configuration again
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/maintenance:
    put:
      operationId: agentMaintenance
      tags: [agent]
      summary: Put the node into maintenance, or back
      parameters:
        - $ref: '#/components/parameters/enable'
        - $ref: '#/components/parameters/reason'
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/monitor:
    get:
      operationId: agentMonitor
      tags: [agent]
      summary: The agent's log as it is written
      description: |
        Has no end. Lines that the client does not take in time are dropped, and counted in a line in their place.
      parameters:
        - name: loglevel
          in: query
          description: trace, debug, info, warn or err, in any case; may be below the agent's own
          schema: {type: string, default: info}
        - name: logjson
          in: query
          description: Each line is a JSON object
          schema: {type: string}
          allowEmptyValue: true
      responses:
        '200':
          description: Lines
          content:
            text/plain:
              schema: {type: string}
        '400':
          $ref: '#/components/responses/BadRequest'
  /v1/agent/metrics:
    get:
      operationId: agentMetrics
      tags: [agent]
      summary: What the agent counts and measures (docs/metrics.md)
      parameters:
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Metrics'
            text/plain:
              schema:
                description: Prometheus' text format, for `format=prometheus`
                type: string
        '415':
          $ref: '#/components/responses/NoPrometheus'
  /v1/agent/host:
    get:
      operationId: agentHost
      tags: [agent]
      summary: Facts of the machine
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Host'
  /v1/agent/services:
    get:
      operationId: agentServices
      tags: [agent]
      summary: Services of this agent by id
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: object
                additionalProperties:
                  $ref: '#/components/schemas/AgentService'
        '400':
          $ref: '#/components/responses/BadRequest'
  /v1/agent/service/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    get:
      operationId: agentService
      tags: [agent]
      summary: One service of this agent
      description: |
        With the hash of the definition that the client knows, the answer waits until it is another.
      parameters:
        - $ref: '#/components/parameters/hash'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-ContentHash:
              description: Changes with the definition
              schema: {type: string}
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AgentService'
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          $ref: '#/components/responses/Unknown'
  /v1/agent/service/register:
    put:
      operationId: agentServiceRegister
      tags: [agent]
      summary: Register a service with its checks
      parameters:
        - $ref: '#/components/parameters/replace_existing_checks'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/ServiceDefinition'
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
        '413':
          $ref: '#/components/responses/TooLarge'
  /v1/agent/service/deregister/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    put:
      operationId: agentServiceDeregister
      tags: [agent]
      summary: Remove a service and its checks
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          $ref: '#/components/responses/Unknown'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/service/maintenance/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    put:
      operationId: agentServiceMaintenance
      tags: [agent]
      summary: Put a service into maintenance, or back
      parameters:
        - $ref: '#/components/parameters/enable'
        - $ref: '#/components/parameters/reason'
      responses:
        '200':
          description: Done
        '404':
          $ref: '#/components/responses/Unknown'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/health/service/id/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    get:
      operationId: agentHealthById
      tags: [agent]
      summary: How one service of this agent fares
      parameters:
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Passing
          headers:
            X-Consul-Reason:
              description: The status word, or why there is none
              schema: {type: string}
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ServiceHealth'
            text/plain:
              schema: {type: string}
        '429':
          description: Warning
          headers:
            X-Consul-Reason:
              description: The status word, or why there is none
              schema: {type: string}
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ServiceHealth'
            text/plain:
              schema: {type: string}
        '503':
          description: Critical, or in maintenance
          headers:
            X-Consul-Reason:
              description: The status word, or why there is none
              schema: {type: string}
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ServiceHealth'
            text/plain:
              schema: {type: string}
        '404':
          description: No such service
          headers:
            X-Consul-Reason:
              description: The status word, or why there is none
              schema: {type: string}
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ServiceHealth'
            text/plain:
              schema: {type: string}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/health/service/name/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: agentHealthByName
      tags: [agent]
      summary: How the instances of a service on this agent fare
      parameters:
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Passing
          headers:
            X-Consul-Reason:
              description: The status word, or why there is none
              schema: {type: string}
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ServiceHealth'
            text/plain:
              schema: {type: string}
        '429':
          description: Warning
          headers:
            X-Consul-Reason:
              description: The status word, or why there is none
              schema: {type: string}
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ServiceHealth'
            text/plain:
              schema: {type: string}
        '503':
          description: Critical, or in maintenance
          headers:
            X-Consul-Reason:
              description: The status word, or why there is none
              schema: {type: string}
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ServiceHealth'
            text/plain:
              schema: {type: string}
        '404':
          description: No such service
          headers:
            X-Consul-Reason:
              description: The status word, or why there is none
              schema: {type: string}
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ServiceHealth'
            text/plain:
              schema: {type: string}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/checks:
    get:
      operationId: agentChecks
      tags: [agent]
      summary: Checks of this agent by id
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: object
                additionalProperties:
                  $ref: '#/components/schemas/HealthCheck'
        '400':
          $ref: '#/components/responses/BadRequest'
  /v1/agent/check/register:
    put:
      operationId: agentCheckRegister
      tags: [agent]
      summary: Register a check
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/CheckDefinition'
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          $ref: '#/components/responses/Unknown'
        '500':
          $ref: '#/components/responses/Refused'
        '413':
          $ref: '#/components/responses/TooLarge'
  /v1/agent/check/deregister/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    put:
      operationId: agentCheckDeregister
      tags: [agent]
      summary: Remove a check
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          $ref: '#/components/responses/Unknown'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/check/run/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    put:
      operationId: agentCheckRun
      tags: [agent]
      summary: Run a check now
      description: |
        Not in Consul. The next run is an interval after this one. Checks without an interval (TTL, alias) are refused.
      responses:
        '200':
          description: Begun; the result comes when the check has ended
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          $ref: '#/components/responses/Unknown'
  /v1/agent/check/pass/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    put:
      operationId: agentCheckPass
      tags: [agent]
      summary: Report a TTL check as passing
      parameters:
        - $ref: '#/components/parameters/note'
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/check/warn/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    put:
      operationId: agentCheckWarn
      tags: [agent]
      summary: Report a TTL check as in warning
      parameters:
        - $ref: '#/components/parameters/note'
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/check/fail/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    put:
      operationId: agentCheckFail
      tags: [agent]
      summary: Report a TTL check as critical
      parameters:
        - $ref: '#/components/parameters/note'
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/check/update/{id}:
    parameters:
      - $ref: '#/components/parameters/id'
    put:
      operationId: agentCheckUpdate
      tags: [agent]
      summary: Report the state and output of a TTL check
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/CheckUpdate'
      responses:
        '200':
          description: Done
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
        '413':
          $ref: '#/components/responses/TooLarge'
  /v1/query:
    get:
      operationId: queryList
      tags: [query]
      summary: List all prepared queries
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/PreparedQuery'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    post:
      operationId: queryCreate
      tags: [query]
      summary: Create a prepared query
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PreparedQuery'
      responses:
        '200':
          description: Its id
          content:
            application/json:
              schema:
                type: object
                properties:
                  ID: {type: string}
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/query/{query}:
    parameters:
      - name: query
        in: path
        required: true
        description: Id of a prepared query
        schema: {type: string}
    get:
      operationId: queryGet
      tags: [query]
      summary: Read a prepared query
      description: |
        A list of one. Names are not taken here.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/PreparedQuery'
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          description: No such query
          content:
            text/plain:
              schema: {type: string}
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: queryUpdate
      tags: [query]
      summary: Replace a prepared query
      parameters:
        - $ref: '#/components/parameters/dc'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PreparedQuery'
      responses:
        '200': {description: Replaced}
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    delete:
      operationId: queryDelete
      tags: [query]
      summary: Delete a prepared query
      parameters:
        - $ref: '#/components/parameters/dc'
      responses:
        '200': {description: Deleted}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/query/{query}/execute:
    parameters:
      - name: query
        in: path
        required: true
        description: Id or name of a prepared query, or a name that a template takes
        schema: {type: string}
    get:
      operationId: queryExecute
      tags: [query]
      summary: Run a prepared query
      description: |
        Instances without a critical check, in random order. Never held.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - name: limit
          in: query
          description: Most instances in the answer; 0 for all
          schema: {type: integer}
        - name: near
          in: query
          description: |
            Name of the node whose instances come first; `_agent` for the agent's own, `_ip` for the one
            with the address of whoever asks
          schema: {type: string}
        - name: connect
          in: query
          description: With `true` nothing is found, there being no mesh
          schema: {type: boolean}
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PreparedQueryResult'
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          description: No such query
          content:
            text/plain:
              schema: {type: string}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/query/{query}/explain:
    parameters:
      - name: query
        in: path
        required: true
        description: Id or name of a prepared query, or a name that a template takes
        schema: {type: string}
    get:
      operationId: queryExplain
      tags: [query]
      summary: Show the query that would be run
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: object
                properties:
                  Query:
                    $ref: '#/components/schemas/PreparedQuery'
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          description: No such query
          content:
            text/plain:
              schema: {type: string}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/session/create:
    put:
      operationId: sessionCreate
      tags: [session]
      summary: Begin a session
      description: |
        Without a node it is bound to the agent's own; an ID that is sent is ignored.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/SessionRequest'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: object
                properties:
                  ID: {type: string}
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/session/destroy/{session}:
    parameters:
      - name: session
        in: path
        required: true
        schema: {type: string}
    put:
      operationId: sessionDestroy
      tags: [session]
      summary: End a session
      description: |
        True for an unknown one too.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: boolean
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/session/info/{session}:
    parameters:
      - name: session
        in: path
        required: true
        schema: {type: string}
    get:
      operationId: sessionInfo
      tags: [session]
      summary: Read a session
      description: |
        A list of one or none.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/Session'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/session/list:
    get:
      operationId: sessionList
      tags: [session]
      summary: List all sessions
      description: |
        In the order of their ids.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/Session'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/session/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: sessionNode
      tags: [session]
      summary: List the sessions of a node
      description: |
        An unknown node has none.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/Session'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/session/renew/{session}:
    parameters:
      - name: session
        in: path
        required: true
        schema: {type: string}
    put:
      operationId: sessionRenew
      tags: [session]
      summary: Give a session its full time again
      description: |
        A session without a TTL is only read.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/Session'
        '400':
          $ref: '#/components/responses/BadRequest'
        '404':
          description: No session has that id
        '500':
          $ref: '#/components/responses/Refused'
  /v1/txn:
    put:
      operationId: txn
      tags: [txn]
      summary: Do steps all or none
      description: |
        At most `limits.txn_max_ops` steps (128), which may read 1 MB if others write. A transaction whose steps only read is answered as a read: `stale` and
        `consistent` count, the log does not.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/pretty'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: array
              items:
                $ref: '#/components/schemas/TxnOp'
      responses:
        '200':
          description: All steps are done
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/TxnResult'
        '400':
          $ref: '#/components/responses/BadRequest'
        '409':
          description: None is done; the errors say why
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/TxnResult'
        '413':
          $ref: '#/components/responses/TooLarge'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/snapshot:
    get:
      operationId: snapshotSave
      tags: [status]
      summary: Save the whole state
      description: |
        A gzipped archive with a checksum, streamed; writes go on meanwhile. With `stale` any server may answer, also
        without a leader.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/stale'
      responses:
        '200':
          description: The archive
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
            X-Consul-KnownLeader:
              $ref: '#/components/headers/X-Consul-KnownLeader'
            X-Consul-LastContact:
              $ref: '#/components/headers/X-Consul-LastContact'
          content:
            application/x-gzip:
              schema:
                type: string
                format: binary
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: snapshotRestore
      tags: [status]
      summary: Put a saved state in the place of the present one
      description: |
        The archive is verified before anything is replaced, and replaces all at once. Every index moves, none falls.
        An archive of Consul is taken too; the answer then says what was taken and what was left out.
      parameters:
        - $ref: '#/components/parameters/dc'
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema:
              type: string
              format: binary
      responses:
        '200':
          description: Restored; a text only when the archive was one of Consul
          content:
            text/plain:
              schema:
                type: string
        '413':
          $ref: '#/components/responses/TooLarge'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/event/fire/{name}:
    parameters:
      - name: name
        in: path
        required: true
        schema: {type: string}
    put:
      operationId: eventFire
      tags: [event]
      summary: Tell all nodes something
      description: |
        Name and body together have at most 512 bytes. The filters are regular expressions: only nodes
        with such a name, and with such a service and tag, keep the event.
      parameters:
        - $ref: '#/components/parameters/dc'
        - {name: node, in: query, schema: {type: string}}
        - {name: service, in: query, schema: {type: string}}
        - {name: tag, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/pretty'
      requestBody:
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200':
          description: The event as it was fired, its LTime 0
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/UserEvent'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/event/list:
    get:
      operationId: eventList
      tags: [event]
      summary: The last 256 events that this agent has seen, oldest first
      description: |
        The index comes from the last event's id and does not grow; a request with it is held until
        another event is the last.
      parameters:
        - {name: name, in: query, schema: {type: string}}
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          headers:
            X-Consul-Index:
              $ref: '#/components/headers/X-Consul-Index'
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/UserEvent'
        '400':
          $ref: '#/components/responses/BadRequest'
  /v1/status/leader:
    get:
      operationId: statusLeader
      tags: [status]
      summary: RPC address of the leader, empty while there is none
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: string
        '500':
          $ref: '#/components/responses/Refused'
  /v1/status/peers:
    get:
      operationId: statusPeers
      tags: [status]
      summary: RPC addresses of all voters
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items: {type: string}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/operator/raft/configuration:
    get:
      operationId: raftConfiguration
      tags: [operator]
      summary: The servers that keep the catalogue, as the leader knows them
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
        - {name: stale, in: query, description: 'As this agent knows them, without a leader too', schema: {type: string}}
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RaftConfiguration'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/operator/raft/peer:
    delete:
      operationId: raftRemovePeer
      tags: [operator]
      summary: Take the vote of a dead server away
      parameters:
        - $ref: '#/components/parameters/dc'
        - {name: id, in: query, description: Its node ID, schema: {type: string}}
        - {name: address, in: query, description: Its RPC address as IP:port, schema: {type: string}}
      responses:
        '200':
          description: The answer
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/operator/raft/transfer-leader:
    post:
      operationId: raftTransferLeader
      tags: [operator]
      summary: Have another server lead
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
        - {name: id, in: query, description: Node ID of the server that shall lead; else any, schema: {type: string}}
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                {type: object, properties: {Success: {type: boolean}}}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/operator/usage:
    get:
      operationId: operatorUsage
      tags: [operator]
      summary: How many nodes, services and instances the catalogue holds
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: object
                properties:
                  Usage:
                    type: object
                    description: By datacenter
                    additionalProperties:
                      type: object
                      properties:
                        Nodes: {type: integer}
                        Services: {type: integer}
                        ServiceInstances: {type: integer}
                        ConnectServiceInstances: {type: object, description: Always empty}
                        BillableServiceInstances: {type: integer, description: "Without the service consul"}
                  Index: {type: integer}
                  LastContact: {type: integer}
                  KnownLeader: {type: boolean}
        '500':
          $ref: '#/components/responses/Refused'
  /v1/operator/autopilot/configuration:
    get:
      operationId: autopilotConfiguration
      tags: [operator]
      summary: What the servers may do to their own group
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AutopilotConfiguration'
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: autopilotConfigure
      tags: [operator]
      summary: Replace what the servers may do to their own group
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/cas'
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AutopilotConfiguration'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                {type: boolean}
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/operator/autopilot/health:
    get:
      operationId: autopilotHealth
      tags: [operator]
      summary: How the servers are, as the leader sees them
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AutopilotHealth'
        '429':
          description: The same, with a server that is not healthy
        '500':
          $ref: '#/components/responses/Refused'
  /v1/operator/autopilot/state:
    get:
      operationId: autopilotState
      tags: [operator]
      summary: How the servers are, by node ID
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AutopilotState'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/operator/keyring:
    get:
      operationId: keyringList
      tags: [operator]
      summary: The keys that gossip is encrypted with, and on how many members they are
      description: |
        Asks all members that are alive, and waits for them at most 10 s. The WAN pool has the keys of the
        LAN pool, whose servers it consists of.
      parameters:
        - $ref: '#/components/parameters/relayFactor'
        - {name: local-only, in: query, schema: {type: boolean}, description: Asks nobody but this agent}
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/KeyringPool'
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    post:
      operationId: keyringInstall
      tags: [operator]
      summary: Install a key on all members; it opens messages and seals none yet
      parameters:
        - $ref: '#/components/parameters/relayFactor'
      requestBody:
        $ref: '#/components/requestBodies/KeyringKey'
      responses:
        '200': {description: Done on all members}
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: keyringUse
      tags: [operator]
      summary: Make an installed key the primary one, with which members seal
      parameters:
        - $ref: '#/components/parameters/relayFactor'
      requestBody:
        $ref: '#/components/requestBodies/KeyringKey'
      responses:
        '200': {description: Done on all members}
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    delete:
      operationId: keyringRemove
      tags: [operator]
      summary: Take a key that is not the primary one off all members
      parameters:
        - $ref: '#/components/parameters/relayFactor'
      requestBody:
        $ref: '#/components/requestBodies/KeyringKey'
      responses:
        '200': {description: Done on all members}
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/token/{type}:
    parameters:
      - $ref: '#/components/parameters/type'
    put:
      operationId: agentToken
      tags: [acl]
      summary: Set one of the agent's own tokens
      description: |
        Types: default, agent, agent_recovery, replication, config_file_service_registration, dns. It survives a restart.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                Token: {type: string, description: Empty for that of the configuration}
      responses:
        '200':
          description: The answer
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/bootstrap:
    put:
      operationId: aclBootstrap
      tags: [acl]
      summary: Create the first management token
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                BootstrapSecret: {type: string, description: A UUID; by default a random one}
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclToken'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/replication:
    get:
      operationId: aclReplication
      tags: [acl]
      summary: How old the copies of another datacenter's tokens are
      description: |
        `LastSuccess` is when they were last known to be complete, `SecondsAgo` how long ago that was. A leader does not know it
        before it has reached the other datacenter; then `SecondsAgo` is how long it leads. `Conflicts` is what is not copied because of tokens, policies and
        roles that were made here.
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: object
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: acceptAclReplication
      tags: [acl]
      summary: Go on copying from a datacenter that was founded anew or restored
      description: |
        Not in Consul. What the other datacenter no longer has is removed here.
      responses:
        '200':
          description: Always `true`
          content:
            application/json:
              schema:
                type: boolean
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/token/self:
    get:
      operationId: aclTokenSelf
      tags: [acl]
      summary: The token of the request
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclToken'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/tokens:
    get:
      operationId: aclTokens
      tags: [acl]
      summary: List tokens
      description: |
        At most one parameter. Secrets are hidden without `acl = "write"`.
      parameters:
      - name: policy
        in: query
        description: ID of a policy that they have
        schema: {type: string}
      - name: role
        in: query
        description: ID of a role that they have
        schema: {type: string}
      - name: servicename
        in: query
        description: Name of a service identity that they have
        schema: {type: string}
      - name: authmethod
        in: query
        description: No token has one
        schema: {type: string}
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/AclToken'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/token:
    put:
      operationId: aclTokenCreate
      tags: [acl]
      summary: Create a token
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AclToken'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclToken'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/token/{accessor}:
    parameters:
      - name: accessor
        in: path
        required: true
        schema: {type: string}
    get:
      operationId: aclTokenRead
      tags: [acl]
      summary: Read a token
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclToken'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: aclTokenUpdate
      tags: [acl]
      summary: Replace a token
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AclToken'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclToken'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
    delete:
      operationId: aclTokenDelete
      tags: [acl]
      summary: Delete a token
      description: |
        True for an unknown one too.
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: boolean
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/policies:
    get:
      operationId: aclPolicies
      tags: [acl]
      summary: List policies
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/AclPolicy'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/policy:
    put:
      operationId: aclPolicyCreate
      tags: [acl]
      summary: Create a policy
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AclPolicy'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclPolicy'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/policy/{id}:
    parameters:
      - name: id
        in: path
        required: true
        schema: {type: string}
    get:
      operationId: aclPolicyRead
      tags: [acl]
      summary: Read a policy
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclPolicy'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: aclPolicyUpdate
      tags: [acl]
      summary: Replace a policy
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AclPolicy'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclPolicy'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
    delete:
      operationId: aclPolicyDelete
      tags: [acl]
      summary: Delete a policy
      description: |
        True for an unknown one too.
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: boolean
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/policy/name/{name}:
    parameters:
      - name: name
        in: path
        required: true
        schema: {type: string}
    get:
      operationId: aclPolicyByName
      tags: [acl]
      summary: Read a policy by its name
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclPolicy'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/roles:
    get:
      operationId: aclRoles
      tags: [acl]
      summary: List roles
      parameters:
      - name: policy
        in: query
        description: ID of a policy that they have
        schema: {type: string}
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/AclRole'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/role:
    put:
      operationId: aclRoleCreate
      tags: [acl]
      summary: Create a role
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AclRole'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclRole'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/role/{id}:
    parameters:
      - name: id
        in: path
        required: true
        schema: {type: string}
    get:
      operationId: aclRoleRead
      tags: [acl]
      summary: Read a role
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclRole'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: aclRoleUpdate
      tags: [acl]
      summary: Replace a role
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/AclRole'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclRole'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
    delete:
      operationId: aclRoleDelete
      tags: [acl]
      summary: Delete a role
      description: |
        True for an unknown one too.
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: boolean
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/role/name/{name}:
    parameters:
      - name: name
        in: path
        required: true
        schema: {type: string}
    get:
      operationId: aclRoleByName
      tags: [acl]
      summary: Read a role by its name
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclRole'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/token/{accessor}/clone:
    parameters:
      - name: accessor
        in: path
        required: true
        schema: {type: string}
    put:
      operationId: aclTokenClone
      tags: [acl]
      summary: Create a token with the same grants
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                Description: {type: string}
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/AclToken'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/denials:
    get:
      operationId: aclDenials
      tags: [acl]
      summary: What was refused for want of a right, or would be with the default policy deny
      description: |
        Of the leader and of the agent that is asked, since they were started.
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  properties:
                    AccessorID: {type: string}
                    Permission: {type: string}
                    Name: {type: string}
                    Rule: {type: string, description: Would allow it}
                    Count: {type: integer}
                    SecondsAgo: {type: integer}
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
  /v1/acl/auth-methods:
    get:
      operationId: aclAuthMethods
      tags: [acl]
      summary: Auth methods, which there are none of
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/binding-rules:
    get:
      operationId: aclBindingRules
      tags: [acl]
      summary: Binding rules, which there are none of
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/templated-policies:
    get:
      operationId: aclTemplatedPolicies
      tags: [acl]
      summary: The templates of policies, by name
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: object
                additionalProperties:
                  type: object
                  properties:
                    TemplateName: {type: string}
                    Schema: {type: string, description: 'JSON Schema of the variables, empty without'}
                    Template: {type: string, description: Its rules}
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/internal/acl/authorize:
    post:
      operationId: aclAuthorize
      tags: [acl]
      summary: What the token of the request may do
      description: |
        At most 64 rights.
      requestBody:
        content:
          application/json:
            schema:
              type: array
              items:
                $ref: '#/components/schemas/AclRight'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/AclRight'
        '401':
          $ref: '#/components/responses/AclDisabled'
        '403':
          $ref: '#/components/responses/AclForbidden'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/acl/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: aclAbsentGet
      tags: [absent]
      summary: Auth methods, and tokens as before Consul 1.4
      responses:
        '401':
          $ref: '#/components/responses/AclDisabled'
        '404':
          $ref: '#/components/responses/BadRequest'
        '410':
          $ref: '#/components/responses/BadRequest'
    put:
      operationId: aclAbsentPut
      tags: [absent]
      summary: Auth methods, and tokens as before Consul 1.4
      responses:
        '401':
          $ref: '#/components/responses/AclDisabled'
        '404':
          $ref: '#/components/responses/BadRequest'
        '410':
          $ref: '#/components/responses/BadRequest'
    post:
      operationId: aclAbsentPost
      tags: [absent]
      summary: Auth methods, and tokens as before Consul 1.4
      responses:
        '401':
          $ref: '#/components/responses/AclDisabled'
        '404':
          $ref: '#/components/responses/BadRequest'
        '410':
          $ref: '#/components/responses/BadRequest'
    delete:
      operationId: aclAbsentDelete
      tags: [absent]
      summary: Auth methods, and tokens as before Consul 1.4
      responses:
        '401':
          $ref: '#/components/responses/AclDisabled'
        '404':
          $ref: '#/components/responses/BadRequest'
        '410':
          $ref: '#/components/responses/BadRequest'
  /v1/connect/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: connectGet
      tags: [absent]
      summary: A service mesh, which there is none of
      responses:
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: connectPut
      tags: [absent]
      summary: A service mesh, which there is none of
      responses:
        '500':
          $ref: '#/components/responses/Refused'
    post:
      operationId: connectPost
      tags: [absent]
      summary: A service mesh, which there is none of
      responses:
        '500':
          $ref: '#/components/responses/Refused'
    delete:
      operationId: connectDelete
      tags: [absent]
      summary: A service mesh, which there is none of
      responses:
        '500':
          $ref: '#/components/responses/Refused'
  /v1/agent/connect/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: agentConnectGet
      tags: [absent]
      summary: A service mesh, which there is none of
      responses:
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    put:
      operationId: agentConnectPut
      tags: [absent]
      summary: A service mesh, which there is none of
      responses:
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    post:
      operationId: agentConnectPost
      tags: [absent]
      summary: A service mesh, which there is none of
      responses:
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
    delete:
      operationId: agentConnectDelete
      tags: [absent]
      summary: A service mesh, which there is none of
      responses:
        '400':
          $ref: '#/components/responses/BadRequest'
        '500':
          $ref: '#/components/responses/Refused'
  /v1/coordinate/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: coordinateGet
      tags: [absent]
      summary: Refused, since network coordinates are not measured
      responses:
        '401': {description: 'As with `disable_coordinates` in Consul'}
    put:
      operationId: coordinatePut
      tags: [absent]
      summary: Refused, since network coordinates are not measured
      responses:
        '401': {description: 'As with `disable_coordinates` in Consul'}
  /v1/config/{kind}:
    parameters:
      - $ref: '#/components/parameters/kind'
    get:
      operationId: configEntries
      tags: [absent]
      summary: Configuration entries of a kind, of which there are none
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items: {}
        '404':
          $ref: '#/components/responses/Unknown'
  /v1/peerings:
    get:
      operationId: peerings
      tags: [absent]
      summary: Peered clusters, of which there are none
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The answer
          content:
            application/json:
              schema:
                type: array
                items: {}
  /debug/pprof/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: profile
      tags: [absent]
      summary: The stacks of all threads, with `enable_debug`
      responses:
        '200':
          description: Stacks as text
        '401':
          $ref: '#/components/responses/AclDisabled'
components:
  requestBodies:
    KeyringKey:
      required: true
      content:
        application/json:
          schema:
            type: object
            properties:
              Key: {type: string, description: 'Base64 of 16, 24 or 32 bytes'}
  parameters:
    relayFactor:
      name: relay-factor
      in: query
      description: Accepted without effect
      schema: {type: integer, minimum: 0, maximum: 5}
    service:
      name: service
      in: path
      required: true
      description: Name of a service
      schema: {type: string}
    node:
      name: node
      in: path
      required: true
      description: Name of a node
      schema: {type: string}
    key:
      name: key
      in: path
      required: true
      description: A key or a prefix; may be empty where the parameters say so
      schema: {type: string}
    id:
      name: id
      in: path
      required: true
      description: Id of a service or check
      schema: {type: string}
    state:
      name: state
      in: path
      required: true
      description: any, passing, warning or critical
      schema: {type: string}
    address:
      name: address
      in: path
      required: true
      description: host or host:port
      schema: {type: string}
    type:
      name: type
      in: path
      required: true
      description: Which token
      schema: {type: string}
    path:
      name: path
      in: path
      required: true
      description: The rest of the path
      schema: {type: string}
    kind:
      name: kind
      in: path
      required: true
      description: A kind, or kind/name
      schema: {type: string}
    gateway:
      name: gateway
      in: path
      required: true
      description: Name of a gateway
      schema: {type: string}
    dc:
      name: dc
      in: query
      description: The datacenter that answers, by default the agent's own; an unknown one is 500
      schema: {type: string}
    index:
      name: index
      in: query
      description: Hold the answer until its index is above this one
      schema: {type: integer, format: uint64, minimum: 0}
    wait:
      name: wait
      in: query
      description: The longest hold as in 10s or 5m, at most 10m; up to a 16th is added
      schema: {type: string, default: 5m}
    stale:
      name: stale
      in: query
      allowEmptyValue: true
      description: Any server that has caught up with a leader since it started may respond
      schema: {type: string}
    consistent:
      name: consistent
      in: query
      allowEmptyValue: true
      description: The leader proves its leadership first
      schema: {type: string}
    leader:
      name: leader
      in: query
      allowEmptyValue: true
      description: The leader answers, as by default
      schema: {type: string}
    max_stale:
      name: max_stale
      in: query
      description: Any server may answer whose state is at most this old
      schema: {type: string}
    cached:
      name: cached
      in: query
      allowEmptyValue: true
      description: An answer of the agent's cache will do
      schema: {type: string}
    pretty:
      name: pretty
      in: query
      allowEmptyValue: true
      description: Indent the JSON, whatever the value
      schema: {type: string}
    near:
      name: near
      in: query
      description: Name of the node whose rows come first; `_agent` for the agent's own
      schema: {type: string}
    node_meta:
      name: node-meta
      in: query
      description: key:value that the node has to have; may be repeated
      schema: {type: array, items: {type: string}}
    tag:
      name: tag
      in: query
      description: A tag that the instance has to have, in any case; may be repeated
      schema: {type: array, items: {type: string}}
    passing:
      name: passing
      in: query
      allowEmptyValue: true
      description: Only instances whose checks are all passing; may say 1, true, 0, false
      schema: {type: string}
    recurse:
      name: recurse
      in: query
      allowEmptyValue: true
      description: All keys that begin with this one
      schema: {type: string}
    keys:
      name: keys
      in: query
      allowEmptyValue: true
      description: Only names of keys
      schema: {type: string}
    separator:
      name: separator
      in: query
      description: Cut names after the first separator behind the prefix
      schema: {type: string}
    raw:
      name: raw
      in: query
      allowEmptyValue: true
      description: The bare value
      schema: {type: string}
    flags:
      name: flags
      in: query
      description: A number kept beside the value
      schema: {type: integer, format: uint64}
    cas:
      name: cas
      in: query
      description: 'Only if the key''s ModifyIndex is this; 0: only if there is no key'
      schema: {type: integer, format: uint64}
    acquire:
      name: acquire
      in: query
      description: Lock the key for a session
      schema: {type: string}
    release:
      name: release
      in: query
      description: Unlock the key of a session
      schema: {type: string}
    wan:
      name: wan
      in: query
      description: The servers of all datacenters; null on a client agent
      schema: {type: string}
    segment:
      name: segment
      in: query
      description: '_all or none'
      schema: {type: string}
    prune:
      name: prune
      in: query
      allowEmptyValue: true
      description: Forget the member, too
      schema: {type: string}
    enable:
      name: enable
      in: query
      description: true or false
      schema: {type: boolean}
    reason:
      name: reason
      in: query
      description: Why, for people
      schema: {type: string}
    format:
      name: format
      in: query
      description: text, or prometheus for metrics
      schema: {type: string}
    hash:
      name: hash
      in: query
      description: The X-Consul-ContentHash that the client knows
      schema: {type: string}
    note:
      name: note
      in: query
      description: Becomes the output of the check
      schema: {type: string}
    replace_existing_checks:
      name: replace-existing-checks
      in: query
      allowEmptyValue: true
      description: Remove checks of the service that are not in the request
      schema: {type: string}
  headers:
    X-Consul-Index:
      description: Index of the answer; ask again with it to hear of the next change
      schema: {type: integer, format: uint64, minimum: 1}
    X-Consul-KnownLeader:
      description: Whether the answering server knows a leader
      schema: {type: boolean}
    X-Consul-LastContact:
      description: An upper bound for the age of the data in milliseconds
      schema: {type: integer}
    X-Consul-Effective-Consistency:
      description: How the answer was read
      schema: {type: string, enum: [leader, consistent, stale]}
  responses:
    BadRequest:
      description: A parameter or the body is wrong; the text says what
      content:
        text/plain:
          schema: {type: string}
    Refused:
      description: Refused by the servers, or no leader; the text says why
      content:
        text/plain:
          schema: {type: string}
    TooLarge:
      description: The body is longer than allowed
      content:
        text/plain:
          schema: {type: string}
    Overloaded:
      description: Too many writes under way, try again later
      content:
        text/plain:
          schema: {type: string}
    Unknown:
      description: There is none of that name
      content:
        text/plain:
          schema: {type: string}
    AclForbidden:
      description: The token is unknown, or lacks the right that the text names
      content:
        text/plain:
          schema: {type: string}
    AclDisabled:
      description: Access control is off
      content:
        text/plain:
          schema: {type: string}
    NoPrometheus:
      description: Prometheus is not enabled
      content:
        text/plain:
          schema: {type: string}
    NoKey:
      description: No such key, or none below the prefix; no body
      headers:
        X-Consul-Index:
          $ref: '#/components/headers/X-Consul-Index'
  schemas:
    AclLinks:
      type: array
      description: Each by its ID or its name
      items:
        type: object
        properties:
          ID: {type: string}
          Name: {type: string}
    AclServiceIdentities:
      type: array
      description: The rules that a service needs to register and discover
      items:
        type: object
        properties:
          ServiceName: {type: string}
          Datacenters: {type: array, items: {type: string}}
    AclNodeIdentities:
      type: array
      description: The rules that an agent needs
      items:
        type: object
        properties:
          NodeName: {type: string}
          Datacenter: {type: string}
    AclTemplatedPolicies:
      type: array
      items:
        type: object
        properties:
          TemplateName: {type: string, description: 'builtin/service, builtin/node, builtin/dns, builtin/nomad-server or builtin/nomad-client'}
          TemplateVariables: {type: object, properties: {Name: {type: string}}}
          Datacenters: {type: array, items: {type: string}}
    AclToken:
      type: object
      description: Empty lists are absent
      properties:
        AccessorID: {type: string}
        SecretID: {type: string}
        Description: {type: string}
        Policies: {$ref: '#/components/schemas/AclLinks'}
        Roles: {$ref: '#/components/schemas/AclLinks'}
        ServiceIdentities: {$ref: '#/components/schemas/AclServiceIdentities'}
        NodeIdentities: {$ref: '#/components/schemas/AclNodeIdentities'}
        TemplatedPolicies: {$ref: '#/components/schemas/AclTemplatedPolicies'}
        Local: {type: boolean}
        ExpirationTTL: {type: string, description: 'Only when it is created, 1m to 24h'}
        ExpirationTime: {type: string, format: date-time}
        CreateTime: {type: string, format: date-time}
        Hash: {type: string}
        CreateIndex: {type: integer}
        ModifyIndex: {type: integer}
    AclPolicy:
      type: object
      properties:
        ID: {type: string}
        Name: {type: string}
        Description: {type: string}
        Rules: {type: string, description: 'HCL or JSON; absent in lists'}
        Datacenters: {type: [array, 'null'], items: {type: string}}
        Hash: {type: string}
        CreateIndex: {type: integer}
        ModifyIndex: {type: integer}
    AclRole:
      type: object
      properties:
        ID: {type: string}
        Name: {type: string}
        Description: {type: string}
        Policies: {$ref: '#/components/schemas/AclLinks'}
        ServiceIdentities: {$ref: '#/components/schemas/AclServiceIdentities'}
        NodeIdentities: {$ref: '#/components/schemas/AclNodeIdentities'}
        TemplatedPolicies: {$ref: '#/components/schemas/AclTemplatedPolicies'}
        Hash: {type: string}
        CreateIndex: {type: integer}
        ModifyIndex: {type: integer}
    AclRight:
      type: object
      properties:
        Resource: {type: string, description: 'As in rules: key, service, node ...'}
        Segment: {type: string, description: The name}
        Access: {type: string, description: 'read, list or write'}
        Allow: {type: boolean, description: Only in answers}
    UiNode:
      type: object
      description: Tags of services and checks are null when there are none
      properties:
        ID: {type: string}
        Node: {type: string}
        Address: {type: string}
        TaggedAddresses:
          type: [object, 'null']
          additionalProperties: {type: string}
        Meta:
          type: [object, 'null']
          additionalProperties: {type: string}
        Services:
          type: array
          items:
            $ref: '#/components/schemas/NodeService'
        Checks:
          type: array
          items:
            $ref: '#/components/schemas/HealthCheck'
    UiService:
      type: object
      properties:
        Name: {type: string}
        Datacenter: {type: string}
        Tags:
          type: [array, 'null']
          items: {type: string}
        Nodes:
          type: array
          items: {type: string}
        ExternalSources:
          description: Of the instances' metadata `external-source`
          type: [array, 'null']
          items: {type: string}
        InstanceCount: {type: integer}
        ChecksPassing:
          description: Checks of the instances and of their nodes, each once
          type: integer
        ChecksWarning: {type: integer}
        ChecksCritical: {type: integer}
        GatewayConfig: {type: object}
        ConnectedWithProxy: {type: boolean}
        ConnectedWithGateway: {type: boolean}
    Session:
      type: object
      properties:
        ID: {type: string}
        Name: {type: string}
        Node: {type: string}
        LockDelay: {type: integer, format: int64, description: Nanoseconds}
        Behavior: {type: string, enum: [release, delete]}
        TTL: {type: string}
        NodeChecks:
          type: array
          items: {type: string}
        ServiceChecks:
          type: [array, 'null']
          items:
            type: object
            properties:
              ID: {type: string}
              Namespace: {type: string}
        CreateIndex: {type: integer, format: int64}
        ModifyIndex: {type: integer, format: int64}
    TxnOp:
      type: object
      description: One member
      properties:
        KV:
          type: object
          properties:
            Verb:
              type: string
              enum:
                - set
                - cas
                - lock
                - unlock
                - get
                - get-or-empty
                - get-tree
                - check-index
                - check-session
                - check-not-exists
                - delete
                - delete-tree
                - delete-cas
            Key: {type: string}
            Value: {type: string, format: byte}
            Flags: {type: integer, format: int64}
            Index: {type: integer, format: int64}
            Session: {type: string}
        Node:
          type: object
          properties:
            Verb: {type: string, enum: [set, cas, get, delete, delete-cas]}
            Node:
              $ref: '#/components/schemas/Node'
        Service:
          type: object
          properties:
            Verb: {type: string, enum: [set, cas, get, delete, delete-cas]}
            Node: {type: string}
            Service:
              $ref: '#/components/schemas/NodeService'
        Check:
          type: object
          properties:
            Verb: {type: string, enum: [set, cas, get, delete, delete-cas]}
            Check:
              $ref: '#/components/schemas/HealthCheck'
    TxnResult:
      type: object
      properties:
        Results:
          type: [array, 'null']
          items:
            type: object
            description: One member
            properties:
              KV:
                $ref: '#/components/schemas/KvPair'
              Node:
                $ref: '#/components/schemas/Node'
              Service:
                $ref: '#/components/schemas/NodeService'
              Check:
                $ref: '#/components/schemas/HealthCheck'
        Errors:
          type: [array, 'null']
          items:
            type: object
            properties:
              OpIndex: {type: integer}
              What: {type: string}
    SessionRequest:
      type: object
      properties:
        Node: {type: string}
        Name: {type: string}
        LockDelay:
          oneOf:
            - {type: string}
            - {type: integer, format: int64}
          description: A duration as text, or a number of nanoseconds; below 1000 of seconds
        Behavior: {type: string, enum: [release, delete]}
        TTL: {type: string}
        NodeChecks:
          type: array
          items: {type: string}
        Checks:
          type: array
          items: {type: string}
        ServiceChecks:
          type: array
          items:
            type: object
            properties:
              ID: {type: string}
    PreparedQuery:
      type: object
      required: [Service]
      properties:
        ID: {type: string}
        Name: {type: string}
        Session: {type: string, description: 'The query goes with this session'}
        Token: {type: string}
        Template:
          type: object
          properties:
            Type: {type: string, enum: ['', name_prefix_match]}
            Regexp: {type: string}
            RemoveEmptyTags: {type: boolean}
        Service:
          type: object
          required: [Service]
          properties:
            Service: {type: string}
            Failover:
              type: object
              properties:
                NearestN: {type: integer}
                Datacenters: {type: [array, 'null'], items: {type: string}}
                Targets:
                  type: [array, 'null']
                  items: {type: object, properties: {Datacenter: {type: string}}}
            OnlyPassing: {type: boolean}
            IgnoreCheckIDs: {type: [array, 'null'], items: {type: string}}
            Near: {type: string}
            Tags: {type: [array, 'null'], items: {type: string}}
            NodeMeta: {type: [object, 'null'], additionalProperties: {type: string}}
            ServiceMeta: {type: [object, 'null'], additionalProperties: {type: string}}
            Connect: {type: boolean}
        DNS:
          type: object
          properties:
            TTL: {type: string}
        CreateIndex: {type: integer}
        ModifyIndex: {type: integer}
    PreparedQueryResult:
      type: object
      properties:
        Service: {type: string}
        Nodes:
          type: array
          items:
            $ref: '#/components/schemas/ServiceEntry'
        DNS:
          type: object
          properties:
            TTL: {type: string}
        Datacenter: {type: string}
        Failovers: {type: integer}
    Locality:
      type: object
      description: Only kept and given back
      properties:
        Region: {type: string}
        Zone: {type: string}
    Node:
      type: object
      required: [ID, Node, Address, Datacenter]
      properties:
        ID: {type: string}
        Node: {type: string}
        Address: {type: string}
        Datacenter: {type: string}
        TaggedAddresses: {type: [object, 'null'], additionalProperties: {type: string}}
        Meta: {type: [object, 'null'], additionalProperties: {type: string}}
        Locality: {$ref: '#/components/schemas/Locality'}
        CreateIndex: {type: integer, format: uint64}
        ModifyIndex: {type: integer, format: uint64}
    ServiceAddress:
      type: object
      properties:
        Address: {type: string}
        Port: {type: integer}
    Weights:
      type: object
      description: Of weights that are given, an absent member is 0; absent ones are 1 and 1
      properties:
        Passing: {type: integer}
        Warning: {type: integer}
    NodeService:
      type: object
      required: [ID, Service, Tags, Address, Port]
      properties:
        Kind: {type: string}
        ID: {type: string}
        Service: {type: string}
        Tags: {type: array, items: {type: string}}
        Address: {type: string}
        TaggedAddresses:
          type: object
          additionalProperties:
            $ref: '#/components/schemas/ServiceAddress'
        Meta: {type: [object, 'null'], additionalProperties: {type: string}}
        Port: {type: integer}
        SocketPath: {type: string, description: Only kept and given back}
        Locality: {$ref: '#/components/schemas/Locality'}
        Weights:
          $ref: '#/components/schemas/Weights'
        EnableTagOverride: {type: boolean}
        Proxy: {type: object}
        Connect: {type: object}
        CreateIndex: {type: integer, format: uint64}
        ModifyIndex: {type: integer, format: uint64}
    NodeServices:
      type: object
      properties:
        Node:
          $ref: '#/components/schemas/Node'
        Services:
          type: object
          additionalProperties:
            $ref: '#/components/schemas/NodeService'
    NodeServiceList:
      type: object
      description: Both null for an unknown node
      properties:
        Node:
          $ref: '#/components/schemas/Node'
        Services:
          type: array
          items:
            $ref: '#/components/schemas/NodeService'
    CatalogService:
      type: object
      properties:
        ID: {type: string}
        Node: {type: string}
        Address: {type: string}
        Datacenter: {type: string}
        TaggedAddresses: {type: [object, 'null'], additionalProperties: {type: string}}
        NodeMeta: {type: [object, 'null'], additionalProperties: {type: string}}
        ServiceKind: {type: string}
        ServiceID: {type: string}
        ServiceName: {type: string}
        ServiceTags: {type: array, items: {type: string}}
        ServiceAddress: {type: string}
        ServiceTaggedAddresses:
          type: object
          additionalProperties:
            $ref: '#/components/schemas/ServiceAddress'
        ServiceWeights:
          $ref: '#/components/schemas/Weights'
        ServiceMeta: {type: object, additionalProperties: {type: string}}
        ServicePort: {type: integer}
        ServiceSocketPath: {type: string}
        ServiceLocality: {$ref: '#/components/schemas/Locality'}
        ServiceEnableTagOverride: {type: boolean}
        ServiceProxy: {type: object}
        ServiceConnect: {type: object}
        CreateIndex: {type: integer, format: uint64}
        ModifyIndex: {type: integer, format: uint64}
    HealthCheckDefinition:
      type: object
      description: How an external monitor is to run the check; the servers only keep it
      properties:
        Interval: {type: string, examples: [10s]}
        Timeout: {type: string, examples: [10s]}
        DeregisterCriticalServiceAfter: {type: string, examples: [10s]}
        HTTP: {type: string}
        Header: {type: object}
        Method: {type: string}
        Body: {type: string}
        DisableRedirects: {type: boolean}
        TLSServerName: {type: string}
        TLSSkipVerify: {type: boolean}
        TCP: {type: string}
        TCPUseTLS: {type: boolean}
        UDP: {type: string}
        OutputMaxSize: {type: integer}
        ScriptArgs: {type: array, items: {type: string}}
        DockerContainerID: {type: string}
        Shell: {type: string}
        GRPC: {type: string}
        GRPCUseTLS: {type: boolean}
        H2PING: {type: string}
        H2PingUseTLS: {type: boolean}
        OSService: {type: string}
        SessionName: {type: string}
        AliasNode: {type: string}
        AliasService: {type: string}
        TTL: {type: string, examples: [10s]}
    HealthCheck:
      type: object
      properties:
        Node: {type: string}
        CheckID: {type: string}
        Name: {type: string}
        Status:
          $ref: '#/components/schemas/CheckStatus'
        Since: {type: string, format: date-time, description: When the check got its status; absent when nobody told. Not in Consul}
        Notes: {type: string}
        Output: {type: string}
        ServiceID: {type: string}
        ServiceName: {type: string}
        ServiceTags: {type: array, items: {type: string}}
        Type: {type: string}
        Interval: {type: string, description: Absent when the check does not run by itself}
        Timeout: {type: string, description: Absent for the default}
        Definition:
          $ref: '#/components/schemas/HealthCheckDefinition'
        CreateIndex: {type: integer, format: uint64}
        ModifyIndex: {type: integer, format: uint64}
    HealthSummary:
      type: object
      properties:
        State:
          $ref: '#/components/schemas/HealthState'
        Message: {type: string, description: One sentence that says what users of the services notice}
        Leader: {type: boolean, description: 'Whether the servers have a leader that answers; without one this is the last known state'}
        Complete: {type: boolean, description: Whether the token may see all that counts}
        Services: {type: integer, description: How many there are}
        Problems:
          type: array
          description: The worst first
          items:
            type: object
            properties:
              State:
                $ref: '#/components/schemas/HealthState'
              Kind: {type: string, enum: [servers, service, haproxy, node]}
              Name: {type: string, description: Of the service or node}
              Message: {type: string}
              Since: {type: string, format: date-time, nullable: true}
              Healthy: {type: integer}
              Instances: {type: integer}
              Suppressed: {type: boolean, description: Whether the finding about a node names this service already}
              Causes:
                type: array
                description: The checks that keep most instances out, at most five
                items:
                  type: object
                  properties:
                    Node: {type: string}
                    CheckID: {type: string}
                    Name: {type: string}
                    Status:
                      $ref: '#/components/schemas/CheckStatus'
                    Since: {type: string, format: date-time, nullable: true}
                    Output: {type: string, description: Its first line; of maintenance the reason}
                    Changes: {type: integer, description: 'Within the last minute, if the check flaps; else 0'}
                    Instances: {type: array, items: {type: string}}
                    Remediation: {type: string, description: 'What to do, with a command; empty if that is not known'}
    HealthState:
      type: string
      enum: [down, flapping, degraded, maintenance, unknown, healthy]
    HealthChange:
      type: object
      properties:
        ID: {type: string, description: Unique; later changes have larger ones}
        Time: {type: string, format: date-time, description: By the clock of the agent that saw it}
        Node: {type: string}
        CheckID: {type: string, description: 'Empty: the service instance was registered or deregistered'}
        Name: {type: string, description: Of the check}
        ServiceID: {type: string}
        ServiceName: {type: string}
        From: {type: string, description: 'Status before; empty: it was not there'}
        To: {type: string, description: 'Status after; empty: it is gone'}
        Output: {type: string, description: First line of the output that came with it, at most 256 characters; of a maintenance its reason}
    CheckStatus:
      type: string
      enum: [passing, warning, critical]
    ServiceEntry:
      type: object
      required: [Node, Service, Checks]
      properties:
        Node:
          $ref: '#/components/schemas/Node'
        Service:
          $ref: '#/components/schemas/NodeService'
        Checks:
          type: array
          items:
            $ref: '#/components/schemas/HealthCheck'
        PassingIndex: {type: integer, format: int64, description: 'The Raft index since which all checks of the instance and its node have been passing, or 0 if one is not passing. Only with passing-index. Not in Consul'}
    CatalogRegistration:
      type: object
      required: [Node]
      properties:
        Datacenter: {type: string}
        ID: {type: string}
        Node: {type: string}
        Address: {type: string}
        TaggedAddresses: {type: [object, 'null'], additionalProperties: {type: string}}
        NodeMeta: {type: [object, 'null'], additionalProperties: {type: string}}
        Locality: {$ref: '#/components/schemas/Locality'}
        Service:
          $ref: '#/components/schemas/NodeService'
        Check:
          $ref: '#/components/schemas/HealthCheck'
        Checks:
          type: array
          items:
            $ref: '#/components/schemas/HealthCheck'
        SkipNodeUpdate: {type: boolean}
    CatalogDeregistration:
      type: object
      required: [Node]
      properties:
        Datacenter: {type: string}
        Node: {type: string}
        ServiceID: {type: string}
        CheckID: {type: string}
    UserEvent:
      type: object
      properties:
        ID: {type: string}
        Name: {type: string}
        Payload: {type: string, format: byte, nullable: true}
        NodeFilter: {type: string}
        ServiceFilter: {type: string}
        TagFilter: {type: string}
        Version: {type: integer}
        LTime: {type: integer}
    KvPair:
      type: object
      properties:
        LockIndex: {type: integer, format: uint64}
        Key: {type: string}
        Flags: {type: integer, format: uint64}
        Value: {type: [string, 'null'], contentEncoding: base64}
        Session: {type: string}
        CreateIndex: {type: integer, format: uint64}
        ModifyIndex: {type: integer, format: uint64}
    AgentService:
      type: object
      properties:
        Kind: {type: string}
        ID: {type: string}
        Service: {type: string}
        Tags: {type: array, items: {type: string}}
        Meta: {type: object, additionalProperties: {type: string}}
        Port: {type: integer}
        SocketPath: {type: string}
        Locality: {$ref: '#/components/schemas/Locality'}
        Address: {type: string}
        TaggedAddresses:
          type: object
          additionalProperties:
            $ref: '#/components/schemas/ServiceAddress'
        Weights:
          $ref: '#/components/schemas/Weights'
        EnableTagOverride: {type: boolean}
        ContentHash: {type: string}
        Datacenter: {type: string}
    CheckDefinition:
      type: object
      description: A duration may also be a number of nanoseconds
      required: [Name]
      properties:
        ID: {type: string}
        Name: {type: string}
        Notes: {type: string}
        ServiceID: {type: string}
        Status:
          $ref: '#/components/schemas/CheckStatus'
        Token: {type: string}
        TTL: {type: string, examples: [10s]}
        HTTP: {type: string}
        Method: {type: string}
        Header: {type: object}
        Body: {type: string}
        DisableRedirects: {type: boolean, description: A redirect is the answer}
        TLSServerName: {type: string, description: The name that the certificate must have}
        TLSSkipVerify: {type: boolean}
        TCP: {type: string}
        TCPUseTLS: {type: boolean}
        UDP: {type: string}
        GRPC: {type: string}
        GRPCUseTLS: {type: boolean}
        H2PING: {type: string}
        H2PingUseTLS: {type: boolean, default: true}
        Args: {type: array, items: {type: string}}
        Shell: {type: string}
        DockerContainerID: {type: string}
        AliasService: {type: string}
        AliasNode: {type: string}
        Interval: {type: string, examples: [10s]}
        Timeout: {type: string, examples: [10s]}
        SuccessBeforePassing: {type: integer}
        FailuresBeforeWarning: {type: integer}
        FailuresBeforeCritical: {type: integer}
        DeregisterCriticalServiceAfter: {type: string, examples: [10s]}
        OutputMaxSize: {type: integer}
    ServiceCheckDefinition:
      type: object
      description: A check inside the registration of its service
      properties:
        CheckID: {type: string}
        Name: {type: string}
        Notes: {type: string}
        ServiceID: {type: string}
        Status:
          $ref: '#/components/schemas/CheckStatus'
        Token: {type: string}
        TTL: {type: string, examples: [10s]}
        HTTP: {type: string}
        Method: {type: string}
        Header: {type: object}
        Body: {type: string}
        DisableRedirects: {type: boolean, description: A redirect is the answer}
        TLSServerName: {type: string, description: The name that the certificate must have}
        TLSSkipVerify: {type: boolean}
        TCP: {type: string}
        TCPUseTLS: {type: boolean}
        UDP: {type: string}
        GRPC: {type: string}
        GRPCUseTLS: {type: boolean}
        H2PING: {type: string}
        H2PingUseTLS: {type: boolean, default: true}
        Args: {type: array, items: {type: string}}
        Shell: {type: string}
        DockerContainerID: {type: string}
        AliasService: {type: string}
        AliasNode: {type: string}
        Interval: {type: string, examples: [10s]}
        Timeout: {type: string, examples: [10s]}
        SuccessBeforePassing: {type: integer}
        FailuresBeforeWarning: {type: integer}
        FailuresBeforeCritical: {type: integer}
        DeregisterCriticalServiceAfter: {type: string, examples: [10s]}
        OutputMaxSize: {type: integer}
    ServiceDefinition:
      type: object
      required: [Name]
      properties:
        ID: {type: string}
        Name: {type: string}
        Tags: {type: array, items: {type: string}}
        Address: {type: string}
        TaggedAddresses:
          type: object
          additionalProperties:
            $ref: '#/components/schemas/ServiceAddress'
        Meta: {type: [object, 'null'], additionalProperties: {type: string}}
        Port: {type: integer}
        SocketPath: {type: string, description: Only kept and given back}
        Locality: {$ref: '#/components/schemas/Locality'}
        Weights:
          $ref: '#/components/schemas/Weights'
        EnableTagOverride: {type: boolean}
        Kind: {type: string}
        Token: {type: string}
        Check:
          $ref: '#/components/schemas/ServiceCheckDefinition'
        Checks:
          type: array
          items:
            $ref: '#/components/schemas/ServiceCheckDefinition'
    CheckUpdate:
      type: object
      required: [Status]
      properties:
        Status:
          $ref: '#/components/schemas/CheckStatus'
        Output: {type: string}
    ServiceHealth:
      type: object
      description: Service and Checks are null for an unknown id; the status may also be maintenance
      properties:
        AggregatedStatus: {type: string}
        Service:
          $ref: '#/components/schemas/AgentService'
        Checks:
          type: array
          items:
            $ref: '#/components/schemas/HealthCheck'
    Member:
      type: object
      description: Status is 1 alive, 3 left, 4 failed
      properties:
        Name: {type: string}
        Addr: {type: string}
        Port: {type: integer}
        Tags: {type: object, additionalProperties: {type: string}}
        Status: {type: integer}
        ProtocolMin: {type: integer}
        ProtocolMax: {type: integer}
        ProtocolCur: {type: integer}
        DelegateMin: {type: integer}
        DelegateMax: {type: integer}
        DelegateCur: {type: integer}
    Self:
      type: object
      properties:
        Config:
          $ref: '#/components/schemas/SelfConfig'
        DebugConfig: {type: object}
        Coord: {type: 'null'}
        Member:
          $ref: '#/components/schemas/Member'
        Stats: {type: object}
        Meta: {type: [object, 'null'], additionalProperties: {type: string}}
    SelfConfig:
      type: object
      properties:
        Datacenter: {type: string}
        PrimaryDatacenter: {type: string}
        NodeName: {type: string}
        NodeID: {type: string}
        Revision: {type: string}
        Server: {type: boolean}
        Version: {type: string}
    Version:
      type: object
      properties:
        SHA: {type: string}
        BuildDate: {type: string}
        HumanVersion: {type: string}
        FIPS: {type: string}
    Metrics:
      type: object
      properties:
        Timestamp: {type: string}
        Gauges:
          type: array
          items:
            $ref: '#/components/schemas/Gauge'
        Points: {type: array}
        Counters:
          type: array
          items:
            $ref: '#/components/schemas/MetricInterval'
        Samples:
          type: array
          items:
            $ref: '#/components/schemas/MetricInterval'
    MetricInterval:
      type: object
      properties:
        Name: {type: string}
        Count: {type: integer}
        Rate: {type: number}
        Sum: {type: number}
        Min: {type: number}
        Max: {type: number}
        Mean: {type: number}
        Stddev: {type: number}
        Labels: {type: object, additionalProperties: {type: string}}
    Gauge:
      type: object
      properties:
        Name: {type: string}
        Value: {type: number}
        Labels: {type: object, additionalProperties: {type: string}}
    Host:
      type: object
      properties:
        Memory: {type: object}
        CPU: {}
        Host: {type: object}
        Disk: {type: object}
        CollectionTime: {type: integer}
        Errors: {}
    KeyringPool:
      type: object
      properties:
        WAN: {type: boolean}
        Datacenter: {type: string}
        Segment: {type: string}
        Keys:
          type: object
          description: By key, on how many members it is installed
          additionalProperties: {type: integer}
        PrimaryKeys:
          type: object
          description: By key, on how many members it is the primary one
          additionalProperties: {type: integer}
        NumNodes: {type: integer}
    AutopilotConfiguration:
      type: object
      properties:
        CleanupDeadServers: {type: boolean}
        LastContactThreshold: {type: string}
        MaxTrailingLogs: {type: integer}
        MinQuorum: {type: integer}
        ServerStabilizationTime: {type: string}
        RedundancyZoneTag: {type: string}
        DisableUpgradeMigration: {type: boolean}
        UpgradeVersionTag: {type: string}
        CreateIndex: {type: integer, format: uint64}
        ModifyIndex: {type: integer, format: uint64}
    AutopilotHealth:
      type: object
      properties:
        Healthy: {type: boolean}
        FailureTolerance: {type: integer}
        Servers:
          type: array
          items:
            type: object
            properties:
              ID: {type: string}
              Name: {type: string}
              Address: {type: string}
              SerfStatus: {type: string}
              Version: {type: string}
              Leader: {type: boolean}
              LastContact: {type: string}
              LastTerm: {type: integer}
              LastIndex: {type: integer}
              Healthy: {type: boolean}
              Voter: {type: boolean}
              StableSince: {type: string, format: date-time}
    AutopilotState:
      type: object
      properties:
        Healthy: {type: boolean}
        FailureTolerance: {type: integer}
        OptimisticFailureTolerance: {type: integer}
        Servers:
          type: object
          additionalProperties:
            type: object
            properties:
              ID: {type: string}
              Name: {type: string}
              Address: {type: string}
              NodeStatus: {type: string}
              Version: {type: string}
              LastContact: {type: string}
              LastTerm: {type: integer}
              LastIndex: {type: integer}
              Healthy: {type: boolean}
              StableSince: {type: string, format: date-time}
              ReadReplica: {type: boolean}
              Status: {type: string, enum: [leader, voter, non-voter]}
              Meta:
                type: object
                additionalProperties: {type: string}
              NodeType: {type: string}
        Leader: {type: string}
        Voters:
          type: array
          items: {type: string}
    RaftConfiguration:
      type: object
      properties:
        Servers:
          type: array
          items:
            $ref: '#/components/schemas/RaftServer'
        Index: {type: integer, format: uint64}
    RaftServer:
      type: object
      properties:
        ID: {type: string}
        Node: {type: string}
        Address: {type: string}
        Leader: {type: boolean}
        ProtocolVersion: {type: string}
        Voter: {type: boolean}
