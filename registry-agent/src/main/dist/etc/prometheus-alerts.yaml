# Rules for Prometheus: when somebody has to look. For a job named `registry` that scrapes all agents, and for the companion of HAProxy
# a job named `registry-haproxy` (`listen` in registry-haproxy.yaml). The agents need
#   telemetry { prometheus_retention_time = "5m" disable_hostname = true }
groups:
  - name: registry
    rules:
      - alert: RegistryNoLeader
        expr: max by (job) (consul_server_isLeader) < 1
        for: 1m
        annotations:
          summary: No server leads, so nothing can be written
          description: "Fewer than half of the servers may be left: registry operator raft list-peers"

      - alert: RegistryServicesDown
        expr: max(consul_health_services{state="down"}) > 0
        for: 1m
        annotations:
          summary: "{{ $value }} services are down: registry status"

      - alert: RegistryServerMissing
        expr: max by (datacenter) (consul_members_servers) < max by (datacenter) (max_over_time(consul_members_servers[1h]))
        for: 5m
        annotations:
          summary: "{{ $value }} servers are left in {{ $labels.datacenter }}, and there were more within the last hour"

      - alert: RegistryServerUnhealthy
        expr: consul_autopilot_healthy == 0
        for: 5m
        annotations:
          summary: "A server is not healthy, and {{ $labels.instance }} leads: registry operator autopilot state"

      - alert: RegistryAgentDown
        expr: up{job="registry"} == 0
        for: 5m
        annotations:
          summary: "The agent on {{ $labels.instance }} does not answer: its services are critical for all others"

      - alert: RegistryServerLagging
        expr: scalar(max(consul_raft_last_index)) - consul_raft_applied_index > 10000
        for: 5m
        annotations:
          summary: "The server on {{ $labels.instance }} is {{ $value }} changes behind"

      - alert: RegistrySlowWrites
        expr: consul_kvs_apply{quantile="0.99"} > 1000
        for: 5m
        annotations:
          summary: "Writes through {{ $labels.instance }} take {{ $value }} ms: a slow disk or network of the servers"

      - alert: RegistryHeapUsageHigh
        expr: consul_jvm_heap_used_percent > 65
        for: 5m
        annotations:
          summary: "The agent on {{ $labels.instance }} needs a larger heap: REGISTRY_HEAP in /etc/default/registry"

  - name: registry-haproxy
    rules:
      - alert: HaproxyOutOfSync
        expr: registry_haproxy_in_sync == 0
        for: 2m
        annotations:
          summary: "HAProxy on {{ $labels.instance }} does not run what the registry says: registry-haproxy status"

      - alert: HaproxyServiceWithoutInstances
        # By default (on_empty: keep) HAProxy goes on with those that the registry knew last.
        expr: registry_haproxy_service_instances == 0 or registry_haproxy_service_stale == 1
        for: 1m
        annotations:
          summary: "The registry knows no healthy instance of {{ $labels.service }} for HAProxy on {{ $labels.instance }}"
