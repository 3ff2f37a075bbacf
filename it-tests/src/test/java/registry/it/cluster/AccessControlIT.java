package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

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
import registry.it.Cluster;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Verifies that ACLs can be enabled on a cluster under load, following {@code
 * docs/guides/enable-acls.md}.
 */
@ExtendWith(NodeLogs.class)
final class AccessControlIT {
    private static final String KEY = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
    private static final String MANAGER = "manager";
    private static final String WORKER = "aaaaaaaa-1111-2222-3333-444444444444";
    private static final Duration PACE = Duration.ofMillis(20);
    private static final Duration ASK = Duration.ofSeconds(5);
    private static final Duration WELL = Duration.ofMinutes(3);

    private static final String RULES =
            """
            {"Name": "worker", "Rules": "key_prefix \\"\\" { policy = \\"write\\" } \
            service_prefix \\"\\" { policy = \\"write\\" } session_prefix \\"\\" { policy = \\"write\\" } \
            node_prefix \\"\\" { policy = \\"read\\" }"}
            """;

    private final ActiveFaults weather = new ActiveFaults();

    /**
     * A workload of requests that the worker token permits. A denied request or a response that is
     * filtered by ACLs is a violation.
     */
    private static final class AllowedCalls extends Workload {
        private static final List<String> READS =
                List.of(
                        "/v1/kv/allowed?recurse",
                        "/v1/health/service/allowed",
                        "/v1/health/state/any?stale",
                        "/v1/catalog/nodes",
                        "/v1/agent/services");

        private final Set<String> refused = new ConcurrentSkipListSet<>();
        private final AtomicLong answered = new AtomicLong();

        AllowedCalls(List<URI> agents) {
            super(ASK.multipliedBy(2));
            agents.forEach(agent -> caller(agent, this::callAll));
        }

        private void callAll(RegistryClient client) throws InterruptedException {
            call(client, "PUT", "/v1/kv/allowed", "x");
            call(client, "PUT", "/v1/agent/service/register", "{\"Name\": \"allowed\"}");
            for (String read : READS) {
                call(client, "GET", read, "");
            }
        }

        private void call(RegistryClient client, String method, String path, String body)
                throws InterruptedException {
            LockSupport.parkNanos(PACE.toNanos());
            try {
                var answer = client.send(method, path, body.getBytes(UTF_8), ASK);
                boolean filtered = answer.header("X-Consul-Results-Filtered-By-ACLs").isPresent();
                if (answer.status() == 403 || filtered) {
                    refused.add(
                            "%s %s at %s with token \"%s\": %s"
                                    .formatted(
                                            method,
                                            path,
                                            client.agent(),
                                            token(),
                                            filtered ? "filtered" : answer.text()));
                } else if (answer.status() == 200) {
                    answered.incrementAndGet();
                }
            } catch (IOException unanswered) {
                // The agent is down, which is expected during a restart.
            }
        }

        @Override
        List<String> violations() {
            return List.copyOf(refused);
        }
    }

    private static Map<String, Object> acl(String policy) {
        return Map.of(
                "enabled",
                true,
                "default_policy",
                policy,
                "tokens",
                Map.of("initial_management", MANAGER));
    }

    @Tag("soak")
    @Test
    void aClusterAtWorkGoesFromOpenToDeny() throws Exception {
        Cluster.Builder plan =
                Cluster.of(3).clients(2).later(1).with("encrypt", KEY).token(MANAGER);
        try (Cluster cluster = plan.start()) {
            Node newcomer = cluster.node("s4");
            List<Node> nodes = new ArrayList<>(cluster.nodes());
            nodes.remove(newcomer);
            List<Node> servers = new ArrayList<>(cluster.servers());
            servers.remove(newcomer);
            var agents = new TreeMap<String, URI>();
            nodes.forEach(node -> agents.put(node.name(), node.client().agent()));
            List<URI> all = List.copyOf(agents.values());
            try (var calls = new AllowedCalls(all);
                    var registers = new Registers(all, 1, PACE);
                    var acknowledged = new DurabilityWorkload(all, PACE);
                    var locks = new Locks("a", all, 1, PACE);
                    var watchers = new Watchers(all, weather, Duration.ofSeconds(15));
                    var deaths = new FalseFailureChecker(agents, weather)) {
                List<Workload> work =
                        List.of(calls, registers, acknowledged, locks, watchers, deaths);
                work.forEach(Workload::start);
                for (Node server : servers) {
                    server.agent().reconfigure("acl", acl("warn"));
                    restart(cluster, List.of(server), deaths);
                }
                put(nodes.getFirst(), "/v1/acl/policy", RULES);
                String token =
                        "{\"SecretID\": \"%s\", \"Policies\": [{\"Name\": \"worker\"}]}"
                                .formatted(WORKER);
                assertThat(put(nodes.getFirst(), "/v1/acl/token", token)).contains(WORKER);
                for (Node node : nodes) {
                    // This token applies to the services that were registered without a token.
                    put(
                            node,
                            "/v1/agent/token/config_file_service_registration",
                            "{\"Token\": \"%s\"}".formatted(WORKER));
                }
                for (Workload each : work) {
                    each.use(WORKER);
                }
                for (Node server : servers) {
                    server.agent().reconfigure("acl", acl("deny"));
                    restart(cluster, List.of(server), deaths);
                }
                assertThat(nodes.getLast().cli("kv", "get", "allowed").exit()).isNotZero();
                restart(cluster, nodes, deaths);
                restart(cluster, List.of(cluster.awaitLeader()), deaths);
                newcomer.agent().reconfigure("acl", acl("deny"));
                cluster.restart(List.of(newcomer));

                long before = calls.answered.get();
                await().atMost(WELL).until(() -> calls.answered.get() > before + 100);
                var violations = new ArrayList<String>();
                for (Workload each : work) {
                    each.stop();
                }
                for (Workload each : work) {
                    violations.addAll(each.violations());
                }
                System.out.printf(
                        "access control: %d permitted requests, %d register operations, %d "
                                + "acknowledged writes, %d lock acquisitions, %d watch rounds%n",
                        calls.answered.get(),
                        registers.answered(),
                        acknowledged.count(),
                        locks.count(),
                        watchers.rounds());
                violations.addAll(Replicas.differences(cluster));
                assertThat(violations).isEmpty();
            }
        }
    }

    /** Kills and restarts the nodes, then waits until the catalog shows no failed node. */
    private void restart(Cluster cluster, List<Node> victims, FalseFailureChecker deaths) {
        weather.trouble(victims);
        cluster.kill(victims);
        if (victims.size() == 1) {
            cluster.awaitLeader();
        }
        cluster.restart(victims);
        cluster.awaitMembers(cluster.nodes().size() - 1);
        await().atMost(WELL).until(() -> deaths.dead().isEmpty());
        weather.calm();
    }

    private static String put(Node node, String path, String body) throws Exception {
        var answer = node.client().put(path, body.getBytes(UTF_8), ASK);
        assertThat(answer.status()).as(path + ": " + answer.text()).isEqualTo(200);
        return answer.text();
    }
}
