package registry.it.shared;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient.Response;
import registry.it.Cluster;
import registry.it.Launcher;
import registry.it.Node;
import registry.it.cluster.SharedCluster;

/**
 * Tests how a client agent interacts with other agents. {@link registry.it.RandomCallsIT} compares a client agent's API
 * responses with Consul's.
 */
final class ClientAgentIT {
    private static Cluster cluster;
    private static Node firstClient;
    private static Node secondClient;

    @TempDir
    private Path tempDir;

    @BeforeAll
    static void start() {
        cluster = SharedCluster.healthy();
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
                        .asText())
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
