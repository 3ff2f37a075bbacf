# Cases for `promtool test rules`. Each case compares the complete set of firing alerts, so the healthy series in it must not fire.
rule_files: [prometheus-alerts.yaml]
evaluation_interval: 1m

tests:
  - name: datacenters are evaluated separately
    interval: 1m
    input_series:
      # dc1 has a leader, a service that is down and a lagging follower.
      - {series: 'consul_members_servers{job="registry",instance="a1",datacenter="dc1"}', values: 3x20}
      - {series: 'consul_members_servers{job="registry",instance="a2",datacenter="dc1"}', values: 3x20}
      - {series: 'consul_server_isLeader{job="registry",instance="a1"}', values: 1x20}
      - {series: 'consul_server_isLeader{job="registry",instance="a2"}', values: 0x20}
      - {series: 'consul_health_services{job="registry",instance="a1",state="down"}', values: 1x20}
      - {series: 'consul_raft_last_index{job="registry",instance="a1"}', values: 90000x20}
      - {series: 'consul_raft_applied_index{job="registry",instance="a1"}', values: 90000x20}
      - {series: 'consul_raft_applied_index{job="registry",instance="a2"}', values: 70000x20}
      # dc2 has lost two of its three servers. Its much shorter log is not lag.
      - {series: 'consul_members_servers{job="registry",instance="b1",datacenter="dc2"}', values: 3 1x20}
      - {series: 'consul_server_isLeader{job="registry",instance="b1"}', values: 1 0x20}
      - {series: 'consul_autopilot_healthy{job="registry",instance="b1"}', values: 1 0x20}
      - {series: 'consul_raft_last_index{job="registry",instance="b1"}', values: 50x20}
      - {series: 'consul_raft_applied_index{job="registry",instance="b1"}', values: 50x20}
    promql_expr_test:
      - expr: count by (alertname, severity, datacenter, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RegistryServicesDown",severity="critical",datacenter="dc1"}', value: 1}
          - {labels: '{alertname="RegistryServerLagging",severity="warning",datacenter="dc1",instance="a2"}', value: 1}
          - {labels: '{alertname="RegistryNoLeader",severity="critical",datacenter="dc2"}', value: 1}
          - {labels: '{alertname="RegistryServerMissing",severity="warning",datacenter="dc2"}', value: 1}

  - name: agent alerts fire only for the affected agent
    interval: 1m
    input_series:
      - {series: 'up{job="registry",instance="good"}', values: 1x20}
      - {series: 'up{job="registry",instance="bad"}', values: 0x20}
      - {series: 'up{job="other",instance="unrelated"}', values: 0x20}
      - {series: 'consul_autopilot_healthy{instance="good"}', values: 1x20}
      - {series: 'consul_autopilot_healthy{instance="bad"}', values: 0x20}
      - {series: 'consul_server_isLeader{instance="bad"}', values: 1x20}
      - {series: 'consul_raft_commitTime_count{instance="good"}', values: 0+10x20}
      - {series: 'consul_raft_commitTime_sum{instance="good"}', values: 0+4000x20}
      - {series: 'consul_raft_commitTime_count{instance="bad"}', values: 0+10x20}
      - {series: 'consul_raft_commitTime_sum{instance="bad"}', values: 0+6000x20}
      - {series: 'consul_raft_commitTime_count{instance="idle"}', values: 5x20}
      - {series: 'consul_raft_commitTime_sum{instance="idle"}', values: 9000x20}
      - {series: 'consul_jvm_heap_used_percent{instance="good"}', values: 50x20}
      - {series: 'consul_jvm_heap_used_percent{instance="bad"}', values: 60x20}
      - {series: 'consul_agent_tls_cert_expiry{instance="good"}', values: 2000000x20}
      - {series: 'consul_agent_tls_cert_expiry{instance="bad"}', values: 1000000x20}
      - {series: 'consul_agent_tls_ca_expiry{instance="good"}', values: 3000000x20}
      - {series: 'consul_agent_tls_ca_expiry{instance="old-ca"}', values: 2000000x20}
      - {series: 'consul_snapshot_agent_failures{instance="good"}', values: 0x20}
      - {series: 'consul_snapshot_agent_failures{instance="bad"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="RegistryAgentDown",instance="bad"}', value: 1}
          - {labels: '{alertname="RegistryServerUnhealthy",instance="bad"}', value: 1}
          - {labels: '{alertname="RegistrySlowWrites",instance="bad"}', value: 1}
          - {labels: '{alertname="RegistryHeapUsageHigh",instance="bad"}', value: 1}
          - {labels: '{alertname="RegistryCertificateExpiring",instance="bad"}', value: 1}
          - {labels: '{alertname="RegistryCertificateExpiring",instance="old-ca"}', value: 1}
          - {labels: '{alertname="RegistrySnapshotFailed",instance="bad"}', value: 1}

  - name: repeated false failures are flapping, but a rolling restart is not
    interval: 1m
    input_series:
      # This agent has been paused three times, and misses the scrape at 20m in a fourth pause.
      - {series: 'consul_members_servers{job="registry",instance="a1",datacenter="paused"}', values: 3x19 stale 3x70}
      - {series: 'consul_gossip_refutations{job="registry",instance="a1"}', values: 0x4 1x4 2x4 3x4 stale 4x70}
      # Two partitions have each affected both agents.
      - {series: 'consul_members_servers{job="registry",instance="b1",datacenter="partitioned"}', values: 3x90}
      - {series: 'consul_gossip_refutations{job="registry",instance="b1"}', values: 0x4 1x4 2x80}
      - {series: 'consul_members_servers{job="registry",instance="b2",datacenter="partitioned"}', values: 3x90}
      - {series: 'consul_gossip_refutations{job="registry",instance="b2"}', values: 0x4 1x4 2x80}
      # One member restarts every minute. The restart of this agent resets its counters.
      - {series: 'consul_members_servers{job="registry",instance="c1",datacenter="restarted"}', values: 3x9 stale 3x80}
      - {series: 'consul_gossip_refutations{job="registry",instance="c1"}', values: 7x9 stale 0x80}
      - {series: 'consul_serf_member_flap{job="registry",instance="c1"}', values: 0+1x9 stale 0+1x80}
    promql_expr_test:
      - expr: count by (alertname, datacenter) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="RegistryNodeFlapping",datacenter="paused"}', value: 1}
      - expr: ALERTS
        eval_time: 85m
        exp_samples: []

  - name: HAProxy alerts fire only for the affected proxy
    interval: 1m
    input_series:
      - {series: 'up{job="registry-haproxy",instance="good"}', values: 1x20}
      - {series: 'up{job="registry-haproxy",instance="bad"}', values: 0x20}
      - {series: 'registry_haproxy_in_sync{instance="good"}', values: 1x20}
      - {series: 'registry_haproxy_in_sync{instance="bad"}', values: 0x20}
      - {series: 'registry_haproxy_service_query_failed{instance="good"}', values: 0x20}
      - {series: 'registry_haproxy_service_query_failed{instance="bad"}', values: 1x20}
      - {series: 'registry_haproxy_service_instances{instance="good"}', values: 2x20}
      - {series: 'registry_haproxy_service_stale{instance="good"}', values: 0x20}
      - {series: 'registry_haproxy_service_instances{instance="empty"}', values: 0x20}
      - {series: 'registry_haproxy_service_instances{instance="stale"}', values: 2x20}
      - {series: 'registry_haproxy_service_stale{instance="stale"}', values: 1x20}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="HaproxyControllerDown",instance="bad"}', value: 1}
          - {labels: '{alertname="HaproxyOutOfSync",instance="bad"}', value: 1}
          - {labels: '{alertname="HaproxyQueryFailing",instance="bad"}', value: 1}
          - {labels: '{alertname="HaproxyServiceWithoutInstances",instance="empty"}', value: 1}
          - {labels: '{alertname="HaproxyServiceWithoutInstances",instance="stale"}', value: 1}
