# A demonstration cluster: three servers, two backends and HAProxy.
# It has no ACLs, so its ports are published only on localhost. See docs/guides/containers.md.
#
#   echo "GOSSIP_KEY=$(openssl rand -base64 32)" >.env      once, to create the key that all agents share
#   docker compose up --wait
#   curl http://localhost:8080/     a backend, through HAProxy
#   http://localhost:8500/ui/       the web UI
name: registry

x-agent: &agent
  # All agents share this image, which server1 can build from the source tree.
  image: ${AGENT_IMAGE:-registry-agent}
  pull_policy: never
  mem_limit: 512m
  healthcheck:
    test: [CMD, curl, --fail, --silent, "http://127.0.0.1:8500/v1/agent/ready"]
    interval: 5s
    start_period: 2m

x-server: &server
  <<: *agent
  command: >-
    agent -server -bootstrap-expect=3 -ui -client=0.0.0.0
    -encrypt=${GOSSIP_KEY:?create the file .env as the top of compose.yaml shows}
    -retry-join=server1 -retry-join=server2 -retry-join=server3

x-client: &client
  <<: *agent
  command: >-
    agent -client=0.0.0.0 -encrypt=${GOSSIP_KEY}
    -retry-join=server1 -retry-join=server2 -retry-join=server3

x-backend: &backend
  image: docker.io/library/busybox:1.37
  init: true
  command: [sh, -c, 'echo "Hello from $$NAME" >/tmp/index.html && exec httpd -f -p 8080 -h /tmp']

services:
  server1:
    <<: *server
    build:
      context: ../..
      target: agent
    hostname: server1
    ports: ["127.0.0.1:8500:8500", "127.0.0.1:8600:8600/tcp", "127.0.0.1:8600:8600/udp"]
    volumes: ["server1:/consul/data"]
  server2:
    <<: *server
    hostname: server2
    volumes: ["server2:/consul/data"]
  server3:
    <<: *server
    hostname: server3
    volumes: ["server3:/consul/data"]

  # HAProxy and each backend have their own client agent. They reach each other by name, because a container that
  # shares another one's network namespace loses its network when that one restarts.
  node1:
    <<: *client
    hostname: node1
    volumes: ["./node1:/consul/config:ro,z"]
  web1:
    <<: *backend
    environment: {NAME: web1}
  node2:
    <<: *client
    hostname: node2
    volumes: ["./node2:/consul/config:ro,z"]
  web2:
    <<: *backend
    environment: {NAME: web2}

  lb:
    <<: *client
    hostname: lb
  haproxy:
    image: ${HAPROXY_IMAGE:-registry-haproxy}
    pull_policy: never
    build:
      context: ../..
      target: haproxy
    command: run -exec -config /config/registry-haproxy.yaml
    # Requests may finish for the default drain time of 30 s. Idle connections can use the whole time.
    stop_grace_period: 35s
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["./haproxy:/config:ro,z"]
    healthcheck:
      test: [CMD, curl, --fail, --silent, "http://127.0.0.1:8080/ready"]
      interval: 5s
      start_period: 2m

volumes:
  server1:
  server2:
  server3:
