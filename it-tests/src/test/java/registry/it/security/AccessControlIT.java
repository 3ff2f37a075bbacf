package registry.it.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.common.client.RegistryClient;
import registry.it.faults.ActiveFaults;
import registry.it.faults.DurabilityWorkload;
import registry.it.faults.FalseFailureChecker;
import registry.it.faults.LockWorkload;
import registry.it.faults.RegisterWorkload;
import registry.it.faults.ReplicaChecker;
import registry.it.faults.WatchWorkload;
import registry.it.faults.Workload;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/**
 * Verifies that ACLs can be enabled on a cluster under load, and still work after all agents have crashed.
 * {@code EnableAclsGuideIT} runs the commands of the guide.
 */
@ExtendWith(NodeLogs.class)
final class AccessControlIT {
    private static final String GOSSIP_KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String MANAGEMENT_TOKEN = "manager";
    private static final String WORKER_TOKEN = "aaaaaaaa-1111-2222-3333-444444444444";
    private static final Duration REQUEST_INTERVAL = Duration.ofMillis(20);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

    private static final String WORKER_POLICY = """
            {"Name": "worker", "Rules": "key_prefix \\"\\" { policy = \\"write\\" } \
            service_prefix \\"\\" { policy = \\"write\\" } session_prefix \\"\\" { policy = \\"write\\" } \
            node_prefix \\"\\" { policy = \\"read\\" }"}
            """;

    private final ActiveFaults activeFaults = new ActiveFaults();

    /**
     * A workload that sends only requests that the worker token permits. It reports a violation if a request is denied
     * or if a response is filtered by ACLs.
     */
    private static final class PermittedRequests extends Workload {
        private static final List<String> READ_PATHS = List.of(
                "/v1/kv/allowed?recurse",
                "/v1/health/service/allowed",
                "/v1/health/state/any?stale",
                "/v1/catalog/nodes",
                "/v1/agent/services");

        private final Set<String> denials = new ConcurrentSkipListSet<>();
        private final AtomicLong successCount = new AtomicLong();

        PermittedRequests(List<URI> agents) {
            super(REQUEST_TIMEOUT.multipliedBy(2));
            agents.forEach(agent -> addWorker(agent, this::sendAll));
        }

        private void sendAll(RegistryClient client) throws InterruptedException {
            send(client, "PUT", "/v1/kv/allowed", "x");
            send(client, "PUT", "/v1/agent/service/register", "{\"Name\": \"allowed\"}");
            for (String read : READ_PATHS) {
                send(client, "GET", read, "");
            }
        }

        private void send(RegistryClient client, String method, String path, String body) throws InterruptedException {
            LockSupport.parkNanos(REQUEST_INTERVAL.toNanos());
            try {
                var response = client.send(method, path, body.getBytes(UTF_8), REQUEST_TIMEOUT);
                boolean filtered =
                        response.header("X-Consul-Results-Filtered-By-ACLs").isPresent();
                if (response.status() == 403 || filtered) {
                    denials.add("%s %s at %s with token \"%s\": %s"
                            .formatted(method, path, client.agent(), token(), filtered ? "filtered" : response.text()));
                } else if (response.status() == 200) {
                    successCount.incrementAndGet();
                }
            } catch (IOException e) {
                // The agent is down, which is expected during a restart.
            }
        }

        @Override
        public List<String> violations() {
            return List.copyOf(denials);
        }
    }

    private static Map<String, Object> aclConfig(String policy) {
        return Map.of(
                "enabled",
                true,
                "default_policy",
                policy,
                "enable_token_persistence",
                true,
                "tokens",
                Map.of("initial_management", MANAGEMENT_TOKEN));
    }

    @Tag("soak")
    @Test
    void enablesDefaultDenyWithoutDisruptingWorkloads() throws Exception {
        Cluster.Builder plan = Cluster.of(3)
                .clients(2)
                .later(1)
                .with("encrypt", GOSSIP_KEY)
                .with("acl", Map.of("enable_token_persistence", true))
                .token(MANAGEMENT_TOKEN);
        try (Cluster cluster = plan.start()) {
            Node newServer = cluster.node("s4");
            List<Node> nodes = new ArrayList<>(cluster.nodes());
            nodes.remove(newServer);
            List<Node> servers = new ArrayList<>(cluster.servers());
            servers.remove(newServer);
            var agents = new TreeMap<String, URI>();
            nodes.forEach(node -> agents.put(node.name(), node.client().agent()));
            List<URI> agentUris = List.copyOf(agents.values());
            try (var permittedRequests = new PermittedRequests(agentUris);
                    var registers = new RegisterWorkload(agentUris, 1, REQUEST_INTERVAL);
                    var durability = new DurabilityWorkload(agentUris, REQUEST_INTERVAL);
                    var locks = new LockWorkload("a", agentUris, 1, REQUEST_INTERVAL);
                    var watchers = new WatchWorkload(agentUris, activeFaults, Duration.ofSeconds(15));
                    var failureChecker = new FalseFailureChecker(agents, activeFaults)) {
                List<Workload> workloads =
                        List.of(permittedRequests, registers, durability, locks, watchers, failureChecker);
                workloads.forEach(Workload::start);
                for (Node server : servers) {
                    server.agent().reconfigure("acl", aclConfig("warn"));
                    restart(cluster, List.of(server), "TERM", failureChecker);
                }
                nodes.getFirst().put("/v1/acl/policy", WORKER_POLICY);
                String token = "{\"SecretID\": \"%s\", \"Policies\": [{\"Name\": \"worker\"}]}".formatted(WORKER_TOKEN);
                assertThat(nodes.getFirst().put("/v1/acl/token", token)).contains(WORKER_TOKEN);
                for (Node node : nodes) {
                    // The agent uses this token for services that are defined in configuration
                    // files and have no token of their own.
                    node.put(
                            "/v1/agent/token/config_file_service_registration",
                            "{\"Token\": \"%s\"}".formatted(WORKER_TOKEN));
                }
                for (Workload workload : workloads) {
                    workload.useToken(WORKER_TOKEN);
                }
                for (Node server : servers) {
                    server.agent().reconfigure("acl", aclConfig("deny"));
                    restart(cluster, List.of(server), "TERM", failureChecker);
                }
                assertThat(nodes.getLast().cli("kv", "get", "allowed").exit()).isNotZero();
                restart(cluster, nodes, "KILL", failureChecker);
                restart(cluster, List.of(cluster.awaitLeader()), "KILL", failureChecker);
                newServer.agent().reconfigure("acl", aclConfig("deny"));
                cluster.restart(List.of(newServer));

                long before = permittedRequests.successCount.get();
                await().until(() -> permittedRequests.successCount.get() > before + 100);
                var violations = new ArrayList<String>();
                for (Workload workload : workloads) {
                    workload.stop();
                }
                for (Workload workload : workloads) {
                    violations.addAll(workload.violations());
                }
                System.out.printf(
                        "access control: %d permitted requests, %d register operations, %d "
                                + "acknowledged writes, %d lock acquisitions, %d watch rounds%n",
                        permittedRequests.successCount.get(),
                        registers.completedCount(),
                        durability.count(),
                        locks.count(),
                        watchers.rounds());
                violations.addAll(ReplicaChecker.differences(cluster));
                assertThat(violations).isEmpty();
            }
        }
    }

    /** Stops the nodes with a signal and starts them, then waits until the catalog shows no failed node. */
    private void restart(Cluster cluster, List<Node> victims, String signal, FalseFailureChecker failureChecker) {
        activeFaults.begin(victims);
        victims.forEach(node -> node.agent().signal(signal));
        victims.forEach(node -> node.agent().awaitExit(WAIT_TIMEOUT));
        if (victims.size() == 1) {
            cluster.awaitLeader();
        }
        cluster.restart(victims);
        cluster.awaitMembers(cluster.nodes().size() - 1);
        await().until(() -> failureChecker.failedNodes().isEmpty());
        activeFaults.clear();
    }
}
