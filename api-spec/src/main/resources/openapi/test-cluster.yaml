openapi: 3.1.0
info:
  title: registry test-cluster control API
  version: '1'
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  description: |-
    This API injects faults into a cluster that `registry test-cluster` runs. When the cluster is ready, that command
    prints a `StartupLine`, which contains the address of this API and its secret.

    Each command returns when it has taken effect, and responds with the state of the cluster. Commands run one at a
    time. A command that times out is not undone. The request's `Content-Type` is ignored.

    The cluster has *recovered* when every running agent lists the running agents of its group as alive. In addition,
    the agents in the leader's group use that leader, their `serfHealth` checks pass, and the servers among
    them are voters. While a server is stopped, frozen or cut off, a command does not wait for an election.
servers:
  - url: http://127.0.0.1:20001
security:
  - Secret: []
paths:
  /v1/cluster:
    get:
      operationId: getCluster
      summary: Report the agents and the leader
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/logs/{agent}:
    get:
      operationId: getLog
      summary: Read an agent's log
      parameters:
        - {name: agent, in: path, required: true, schema: {type: string}, example: s1}
      responses:
        '200':
          description: The output of all runs of the agent.
          content:
            application/json:
              schema:
                type: object
                required: [log]
                properties:
                  log: {type: string}
        default: {$ref: '#/components/responses/Error'}
  /v1/await-leader:
    post:
      operationId: awaitLeader
      summary: Wait for a leader
      description: |-
        Waits until `leader` is not empty. This command does not wait for other commands.
      requestBody: {$ref: '#/components/requestBodies/NoArguments'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/transfer-leader:
    post:
      operationId: transferLeader
      summary: Transfer leadership
      description: |-
        Returns when the new leader has the support of a majority of the servers.
      requestBody: {$ref: '#/components/requestBodies/Transfer'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/kill:
    post:
      operationId: kill
      summary: Kill agents
      description: |-
        Sends SIGKILL and returns when the processes have exited. Stopped agents are ignored.
      requestBody: {$ref: '#/components/requestBodies/Agents'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/stop:
    post:
      operationId: stop
      summary: Stop agents
      description: |-
        Sends SIGTERM and returns when the processes have exited. By default, a client agent leaves the cluster and a
        server does not. Stopped agents are ignored.
      requestBody: {$ref: '#/components/requestBodies/Agents'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/start:
    post:
      operationId: start
      summary: Start agents
      description: |-
        Starts stopped agents with their data and addresses, and returns when the cluster has recovered.
        Running agents are not restarted, and frozen agents are rejected.
      requestBody: {$ref: '#/components/requestBodies/Agents'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/freeze:
    post:
      operationId: freeze
      summary: Freeze agents
      description: |-
        Sends SIGSTOP and returns when all threads are suspended. Stopped agents are rejected.
      requestBody: {$ref: '#/components/requestBodies/Agents'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/thaw:
    post:
      operationId: thaw
      summary: Thaw agents
      description: |-
        Sends SIGCONT and returns when the cluster has recovered. Stopped agents are rejected.
      requestBody: {$ref: '#/components/requestBodies/Agents'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/isolate:
    post:
      operationId: isolate
      summary: Isolate agents
      description: |-
        Moves each agent to a group of its own. The other agents stay in their groups.
      requestBody: {$ref: '#/components/requestBodies/Agents'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/partition:
    post:
      operationId: partition
      summary: Partition the network
      description: |-
        Replaces the current partition. The agents that are not listed form one more group. An agent stays in its
        group when it is restarted.
      requestBody: {$ref: '#/components/requestBodies/Partition'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/heal:
    post:
      operationId: heal
      summary: Heal the network
      description: |-
        Removes the partition and returns when the cluster has recovered.
      requestBody: {$ref: '#/components/requestBodies/NoArguments'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/wipe:
    post:
      operationId: wipe
      summary: Wipe agents
      description: |-
        Kills the agents and starts them with empty data directories. Returns when the cluster has recovered and the
        catalog no longer lists their former services. Wiping some of the servers is rejected if the others would not
        be a majority.
      requestBody: {$ref: '#/components/requestBodies/Agents'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/wipe-servers:
    post:
      operationId: wipeServers
      summary: Wipe all servers
      description: |-
        Wipes all servers, which then bootstrap a new cluster. The client agents keep running. Returns when they use
        the new cluster.
      requestBody: {$ref: '#/components/requestBodies/NoArguments'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/fail:
    post:
      operationId: fail
      summary: Mark nodes as failed
      description: |-
        Skips the failure detection timeout. Returns when the leader and the agents that it can reach no longer list
        the nodes as alive, and their `serfHealth` checks are not passing. Each agent must be stopped, frozen or cut
        off from the leader. An agent becomes alive again when that fault ends.
      requestBody: {$ref: '#/components/requestBodies/Agents'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/expire-session:
    post:
      operationId: expireSession
      summary: Expire a session
      description: |-
        Invalidates a session as if its TTL had expired. Its lock-delay applies.
      requestBody: {$ref: '#/components/requestBodies/Session'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
  /v1/reset:
    post:
      operationId: reset
      summary: Reset the cluster
      description: |-
        Heals the network, starts or thaws all agents, and waits until the cluster has recovered. Then deletes all
        keys, sessions, lock-delays, prepared queries, services, checks and external nodes, and ends maintenance mode.
        If `-config` defines services or checks, the agents then reload to register them again. With ACLs, they can
        reach the catalog after the response. ACL objects are kept, and Raft indexes keep increasing.
      requestBody: {$ref: '#/components/requestBodies/NoArguments'}
      responses:
        '200': {$ref: '#/components/responses/Cluster'}
        default: {$ref: '#/components/responses/Error'}
components:
  securitySchemes:
    Secret:
      type: http
      scheme: bearer
      description: The `secret` from the startup line.
  requestBodies:
    NoArguments:
      required: false
      content:
        application/json:
          schema:
            type: object
            additionalProperties: false
            properties:
              timeout: {$ref: '#/components/schemas/Timeout'}
    Agents:
      required: true
      content:
        application/json:
          schema:
            type: object
            required: [agents]
            additionalProperties: false
            properties:
              agents: {$ref: '#/components/schemas/Names'}
              timeout: {$ref: '#/components/schemas/Timeout'}
    Partition:
      required: true
      content:
        application/json:
          schema:
            type: object
            required: [groups]
            additionalProperties: false
            properties:
              groups:
                type: array
                minItems: 1
                items: {$ref: '#/components/schemas/Names'}
              timeout: {$ref: '#/components/schemas/Timeout'}
    Transfer:
      required: false
      content:
        application/json:
          schema:
            type: object
            additionalProperties: false
            properties:
              to: {type: string, description: The name of the new leader. The default is any other server.}
              timeout: {$ref: '#/components/schemas/Timeout'}
    Session:
      required: true
      content:
        application/json:
          schema:
            type: object
            required: [id]
            additionalProperties: false
            properties:
              id: {type: string, description: The session's ID.}
              timeout: {$ref: '#/components/schemas/Timeout'}
  responses:
    Cluster:
      description: The state of the cluster.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Cluster'}
    Error:
      description: |-
        400 for an invalid body, 401 for a wrong secret, 404 for an unknown route, agent or session, 409 if the state of
        the cluster does not allow the command, 500 if an agent exits unexpectedly, and 504 after the timeout.
      content:
        application/json:
          schema:
            type: object
            required: [error]
            properties:
              error: {type: string}
  schemas:
    Names:
      description: Names of agents. Servers are named s1, s2 and so on, and client agents c1, c2 and so on.
      type: array
      minItems: 1
      items: {type: string}
    Timeout:
      description: How long the command may take, as a Go duration.
      type: string
      default: 3m
    Agent:
      description: An agent. Its addresses never change.
      type: object
      required: [state, group, http, dns, gossip]
      additionalProperties: false
      properties:
        state: {type: string, enum: [running, frozen, stopped]}
        group: {type: integer, description: Agents reach each other only if they have the same group.}
        http: {type: string, description: The URL of the HTTP API.}
        dns: {type: string, description: The host and port of the DNS server.}
        gossip: {type: string, description: The host and port for gossip.}
        server: {type: string, description: "A server's RPC address, as in `/v1/status/leader`."}
    Cluster:
      type: object
      required: [agents, leader, token]
      properties:
        agents:
          description: The agents by name.
          type: object
          additionalProperties: {$ref: '#/components/schemas/Agent'}
        leader:
          description: |-
            The name of the leader, or an empty string. A server counts as the leader only if it is running, and a
            majority of the voters are in its group and agree.
          type: string
        token: {type: string, description: "A management token, or an empty string if ACLs are disabled."}
    StartupLine:
      allOf:
        - $ref: '#/components/schemas/Cluster'
        - type: object
          required: [control, secret]
          properties:
            control: {type: string, description: The URL of this API.}
            secret: {type: string}
