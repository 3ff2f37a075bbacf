package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;

/**
 * Tests how a client agent interacts with other agents. {@code RandomCallsIT} compares a client agent's API responses
 * with Consul's.
 */
final class ClientAgentIT {
    @AutoClose
    private static Cluster cluster;

    private static Node firstClient;
    private static Node secondClient;

    @TempDir
    private Path tempDir;

    @BeforeAll
    static void start() {
        cluster = Cluster.of(3)
                .clients(2)
                .with("encrypt", Cluster.GOSSIP_KEY)
                .with("telemetry", Map.of("prometheus_retention_time", "1h"))
                .start();
        cluster.awaitMembers(5);
        firstClient = cluster.node("c1");
        secondClient = cluster.node("c2");
    }

    @Test
    void eventsReachClients() throws Exception {
        firstClient.put("/v1/event/fire/deploy", "now");
        await().until(() -> secondClient.getJson("/v1/event/list?name=deploy").size() == 1);
        assertThat(secondClient
                        .getJson("/v1/event/list?name=deploy")
                        .get(0)
                        .get("Payload")
                        .asString())
                .isEqualTo("bm93");
    }

    @Test
    void savesAndRestoresSnapshotThroughClientAgent() throws Exception {
        firstClient.put("/v1/kv/saved", "before");
        var saved = new ByteArrayOutputStream();
        assertThat(firstClient.client().download("/v1/snapshot", saved).status())
                .isEqualTo(200);
        Path file = Files.write(tempDir.resolve("state.snap"), saved.toByteArray());
        Launcher.Result inspected = firstClient.cli("snapshot", "inspect", file.toString());
        assertThat(inspected.exit()).as(inspected.all()).isZero();
        firstClient.put("/v1/kv/saved", "after");
        Response restored = secondClient.client().upload("/v1/snapshot", file);
        assertThat(restored.status()).as(restored.text()).isEqualTo(200);
        assertThat(firstClient.get("/v1/kv/saved?raw&consistent").text()).isEqualTo("before");
    }

    @Test
    void requestsAreRecordedOnceByTheServerThatExecutesThem() throws Exception {
        firstClient.put("/v1/kv/metered/large", "x".repeat(500_000));
        for (Node sender : Stream.concat(cluster.servers().stream(), Stream.of(firstClient))
                .toList()) {
            Supplier<Node> leader = cluster::awaitLeader;
            assertCountedOnlyBy(leader, "kvs_apply_count", () -> sender.put("/v1/kv/metered/small", "x"));
            assertCountedOnlyBy(leader, "txn_apply_count", () -> sender.put("/v1/txn", """
                    [{"KV": {"Verb": "delete", "Key": "metered/missing"}}]"""));
            for (String key : List.of("small", "small?consistent", "small?index=1", "missing", "large")) {
                assertCountedOnlyBy(leader, "rpc_query", () -> sender.get("/v1/kv/metered/" + key));
            }
            if (sender.isServer()) {
                assertCountedOnlyBy(() -> sender, "rpc_query", () -> sender.get("/v1/kv/metered/small?stale"));
            }
            assertCountedOnlyBy(() -> sender, "client_rpc", () -> sender.get("/v1/kv/metered/small"));
        }
        firstClient.put("/v1/kv/metered/large", "");
    }

    /** Repeats the measurement if an election or an agent's own request disturbs it. */
    private static void assertCountedOnlyBy(Supplier<Node> recorder, String metric, ThrowingRunnable request) {
        int requests = 3;
        await().pollDelay(Duration.ZERO).untilAsserted(() -> {
            Node node = recorder.get();
            Map<Node, Double> expected = scrape(metric);
            expected.merge(node, (double) requests, Double::sum);
            for (int i = 0; i < requests; i++) {
                request.run();
            }
            assertThat(scrape(metric)).as(metric).isEqualTo(expected);
        });
    }

    private static Map<Node, Double> scrape(String metric) throws Exception {
        String prefix = "consul_" + metric + " ";
        var values = new HashMap<Node, Double>();
        for (Node node : cluster.nodes()) {
            String exposition = node.get("/v1/agent/metrics?format=prometheus").text();
            double value = exposition
                    .lines()
                    .filter(line -> line.startsWith(prefix))
                    .mapToDouble(line -> Double.parseDouble(line.substring(prefix.length())))
                    .sum();
            values.put(node, value);
        }
        return values;
    }

    /** Verifies that callers cannot mistake an unreachable cluster for an empty result. */
    @Test
    void returnsErrorInsteadOfEmptyResultBeforeFirstServerContact() throws Exception {
        try (Cluster unstartedCluster = Cluster.of(1).clients(1).prepare()) {
            Node client = unstartedCluster.node("c1");
            client.spawn();
            await().ignoreExceptions().until(() -> client.get("/v1/agent/self").status() == 200);
            for (String path : List.of(
                    "/v1/kv/a",
                    "/v1/kv/?keys",
                    "/v1/catalog/nodes",
                    "/v1/catalog/nodes?stale",
                    "/v1/catalog/services",
                    "/v1/health/service/web?stale",
                    "/v1/health/state/any?consistent")) {
                Response response = client.get(path);
                assertThat(response.status()).as(path).isEqualTo(500);
                assertThat(response.text()).as(path).contains("No known Consul servers");
            }
            assertThat(client.get("/v1/status/leader").text()).isEqualTo("\"\"");
            unstartedCluster.node("s1").restart();
            await().until(() -> client.get("/v1/catalog/nodes").status() == 200
                    && client.getJson("/v1/catalog/nodes").size() == 2);
        }
    }
}
