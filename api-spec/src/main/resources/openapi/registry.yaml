openapi: 3.1.0
info:
  title: registry HTTP API
  version: '1'
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  description: |-
    The HTTP API of a registry agent is compatible with Consul 1.9.8. Additions are marked "Not in Consul".

    A path parameter at the end of a path can contain slashes. Endpoints that expect JSON ignore the request's
    `Content-Type`. Field names are case-insensitive. Unknown fields are rejected, except in the `Definition` of
    a catalog check. Errors are returned as plain text.
    Every endpoint returns 405 for a `HEAD` request, and 200 with an `Allow` header for an `OPTIONS` request.
    A request is rejected with 400 if a name, field or parameter exceeds its limit, and with 413 if its body or a KV
    value is too large.

    When ACLs are enabled, send a token in the `X-Consul-Token` header, as a bearer token, or in the `token` query
    parameter. A request without a token uses the agent's default token, or the anonymous token if the agent has no
    default token. Endpoints that return lists omit the entries that the token may not read.
servers:
  - url: http://127.0.0.1:8500
security:
  - {}
  - ConsulToken: []
  - BearerToken: []
  - QueryToken: []
tags:
  - name: agent
    x-displayName: Agent
    description: Manage the agent that receives the request, including its local services and checks.
  - name: catalog
    x-displayName: Catalog
    description: Read and write the nodes and services of the cluster.
  - name: health
    x-displayName: Health
    description: Query health checks and find healthy service instances.
  - name: kv
    x-displayName: KV store
    description: Read, write and lock keys.
  - name: session
    x-displayName: Sessions
    description: Manage the sessions that hold locks on keys.
  - name: txn
    x-displayName: Transactions
    description: Apply several KV and catalog operations atomically.
  - name: query
    x-displayName: Prepared queries
    description: Manage and execute stored service lookups.
  - name: event
    x-displayName: Events
    description: Fire and list user events.
  - name: acl
    x-displayName: ACLs
    description: Manage tokens, policies and roles. These endpoints return 401 while ACLs are disabled.
  - name: status
    x-displayName: Status
    description: Read the Raft leader and peers.
  - name: operator
    x-displayName: Operator
    description: Manage Raft peers, Autopilot and the gossip keyring.
  - name: snapshot
    x-displayName: Snapshots
    description: Back up and restore the replicated state.
  - name: ui
    x-displayName: Web UI
    description: Internal endpoints that the web UI uses. They can change between versions.
  - name: unsupported
    x-displayName: Unsupported features
    description: |-
      These endpoints belong to Consul features that registry does not implement. They return an empty result or an
      error, so that Consul clients behave predictably.
paths:
  /v1/catalog/register:
    put:
      operationId: catalogRegister
      tags: [catalog]
      summary: Register a node, service or check
      description: |-
        Writes a node and, optionally, a service instance and checks directly to the catalog in one atomic operation.
        Use this endpoint for external services. On a node that runs an agent, use `PUT /v1/agent/service/register`
        instead.
        If you register a service or check for such a node directly in the catalog, the node's agent removes it.

        Required ACL: `service:write` to register a service or a service check. You need `node:write` to create or
        change the node, to register a node check, or to send a request that has no service or check.
      parameters:
        - $ref: '#/components/parameters/pretty'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CatalogRegistration'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/ServerError'}
        '503': {$ref: '#/components/responses/Overloaded'}
  /v1/catalog/deregister:
    put:
      operationId: catalogDeregister
      tags: [catalog]
      summary: Deregister a node, service or check
      description: |-
        Removes the service instance with the given `ServiceID`, or the check with the given `CheckID`. If the body has
        both fields, `CheckID` is ignored. If the body has neither field, the request removes the node with all of its
        services and checks.

        Required ACL: `node:write`. To remove a service instance or one of its checks, `service:write` is also enough.
      parameters:
        - $ref: '#/components/parameters/pretty'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CatalogDeregistration'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/ServerError'}
        '503': {$ref: '#/components/responses/Overloaded'}
  /v1/catalog/datacenters:
    get:
      operationId: catalogDatacenters
      tags: [catalog]
      summary: List datacenters
      description: Returns the local datacenter first, followed by the others from nearest to farthest.
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {type: string}}
  /v1/catalog/nodes:
    get:
      operationId: catalogNodes
      tags: [catalog]
      summary: List nodes
      description: 'Required ACL: `node:read`.'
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
        - $ref: '#/components/parameters/near'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Node'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/catalog/services:
    get:
      operationId: catalogServices
      tags: [catalog]
      summary: List services
      description: |-
        Returns a map from each service name to the tags of its instances.

        Required ACL: `service:read`. With `filter` or `node-meta`, also `node:read`.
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
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {type: object, additionalProperties: {type: array, items: {type: string}}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/catalog/service/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: catalogService
      tags: [catalog]
      summary: List the instances of a service
      description: |-
        Returns all instances regardless of their health. To find healthy instances, use `GET
        /v1/health/service/{service}`.

        Required ACL: `node:read` and `service:read`.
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
        - $ref: '#/components/parameters/tag'
        - $ref: '#/components/parameters/node_meta'
        - $ref: '#/components/parameters/near'
        - $ref: '#/components/parameters/cached'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/CatalogService'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/catalog/connect/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: catalogConnect
      tags: [unsupported]
      summary: List the mesh instances of a service
      description: Always returns an empty list, because the service mesh is not supported.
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
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/CatalogService'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/catalog/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: catalogNode
      tags: [catalog]
      summary: Read a node and its services
      description: |-
        Returns the node and a map of its services by ID, or `null` for an unknown node. The path accepts a node name, a
        node ID, or a unique prefix of a node ID. A prefix must be at least eight characters long.

        Required ACL: `node:read` and `service:read`.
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
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema:
                oneOf:
                  - type: 'null'
                  - $ref: '#/components/schemas/NodeServices'
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/catalog/node-services/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: catalogNodeServices
      tags: [catalog]
      summary: List the services of a node
      description: 'Required ACL: `node:read` and `service:read`.'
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
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/NodeServiceList'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/catalog/gateway-services/{gateway}:
    parameters:
      - $ref: '#/components/parameters/gateway'
    get:
      operationId: catalogGatewayServices
      tags: [unsupported]
      summary: List the services of a gateway
      description: Always returns `null`, because gateways are not supported.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: 'null'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/internal/ui/indexes:
    get:
      operationId: uiIndexes
      tags: [ui]
      summary: Read the latest change indexes
      description: |-
        Not in Consul. Returns the index of the latest change to each part of the state. The web UI watches this
        endpoint with a single blocking query. When an index increases, the UI reloads only that part of the state.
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
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema:
                type: object
                properties:
                  Catalog:
                    type: integer
                    format: uint64
                    description: Index of the latest change to nodes, services, checks or the health history.
                  Keys: {type: integer, format: uint64}
                  Sessions: {type: integer, format: uint64}
                  ACL:
                    type: integer
                    format: uint64
                    description: Index of the latest change to tokens, policies or roles.
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/internal/ui/nodes:
    get:
      operationId: uiNodes
      tags: [ui]
      summary: List nodes with their services and checks
      description: 'Required ACL: `node:read` and `service:read`.'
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
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/UiNode'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/internal/ui/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: uiNode
      tags: [ui]
      summary: Read a node with its services and checks
      description: 'Required ACL: `node:read` and `service:read`.'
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
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UiNode'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/internal/ui/services:
    get:
      operationId: uiServices
      tags: [ui]
      summary: List service summaries
      description: 'Required ACL: `node:read` and `service:read`.'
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
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/UiService'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: healthNode
      tags: [health]
      summary: List the checks of a node
      description: 'Required ACL: `node:read` and `service:read`.'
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
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/HealthCheck'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/checks/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: healthChecks
      tags: [health]
      summary: List the checks of a service
      description: 'Required ACL: `node:read` and `service:read`.'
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
        - $ref: '#/components/parameters/near'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/HealthCheck'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/state/{state}:
    parameters:
      - $ref: '#/components/parameters/state'
    get:
      operationId: healthState
      tags: [health]
      summary: List checks by status
      description: 'Required ACL: `node:read` and `service:read`.'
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
        - $ref: '#/components/parameters/near'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/HealthCheck'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/summary:
    get:
      operationId: healthSummary
      tags: [health]
      summary: Read the cluster health summary
      description: |-
        Not in Consul. Returns the overall state of the cluster and one problem for each cause. The web
        UI and `registry status` display this summary. The summary includes only data that the token may read. The
        request never blocks. If the cluster has no leader, the response shows the last known state.

        Required ACL: `node:read` and `service:read`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
        - name: service
          in: query
          description: Name of a service to include in `ServiceStates` even if it is healthy.
          schema: {type: string}
      responses:
        '200':
          description: The health summary.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/HealthSummary'}
        '403': {$ref: '#/components/responses/AclForbidden'}
  /v1/health/haproxy/{service}:
    parameters:
      - name: service
        in: path
        required: true
        description: Name of the service.
        schema: {type: string}
    get:
      operationId: healthHaproxy
      tags: [health]
      summary: Read the state of an instance in HAProxy
      description: |-
        Not in Consul. Returns the state of one instance in each backend that an HAProxy of this datacenter reports for
        the service. `registry maint -haproxy` polls this endpoint. The request never blocks.

        Required ACL: `service:read`, and `node:read` on the instance's node.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/pretty'
        - name: node
          in: query
          required: true
          description: Node of the instance.
          schema: {type: string}
        - name: instance
          in: query
          required: true
          description: ID of the instance.
          schema: {type: string}
      responses:
        '200':
          description: The backends. The list is empty if no report names the service.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/BackendStatus'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/dismiss/{id}:
    parameters:
      - name: id
        in: path
        required: true
        description: The `ID` of a problem in the health summary.
        schema: {type: string}
    put:
      operationId: healthDismiss
      tags: [health]
      summary: Dismiss a problem
      description: |-
        Not in Consul. Ends a problem about a service, node or HAProxy that has disappeared. Only a problem with
        `Dismissible` set can be dismissed. For an HAProxy, the request deletes its last status report. The problem is
        reported again if the service or HAProxy returns and then disappears again.

        Required ACL: `operator:write`, and `node:read` or `service:read` on the problem's `Name`. Services that the
        token cannot read are not dismissed.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The problem has been dismissed.
          content:
            application/json:
              schema: {type: boolean}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404':
          description: No current problem has this ID.
          content:
            text/plain:
              schema: {type: string}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/history:
    get:
      operationId: healthHistory
      tags: [health]
      summary: List recent health changes
      description: |-
        Not in Consul. Returns recent changes, newest first. A change is recorded when a check changes status, when a
        service is registered or deregistered, and when a node fails or recovers. Leader elections and changes of
        each service's state in the health summary are also recorded.
        The servers keep at most 100 changes per check or service state and the last 20,000 in total, plus up to 2,000 older changes on which the health summary depends.

        Required ACL: `node:read` and `service:read`. The state of a service covers all of its nodes, so those changes
        require `node:read` from a `node_prefix ""` rule.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - name: service
          in: query
          description: Name of the service.
          schema: {type: string}
        - name: node
          in: query
          description: Name of the node.
          schema: {type: string}
        - name: check
          in: query
          description: ID of the check.
          schema: {type: string}
        - name: node-checks
          in: query
          allowEmptyValue: true
          description: With `service`, also returns changes to node checks. This covers the nodes that run the service and the nodes that appear in the service's history.
          schema: {type: string}
        - name: elections
          in: query
          allowEmptyValue: true
          description: Includes leader elections and periods without a leader in the response. The other filters do not apply to them. A single-server cluster records no elections.
          schema: {type: string}
        - name: states
          in: query
          allowEmptyValue: true
          description: Includes the changes of each service's state in the health summary. The other filters apply to them. These entries belong to no node, so they require `node:read` on the prefix `""`.
          schema: {type: string}
        - name: limit
          in: query
          description: Maximum number of changes to return.
          schema: {type: integer, minimum: 1, default: 100}
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/HealthChange'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/service/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: healthService
      tags: [health]
      summary: List service instances with their health
      description: |-
        Returns one entry per instance. Each entry contains the instance, its node, its service checks and its node's
        checks.
        Add `?passing` to return only healthy
        instances.

        Required ACL: `node:read` and `service:read`.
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
        - $ref: '#/components/parameters/tag'
        - $ref: '#/components/parameters/node_meta'
        - $ref: '#/components/parameters/passing'
        - name: passing-index
          in: query
          allowEmptyValue: true
          description: Adds `PassingIndex` to each entry. Not in Consul.
          schema: {type: string}
        - $ref: '#/components/parameters/near'
        - $ref: '#/components/parameters/cached'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
            X-Consul-Effective-Consistency: {$ref: '#/components/headers/X-Consul-Effective-Consistency'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/ServiceEntry'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/connect/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: healthConnect
      tags: [unsupported]
      summary: List mesh instances with their health
      description: Always returns an empty list, because the service mesh is not supported.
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
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/ServiceEntry'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/health/ingress/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: healthIngress
      tags: [unsupported]
      summary: List the ingress gateways of a service
      description: Always returns an empty list, because gateways are not supported.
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
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/ServiceEntry'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/kv/{key}:
    parameters:
      - $ref: '#/components/parameters/key'
    get:
      operationId: kvGet
      tags: [kv]
      summary: Read a key or prefix
      description: |-
        Returns the entry for the requested key, as a list with one element. With `recurse`, returns all keys under the
        prefix. With `keys`, returns
        only the key names. With `raw`, returns the value itself as `text/plain`.

        Required ACL: `key:read`; `key:list` for `recurse` and `keys` if `acl.enable_key_list_policy` is set.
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
          description: With `recurse` or `keys`, returns only keys that are locked by a session. Not in Consul.
          schema: {type: string}
        - name: complete
          in: query
          allowEmptyValue: true
          description: >-
            With `recurse` or `keys`, denies the request unless the token may read every possible key under the prefix.
            Not in Consul.
          schema: {type: string}
        - $ref: '#/components/parameters/keys'
        - $ref: '#/components/parameters/separator'
        - $ref: '#/components/parameters/raw'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema:
                anyOf:
                  - type: array
                    items: {$ref: '#/components/schemas/KvPair'}
                  - type: array
                    items: {type: string}
            text/plain:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/KeyNotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: kvPut
      tags: [kv]
      summary: Create or update a key
      description: |-
        Stores the request body as the value. Returns `false` if the `cas`, `acquire` or `release` condition is not
        met. These three parameters are mutually exclusive.

        Required ACL: `key:write`.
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
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/ServerError'}
        '503': {$ref: '#/components/responses/Overloaded'}
    delete:
      operationId: kvDelete
      tags: [kv]
      summary: Delete a key or prefix
      description: |-
        Returns `false` if the `cas` condition is not met. `recurse` and `cas` are mutually exclusive.

        Required ACL: `key:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/recurse'
        - $ref: '#/components/parameters/cas'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
        '503': {$ref: '#/components/responses/Overloaded'}
  /v1/agent/self:
    get:
      operationId: agentSelf
      tags: [agent]
      summary: Read the agent's configuration and statistics
      description: 'Required ACL: `agent:read`.'
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Self'}
        '403': {$ref: '#/components/responses/AclForbidden'}
  /v1/agent/ready:
    get:
      operationId: agentReady
      tags: [agent]
      summary: Check readiness
      description: |-
        Reports whether the agent is ready. Use this endpoint for readiness probes. A server is ready when it is a voter
        and knows the leader.
        The server must also have been up to date with the leader at some point in the last three seconds. A client agent is ready when it reaches a
        server that knows the leader, and the servers have responded to the first sync of its node. It is not ready while
        its node name belongs to another installation. No token is required. Not in Consul.
      responses:
        '200':
          description: The agent is ready.
          content:
            text/plain:
              schema: {type: string}
        '503':
          description: The agent is not ready. The body states the reason.
          content:
            text/plain:
              schema: {type: string}
  /v1/agent/version:
    get:
      operationId: agentVersion
      tags: [agent]
      summary: Read the API version
      description: Returns the Consul version whose API the agent implements.
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Version'}
  /v1/agent/members:
    get:
      operationId: agentMembers
      tags: [agent]
      summary: List cluster members
      description: |-
        Returns the members of the gossip pool as this agent sees them.

        Required ACL: `node:read`.
      parameters:
        - $ref: '#/components/parameters/filter'
        - $ref: '#/components/parameters/wan'
        - $ref: '#/components/parameters/segment'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: [array, 'null'], items: {$ref: '#/components/schemas/Member'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/join/{address}:
    parameters:
      - $ref: '#/components/parameters/address'
    put:
      operationId: agentJoin
      tags: [agent]
      summary: Join a cluster
      description: |-
        Makes this agent join the cluster of the agent at the given address. If a DNS name has several addresses, the agent tries all of them.

        Required ACL: `agent:write`.
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/force-leave/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    put:
      operationId: agentForceLeave
      tags: [agent]
      summary: Force a failed node to leave
      description: |-
        Changes the status of a failed member to `left`, which removes it from the catalog and the Raft configuration. A node that is not a member is removed only if its `serfHealth` check is critical. With ACLs, also removes the previous node of a reinstalled host, so that its new agent can register.

        Required ACL: `operator:write`.
      parameters:
        - $ref: '#/components/parameters/prune'
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/leave:
    put:
      operationId: agentLeave
      tags: [agent]
      summary: Leave the cluster and shut down
      description: 'Required ACL: `agent:write`.'
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/reload:
    put:
      operationId: agentReload
      tags: [agent]
      summary: Reload the configuration
      description: |-
        If the configuration has changes that take effect only after a restart, the response header
        `X-Registry-Restart-Required` lists their keys, separated by commas.

        Required ACL: `agent:write`.
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/maintenance:
    put:
      operationId: agentMaintenance
      tags: [agent]
      summary: Enable or disable node maintenance mode
      description: |-
        A node in maintenance mode has a critical check. As a result, all of its service instances are removed from DNS
        and HAProxy. The mode persists across restarts.

        Required ACL: `node:write`.
      parameters:
        - $ref: '#/components/parameters/enable'
        - $ref: '#/components/parameters/reason'
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/monitor:
    get:
      operationId: agentMonitor
      tags: [agent]
      summary: Stream the agent's log
      description: |-
        Streams log lines until the client disconnects. If the client reads too slowly, the agent drops lines and
        reports how many it dropped.

        Required ACL: `agent:read`.
      parameters:
        - name: loglevel
          in: query
          description: |-
            Minimum log level: `trace`, `debug`, `info`, `warn` or `err` (case-insensitive). It can be more verbose
            than the agent's `log_level`.
          schema: {type: string, default: info}
        - name: logjson
          in: query
          description: Formats each line as a JSON object.
          schema: {type: string}
          allowEmptyValue: true
      responses:
        '200':
          description: A stream of log lines.
          content:
            text/plain:
              schema: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
  /v1/agent/metrics:
    get:
      operationId: agentMetrics
      tags: [agent]
      summary: Read the agent's metrics
      description: |-
        Returns JSON by default, or the Prometheus text format with `format=prometheus`. The Prometheus format is available only if `telemetry.prometheus_retention_time` is greater than zero.

        Required ACL: `agent:read`.
      parameters:
        - name: format
          in: query
          description: '`prometheus` selects the Prometheus text format.'
          schema: {type: string}
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Metrics'}
            text/plain:
              schema: {description: 'The Prometheus text format, returned for `format=prometheus`.', type: string}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '415': {$ref: '#/components/responses/PrometheusDisabled'}
  /v1/agent/host:
    get:
      operationId: agentHost
      tags: [agent]
      summary: Read host information
      description: |-
        Returns information about the host's memory, CPUs, operating system and disk.

        Required ACL: `operator:read`.
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Host'}
        '403': {$ref: '#/components/responses/AclForbidden'}
  /v1/agent/services:
    get:
      operationId: agentServices
      tags: [agent]
      summary: List local services
      description: |-
        Returns a map of the services registered with this agent, by service ID.

        Required ACL: `service:read`.
      parameters:
        - $ref: '#/components/parameters/filter'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: object, additionalProperties: {$ref: '#/components/schemas/AgentService'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
  /v1/agent/service/{id}:
    parameters:
      - $ref: '#/components/parameters/service_id'
    get:
      operationId: agentService
      tags: [agent]
      summary: Read a local service
      description: |-
        With `hash`, the request blocks until the service definition changes or `wait` elapses.

        Required ACL: `service:read`.
      parameters:
        - $ref: '#/components/parameters/hash'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-ContentHash:
              description: Hash of the service definition. Send it as `hash` to wait for a change.
              schema: {type: string}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AgentService'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
  /v1/agent/service/register:
    put:
      operationId: agentServiceRegister
      tags: [agent]
      summary: Register a service
      description: |-
        Registers a service instance and its checks with this agent, or updates the instance with the same ID. The
        agent runs the checks and keeps the catalog in sync.

        Required ACL: `service:write`.
      parameters:
        - $ref: '#/components/parameters/replace_existing_checks'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ServiceDefinition'}
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/service/deregister/{id}:
    parameters:
      - $ref: '#/components/parameters/service_id'
    put:
      operationId: agentServiceDeregister
      tags: [agent]
      summary: Deregister a service
      description: |-
        Removes the service instance and its checks from this agent and from the catalog.

        Required ACL: `service:write`.
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/service/maintenance/{id}:
    parameters:
      - $ref: '#/components/parameters/service_id'
    put:
      operationId: agentServiceMaintenance
      tags: [agent]
      summary: Enable or disable service maintenance mode
      description: |-
        An instance in maintenance mode has a critical check and is therefore removed from DNS and HAProxy. The mode
        persists across restarts.

        Required ACL: `service:write`.
      parameters:
        - $ref: '#/components/parameters/enable'
        - $ref: '#/components/parameters/reason'
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/service/recheck/{id}:
    parameters:
      - $ref: '#/components/parameters/service_id'
    put:
      operationId: agentServiceRecheck
      tags: [agent]
      summary: Check a local service again
      description: |-
        Not in Consul. Runs the checks of an instance, and lists those that have not passed in a run that started after
        the first request. Repeat the request with `since` until the list is empty. It then repeats a failed run, at
        most once a second. A TTL check needs a new update, and an alias check need only pass.

        Required ACL: `service:write`.
      parameters:
        - name: since
          in: query
          description: The `Since` of the first response.
          schema: {type: string}
      responses:
        '200':
          description: The checks that have yet to pass.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Recheck'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
  /v1/agent/health/service/id/{id}:
    parameters:
      - $ref: '#/components/parameters/service_id'
    get:
      operationId: agentHealthById
      tags: [agent]
      summary: Read the health of a local service by ID
      description: |-
        The HTTP status reflects the aggregated status of the instance's checks.

        Required ACL: `service:read`.
      parameters:
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The aggregated status is `passing`.
          headers:
            X-Consul-Reason:
              description: The aggregated status, or an error message.
              schema: {type: string}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceHealth'}
            text/plain:
              schema: {type: string}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404':
          description: The service is not registered with this agent.
          headers:
            X-Consul-Reason:
              description: The aggregated status, or an error message.
              schema: {type: string}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceHealth'}
            text/plain:
              schema: {type: string}
        '429':
          description: The aggregated status is `warning`.
          headers:
            X-Consul-Reason:
              description: The aggregated status, or an error message.
              schema: {type: string}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceHealth'}
            text/plain:
              schema: {type: string}
        '500': {$ref: '#/components/responses/ServerError'}
        '503':
          description: The aggregated status is `critical`, or the service is in maintenance mode.
          headers:
            X-Consul-Reason:
              description: The aggregated status, or an error message.
              schema: {type: string}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ServiceHealth'}
            text/plain:
              schema: {type: string}
  /v1/agent/health/service/name/{service}:
    parameters:
      - $ref: '#/components/parameters/service'
    get:
      operationId: agentHealthByName
      tags: [agent]
      summary: Read the health of a local service by name
      description: |-
        The HTTP status reflects the worst aggregated status among this agent's instances of the service.

        Required ACL: `service:read`.
      parameters:
        - $ref: '#/components/parameters/format'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: The aggregated status is `passing`.
          headers:
            X-Consul-Reason:
              description: The aggregated status, or an error message.
              schema: {type: string}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/ServiceHealth'}}
            text/plain:
              schema: {type: string}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404':
          description: The service is not registered with this agent.
          headers:
            X-Consul-Reason:
              description: The aggregated status, or an error message.
              schema: {type: string}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/ServiceHealth'}}
            text/plain:
              schema: {type: string}
        '429':
          description: The aggregated status is `warning`.
          headers:
            X-Consul-Reason:
              description: The aggregated status, or an error message.
              schema: {type: string}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/ServiceHealth'}}
            text/plain:
              schema: {type: string}
        '500': {$ref: '#/components/responses/ServerError'}
        '503':
          description: The aggregated status is `critical`, or the service is in maintenance mode.
          headers:
            X-Consul-Reason:
              description: The aggregated status, or an error message.
              schema: {type: string}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/ServiceHealth'}}
            text/plain:
              schema: {type: string}
  /v1/agent/checks:
    get:
      operationId: agentChecks
      tags: [agent]
      summary: List local checks
      description: |-
        Returns a map of the checks registered with this agent, by check ID.

        Required ACL: `node:read` for node checks; `service:read` for service checks.
      parameters:
        - $ref: '#/components/parameters/filter'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: object, additionalProperties: {$ref: '#/components/schemas/HealthCheck'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
  /v1/agent/check/register:
    put:
      operationId: agentCheckRegister
      tags: [agent]
      summary: Register a check
      description: 'Required ACL: `node:write` for a node check; `service:write` for a service check.'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CheckDefinition'}
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/check/deregister/{id}:
    parameters:
      - $ref: '#/components/parameters/check_id'
    put:
      operationId: agentCheckDeregister
      tags: [agent]
      summary: Deregister a check
      description: 'Required ACL: `node:write` for a node check; `service:write` for a service check.'
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/check/run/{id}:
    parameters:
      - $ref: '#/components/parameters/check_id'
    put:
      operationId: agentCheckRun
      tags: [agent]
      summary: Run a check immediately
      description: |-
        Not in Consul. The check then runs again after its usual interval. TTL and alias checks do not
        run periodically, so you cannot run them with this endpoint.

        Required ACL: `node:write` for a node check; `service:write` for a service check.
      responses:
        '200':
          description: The check has started. Its status is updated when the run finishes.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
  /v1/agent/check/pass/{id}:
    parameters:
      - $ref: '#/components/parameters/check_id'
    put:
      operationId: agentCheckPass
      tags: [agent]
      summary: Set a TTL check to passing
      description: |-
        Also resets the TTL.

        Required ACL: `node:write` for a node check; `service:write` for a service check.
      parameters:
        - $ref: '#/components/parameters/note'
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/check/warn/{id}:
    parameters:
      - $ref: '#/components/parameters/check_id'
    put:
      operationId: agentCheckWarn
      tags: [agent]
      summary: Set a TTL check to warning
      description: |-
        Also resets the TTL.

        Required ACL: `node:write` for a node check; `service:write` for a service check.
      parameters:
        - $ref: '#/components/parameters/note'
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/check/fail/{id}:
    parameters:
      - $ref: '#/components/parameters/check_id'
    put:
      operationId: agentCheckFail
      tags: [agent]
      summary: Set a TTL check to critical
      description: |-
        Also resets the TTL.

        Required ACL: `node:write` for a node check; `service:write` for a service check.
      parameters:
        - $ref: '#/components/parameters/note'
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/check/update/{id}:
    parameters:
      - $ref: '#/components/parameters/check_id'
    put:
      operationId: agentCheckUpdate
      tags: [agent]
      summary: Update a TTL check
      description: |-
        Sets the status and output of the check and resets the TTL.

        Required ACL: `node:write` for a node check; `service:write` for a service check.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CheckUpdate'}
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/query:
    get:
      operationId: queryList
      tags: [query]
      summary: List prepared queries
      description: 'Required ACL: `query:read`.'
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
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/PreparedQuery'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    post:
      operationId: queryCreate
      tags: [query]
      summary: Create a prepared query
      description: 'Required ACL: `query:write`, for a template on its entire prefix (`query_prefix`).'
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PreparedQuery'}
      responses:
        '200':
          description: The ID of the new query.
          content:
            application/json:
              schema:
                type: object
                properties:
                  ID: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/query/{query}:
    parameters:
      - name: query
        in: path
        required: true
        description: ID of the prepared query.
        schema: {type: string}
    get:
      operationId: queryGet
      tags: [query]
      summary: Read a prepared query
      description: |-
        Returns a list that contains the query. The path must contain the query's ID; names are not accepted.

        Required ACL: `query:read`.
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
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/PreparedQuery'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404':
          description: The query does not exist.
          content:
            text/plain:
              schema: {type: string}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: queryUpdate
      tags: [query]
      summary: Update a prepared query
      description: |-
        Replaces the whole definition.

        Required ACL: `query:write`, for a template on its entire prefix (`query_prefix`).
      parameters:
        - $ref: '#/components/parameters/dc'
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/PreparedQuery'}
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: queryDelete
      tags: [query]
      summary: Delete a prepared query
      description: 'Required ACL: `query:write`, for a template on its entire prefix (`query_prefix`).'
      parameters:
        - $ref: '#/components/parameters/dc'
      responses:
        '200':
          description: Success.
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/query/{query}/execute:
    parameters:
      - name: query
        in: path
        required: true
        description: ID or name of the prepared query, or a name that matches a query template.
        schema: {type: string}
    get:
      operationId: queryExecute
      tags: [query]
      summary: Execute a prepared query
      description: |-
        Returns the instances that match the query. By default, instances that have a critical check are excluded. The
        order is random, except that the instances on the `near` node come first. Blocking queries are not supported.

        Required ACL: `node:read` and `service:read`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
        - name: limit
          in: query
          description: Maximum number of instances to return. 0 returns all instances.
          schema: {type: integer}
        - name: near
          in: query
          description: |-
            Name of the node whose instances are listed first. `_agent` selects this agent's node, and `_ip` selects
            the node that has the client's IP address.
          schema: {type: string}
        - name: connect
          in: query
          description: If `true`, the result is empty, because the service mesh is not supported.
          schema: {type: boolean}
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PreparedQueryResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404':
          description: The query does not exist.
          content:
            text/plain:
              schema: {type: string}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/query/{query}/explain:
    parameters:
      - name: query
        in: path
        required: true
        description: ID or name of the prepared query, or a name that matches a query template.
        schema: {type: string}
    get:
      operationId: queryExplain
      tags: [query]
      summary: Explain a prepared query
      description: |-
        Returns the query that would be executed for a name, with template variables expanded.

        Required ACL: `query:read`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/leader'
        - $ref: '#/components/parameters/max_stale'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema:
                type: object
                properties:
                  Query: {$ref: '#/components/schemas/PreparedQuery'}
                  Index: {type: integer, format: uint64, description: Always 0.}
                  LastContact: {type: integer, description: 'Age of the data, in nanoseconds.'}
                  KnownLeader: {type: boolean, description: Same as the `X-Consul-KnownLeader` header.}
                  ConsistencyLevel: {type: string, description: Present for compatibility with Consul.}
                  NotModified: {type: boolean, description: Present for compatibility with Consul.}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404':
          description: The query does not exist.
          content:
            text/plain:
              schema: {type: string}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/session/create:
    put:
      operationId: sessionCreate
      tags: [session]
      summary: Create a session
      description: |-
        By default, the session belongs to the agent's node. To use another node, set `Node` in the request body.
        An `ID` in the body is ignored.

        Required ACL: `session:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SessionRequest'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema:
                type: object
                properties:
                  ID: {type: string}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/session/destroy/{session}:
    parameters:
      - name: session
        in: path
        required: true
        description: ID of the session.
        schema: {type: string}
    put:
      operationId: sessionDestroy
      tags: [session]
      summary: Destroy a session
      description: |-
        Releases the keys that the session has locked. If the session's `Behavior` is `delete`, the keys are deleted
        instead. Returns `true` even if the session does not exist.

        Required ACL: `session:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/session/info/{session}:
    parameters:
      - name: session
        in: path
        required: true
        description: ID of the session.
        schema: {type: string}
    get:
      operationId: sessionInfo
      tags: [session]
      summary: Read a session
      description: |-
        Returns a list that contains the session, or an empty list if the session does not exist.

        Required ACL: `session:read`.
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
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Session'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/session/list:
    get:
      operationId: sessionList
      tags: [session]
      summary: List sessions
      description: |-
        Returns all sessions, ordered by ID.

        Required ACL: `session:read`.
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
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Session'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/session/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: sessionNode
      tags: [session]
      summary: List the sessions of a node
      description: |-
        Returns an empty list for an unknown node.

        Required ACL: `session:read`.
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
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Session'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/session/renew/{session}:
    parameters:
      - name: session
        in: path
        required: true
        description: ID of the session.
        schema: {type: string}
    put:
      operationId: sessionRenew
      tags: [session]
      summary: Renew a session
      description: |-
        Resets the session's TTL. A session without a TTL is returned unchanged.

        Required ACL: `session:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/Session'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404':
          description: The session does not exist.
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/txn:
    put:
      operationId: txn
      tags: [txn]
      summary: Run a transaction
      description: |-
        Applies up to 128 operations atomically. If a transaction contains both a write and a KV read, the total
        size of its results is limited to 1 MiB. A
        read-only transaction is handled as a read: it supports `stale` and `consistent` and is not written to the
        Raft log.

        Required ACL: the permission that each operation requires.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/pretty'
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, items: {$ref: '#/components/schemas/TxnOp'}}
      responses:
        '200':
          description: All operations were applied.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TxnResult'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '409':
          description: The transaction was rolled back. `Errors` lists the operations that failed.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/TxnResult'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/snapshot:
    get:
      operationId: snapshotSave
      tags: [snapshot]
      summary: Save a snapshot
      description: |-
        Streams the replicated state as a gzip archive with a checksum, without blocking writes. With `stale`, any
        server can respond, even when there is no leader. The snapshot contains ACL tokens, so store it securely.

        Required ACL: `acl:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/stale'
      responses:
        '200':
          description: The snapshot archive.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/x-gzip:
              schema: {type: string, format: binary}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: snapshotRestore
      tags: [snapshot]
      summary: Restore a snapshot
      description: |-
        Verifies the archive and then atomically replaces the cluster's data, including the catalog, the KV store,
        sessions, prepared queries and ACLs. All indexes increase, so every
        blocking query returns. Consul snapshots are also accepted. For a
        Consul snapshot, the response lists the imported and skipped entries.

        Required ACL: `acl:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200':
          description: The snapshot was restored. For a Consul snapshot, the body lists the imported and skipped entries, and names each unreadable ACL policy. Otherwise, the body is empty.
          content:
            text/plain:
              schema: {type: string}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/event/fire/{name}:
    parameters:
      - name: name
        in: path
        required: true
        description: Name of the event.
        schema: {type: string}
    put:
      operationId: eventFire
      tags: [event]
      summary: Fire an event
      description: |-
        Broadcasts a user event to all nodes. The request body is the payload. The name and payload together are
        limited to 512 bytes.

        Required ACL: `event:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - name: node
          in: query
          description: Delivers the event only to nodes whose name matches this regular expression.
          schema: {type: string}
        - name: service
          in: query
          description: Delivers the event only to nodes with a service whose name or ID matches this regular expression.
          schema: {type: string}
        - name: tag
          in: query
          allowEmptyValue: true
          description: Delivers the event only to nodes where the service has a tag that matches this regular expression. Requires `service`.
          schema: {type: string}
        - $ref: '#/components/parameters/pretty'
      requestBody:
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200':
          description: The event that was fired. Its `LTime` is 0.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/UserEvent'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/event/list:
    get:
      operationId: eventList
      tags: [event]
      summary: List recent events
      description: |-
        Returns the last 256 events that this agent received, oldest first. The index is derived from the ID of the
        latest event, so it does not increase monotonically. A blocking query returns when the latest event changes.

        Required ACL: `event:read`.
      parameters:
        - name: name
          in: query
          description: Returns only events with this name.
          schema: {type: string}
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/UserEvent'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
  /v1/status/leader:
    get:
      operationId: statusLeader
      tags: [status]
      summary: Read the Raft leader
      description: |-
        Returns the RPC address of the leader. If there is no leader, the status is still 200 and the body is an empty
        JSON string.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: string}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/status/peers:
    get:
      operationId: statusPeers
      tags: [status]
      summary: List Raft peers
      description: Returns the RPC addresses of all voting servers.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {type: string}}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/operator/raft/configuration:
    get:
      operationId: raftConfiguration
      tags: [operator]
      summary: Read the Raft configuration
      description: 'Required ACL: `operator:read`.'
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
        - name: stale
          in: query
          description: Returns the voters that the agent knows, even if there is no leader. Has no effect for another datacenter.
          schema: {type: string}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RaftConfiguration'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/operator/raft/peer:
    delete:
      operationId: raftRemovePeer
      tags: [operator]
      summary: Remove a Raft peer
      description: |-
        Removes a server from the Raft configuration, if a responsive quorum remains. A live server is not added again for a minute. Specify either `id` or `address`.

        Required ACL: `operator:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - name: id
          in: query
          description: Node ID of the server.
          schema: {type: string}
        - name: address
          in: query
          description: RPC address of the server, as `IP:port`.
          schema: {type: string}
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/operator/raft/transfer-leader:
    post:
      operationId: raftTransferLeader
      tags: [operator]
      summary: Transfer Raft leadership
      description: 'Required ACL: `operator:write`.'
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
        - name: id
          in: query
          description: Node ID of the new leader. If omitted, the leader chooses another voter.
          schema: {type: string}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema:
                type: object
                properties:
                  Success: {type: boolean}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/operator/usage:
    get:
      operationId: operatorUsage
      tags: [operator]
      summary: Read usage counts
      description: |-
        Returns the number of nodes, services and service instances in the catalog.

        Required ACL: `operator:read`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema:
                type: object
                properties:
                  Usage:
                    type: object
                    description: Counts by datacenter.
                    additionalProperties:
                      type: object
                      properties:
                        Nodes: {type: integer}
                        Services: {type: integer}
                        ServiceInstances: {type: integer}
                        ConnectServiceInstances: {type: object, description: Always empty.}
                        BillableServiceInstances:
                          type: integer
                          description: Number of instances, excluding the `consul` service.
                  Index: {type: integer}
                  LastContact: {type: integer}
                  KnownLeader: {type: boolean}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/operator/autopilot/configuration:
    get:
      operationId: autopilotConfiguration
      tags: [operator]
      summary: Read the Autopilot configuration
      description: 'Required ACL: `operator:read`.'
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AutopilotConfiguration'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: autopilotConfigure
      tags: [operator]
      summary: Update the Autopilot configuration
      description: |-
        Replaces the whole configuration.

        Required ACL: `operator:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
        - $ref: '#/components/parameters/cas'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AutopilotConfiguration'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/operator/autopilot/health:
    get:
      operationId: autopilotHealth
      tags: [operator]
      summary: Read server health
      description: |-
        Returns the health of each server as the leader sees it.

        Required ACL: `operator:read`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AutopilotHealth'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '429':
          description: At least one server is unhealthy.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AutopilotHealth'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/operator/autopilot/state:
    get:
      operationId: autopilotState
      tags: [operator]
      summary: Read the Autopilot state
      description: |-
        Returns the state of each server, by node ID.

        Required ACL: `operator:read`.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AutopilotState'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/operator/keyring:
    get:
      operationId: keyringList
      tags: [operator]
      summary: List gossip encryption keys
      description: |-
        Queries all live members and reports how many of them have each key. The request waits at most 10 seconds for
        their responses. There is no separate WAN keyring. The WAN entry in the response lists the keys that the
        servers of this datacenter have in their LAN keyring. It is omitted if all of them disable `ports.serf_wan`.

        Required ACL: `keyring:read`.
      parameters:
        - $ref: '#/components/parameters/relay_factor'
        - name: local-only
          in: query
          schema: {type: boolean}
          description: Queries only this agent.
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/KeyringPool'}}
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    post:
      operationId: keyringInstall
      tags: [operator]
      summary: Install a gossip encryption key
      description: |-
        Adds the key to all members. Members can then decrypt messages with the new key. The new key is not used for
        encryption until you make it the primary key.

        Required ACL: `keyring:write`.
      parameters:
        - $ref: '#/components/parameters/relay_factor'
      requestBody: {$ref: '#/components/requestBodies/KeyringKey'}
      responses:
        '200':
          description: The change succeeded on all members.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: keyringUse
      tags: [operator]
      summary: Change the primary gossip encryption key
      description: |-
        Sets the key that all members use to encrypt gossip messages. The key must already be installed.

        Required ACL: `keyring:write`.
      parameters:
        - $ref: '#/components/parameters/relay_factor'
      requestBody: {$ref: '#/components/requestBodies/KeyringKey'}
      responses:
        '200':
          description: The change succeeded on all members.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: keyringRemove
      tags: [operator]
      summary: Remove a gossip encryption key
      description: |-
        Removes the key from all members. The primary key cannot be removed.

        Required ACL: `keyring:write`.
      parameters:
        - $ref: '#/components/parameters/relay_factor'
      requestBody: {$ref: '#/components/requestBodies/KeyringKey'}
      responses:
        '200':
          description: The change succeeded on all members.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/token/{type}:
    parameters:
      - $ref: '#/components/parameters/type'
    put:
      operationId: agentToken
      tags: [acl]
      summary: Set an agent token
      description: |-
        Sets one of the tokens that the agent uses for its own requests. Unless `acl.enable_token_persistence` is set, the token lasts until the next reload or restart.

        Required ACL: `agent:write`.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                Token:
                  type: string
                  description: The token's secret. An empty string restores the token from the configuration.
      responses:
        '200':
          description: Success.
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500':
          description: The agent could not save the token to disk, or could not check the request's permissions.
          content:
            text/plain:
              schema: {type: string}
  /v1/acl/bootstrap:
    put:
      operationId: aclBootstrap
      tags: [acl]
      summary: Bootstrap the ACL system
      description: Creates the first management token. The request's token is ignored. Once the datacenter has received a management token or a replicated or imported ACL object, the request is denied until you reset the ACL bootstrap.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                BootstrapSecret:
                  type: string
                  description: Secret of the new token, as a UUID. Defaults to a random UUID.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclToken'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/replication:
    get:
      operationId: aclReplication
      tags: [acl]
      summary: Read the ACL replication status
      description: |-
        `LastSuccess` is the last time at which the local ACLs were known to be up to date with the primary datacenter.
        `SecondsAgo` is the number of seconds since `LastSuccess`. If the current leader has not replicated yet,
        `SecondsAgo` is the number of seconds since that leader was elected.
        `Conflicts` lists the objects that are not replicated because they conflict with local tokens,
        policies or roles. Without `acl:read`, a single entry that names no object replaces them.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: object}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: acceptAclReplication
      tags: [acl]
      summary: Resume ACL replication
      description: |-
        Not in Consul. Resumes replication after the primary datacenter was rebuilt without its data.
        Replicated objects that no longer exist in the primary datacenter are deleted.

        Required ACL: `acl:write`.
      responses:
        '200':
          description: Always `true`.
          content:
            application/json:
              schema: {type: boolean}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/token/self:
    get:
      operationId: aclTokenSelf
      tags: [acl]
      summary: Read the current token
      description: Returns the token that the request was made with.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclToken'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/tokens:
    get:
      operationId: aclTokens
      tags: [acl]
      summary: List tokens
      description: |-
        You can filter the list by only one of `policy`, `role`, `servicename` and `authmethod` at a time.
        Secrets are hidden unless the caller has `acl:write`.

        Required ACL: `acl:read`.
      parameters:
        - name: policy
          in: query
          description: Returns only tokens that are linked to the policy with this ID.
          schema: {type: string}
        - name: role
          in: query
          description: Returns only tokens that are linked to the role with this ID.
          schema: {type: string}
        - name: servicename
          in: query
          description: Returns only tokens that have a service identity with this name.
          schema: {type: string}
        - name: authmethod
          in: query
          description: Returns only tokens that were created by a login with this auth method.
          schema: {type: string}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/AclToken'}}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/token:
    put:
      operationId: aclTokenCreate
      tags: [acl]
      summary: Create a token
      description: 'Required ACL: `acl:write`.'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclToken'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclToken'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/token/{accessor}:
    parameters:
      - name: accessor
        in: path
        required: true
        description: Accessor ID of the token.
        schema: {type: string}
    get:
      operationId: aclTokenRead
      tags: [acl]
      summary: Read a token
      description: 'Required ACL: `acl:read`.'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclToken'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: aclTokenUpdate
      tags: [acl]
      summary: Update a token
      description: |-
        Replaces the token's description, policies, roles and identities.

        Required ACL: `acl:write`.
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclToken'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclToken'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: aclTokenDelete
      tags: [acl]
      summary: Delete a token
      description: |-
        Returns `true` even if the token does not exist. A secret ID in place of the accessor ID is rejected.

        Required ACL: `acl:write`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/policies:
    get:
      operationId: aclPolicies
      tags: [acl]
      summary: List policies
      description: 'Required ACL: `acl:read`.'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/AclPolicy'}}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/policy:
    put:
      operationId: aclPolicyCreate
      tags: [acl]
      summary: Create a policy
      description: 'Required ACL: `acl:write`.'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclPolicy'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclPolicy'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/policy/{id}:
    parameters:
      - name: id
        in: path
        required: true
        description: ID of the policy.
        schema: {type: string}
    get:
      operationId: aclPolicyRead
      tags: [acl]
      summary: Read a policy
      description: 'Required ACL: `acl:read`.'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclPolicy'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: aclPolicyUpdate
      tags: [acl]
      summary: Update a policy
      description: |-
        Replaces the whole policy. Omitted fields are cleared.

        Required ACL: `acl:write`.
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclPolicy'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclPolicy'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: aclPolicyDelete
      tags: [acl]
      summary: Delete a policy
      description: |-
        Returns `true` even if no policy has this ID. A name is rejected.

        Required ACL: `acl:write`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/policy/name/{name}:
    parameters:
      - name: name
        in: path
        required: true
        description: Name of the policy.
        schema: {type: string}
    get:
      operationId: aclPolicyByName
      tags: [acl]
      summary: Read a policy by name
      description: |
        Returns 403 with `ACL not found` if the policy does not exist.

        Required ACL: `acl:read`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclPolicy'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/roles:
    get:
      operationId: aclRoles
      tags: [acl]
      summary: List roles
      description: 'Required ACL: `acl:read`.'
      parameters:
        - name: policy
          in: query
          description: Returns only roles that are linked to the policy with this ID.
          schema: {type: string}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/AclRole'}}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/role:
    put:
      operationId: aclRoleCreate
      tags: [acl]
      summary: Create a role
      description: 'Required ACL: `acl:write`.'
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclRole'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclRole'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/role/{id}:
    parameters:
      - name: id
        in: path
        required: true
        description: ID of the role.
        schema: {type: string}
    get:
      operationId: aclRoleRead
      tags: [acl]
      summary: Read a role
      description: 'Required ACL: `acl:read`.'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclRole'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: aclRoleUpdate
      tags: [acl]
      summary: Update a role
      description: |-
        Replaces the whole role. Omitted fields are cleared.

        Required ACL: `acl:write`.
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclRole'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclRole'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: aclRoleDelete
      tags: [acl]
      summary: Delete a role
      description: |-
        Returns `true` even if no role has this ID. A name is rejected.

        Required ACL: `acl:write`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/role/name/{name}:
    parameters:
      - name: name
        in: path
        required: true
        description: Name of the role.
        schema: {type: string}
    get:
      operationId: aclRoleByName
      tags: [acl]
      summary: Read a role by name
      description: 'Required ACL: `acl:read`.'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclRole'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/token/{accessor}/clone:
    parameters:
      - name: accessor
        in: path
        required: true
        description: Accessor ID of the token.
        schema: {type: string}
    put:
      operationId: aclTokenClone
      tags: [acl]
      summary: Clone a token
      description: |-
        Creates a new token that has the same policies, roles and identities as an existing token.

        Required ACL: `acl:write`.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                Description: {type: string}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclToken'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/denials:
    get:
      operationId: aclDenials
      tags: [acl]
      summary: List recent ACL denials
      description: |-
        Not in Consul. Returns the requests that ACLs denied. Also returns allowed requests that would have been denied
        with `default_policy = "deny"`.
        The list combines the denials that the leader and this agent have recorded. Denials are not kept across a restart.

        Required ACL: `acl:read`.
      responses:
        '200':
          description: Success.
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
                    Rule: {type: string, description: An ACL rule that would allow the request.}
                    Count:
                      type: integer
                      description: How often the permission was found to be missing. One request can be checked several times, and a cached response is not checked again.
                    SecondsAgo: {type: integer}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
  /v1/acl/auth-methods:
    get:
      operationId: aclAuthMethods
      tags: [acl]
      summary: List auth methods
      description: |-
        Returns the auth methods without their `Config` field.

        Required ACL: `acl:read`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/AclAuthMethod'}}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/auth-method:
    put:
      operationId: aclAuthMethodCreate
      tags: [acl]
      summary: Create an auth method
      description: |-
        If an auth method with the same name exists, it is replaced. Creating the first auth method raises the cluster's
        required feature level to 2, so all servers must support that level.

        Required ACL: `acl:write`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclAuthMethod'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclAuthMethod'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/auth-method/{name}:
    parameters:
      - name: name
        in: path
        required: true
        description: Name of the auth method.
        schema: {type: string}
    get:
      operationId: aclAuthMethodRead
      tags: [acl]
      summary: Read an auth method
      description: |-
        Required ACL: `acl:read`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclAuthMethod'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: aclAuthMethodUpdate
      tags: [acl]
      summary: Update an auth method
      description: |-
        Replaces all fields. Existing tokens are not changed.

        Required ACL: `acl:write`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclAuthMethod'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclAuthMethod'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: aclAuthMethodDelete
      tags: [acl]
      summary: Delete an auth method
      description: |-
        Deletes the auth method, its binding rules, and all tokens that it issued. Returns `true` even if the auth
        method does not exist.

        Required ACL: `acl:write`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/binding-rules:
    get:
      operationId: aclBindingRules
      tags: [acl]
      summary: List binding rules
      description: |-
        Required ACL: `acl:read`.
      parameters:
        - name: authmethod
          in: query
          description: Returns only the rules of this auth method.
          schema: {type: string}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/AclBindingRule'}}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/binding-rule:
    put:
      operationId: aclBindingRuleCreate
      tags: [acl]
      summary: Create a binding rule
      description: |-
        Required ACL: `acl:write`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclBindingRule'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclBindingRule'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/binding-rule/{id}:
    parameters:
      - name: id
        in: path
        required: true
        description: ID of the binding rule.
        schema: {type: string}
    get:
      operationId: aclBindingRuleRead
      tags: [acl]
      summary: Read a binding rule
      description: |-
        Required ACL: `acl:read`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclBindingRule'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: aclBindingRuleUpdate
      tags: [acl]
      summary: Update a binding rule
      description: |-
        Replaces all fields except `AuthMethod`. Existing tokens are not changed.

        Required ACL: `acl:write`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclBindingRule'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclBindingRule'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: aclBindingRuleDelete
      tags: [acl]
      summary: Delete a binding rule
      description: |-
        Returns `true` even if the rule does not exist.

        Required ACL: `acl:write`.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/login:
    post:
      operationId: aclLogin
      tags: [acl]
      summary: Log in with a JWT
      description: |-
        Verifies a JWT and creates a token with the permissions of all matching binding rules. Returns 403 if the JWT is invalid or
        if no binding rule grants any permissions. The body is limited to 32 KiB.
        At most 256 tokens per JWT and 20,000 tokens per auth method can exist at a time.

        Required ACL: none. The request's token is ignored.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AclLogin'}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclToken'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/logout:
    post:
      operationId: aclLogout
      tags: [acl]
      summary: Log out
      description: |-
        Deletes the token that the request was made with. The token must have been created by a login.

        Required ACL: none.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: boolean}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/templated-policies:
    get:
      operationId: aclTemplatedPolicies
      tags: [acl]
      summary: List templated policies
      description: Returns a map of the built-in policy templates by name.
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema:
                type: object
                additionalProperties: {$ref: '#/components/schemas/AclPolicyTemplate'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/templated-policy/name/{template}:
    parameters:
      - {name: template, in: path, required: true, description: 'The name of the template, such as `builtin/service`.', schema: {type: string}}
    get:
      operationId: aclTemplatedPolicyRead
      tags: [acl]
      summary: Read a templated policy
      description: 'Required ACL: `acl:read`.'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclPolicyTemplate'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/templated-policy/preview/{template}:
    parameters:
      - {name: template, in: path, required: true, description: 'The name of the template, such as `builtin/service`.', schema: {type: string}}
    post:
      operationId: aclTemplatedPolicyPreview
      tags: [acl]
      summary: Preview a templated policy
      description: |-
        Returns the policy that the template generates. Nothing is stored.

        Required ACL: `acl:read`.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                name: {type: string, description: The name of the service or node.}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AclPolicy'}
        '400': {$ref: '#/components/responses/BadRequest'}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/internal/acl/authorize:
    post:
      operationId: aclAuthorize
      tags: [acl]
      summary: Check the permissions of the current token
      description: Checks up to 64 permissions and reports whether the request's token has each one.
      requestBody:
        content:
          application/json:
            schema: {type: array, items: {$ref: '#/components/schemas/AclPermission'}}
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/AclPermission'}}
        '401': {$ref: '#/components/responses/AclDisabled'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/acl/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: aclAbsentGet
      tags: [unsupported]
      summary: Legacy ACL endpoints
      description: |-
        Not supported. Endpoints of the legacy ACL system (before Consul 1.4) return 410, and other paths return 404.
      responses:
        '401': {$ref: '#/components/responses/AclDisabled'}
        '404': {$ref: '#/components/responses/NotFound'}
        '410':
          description: The legacy ACL system is not supported.
    put:
      operationId: aclAbsentPut
      tags: [unsupported]
      summary: Legacy ACL endpoints
      description: |-
        Not supported. Endpoints of the legacy ACL system (before Consul 1.4) return 410, and other paths return 404.
      responses:
        '401': {$ref: '#/components/responses/AclDisabled'}
        '404': {$ref: '#/components/responses/NotFound'}
        '410':
          description: The legacy ACL system is not supported.
    post:
      operationId: aclAbsentPost
      tags: [unsupported]
      summary: Legacy ACL endpoints
      description: |-
        Not supported. Endpoints of the legacy ACL system (before Consul 1.4) return 410, and other paths return 404.
      responses:
        '401': {$ref: '#/components/responses/AclDisabled'}
        '404': {$ref: '#/components/responses/NotFound'}
        '410':
          description: The legacy ACL system is not supported.
    delete:
      operationId: aclAbsentDelete
      tags: [unsupported]
      summary: Legacy ACL endpoints
      description: |-
        Not supported. Endpoints of the legacy ACL system (before Consul 1.4) return 410, and other paths return 404.
      responses:
        '401': {$ref: '#/components/responses/AclDisabled'}
        '404': {$ref: '#/components/responses/NotFound'}
        '410':
          description: The legacy ACL system is not supported.
  /v1/connect/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: connectGet
      tags: [unsupported]
      summary: Service mesh endpoints
      description: Always fails, because the service mesh is not supported.
      responses:
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: connectPut
      tags: [unsupported]
      summary: Service mesh endpoints
      description: Always fails, because the service mesh is not supported.
      responses:
        '500': {$ref: '#/components/responses/ServerError'}
    post:
      operationId: connectPost
      tags: [unsupported]
      summary: Service mesh endpoints
      description: Always fails, because the service mesh is not supported.
      responses:
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: connectDelete
      tags: [unsupported]
      summary: Service mesh endpoints
      description: Always fails, because the service mesh is not supported.
      responses:
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/agent/connect/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: agentConnectGet
      tags: [unsupported]
      summary: Agent service mesh endpoints
      description: Always fails, because the service mesh is not supported.
      responses:
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/ServerError'}
    put:
      operationId: agentConnectPut
      tags: [unsupported]
      summary: Agent service mesh endpoints
      description: Always fails, because the service mesh is not supported.
      responses:
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/ServerError'}
    post:
      operationId: agentConnectPost
      tags: [unsupported]
      summary: Agent service mesh endpoints
      description: Always fails, because the service mesh is not supported.
      responses:
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: agentConnectDelete
      tags: [unsupported]
      summary: Agent service mesh endpoints
      description: Always fails, because the service mesh is not supported.
      responses:
        '400': {$ref: '#/components/responses/BadRequest'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/coordinate/datacenters:
    get:
      operationId: coordinateDatacenters
      tags: [unsupported]
      summary: List the coordinates of datacenters
      description: Returns an empty list, because network coordinates are not measured.
      parameters:
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          content:
            application/json:
              schema: {type: array, items: {}}
  /v1/coordinate/nodes:
    get:
      operationId: coordinateNodes
      tags: [unsupported]
      summary: List the coordinates of nodes
      description: Returns an empty list, because network coordinates are not measured.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {}}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/coordinate/node/{node}:
    parameters:
      - $ref: '#/components/parameters/node'
    get:
      operationId: coordinateNode
      tags: [unsupported]
      summary: Read the coordinates of a node
      description: Returns 404, as Consul does for a node without coordinates.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/pretty'
      responses:
        '404':
          description: The node has no coordinates.
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/coordinate/update:
    put:
      operationId: coordinateUpdate
      tags: [unsupported]
      summary: Update the coordinates of a node
      description: |-
        Accepts the coordinate and discards it.

        Required ACL: `node:write`.
      parameters:
        - $ref: '#/components/parameters/dc'
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                Node: {type: string, description: Name of the node.}
                Segment: {type: string, description: Ignored.}
                Coord: {type: object, description: Ignored.}
      responses:
        '200':
          description: Success.
        '400': {$ref: '#/components/responses/BadRequest'}
        '403': {$ref: '#/components/responses/AclForbidden'}
        '500': {$ref: '#/components/responses/ServerError'}
  /v1/config:
    put:
      operationId: configEntryPut
      tags: [unsupported]
      summary: Write a configuration entry
      description: Always returns 400, because configuration entries are not supported.
      responses:
        '400': {$ref: '#/components/responses/BadRequest'}
  /v1/config/{kind}:
    parameters:
      - $ref: '#/components/parameters/kind'
    get:
      operationId: configEntries
      tags: [unsupported]
      summary: List configuration entries
      description: |-
        Configuration entries are not supported. Listing the entries of a kind returns an empty list, and reading an
        entry by name returns 404.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {}}
        '404': {$ref: '#/components/responses/NotFound'}
        '500': {$ref: '#/components/responses/ServerError'}
    delete:
      operationId: configEntryDelete
      tags: [unsupported]
      summary: Delete a configuration entry
      description: Always returns 400, because configuration entries are not supported.
      responses:
        '400': {$ref: '#/components/responses/BadRequest'}
  /v1/peerings:
    get:
      operationId: peerings
      tags: [unsupported]
      summary: List cluster peerings
      description: Always returns an empty list, because cluster peering is not supported.
      parameters:
        - $ref: '#/components/parameters/dc'
        - $ref: '#/components/parameters/index'
        - $ref: '#/components/parameters/wait'
        - $ref: '#/components/parameters/stale'
        - $ref: '#/components/parameters/consistent'
        - $ref: '#/components/parameters/pretty'
      responses:
        '200':
          description: Success.
          headers:
            X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
            X-Consul-KnownLeader: {$ref: '#/components/headers/X-Consul-KnownLeader'}
            X-Consul-LastContact: {$ref: '#/components/headers/X-Consul-LastContact'}
          content:
            application/json:
              schema: {type: array, items: {}}
        '500': {$ref: '#/components/responses/ServerError'}
  /debug/pprof/{path}:
    parameters:
      - $ref: '#/components/parameters/path'
    get:
      operationId: profile
      tags: [agent]
      summary: Read thread stacks
      description: |-
        Returns the stack traces of all platform threads instead of a Go profile. Virtual threads are not included.
        Requires `enable_debug`.

        Required ACL: `operator:read`.
      responses:
        '200':
          description: The stack traces as plain text.
        '401':
          description: The agent does not have `enable_debug` set.
        '403': {$ref: '#/components/responses/AclForbidden'}
components:
  securitySchemes:
    ConsulToken: {type: apiKey, in: header, name: X-Consul-Token, description: The secret of an ACL token.}
    BearerToken:
      type: http
      scheme: bearer
      description: The secret of an ACL token, used if the request has no other token.
    QueryToken:
      type: apiKey
      in: query
      name: token
      description: |-
        The secret of an ACL token. It takes precedence over the headers. Prefer a header, because URLs are often
        logged.
  requestBodies:
    KeyringKey:
      required: true
      content:
        application/json:
          schema:
            type: object
            properties:
              Key: {type: string, description: 'A Base64-encoded key of 16, 24 or 32 bytes.'}
  parameters:
    relay_factor:
      name: relay-factor
      in: query
      description: Accepted for compatibility with Consul. Has no effect.
      schema: {type: integer, minimum: 0, maximum: 5}
    service:
      name: service
      in: path
      required: true
      description: Name of the service.
      schema: {type: string}
    node:
      name: node
      in: path
      required: true
      description: Name of the node.
      schema: {type: string}
    key:
      name: key
      in: path
      required: true
      description: The key or prefix. An empty prefix matches all keys and requires the `recurse` or `keys` parameter.
      schema: {type: string}
    service_id:
      name: id
      in: path
      required: true
      description: ID of the service instance.
      schema: {type: string}
    check_id:
      name: id
      in: path
      required: true
      description: ID of the check.
      schema: {type: string}
    state:
      name: state
      in: path
      required: true
      description: 'Check status: `passing`, `warning`, `critical` or `any`.'
      schema: {type: string}
    address:
      name: address
      in: path
      required: true
      description: Address of an agent, as `host` or `host:port`.
      schema: {type: string}
    type:
      name: type
      in: path
      required: true
      description: |-
        Token type: `default`, `agent`, `agent_recovery`, `replication`, `config_file_service_registration` or `dns`.
      schema: {type: string}
    path:
      name: path
      in: path
      required: true
      description: The remainder of the path.
      schema: {type: string}
    kind:
      name: kind
      in: path
      required: true
      description: Kind of configuration entry, optionally followed by `/` and a name.
      schema: {type: string}
    gateway:
      name: gateway
      in: path
      required: true
      description: Name of the gateway.
      schema: {type: string}
    dc:
      name: dc
      in: query
      description: |-
        Datacenter to send the request to. Defaults to the agent's datacenter. An unknown datacenter returns 500.
      schema: {type: string}
    index:
      name: index
      in: query
      description: |-
        Makes the request a blocking query, which waits until the result's index is greater than this value. Use the
        `X-Consul-Index` of the previous response.
      schema: {type: integer, format: uint64, minimum: 0}
    wait:
      name: wait
      in: query
      description: |-
        Maximum duration of a blocking query, such as `10s`. The duration is capped at `max_query_time` (10 minutes by
        default). A random delay of up to one sixteenth of the duration is then added as jitter.
      schema: {type: string, default: 5m}
    stale:
      name: stale
      in: query
      allowEmptyValue: true
      description: |-
        Allows any server to respond, so the result can be stale. It can also contain a committed write that the
        leader has not applied yet. A server that has just started does not serve stale reads until it has caught
        up with a leader.
      schema: {type: string}
    consistent:
      name: consistent
      in: query
      allowEmptyValue: true
      description: 'Requests a linearizable read: the leader confirms its leadership with a quorum before it responds.'
      schema: {type: string}
    leader:
      name: leader
      in: query
      allowEmptyValue: true
      description: |-
        Requests the default consistency mode, in which the leader responds. Overrides `discovery_max_stale`.
      schema: {type: string}
    max_stale:
      name: max_stale
      in: query
      description: Allows a stale read from a server that has heard from the leader within this duration.
      schema: {type: string}
    cached:
      name: cached
      in: query
      allowEmptyValue: true
      description: Allows the agent to respond from its cache.
      schema: {type: string}
    pretty:
      name: pretty
      in: query
      allowEmptyValue: true
      description: Indents the JSON response. The value of the parameter is ignored.
      schema: {type: string}
    near:
      name: near
      in: query
      description: Name of the node whose entries are listed first. `_agent` selects this agent's node.
      schema: {type: string}
    node_meta:
      name: node-meta
      in: query
      description: Returns only results on nodes with this metadata, given as `key:value`. Can be repeated.
      schema: {type: array, items: {type: string}}
    tag:
      name: tag
      in: query
      description: Returns only instances with this tag (case-insensitive). Can be repeated.
      schema: {type: array, items: {type: string}}
    passing:
      name: passing
      in: query
      allowEmptyValue: true
      description: |-
        Returns only instances whose checks are all passing. Pass the parameter without a value, or set
        it to `true` or `1`. The values `false` and `0` disable the filter.
      schema: {type: string}
    recurse:
      name: recurse
      in: query
      allowEmptyValue: true
      description: Treats the key as a prefix and applies the request to all keys under it.
      schema: {type: string}
    keys:
      name: keys
      in: query
      allowEmptyValue: true
      description: Returns only the names of the keys under the prefix.
      schema: {type: string}
    separator:
      name: separator
      in: query
      description: With `keys`, truncates each key name at the first occurrence of this separator after the prefix. The separator itself is kept.
      schema: {type: string}
    raw:
      name: raw
      in: query
      allowEmptyValue: true
      description: Returns the value itself instead of JSON.
      schema: {type: string}
    flags:
      name: flags
      in: query
      description: An unsigned 64-bit integer that is stored with the value for the application's use.
      schema: {type: integer, format: uint64}
    cas:
      name: cas
      in: query
      description: |-
        Check-and-set: applies the change only if the current `ModifyIndex` equals this value. When writing a key, 0
        means that the key must not exist.
      schema: {type: integer, format: uint64}
    acquire:
      name: acquire
      in: query
      description: Acquires the key's lock for the session with this ID.
      schema: {type: string}
    release:
      name: release
      in: query
      description: Releases the lock that the session with this ID holds on the key.
      schema: {type: string}
    wan:
      name: wan
      in: query
      description: Lists the servers of all datacenters instead of the members of the local gossip pool. A client agent returns `null`.
      schema: {type: string}
    segment:
      name: segment
      in: query
      description: Must be empty or `_all`, because network segments are not supported.
      schema: {type: string}
    prune:
      name: prune
      in: query
      allowEmptyValue: true
      description: Also removes the node from the member list.
      schema: {type: string}
    enable:
      name: enable
      in: query
      description: '`true` enables maintenance mode and `false` disables it.'
      schema: {type: boolean}
      required: true
    reason:
      name: reason
      in: query
      description: A human-readable reason, stored in the notes of the maintenance check.
      schema: {type: string}
    format:
      name: format
      in: query
      description: '`text` returns only the aggregated status, as plain text.'
      schema: {type: string}
    hash:
      name: hash
      in: query
      description: Makes the request a blocking query. Use the `X-Consul-ContentHash` of the previous response.
      schema: {type: string}
    note:
      name: note
      in: query
      description: A message to store as the check's output.
      schema: {type: string}
    replace_existing_checks:
      name: replace-existing-checks
      in: query
      allowEmptyValue: true
      description: Removes existing checks of the instance that are not in the request.
      schema: {type: string}
    filter:
      name: filter
      in: query
      description: A filter expression that each result must match.
      schema: {type: string}
  headers:
    X-Consul-Index:
      description: Index of the result. Send it as `index` to wait for the next change.
      schema: {type: integer, format: uint64, minimum: 1}
    X-Consul-KnownLeader:
      description: Whether the responding server knows the current leader.
      schema: {type: boolean}
    X-Consul-LastContact:
      description: An upper bound for the age of the data, in milliseconds.
      schema: {type: integer}
    X-Consul-Effective-Consistency:
      description: The consistency mode that was used.
      schema: {type: string, enum: [leader, consistent, stale]}
    X-Registry-Status:
      description: 'Not in Consul. If the request has `X-Registry-Status: header`, status 401 or 404 is sent in this header of a response with status 200.'
      schema: {type: integer, enum: [401, 404]}
  responses:
    BadRequest:
      description: The request is invalid. The response body states the reason.
      content:
        text/plain:
          schema: {type: string}
    ServerError:
      description: The servers rejected the request, or there is no leader.
      content:
        text/plain:
          schema: {type: string}
    TooLarge:
      description: The request body exceeds its size limit. By default, the limit is 512 KiB for a KV value, 1 MiB for a transaction, and 2 MiB for any other JSON body.
      content:
        text/plain:
          schema: {type: string}
    Overloaded:
      description: Too many writes are pending. Retry later.
      content:
        text/plain:
          schema: {type: string}
    NotFound:
      description: The resource does not exist.
      content:
        text/plain:
          schema: {type: string}
    AclForbidden:
      description: The token is unknown, or it lacks a permission that the endpoint requires. Endpoints that filter their results omit unreadable items instead of denying the request.
      content:
        text/plain:
          schema: {type: string}
    AclDisabled:
      description: ACLs are disabled.
      content:
        text/plain:
          schema: {type: string}
    PrometheusDisabled:
      description: The Prometheus format is disabled. Set `telemetry.prometheus_retention_time` to enable it.
      content:
        text/plain:
          schema: {type: string}
    KeyNotFound:
      description: The key does not exist, or no key has the prefix. The body is empty.
      headers:
        X-Consul-Index: {$ref: '#/components/headers/X-Consul-Index'}
  schemas:
    AclLinks:
      type: array
      description: A list of policies or roles. Each entry identifies a policy or role by its `ID` or `Name`.
      items:
        type: object
        properties:
          ID: {type: string}
          Name: {type: string}
    AclServiceIdentities:
      type: array
      description: |-
        Service identities. A service identity grants permission to register the named service and to discover other
        services.
      items:
        type: object
        properties:
          ServiceName: {type: string, description: Name of the service.}
          Datacenters:
            type: array
            items: {type: string}
            description: Datacenters in which the permissions apply. An empty list means all datacenters.
    AclNodeIdentities:
      type: array
      description: Node identities. A node identity grants the permissions that an agent needs to run as the named node.
      items:
        type: object
        properties:
          NodeName: {type: string, description: Name of the node.}
          Datacenter: {type: string, description: Name of the datacenter.}
    AclPolicyTemplate:
      type: object
      properties:
        TemplateName: {type: string}
        Schema: {type: string, description: JSON Schema of the template's variables. Empty if the template has no variables.}
        Template: {type: string, description: The template's ACL rules.}
        Description: {type: string}
    AclTemplatedPolicies:
      type: array
      description: Policies generated from built-in templates.
      items:
        type: object
        properties:
          TemplateName:
            type: string
            description: |-
              `builtin/service`, `builtin/node`, `builtin/dns`, `builtin/nomad-server` or `builtin/nomad-client`.
              Not in Consul: `builtin/registry-haproxy` and `builtin/notifications`.
          TemplateVariables:
            type: object
            properties:
              name: {type: string, description: 'The service or node name. For `builtin/registry-haproxy`, the node on which the token may write sessions.'}
          Datacenters:
            type: array
            items: {type: string}
            description: Datacenters in which the permissions apply. An empty list means all datacenters.
    AclToken:
      type: object
      description: An ACL token. Empty lists are omitted from responses.
      properties:
        AccessorID: {type: string, description: Public identifier of the token.}
        SecretID: {type: string, description: Secret that clients send to authenticate.}
        Description: {type: string, description: A human-readable description.}
        Policies: {$ref: '#/components/schemas/AclLinks'}
        Roles: {$ref: '#/components/schemas/AclLinks'}
        ServiceIdentities: {$ref: '#/components/schemas/AclServiceIdentities'}
        NodeIdentities: {$ref: '#/components/schemas/AclNodeIdentities'}
        TemplatedPolicies: {$ref: '#/components/schemas/AclTemplatedPolicies'}
        Local: {type: boolean, description: Whether the token is valid only in this datacenter.}
        AuthMethod: {type: string, description: Name of the auth method that issued the token. Cannot be changed.}
        ExpirationTTL:
          type: string
          description: Lifetime of the token, from `1m` to `24h`. Accepted only when the token is created.
        ExpirationTime: {type: string, format: date-time, description: Time at which the token expires.}
        CreateTime: {type: string, format: date-time}
        Hash: {type: string, description: Hash of the object's content.}
        CreateIndex: {type: integer, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, description: Raft index of the object's last change.}
    AclAuthMethod:
      type: object
      description: A trusted issuer of JWTs. A client with a JWT from this issuer can log in to obtain an ACL token.
      properties:
        Name: {type: string, description: 'Up to 128 letters, digits, hyphens and underscores. Case-insensitive.'}
        Type: {type: string, description: Must be `jwt`.}
        DisplayName: {type: string}
        Description: {type: string, description: A human-readable description.}
        MaxTokenTTL: {type: string, description: 'Lifetime of the tokens that the auth method issues, from `1m` to `24h`. By default, the tokens do not expire.'}
        TokenLocality: {type: string, description: 'Scope of the issued tokens, either `local` (the default) or `global`. `global` is allowed only in the primary datacenter.'}
        Config: {$ref: '#/components/schemas/AclJwtConfig'}
        CreateIndex: {type: integer, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, description: Raft index of the object's last change.}
    AclJwtConfig:
      type: object
      description: The configuration of a JWT auth method. Set exactly one of `JWKSURL` and `JWTValidationPubKeys`.
      properties:
        JWKSURL: {type: string, description: URL from which the leader fetches the signing keys. Redirects are not followed.}
        JWKSCACert: {type: string, description: PEM-encoded CA certificates for `JWKSURL`. The default is the CAs that the leader's host trusts.}
        JWTValidationPubKeys:
          type: array
          items: {type: string}
          description: PEM-encoded public keys or certificates. RSA keys need at least 2048 bits.
        JWTSupportedAlgs:
          type: array
          items: {type: string}
          description: Signature algorithms to accept. The RS, PS and ES families are supported, each with SHA-256, SHA-384 or SHA-512. The default is `RS256`.
        BoundIssuer: {type: string, description: Required value of the claim `iss`.}
        BoundAudiences:
          type: array
          items: {type: string}
          description: The claim `aud` must contain one of these values. If the list is empty, a JWT must have no audience.
        ClaimMappings:
          type: object
          additionalProperties: {type: string}
          description: Makes claims available to binding rules. Each key is a claim name or a JSON pointer. Each value is a name of your choice. Rules refer to the claim as `value.NAME`.
        ListClaimMappings:
          type: object
          additionalProperties: {type: string}
          description: Makes list claims available to selectors. Each key is a claim name or a JSON pointer. Each value is a name for that claim. A selector refers to the claim as `list.NAME`.
        ExpirationLeeway: {type: string, description: 'If a JWT has no `exp` claim, it expires this long after the later of `iat` and `nbf`. The default is `150s`.'}
        NotBeforeLeeway: {type: string, description: 'If a JWT has neither an `nbf` nor an `iat` claim, it becomes valid this long before `exp`. The default is `150s`.'}
        ClockSkewLeeway: {type: string, description: Clock skew that is tolerated when the time claims of a JWT are validated. The default is `60s`. A negative value allows no skew.}
    AclBindingRule:
      type: object
      description: A rule that grants permissions to clients that log in with an auth method.
      properties:
        ID: {type: string}
        Description: {type: string, description: A human-readable description.}
        AuthMethod: {type: string, description: Name of the auth method. Cannot be changed.}
        Selector: {type: string, description: Filter expression that a login must match. It can refer to mapped JWT claims as `value.NAME` and `list.NAME`. An empty selector matches every login.}
        BindType: {type: string, description: '`service`, `node`, `role`, `policy` or `templated-policy`.'}
        BindName: {type: string, description: 'Name of the identity, role or policy to attach to the token. `${value.NAME}` is replaced with the value of the JWT claim that the auth method maps to NAME. The value of the claim is converted to lowercase.'}
        BindVars:
          type: object
          description: Variables of a templated policy. Their values can contain the same placeholders as `BindName`.
          properties:
            name: {type: string}
        CreateIndex: {type: integer, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, description: Raft index of the object's last change.}
    AclLogin:
      type: object
      description: A login request.
      properties:
        AuthMethod: {type: string, description: Name of the auth method.}
        BearerToken: {type: string, description: The JWT.}
        Meta:
          type: object
          additionalProperties: {type: string}
          description: Up to 1 KiB of metadata, which is appended to the token's description.
    AclPolicy:
      type: object
      description: A named set of ACL rules.
      properties:
        ID: {type: string}
        Name: {type: string}
        Description: {type: string, description: A human-readable description.}
        Rules: {type: string, description: The rules in HCL or JSON. Omitted from list responses.}
        Datacenters:
          type: [array, 'null']
          items: {type: string}
          description: Datacenters in which the permissions apply. An empty list means all datacenters.
        Hash: {type: string, description: Hash of the object's content.}
        CreateIndex: {type: integer, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, description: Raft index of the object's last change.}
    AclRole:
      type: object
      description: A named set of policies and identities that can be linked to tokens.
      properties:
        ID: {type: string}
        Name: {type: string}
        Description: {type: string, description: A human-readable description.}
        Policies: {$ref: '#/components/schemas/AclLinks'}
        ServiceIdentities: {$ref: '#/components/schemas/AclServiceIdentities'}
        NodeIdentities: {$ref: '#/components/schemas/AclNodeIdentities'}
        TemplatedPolicies: {$ref: '#/components/schemas/AclTemplatedPolicies'}
        Hash: {type: string, description: Hash of the object's content.}
        CreateIndex: {type: integer, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, description: Raft index of the object's last change.}
    AclPermission:
      type: object
      description: A permission to check.
      properties:
        Resource:
          type: string
          description: Resource type as written in ACL rules, such as `key`, `service` or `node`.
        Segment: {type: string, description: Name of the resource.}
        Access: {type: string, description: '`read`, `list` or `write`.'}
        Allow: {type: boolean, description: Whether the token has the permission. Present only in responses.}
    UiNode:
      type: object
      description: A node with its services and checks. If a service or check has no tags, its tags field is `null`.
      properties:
        ID: {type: string}
        Node: {type: string}
        Address: {type: string}
        TaggedAddresses:
          type: [object, 'null']
          additionalProperties: {type: string}
          description: Additional addresses by name, such as `lan` and `wan`.
        Meta: {type: [object, 'null'], additionalProperties: {type: string}, description: Key/value metadata.}
        Services: {type: array, items: {$ref: '#/components/schemas/NodeService'}}
        Checks: {type: array, items: {$ref: '#/components/schemas/HealthCheck'}}
    UiService:
      type: object
      description: A summary of one service.
      properties:
        Name: {type: string}
        Datacenter: {type: string, description: Name of the datacenter.}
        Tags: {type: [array, 'null'], items: {type: string}, description: Tags that at least one instance of the service has.}
        Nodes: {type: array, items: {type: string}, description: Names of the nodes that have an instance.}
        ExternalSources:
          type: [array, 'null']
          items: {type: string}
          description: Values of the instances' `external-source` metadata.
        InstanceCount: {type: integer}
        ChecksPassing:
          type: integer
          description: Number of passing checks, including the node checks of the nodes that run an instance. Each check is counted once.
        ChecksWarning: {type: integer}
        ChecksCritical: {type: integer}
        GatewayConfig: {type: object}
        ConnectedWithProxy: {type: boolean}
        ConnectedWithGateway: {type: boolean}
    Session:
      type: object
      description: A session, which can hold locks on keys.
      properties:
        ID: {type: string}
        Name: {type: string}
        Node: {type: string, description: Node that the session belongs to.}
        LockDelay:
          type: integer
          format: int64
          description: |-
            Lock delay in nanoseconds. After the session is invalidated, no session can acquire its locks until this delay has passed.
        Behavior:
          type: string
          enum: [release, delete]
          description: Whether locked keys are released or deleted when the session is invalidated.
        TTL: {type: string, description: The session's TTL. Empty if it has none.}
        NodeChecks:
          type: array
          items: {type: string}
          description: IDs of node checks. The session is invalidated when any of these checks becomes critical or is removed.
        ServiceChecks:
          type: [array, 'null']
          items:
            type: object
            properties:
              ID: {type: string}
              Namespace: {type: string}
          description: Service checks. The session is invalidated when any of these checks becomes critical or is removed.
        CreateIndex: {type: integer, format: int64, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, format: int64, description: Raft index of the object's last change.}
    TxnOp:
      type: object
      description: One operation of a transaction. Set exactly one of `KV`, `Node`, `Service` and `Check`.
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
            Value: {type: string, description: The Base64-encoded value., contentEncoding: base64}
            Flags: {type: integer, format: int64}
            Index:
              type: integer
              format: int64
              description: Expected `ModifyIndex`, for `cas`, `check-index` and `delete-cas`.
            Session: {type: string, description: 'Session ID, for `lock`, `unlock` and `check-session`.'}
        Node:
          type: object
          properties:
            Verb: {type: string, enum: [set, cas, get, delete, delete-cas]}
            Node: {$ref: '#/components/schemas/Node'}
        Service:
          type: object
          properties:
            Verb: {type: string, enum: [set, cas, get, delete, delete-cas]}
            Node: {type: string}
            Service: {$ref: '#/components/schemas/NodeService'}
        Check:
          type: object
          properties:
            Verb: {type: string, enum: [set, cas, get, delete, delete-cas]}
            Check: {$ref: '#/components/schemas/HealthCheck'}
    TxnResult:
      type: object
      description: The outcome of a transaction. Fields other than `Results` and `Errors` are present only for read-only transactions.
      properties:
        Results:
          type: [array, 'null']
          items:
            type: object
            properties:
              KV: {$ref: '#/components/schemas/KvPair'}
              Node: {$ref: '#/components/schemas/Node'}
              Service: {$ref: '#/components/schemas/NodeService'}
              Check: {$ref: '#/components/schemas/HealthCheck'}
          description: Results of the operations. Each result contains exactly one of the fields `KV`, `Node`, `Service` and `Check`.
        Errors:
          type: [array, 'null']
          items:
            type: object
            properties:
              OpIndex: {type: integer, description: Zero-based position of the operation that failed.}
              What: {type: string, description: The error message.}
        Index: {type: integer, format: uint64, description: Always 0.}
        LastContact: {type: integer, description: 'Age of the data, in nanoseconds.'}
        KnownLeader: {type: boolean, description: Same as the `X-Consul-KnownLeader` header.}
        ConsistencyLevel: {type: string, description: Present for compatibility with Consul.}
        NotModified: {type: boolean, description: Present for compatibility with Consul.}
    SessionRequest:
      type: object
      description: The definition of a new session.
      properties:
        Node: {type: string, description: Node that the session belongs to. Defaults to the agent's node.}
        Name: {type: string}
        LockDelay:
          oneOf:
            - type: string
            - type: integer
              format: int64
          description: |-
            Time during which the session's locks cannot be acquired again after the session is invalidated. Defaults to `15s`.
            A number below 1000 is read as seconds. A number of 1000 or more is read as nanoseconds.
        Behavior:
          type: string
          enum: [release, delete]
          description: Whether locked keys are released (the default) or deleted when the session is invalidated.
        TTL:
          type: string
          description: |-
            A duration from `session_ttl_min` to `24h`. The session is invalidated if it is not renewed within twice
            this duration.
        NodeChecks:
          type: array
          items: {type: string}
          description: |-
            IDs of node checks. The session is invalidated when any of these checks becomes critical or is removed. Defaults to `["serfHealth"]`.
        Checks:
          type: array
          items: {type: string}
          description: |-
            Legacy alternative to `NodeChecks`. The IDs in `Checks` are added to `NodeChecks`, unless the only ID is
            `serfHealth`. If `Checks` or `NodeChecks` is an empty list, the session has no node checks.
        ServiceChecks:
          type: array
          items:
            type: object
            properties:
              ID: {type: string}
          description: Service checks. The session is invalidated when any of these checks becomes critical or is removed.
    PreparedQuery:
      type: object
      description: A stored service lookup that can be executed over HTTP and DNS.
      required: [Service]
      properties:
        ID: {type: string}
        Name: {type: string}
        Session: {type: string, description: ID of a session. The query is deleted when the session is invalidated.}
        Token:
          type: string
          description: ACL token that the query is executed with, instead of the caller's token.
        Template:
          type: object
          properties:
            Type: {type: string, enum: ['', name_prefix_match]}
            Regexp: {type: string, description: 'RE2 regular expression that is matched against the requested query name. The template can refer to capture group N as `${match(N)}`.'}
            RemoveEmptyTags: {type: boolean}
          description: Makes the query a template that matches every name that starts with `Name`.
        Service:
          type: object
          required: [Service]
          properties:
            Service: {type: string}
            Failover:
              type: object
              properties:
                NearestN:
                  type: integer
                  description: Number of nearest datacenters to try when no local instance matches.
                Datacenters:
                  type: [array, 'null']
                  items: {type: string}
                  description: Datacenters to try, in order, after those that `NearestN` selects.
                Targets:
                  type: [array, 'null']
                  items:
                    type: object
                    properties:
                      Datacenter: {type: string, description: Name of the datacenter.}
            OnlyPassing:
              type: boolean
              description: Whether to exclude instances that have a check in the warning state, in addition to critical instances.
            IgnoreCheckIDs: {type: [array, 'null'], items: {type: string}, description: IDs of checks that are ignored when the query determines whether an instance is healthy.}
            Near: {type: string, description: "Name of the node whose instances are listed first. `_agent` selects the node of the agent that receives the request, and `_ip` selects the node that has the client's IP address."}
            Tags:
              type: [array, 'null']
              items: {type: string}
              description: Tags that an instance must have. A tag prefixed with `!` must be absent.
            NodeMeta:
              type: [object, 'null']
              additionalProperties: {type: string}
              description: Metadata that the instance's node must have.
            ServiceMeta:
              type: [object, 'null']
              additionalProperties: {type: string}
              description: Metadata that the instance must have.
            Connect:
              type: boolean
              description: If `true`, no instance matches, because the service mesh is not supported.
        DNS:
          type: object
          properties:
            TTL: {type: string, description: TTL of DNS answers.}
        CreateIndex: {type: integer, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, description: Raft index of the object's last change.}
    PreparedQueryResult:
      type: object
      description: The result of executing a prepared query.
      properties:
        Service: {type: string}
        Nodes: {type: array, items: {$ref: '#/components/schemas/ServiceEntry'}}
        DNS:
          type: object
          properties:
            TTL: {type: string, description: TTL of DNS answers.}
        Datacenter: {type: string, description: Datacenter that provided the instances.}
        Failovers: {type: integer, description: Number of remote datacenters that were queried.}
        Index: {type: integer, format: uint64, description: Always 0.}
        LastContact: {type: integer, description: 'Age of the data, in nanoseconds.'}
        KnownLeader: {type: boolean, description: Same as the `X-Consul-KnownLeader` header.}
        ConsistencyLevel: {type: string, description: Present for compatibility with Consul.}
        NotModified: {type: boolean, description: Present for compatibility with Consul.}
    Locality:
      type: object
      description: A region and zone. Stored and returned, but not used for routing.
      properties:
        Region: {type: string}
        Zone: {type: string}
    Node:
      type: object
      description: A node in the catalog.
      required: [Node]
      properties:
        ID: {type: string, description: UUID of the node. It can be empty.}
        Node: {type: string, description: Name of the node.}
        Address: {type: string, description: IP address or host name of the node.}
        Datacenter: {type: string, description: Name of the datacenter.}
        TaggedAddresses:
          type: [object, 'null']
          additionalProperties: {type: string}
          description: Additional addresses by name, such as `lan` and `wan`.
        Meta: {type: [object, 'null'], additionalProperties: {type: string}, description: Key/value metadata.}
        Locality: {$ref: '#/components/schemas/Locality'}
        CreateIndex: {type: integer, format: uint64, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, format: uint64, description: Raft index of the object's last change.}
    ServiceAddress:
      type: object
      description: An additional address of a service instance.
      properties:
        Address: {type: string}
        Port: {type: integer, description: Port of the instance.}
    Weights:
      type: object
      description: |-
        Load-balancing weights for DNS SRV records and HAProxy. If you omit the whole object, both weights are 1. If you
        include the object, you must set `Passing` to at least 1. An omitted `Warning` is then 0.
      properties:
        Passing: {type: integer, description: Weight while all checks are passing.}
        Warning: {type: integer, description: Weight while a check is in the warning state.}
    NodeService:
      type: object
      description: A service instance in the catalog.
      properties:
        Kind: {type: string, description: Service kind. Empty for a regular service.}
        ID: {type: string, description: 'ID of the instance, unique on its node. Defaults to the service name.'}
        Service: {type: string, description: Name of the service.}
        Tags: {type: [array, 'null'], items: {type: string}, description: Tags of the instance.}
        Address: {type: string, description: 'Address of the instance. If it is empty, clients should use the node''s address.'}
        TaggedAddresses:
          type: object
          additionalProperties: {$ref: '#/components/schemas/ServiceAddress'}
          description: Additional addresses by name, such as `lan` and `wan`.
        Meta: {type: [object, 'null'], additionalProperties: {type: string}, description: Key/value metadata.}
        Port: {type: integer, description: Port of the instance.}
        SocketPath:
          type: string
          description: Path of the instance's Unix socket. Stored and returned, but not used.
        Locality: {$ref: '#/components/schemas/Locality'}
        Weights: {$ref: '#/components/schemas/Weights'}
        EnableTagOverride:
          type: boolean
          description: Whether tags that are changed in the catalog take precedence over the agent's tags.
        Proxy: {type: object, description: 'Service mesh configuration. Stored and returned, but not used.'}
        Connect: {type: object, description: 'Service mesh configuration. Stored and returned, but not used.'}
        CreateIndex: {type: integer, format: uint64, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, format: uint64, description: Raft index of the object's last change.}
    NodeServices:
      type: object
      description: A node and a map of its service instances. The keys of the map are the instance IDs.
      properties:
        Node: {$ref: '#/components/schemas/Node'}
        Services: {type: object, additionalProperties: {$ref: '#/components/schemas/NodeService'}}
    NodeServiceList:
      type: object
      description: A node and its service instances. Both fields are `null` for an unknown node.
      properties:
        Node:
          oneOf:
            - type: 'null'
            - $ref: '#/components/schemas/Node'
        Services: {type: [array, 'null'], items: {$ref: '#/components/schemas/NodeService'}}
    CatalogService:
      type: object
      description: A service instance combined with its node.
      properties:
        ID: {type: string, description: UUID of the node.}
        Node: {type: string, description: Name of the node.}
        Address: {type: string, description: Address of the node.}
        Datacenter: {type: string, description: Name of the datacenter.}
        TaggedAddresses:
          type: [object, 'null']
          additionalProperties: {type: string}
          description: Additional addresses by name, such as `lan` and `wan`.
        NodeMeta:
          type: [object, 'null']
          additionalProperties: {type: string}
          description: Key/value metadata of the node.
        ServiceKind: {type: string}
        ServiceID: {type: string, description: ID of the instance.}
        ServiceName: {type: string, description: Name of the service.}
        ServiceTags: {type: array, items: {type: string}}
        ServiceAddress: {type: string, description: 'Address of the instance. If empty, use `Address`.'}
        ServiceTaggedAddresses: {type: object, additionalProperties: {$ref: '#/components/schemas/ServiceAddress'}}
        ServiceWeights: {$ref: '#/components/schemas/Weights'}
        ServiceMeta: {type: object, additionalProperties: {type: string}}
        ServicePort: {type: integer}
        ServiceSocketPath: {type: string}
        ServiceLocality: {$ref: '#/components/schemas/Locality'}
        ServiceEnableTagOverride: {type: boolean}
        ServiceProxy: {type: object}
        ServiceConnect: {type: object}
        CreateIndex: {type: integer, format: uint64, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, format: uint64, description: Raft index of the object's last change.}
    CheckSettings:
      type: object
      description: The fields that all check definitions share. A duration is a string such as `10s` or a number of nanoseconds.
      properties:
        TTL:
          type: string
          examples: [10s]
          description: The check becomes critical if it is not updated within this duration.
        HTTP: {type: string, description: URL of an HTTP check.}
        Method: {type: string, description: HTTP method. Defaults to `GET`.}
        Header: {type: [object, 'null'], description: 'HTTP headers, as a map from name to list of values.'}
        Body: {type: string, description: HTTP request body.}
        DisableRedirects:
          type: boolean
          description: Whether to treat a redirect as the final response instead of following it.
        TLSServerName: {type: string, description: Server name to send as SNI and to verify in the certificate.}
        TLSSkipVerify: {type: boolean, description: Whether to skip certificate verification.}
        TCP: {type: string, description: 'Address of a TCP check, as `host:port`.'}
        TCPUseTLS: {type: boolean, description: Whether the TCP check performs a TLS handshake.}
        UDP: {type: string, description: 'Address of a UDP check, as `host:port`.'}
        GRPC: {type: string, description: 'Address of a gRPC check, as `host:port[/service]`.'}
        GRPCUseTLS: {type: boolean, description: Whether the gRPC check uses TLS.}
        H2PING: {type: string, description: 'Address of an HTTP/2 ping check, as `host:port`.'}
        H2PingUseTLS:
          type: boolean
          description: Whether the HTTP/2 ping check uses TLS. Defaults to `true` on an agent, and to `false` in the catalog.
        Shell: {type: string, description: Accepted for compatibility with Consul. Has no effect.}
        DockerContainerID: {type: string, description: Container in which a Docker check runs its command.}
        AliasService: {type: string, description: ID of the service instance whose health an alias check mirrors.}
        AliasNode:
          type: string
          description: Node whose health an alias check mirrors. If `AliasService` is set, the check mirrors that service instance on the named node instead.
        Interval: {type: string, examples: [10s], description: Time between runs.}
        Timeout: {type: string, examples: [10s], description: Timeout of one run.}
        DeregisterCriticalServiceAfter:
          type: string
          examples: [10s]
          description: |-
            Deregisters the service after the check has been critical for this long. The minimum is one minute.
        OutputMaxSize: {type: integer, description: Maximum number of output bytes to store. A check can only lower the agent's limit.}
    HealthCheckDefinition:
      type: object
      description: A check definition for an external monitoring tool to run. The servers store the definition but do not run the check.
      allOf:
        - $ref: '#/components/schemas/CheckSettings'
      properties:
        ScriptArgs:
          type: array
          items: {type: string}
          description: Command and arguments of a script or Docker check.
        OSService: {type: string}
        SessionName: {type: string, description: Must be empty. Session checks are not supported.}
    HealthCheck:
      type: object
      description: A health check and its current status.
      properties:
        Node: {type: string}
        CheckID: {type: string, description: 'ID of the check, unique on its node.'}
        Name: {type: string}
        Status: {$ref: '#/components/schemas/CheckStatus'}
        Since:
          type: string
          format: date-time
          description: Time of the last status change. Omitted if unknown. Not in Consul.
        Notes: {type: string, description: Human-readable notes.}
        Output: {type: string, description: Output of the check.}
        ServiceID: {type: string, description: ID of the service instance. Empty for a node check.}
        ServiceName: {type: string, description: Name of the service.}
        ServiceTags: {type: [array, 'null'], items: {type: string}}
        Type: {type: string, description: 'Check type, such as `http`, `tcp` or `ttl`.'}
        Interval:
          type: string
          description: Time between runs. Omitted for checks that the agent does not run periodically.
        Timeout: {type: string, description: Timeout of one run. Omitted if the default applies.}
        Definition: {$ref: '#/components/schemas/HealthCheckDefinition'}
        CreateIndex: {type: integer, format: uint64, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, format: uint64, description: Raft index of the object's last change.}
    HealthSummary:
      type: object
      description: The overall health of the cluster and its current problems.
      properties:
        State: {$ref: '#/components/schemas/HealthState'}
        Message: {type: string, description: A short headline.}
        Leader:
          type: boolean
          description: Whether the cluster has a reachable leader. If `false`, the summary shows the last known state.
        Complete: {type: boolean, description: Whether the token has permission to read all data that the summary is based on.}
        Services: {type: integer, description: Number of services.}
        Totals:
          type: [object, 'null']
          description: Totals for the cluster. They include only the objects that the token can read. `null` if the agent cannot reach a server.
          properties:
            Instances: {type: integer, description: Number of service instances.}
            PassingInstances: {type: integer, description: Number of instances whose checks are all passing and not flapping.}
            Nodes: {type: integer, description: Number of nodes.}
            Servers: {type: integer, description: Number of Raft voters.}
            HealthyServers: {type: integer, description: Number of voters that are reachable and that Autopilot considers healthy.}
            FailureTolerance: {type: integer, description: Number of currently healthy servers that can fail without a loss of quorum.}
            LoadBalancers: {type: integer, description: Number of HAProxy instances whose status is being reported.}
        Problems:
          type: array
          items: {$ref: '#/components/schemas/HealthProblem'}
          description: One problem for each cause, most severe first.
        ServiceStates:
          type: array
          items: {$ref: '#/components/schemas/ServiceState'}
          description: The services that are not healthy, most severe first. The list includes services that are down because they have no instances, and those whose first registration was rejected.
        ServerStates:
          type: array
          description: The Raft servers that the token can read, sorted by name. Unlike the catalog, this list stays current without a leader.
          items:
            type: object
            properties:
              Name: {type: string, description: Node name of the server.}
              Leader: {type: boolean, description: Whether the server is the leader.}
              Problem: {type: string, description: Why this voter is unavailable. Empty if it is available or is not a voter.}
              LastSnapshot: {type: [string, 'null'], format: date-time, description: Time of the server's last successful scheduled snapshot. Null if none is known.}
              SnapshotsFailing: {type: boolean, description: Whether the server's last scheduled snapshot failed.}
    HealthProblem:
      type: object
      description: One cause of failures, together with the services that it affects.
      properties:
        ID: {type: string, description: 'An opaque ID that is unique in the summary. It stays the same while the problem lasts, even if the kind or the state changes.'}
        Kind:
          type: string
          enum: [no_leader, server_unavailable, server_waiting, repeated_elections, foreign_servers, foreign_clients, certificate_expiry, acl_replication, acl_mismatch, heap_usage, checks_failing, requests_failing, instances_unreachable, no_instances, registration_failed, node_unreachable, node_left, node_maintenance, node_check, agent_warning, haproxy_stopped, haproxy_not_reporting, haproxy_error, haproxy_no_instance, haproxy_failed_over, haproxy_certificate, haproxy_check_failing, haproxy_out_of_sync]
          description: Kind of the problem. Later versions may add kinds, so display an unknown one by its state and title.
        Subject:
          type: string
          enum: [servers, service, haproxy, node]
          description: Type of the affected component.
        Name: {type: string, description: 'Name of the affected service or node. For HAProxy, the node on which it runs. Empty if there is no single service or node.'}
        State: {$ref: '#/components/schemas/HealthState'}
        Title: {type: string, description: A short phrase that names the affected component.}
        Detail: {type: string, description: The explanation that follows the title. May be empty.}
        Advice:
          type: array
          description: The suggested steps.
          items:
            type: object
            properties:
              Text: {type: string, description: A sentence without final punctuation.}
              Command: {type: string, description: The shell command for this step. May be empty.}
        Since: {type: [string, 'null'], format: date-time, description: Time at which the problem started. Null if the time is unknown.}
        Dismissible: {type: boolean, description: 'Whether `PUT /v1/health/dismiss/{id}` can end the problem. Always `false` without a leader.'}
        Services: {type: array, items: {type: string}, description: Names of the affected services.}
        Nodes: {type: array, items: {type: string}, description: Names of the nodes that the problem involves and that the token can read.}
        Causes: {type: array, items: {$ref: '#/components/schemas/HealthCause'}, description: 'The failing checks, up to a maximum of five.'}
        Symptoms:
          type: array
          description: The outages and risks of the problem, on which notifications are based. Empty for planned work, such as maintenance. A symptom stays equal while it lasts, even if it moves to another problem.
          items:
            type: object
            properties:
              Subject: {type: string, enum: [servers, service, haproxy, node, backend], description: Type of the affected component. A `backend` belongs to a service in another datacenter.}
              Name: {type: string, description: Name of the service or node. May be empty.}
              Part: {type: string, description: 'An opaque value that distinguishes the symptoms of one component, such as the instances of a service.'}
              Outage: {type: boolean, description: 'True if clients are affected, and false for a risk.'}
              Timing:
                type: string
                enum: [continuous, intermittent, expiring]
                description: When the symptom is present. `intermittent` means during each failed attempt to start a service. `expiring` means while recent requests have failed, so the symptom can also end without a recovery.
    ServiceState:
      type: object
      description: The health of one service, as its clients experience it.
      properties:
        Name: {type: string}
        State: {$ref: '#/components/schemas/HealthState'}
        Title: {type: string, description: A short phrase with the name and the state.}
        Detail: {type: string, description: The reason for the state.}
        Since: {type: [string, 'null'], format: date-time, description: Time at which the service entered this state. Null if the time is unknown or the service is healthy.}
        Healthy: {type: integer, description: Number of instances whose checks are all passing and not flapping.}
        Instances: {type: integer, description: Total number of instances.}
        Causes:
          type: array
          items: {$ref: '#/components/schemas/HealthCause'}
          description: The failing checks, up to a maximum of five. Checks that only report a warning are listed last. Otherwise, the checks that affect the most instances come first.
        Backends:
          type: array
          items: {type: string}
          description: Keys of the HAProxy backends through which clients reach the service.
    HealthCause:
      type: object
      description: A failing or flapping check.
      properties:
        Node: {type: string}
        CheckID: {type: string, description: 'ID of the check, unique on its node.'}
        Name: {type: string}
        Status: {$ref: '#/components/schemas/CheckStatus'}
        Since: {type: [string, 'null'], format: date-time}
        Output: {type: string, description: "First line of the check's output, or the reason for maintenance."}
        Changes: {type: integer, description: Number of status changes in the last minute. The value is 0 unless the check is flapping.}
        Instances: {type: array, items: {type: string}, description: IDs of the affected instances.}
    HealthState:
      type: string
      description: |-
        The overall health of the cluster, or the severity of one problem. `unknown` means that no problem was found,
        but the token cannot read all data.
      enum: [down, flapping, degraded, maintenance, unknown, healthy]
    BackendStatus:
      type: object
      description: The state of an instance in one HAProxy backend.
      properties:
        Node: {type: string, description: Node of the HAProxy. Empty if it is unknown or the token cannot read it.}
        Backend: {type: string, description: Name of the backend. Empty if the report does not say whether there is one.}
        State:
          type: string
          enum: [stopped, silent, incomplete, outdated, draining, drained, pending, ready]
          description: An instance in maintenance is `draining` while it has a connection or can get one, and then `drained`. Any other is `ready` if it passes its checks, and is up in HAProxy or would get no traffic from the backend. Otherwise it is `pending`. The other values mean that the HAProxy has `stopped` or is `silent`, or that its report is too large (`incomplete`) or predates the instance's last change (`outdated`).
    Recheck:
      type: object
      description: The progress of checking an instance again.
      properties:
        Since: {type: string, description: An opaque value for the `since` parameter of the next request.}
        Pending: {type: array, items: {type: string}, description: IDs of the checks that have yet to pass.}
    HealthChange:
      type: object
      description: One entry of the health history.
      properties:
        ID: {type: string, description: Unique ID. Later changes have greater IDs.}
        Time:
          type: string
          format: date-time
          description: Time of the change. For a check result, this is the time at which the agent observed it. For a registration, a removal or an election, this is the time on the leader. For the state of a service, this is the time at which the state started.
        Node: {type: string}
        CheckID:
          type: string
          description: ID of the check. Empty if a service instance was registered or deregistered. The reserved ID `_leader_election` means that `Node` was elected leader, other than by a leadership transfer. The reserved ID `_cluster_leader` changes to `critical` at the start of a period without a leader, and to `passing` at its end. The reserved ID `_service_state` means that the state of `ServiceName` in the health summary changed. No check can be registered with these IDs.
        Name: {type: string, description: Name of the check.}
        ServiceID: {type: string, description: ID of the service instance. Empty for a node check.}
        ServiceName: {type: string, description: Name of the service.}
        From: {type: string, description: Previous status. Empty if this change added the check or instance. Also empty for a leader election. For `_service_state` the previous state of the service.}
        To: {type: string, description: New status. Empty if this change removed the check or instance. For `_service_state` this is the new state of the service. That state is empty if the service has no instances and this is not a problem.}
        Output:
          type: string
          description: First line of the check's output, truncated to 256 characters. For maintenance mode and for the state of a service, the field contains the reason instead.
        Code:
          type: string
          enum: [removed_with_node, removed_while_critical, never_passed, dismissed, expired]
          description: The reason for the removal of an instance or for the state of a service. Omitted if none of these reasons applies.
    CheckStatus: {type: string, description: 'The status of a health check. In the catalog, a check can also have any other string, which counts as a warning.', enum: [passing, warning, critical]}
    ServiceEntry:
      type: object
      description: A service instance together with its node. The entry includes the health checks of both the instance and the node.
      required: [Node, Service, Checks]
      properties:
        Node: {$ref: '#/components/schemas/Node'}
        Service: {$ref: '#/components/schemas/NodeService'}
        Checks: {type: array, items: {$ref: '#/components/schemas/HealthCheck'}}
        PassingIndex:
          type: integer
          format: int64
          description: |-
            Raft index at which the instance last became healthy, meaning that none of its checks and its node's checks
            was critical. The value is 0 while any of these checks is critical.
            Returned only with `passing-index`. Not in Consul.
    CatalogRegistration:
      type: object
      description: A request to register a node in the catalog. The request can also include a service instance and checks.
      required: [Node]
      properties:
        Datacenter: {type: string, description: Name of the datacenter.}
        ID: {type: string, description: UUID of the node.}
        Node: {type: string, description: Name of the node.}
        Address: {type: string, description: Address of the node. Required unless `SkipNodeUpdate` is set.}
        TaggedAddresses:
          type: [object, 'null']
          additionalProperties: {type: string}
          description: Additional addresses by name, such as `lan` and `wan`.
        NodeMeta:
          type: [object, 'null']
          additionalProperties: {type: string}
          description: Key/value metadata of the node.
        Locality: {$ref: '#/components/schemas/Locality'}
        Service: {$ref: '#/components/schemas/NodeService'}
        Check: {$ref: '#/components/schemas/HealthCheck'}
        Checks: {type: array, items: {$ref: '#/components/schemas/HealthCheck'}}
        SkipNodeUpdate: {type: boolean, description: Whether to skip updating the node if it is already in the catalog.}
    CatalogDeregistration:
      type: object
      description: A node, service instance or check to remove from the catalog.
      required: [Node]
      properties:
        Datacenter: {type: string, description: Name of the datacenter.}
        Node: {type: string, description: Name of the node.}
        ServiceID: {type: string, description: ID of the service instance to remove.}
        CheckID: {type: string, description: ID of the check to remove.}
    UserEvent:
      type: object
      description: A user event.
      properties:
        ID: {type: string}
        Name: {type: string}
        Payload: {type: [string, 'null'], description: The Base64-encoded payload., contentEncoding: base64}
        NodeFilter: {type: string}
        ServiceFilter: {type: string}
        TagFilter: {type: string}
        Version: {type: integer}
        LTime: {type: integer, description: Lamport time of the event.}
    KvPair:
      type: object
      description: An entry in the KV store.
      properties:
        LockIndex: {type: integer, format: uint64, description: Number of times that the key's lock has been acquired.}
        Key: {type: string}
        Flags:
          type: integer
          format: uint64
          description: An integer that is stored with the value for the application's use.
        Value:
          type: [string, 'null']
          contentEncoding: base64
          description: The Base64-encoded value, or `null` if it is empty.
        Session: {type: string, description: ID of the session that holds the lock. Omitted if the key is not locked.}
        CreateIndex: {type: integer, format: uint64, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, format: uint64, description: Raft index of the object's last change.}
    AgentService:
      type: object
      description: A service instance that is registered with this agent.
      properties:
        Kind: {type: string, description: Service kind. Empty for a regular service.}
        ID: {type: string}
        Service: {type: string, description: Name of the service.}
        Tags: {type: array, items: {type: string}, description: Tags of the instance.}
        Meta: {type: object, additionalProperties: {type: string}, description: Key/value metadata.}
        Port: {type: integer, description: Port of the instance.}
        SocketPath:
          type: string
          description: Path of the instance's Unix socket. Stored and returned, but not used.
        Locality: {$ref: '#/components/schemas/Locality'}
        Address: {type: string}
        TaggedAddresses:
          type: object
          additionalProperties: {$ref: '#/components/schemas/ServiceAddress'}
          description: Additional addresses by name, such as `lan` and `wan`.
        Weights: {$ref: '#/components/schemas/Weights'}
        EnableTagOverride:
          type: boolean
          description: Whether tags that are changed in the catalog take precedence over the agent's tags.
        ContentHash: {type: string, description: 'Hash of the definition, for blocking queries with `hash`.'}
        Proxy: {type: object, description: 'Service mesh configuration. Stored and returned, but not used.'}
        Connect: {type: object, description: 'Service mesh configuration. Stored and returned, but not used.'}
        Datacenter: {type: string, description: Name of the datacenter.}
    CheckDefinition:
      type: object
      description: The definition of a check that is registered on its own. `Name` is required, and `CheckID` is an alias of `ID`.
      allOf:
        - $ref: '#/components/schemas/ServiceCheckDefinition'
      required: [Name]
      properties:
        ID: {type: string, description: 'ID of the check, unique on its node. Defaults to `Name`. The IDs `serfHealth`, `_node_maintenance` and `_service_maintenance:*` are reserved.'}
    ServiceCheckDefinition:
      type: object
      description: The definition of a check inside a service registration.
      allOf:
        - $ref: '#/components/schemas/CheckSettings'
      properties:
        CheckID: {type: string, description: 'ID of the check, unique on its node.'}
        Name: {type: string}
        Notes: {type: string, description: Human-readable notes.}
        ServiceID: {type: string, description: ID of the service instance. Empty for a node check.}
        Status: {$ref: '#/components/schemas/CheckStatus'}
        Token: {type: string, description: ACL token with which an alias check reads its target. The agent syncs a check to the catalog with the token of its service or node.}
        Args: {type: array, items: {type: string}, description: Command and arguments of a script or Docker check.}
        SuccessBeforePassing: {type: integer, description: Consecutive successes required before the check becomes passing.}
        FailuresBeforeWarning: {type: integer, description: Consecutive failures before the check enters the warning state.}
        FailuresBeforeCritical: {type: integer, description: Consecutive failures before the check becomes critical.}
    ServiceDefinition:
      type: object
      description: The definition of a service instance.
      required: [Name]
      properties:
        ID: {type: string, description: 'ID of the instance, unique on its node. Defaults to `Name`.'}
        Name: {type: string, description: Name of the service.}
        Tags: {type: array, items: {type: string}, description: Tags of the instance.}
        Address: {type: string, description: 'Address of the instance. If empty, clients use the node''s address.'}
        TaggedAddresses:
          type: object
          additionalProperties: {$ref: '#/components/schemas/ServiceAddress'}
          description: Additional addresses by name, such as `lan` and `wan`.
        Meta: {type: [object, 'null'], additionalProperties: {type: string}, description: Key/value metadata.}
        Port: {type: integer, description: Port of the instance.}
        SocketPath:
          type: string
          description: Path of the instance's Unix socket. Stored and returned, but not used.
        Locality: {$ref: '#/components/schemas/Locality'}
        Weights: {$ref: '#/components/schemas/Weights'}
        EnableTagOverride:
          type: boolean
          description: Whether tags that are changed in the catalog take precedence over the agent's tags.
        Kind: {type: string, description: Service kind. Empty for a regular service.}
        Proxy: {type: object, description: 'Service mesh configuration. Stored and returned, but not used.'}
        Connect: {type: object, description: 'Service mesh configuration. Stored and returned, but not used.'}
        Token: {type: string, description: ACL token that the agent uses to sync the definition to the catalog.}
        Check: {$ref: '#/components/schemas/ServiceCheckDefinition'}
        Checks: {type: array, items: {$ref: '#/components/schemas/ServiceCheckDefinition'}}
    CheckUpdate:
      type: object
      description: A new status and output for a TTL check.
      required: [Status]
      properties:
        Status: {$ref: '#/components/schemas/CheckStatus'}
        Output: {type: string, description: Output of the check.}
    ServiceHealth:
      type: object
      description: The health of a local service instance. `Service` and `Checks` are `null` for an unknown ID.
      properties:
        AggregatedStatus: {type: string, description: '`passing`, `warning`, `critical` or `maintenance`.'}
        Service:
          oneOf:
            - type: 'null'
            - $ref: '#/components/schemas/AgentService'
        Checks: {type: [array, 'null'], items: {$ref: '#/components/schemas/HealthCheck'}}
    Member:
      type: object
      description: A member of the gossip pool.
      properties:
        Name: {type: string}
        Addr: {type: string, description: Gossip address.}
        Port: {type: integer, description: Gossip port.}
        Tags:
          type: object
          additionalProperties: {type: string}
          description: Metadata that the member advertises, such as `role` and `dc`.
        Status: {type: integer, description: '1 for alive, 3 for left and 4 for failed.'}
        ProtocolMin: {type: integer}
        ProtocolMax: {type: integer}
        ProtocolCur: {type: integer}
        DelegateMin: {type: integer}
        DelegateMax: {type: integer}
        DelegateCur: {type: integer}
    Self:
      type: object
      description: The configuration and statistics of an agent.
      properties:
        Config: {$ref: '#/components/schemas/SelfConfig'}
        DebugConfig:
          type: object
          description: Runtime configuration for debugging. Its fields can change between versions.
        Coord: {type: 'null', description: 'Always `null`, because network coordinates are not measured.'}
        Member: {$ref: '#/components/schemas/Member'}
        Stats: {type: object}
        Meta: {type: [object, 'null'], additionalProperties: {type: string}, description: Key/value metadata.}
    SelfConfig:
      type: object
      description: The identity and role of an agent.
      properties:
        Datacenter: {type: string, description: Name of the datacenter.}
        PrimaryDatacenter:
          type: string
          description: On a server that replicates ACLs, the datacenter from which it replicates them. On other agents, the agent's own datacenter.
        NodeName: {type: string}
        NodeID: {type: string}
        Revision: {type: string}
        Server: {type: boolean}
        Version: {type: string, description: The Consul version whose API the agent implements.}
    Version:
      type: object
      description: Version and build information.
      properties:
        SHA: {type: string}
        BuildDate: {type: string}
        HumanVersion: {type: string}
        FIPS: {type: string}
    Metrics:
      type: object
      description: Metrics of the agent. Gauges show current values. Counters and samples cover the last complete 10-second interval.
      properties:
        Timestamp: {type: string}
        Gauges: {type: array, items: {$ref: '#/components/schemas/Gauge'}}
        Points: {type: array}
        Counters: {type: array, items: {$ref: '#/components/schemas/MetricInterval'}}
        Samples: {type: array, items: {$ref: '#/components/schemas/MetricInterval'}}
    MetricInterval:
      type: object
      description: A counter or sample, aggregated over one interval.
      properties:
        Name: {type: string}
        Count: {type: integer}
        Rate: {type: number}
        Sum: {type: number}
        Min: {type: number}
        Max: {type: number}
        Mean: {type: number}
        Stddev: {type: number}
        Labels: {type: object, additionalProperties: {type: string}, description: Labels of the metric.}
    Gauge:
      type: object
      description: The current value of a gauge.
      properties:
        Name: {type: string}
        Value: {type: number}
        Labels: {type: object, additionalProperties: {type: string}, description: Labels of the metric.}
    Host:
      type: object
      description: Information about the agent's host.
      properties:
        Memory: {type: object}
        CPU: {}
        Host: {type: object}
        Disk: {type: object}
        CollectionTime: {type: integer, description: 'Time of the measurement, in nanoseconds since the Unix epoch.'}
        Errors: {}
    KeyringPool:
      type: object
      description: The encryption keys of a gossip pool.
      properties:
        WAN: {type: boolean}
        Datacenter: {type: string, description: Name of the datacenter.}
        Segment: {type: string}
        Keys:
          type: object
          additionalProperties: {type: integer}
          description: Number of members that have each key installed.
        PrimaryKeys:
          type: object
          additionalProperties: {type: integer}
          description: Number of members that use each key as their primary key.
        NumNodes: {type: integer, description: Number of members in the pool.}
    AutopilotConfiguration:
      type: object
      description: The Autopilot settings. The fields correspond to the `autopilot` keys of the agent configuration.
      properties:
        CleanupDeadServers: {type: boolean}
        LastContactThreshold: {type: string}
        MaxTrailingLogs: {type: integer}
        MinQuorum: {type: integer}
        ServerStabilizationTime: {type: string}
        RedundancyZoneTag: {type: string}
        DisableUpgradeMigration: {type: boolean}
        UpgradeVersionTag: {type: string}
        CreateIndex: {type: integer, format: uint64, description: Raft index at which the object was created.}
        ModifyIndex: {type: integer, format: uint64, description: Raft index of the object's last change.}
    AutopilotHealth:
      type: object
      description: The health of the servers.
      properties:
        Healthy: {type: boolean, description: Whether all servers are healthy.}
        FailureTolerance: {type: integer, description: Number of healthy voters that can fail without a loss of quorum.}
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
              LastContact: {type: string, description: Time since the server's last contact with the leader. The value is `-1ns` if the server has not responded to the current leader.}
              LastTerm: {type: integer, description: Raft term of the server's last log entry.}
              LastIndex: {type: integer, description: Index of the server's last log entry.}
              Healthy: {type: boolean, description: Whether the server is healthy.}
              Voter: {type: boolean, description: Whether the server is a voter.}
              StableSince: {type: string, format: date-time, description: Time at which `Healthy` last changed.}
    AutopilotState:
      type: object
      description: The health of the cluster and the state of each server as reported by Autopilot.
      properties:
        Healthy: {type: boolean, description: Whether all servers are healthy.}
        FailureTolerance: {type: integer, description: Number of healthy voters that can fail without a loss of quorum.}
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
              LastContact: {type: string, description: Time since the server's last contact with the leader. The value is `-1ns` if the server has not responded to the current leader.}
              LastTerm: {type: integer, description: Raft term of the server's last log entry.}
              LastIndex: {type: integer, description: Index of the server's last log entry.}
              Healthy: {type: boolean, description: Whether the server is healthy.}
              StableSince: {type: string, format: date-time, description: Time at which `Healthy` last changed.}
              ReadReplica: {type: boolean}
              Status: {type: string, enum: [leader, voter, non-voter]}
              Meta: {type: object, additionalProperties: {type: string}, description: Key/value metadata.}
              NodeType: {type: string}
        Leader: {type: string, description: Node ID of the leader.}
        Voters: {type: array, items: {type: string}, description: Node IDs of the voters.}
    RaftConfiguration:
      type: object
      description: The servers in the Raft configuration.
      properties:
        Servers: {type: array, items: {$ref: '#/components/schemas/RaftServer'}}
        Index: {type: integer, format: uint64}
    RaftServer:
      type: object
      description: A server in the Raft configuration.
      properties:
        ID: {type: string, description: Node ID of the server.}
        Node: {type: string, description: Node name of the server.}
        Address: {type: string, description: RPC address of the server.}
        Leader: {type: boolean}
        ProtocolVersion: {type: string}
        Voter: {type: boolean, description: Whether the server is a voter.}
