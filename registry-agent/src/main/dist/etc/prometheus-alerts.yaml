# Prometheus alerting rules for registry. See docs/guides/monitoring.md for the setup.
#
# The rules expect a job named "registry" that scrapes all agents, and a job named "registry-haproxy" that scrapes the "listen"
# address of each registry-haproxy. The agents need this configuration:
#   telemetry { prometheus_retention_time = "5m" disable_hostname = true }
#
# Each runbook_url points to the documentation that the packages install. To link to a hosted copy instead, replace the prefix
# file:///usr/share/doc/registry-agent/docs.
#
# Some rules add "0 * consul_members_servers" to copy its datacenter label, so that one Prometheus can monitor several datacenters.
groups:
  - name: registry
    rules:
      - alert: RegistryNoLeader
        expr: max by (datacenter) (consul_server_isLeader + on (job, instance) group_left (datacenter) 0 * consul_members_servers) < 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The cluster has no leader.
          description: No server in {{ $labels.datacenter }} is the leader, so writes and health changes fail. Run `registry status` to see which servers are unreachable.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#no-cluster-leader

      - alert: RegistryServicesDown
        expr: max by (datacenter) (consul_health_services{state="down"} + on (job, instance) group_left (datacenter) 0 * consul_members_servers) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: At least one service is down.
          description: 'Number of services that are down in {{ $labels.datacenter }}: {{ $value }}. Run `registry status` to see the causes.'
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#a-service-is-down-or-degraded

      - alert: RegistryServerMissing
        expr: max by (datacenter) (consul_members_servers) < max by (datacenter) (max_over_time(consul_members_servers[1h]))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The number of live servers has dropped within the last hour.
          description: 'Number of servers that are alive in {{ $labels.datacenter }}: {{ $value }}. If you removed a server deliberately, this alert resolves within an hour.'
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#an-agent-is-unreachable

      - alert: RegistryServerUnhealthy
        expr: consul_autopilot_healthy == 0 unless consul_server_isLeader == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Autopilot reports an unhealthy server.
          description: The leader {{ $labels.instance }} reports an unhealthy server. Run `registry operator autopilot state` to identify it.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#an-agent-is-unreachable

      - alert: RegistryAgentDown
        expr: up{job="registry"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Prometheus cannot scrape an agent.
          description: The agent on {{ $labels.instance }} does not respond. While an agent is down, its service instances receive no traffic.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#an-agent-is-unreachable

      # consul_serf_member_flap also rises in a slow rolling restart. Only an agent that kept running refutes its failure.
      - alert: RegistryNodeFlapping
        expr: max by (datacenter) (increase(consul_gossip_refutations[1h]) + on (job, instance) group_left (datacenter) 0 * max_over_time(consul_members_servers[1h])) >= 3
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A running agent was marked as failed at least three times within an hour.
          description: A node in {{ $labels.datacenter }} repeatedly fails and recovers without a restart. Search a server's log for `gossip member recovered` to identify it.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#a-node-is-flapping

      - alert: RegistryServerLagging
        expr: |
          max by (datacenter) (consul_raft_last_index + on (job, instance) group_left (datacenter) 0 * consul_members_servers)
          - on (datacenter) group_right ()
          (consul_raft_applied_index + on (job, instance) group_left (datacenter) 0 * consul_members_servers)
          > 10000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A server is more than 10,000 Raft log entries behind.
          description: The server {{ $labels.instance }} is {{ $value }} entries behind. Check its disk and its network connection to the leader.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#writes-are-slow

      - alert: RegistrySlowWrites
        expr: rate(consul_raft_commitTime_sum[5m]) / rate(consul_raft_commitTime_count[5m]) > 500
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Raft commits take more than 500 ms on average.
          description: The leader {{ $labels.instance }} needs {{ $value | printf "%.0f" }} ms to commit a write. Check the disks of the servers and the network between them.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#writes-are-slow

      - alert: RegistryHeapUsageHigh
        expr: consul_jvm_heap_used_percent > 55
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An agent uses more than 55% of its heap.
          description: The agent on {{ $labels.instance }} uses {{ $value }}% of its heap. Servers reject new keys above 62.5%. Increase REGISTRY_HEAP in /etc/default/registry.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/sizing.md#set-the-heap-size

      - alert: RegistryCertificateExpiring
        expr: consul_agent_tls_cert_expiry < 14 * 86400 or consul_agent_tls_ca_expiry < 30 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A certificate expires within 14 days, or its CA within 30 days.
          description: A certificate of the agent on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/tls.md#renew-certificates

      - alert: RegistrySnapshotFailed
        expr: consul_snapshot_agent_failures > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The last scheduled snapshot failed.
          description: The server {{ $labels.instance }} could not save a scheduled snapshot. Its log contains the error.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/backup-restore.md#schedule-snapshots

  - name: registry-haproxy
    rules:
      - alert: HaproxyControllerDown
        expr: up{job="registry-haproxy"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Prometheus cannot scrape registry-haproxy.
          description: registry-haproxy on {{ $labels.instance }} does not respond. While it is down, HAProxy keeps using the last known instances.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#haproxy-is-out-of-sync

      - alert: HaproxyOutOfSync
        expr: registry_haproxy_in_sync == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: HAProxy does not match the registry.
          description: HAProxy on {{ $labels.instance }} is out of sync. Run `registry-haproxy status` on that host.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#haproxy-is-out-of-sync

      - alert: HaproxyQueryFailing
        expr: registry_haproxy_service_query_failed == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: registry-haproxy cannot query the registry.
          description: Queries for {{ $labels.service }} from {{ $labels.instance }} fail, so HAProxy keeps using the last known instances.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#haproxy-is-out-of-sync

      - alert: HaproxyServiceWithoutInstances
        expr: registry_haproxy_service_instances == 0 or registry_haproxy_service_stale == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A service behind HAProxy has no healthy instance.
          description: The registry lists no healthy instance of {{ $labels.service }} for HAProxy on {{ $labels.instance }}.
          runbook_url: file:///usr/share/doc/registry-agent/docs/guides/troubleshooting.md#haproxy-returns-503
