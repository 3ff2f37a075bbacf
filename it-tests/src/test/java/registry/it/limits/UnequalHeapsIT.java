package registry.it.limits;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.common.client.RegistryClient;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.ObjectMapper;

/**
 * Fills, empties, restores and restarts three servers whose heaps differ by a factor of up to 32, with each server as
 * the leader.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class UnequalHeapsIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(120);
    private static final String HEAP_ERROR = "not enough heap memory on server";
    private static final String PROBLEM = "heap_usage";

    private final SplittableRandom random = new SplittableRandom(Long.getLong("registry.seed", 1));
    private int nextKey;

    @Test
    void smallestHeapDecidesWhicheverServerLeads() throws Exception {
        try (Cluster cluster = Cluster.of(3).prepare()) {
            int megabytes = random.nextInt(96, 129);
            int first = random.nextInt(3);
            int[] factors = {1, 32, 1 << random.nextInt(1, 5)};
            for (int i = 0; i < 3; i++) {
                Node server = cluster.servers().get((first + i) % 3);
                server.agent().environment("REGISTRY_HEAP", megabytes * factors[i] + "m");
            }
            Node smallest = cluster.servers().get(first);
            cluster.restart(cluster.nodes());
            for (Node leader : cluster.servers()) {
                transferLeadership(cluster, leader);
                runRound(leader.client(), smallest);
                assertThat(cluster.unexpectedlyExitedNodes()).isEmpty();
            }
        }
    }

    private void runRound(RegistryClient client, Node smallest) throws Exception {
        // The previous round ends by restoring its keys. If they accumulate, the snapshot can become too large for the
        // smallest heap to restore.
        deleteKeys(client);
        for (int i = random.nextInt(10, 30); i > 0; i--) {
            await().until(() -> putNewKey(client).isOk());
        }
        byte[] small = save(client);
        assertThat(restore(client, small)).isEqualTo("200 ");

        assertThat(summary(client)).doesNotContain(PROBLEM);

        // On an overloaded host, a write may also fail with a timeout.
        String error;
        do {
            error = putNewKey(client).text();
        } while (!error.contains(HEAP_ERROR));
        String named = HEAP_ERROR + " \"" + smallest.name() + "\"";
        assertThat(error).contains(named);
        await().untilAsserted(() ->
                assertThat(summary(client)).contains(PROBLEM, "New keys are rejected", "server " + smallest.name()));
        byte[] node = "{\"Node\": \"n%d\", \"Address\": \"10.0.0.1\"}"
                .formatted(nextKey)
                .getBytes(UTF_8);
        await().until(() -> client.put("/v1/catalog/register", node, TIMEOUT).isOk());

        String keys = keys(client, "consistent");
        assertThat(restore(client, save(client))).startsWith("500").contains(named, "REGISTRY_HEAP=");
        assertThat(keys(client, "consistent")).isEqualTo(keys);

        smallest.kill();
        smallest.restart();
        await().ignoreExceptions().until(() -> keys(smallest.client(), "stale").equals(keys));

        deleteKeys(client);
        await().until(() -> putNewKey(client).isOk());
        await().until(() -> !summary(client).contains(PROBLEM));
        assertThat(restore(client, small)).isEqualTo("200 ");
    }

    private static void transferLeadership(Cluster cluster, Node to) throws Exception {
        String id = new ObjectMapper()
                .readTree(to.client().get("/v1/agent/self", TIMEOUT).body())
                .at("/Config/NodeID")
                .asString();
        await().ignoreExceptions().until(() -> {
            String path = "/v1/operator/raft/transfer-leader?id=" + id;
            if (cluster.awaitLeader() != to) {
                to.client().send("POST", path, new byte[0], TIMEOUT);
            }
            return cluster.awaitLeader() == to;
        });
    }

    private RegistryClient.Response putNewKey(RegistryClient client) throws Exception {
        var value = new byte[random.nextInt(400_000)];
        random.nextBytes(value);
        return client.put("/v1/kv/fill/" + nextKey++, value, TIMEOUT);
    }

    private static void deleteKeys(RegistryClient client) {
        await().until(() -> client.send("DELETE", "/v1/kv/fill/?recurse", new byte[0], TIMEOUT)
                .isOk());
    }

    private static String keys(RegistryClient client, String consistency) throws Exception {
        RegistryClient.Response response = client.get("/v1/kv/fill/?keys&" + consistency, TIMEOUT);
        assertThat(response.isOk()).as(response.text()).isTrue();
        return response.text();
    }

    private static String summary(RegistryClient client) throws Exception {
        return client.get("/v1/health/summary", TIMEOUT).text();
    }

    private static byte[] save(RegistryClient client) throws Exception {
        RegistryClient.Response response = client.get("/v1/snapshot", TIMEOUT);
        assertThat(response.isOk()).isTrue();
        return response.body();
    }

    private static String restore(RegistryClient client, byte[] archive) throws Exception {
        RegistryClient.Response response = client.put("/v1/snapshot", archive, TIMEOUT);
        return response.status() + " " + response.text();
    }
}
