package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.common.client.RegistryClient;
import registry.it.Cluster;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Verifies that servers reject new data before their heap is exhausted, and can load all accepted
 * data after a restart.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class FullHeapIT {
    private static final Duration SOON = Duration.ofSeconds(60);
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int VALUE_BYTES = 400_000;

    @Test
    void nobodyEndsAndNothingIsLost() throws Exception {
        try (Cluster cluster =
                Cluster.of(3).clients(1).environment("REGISTRY_HEAP", "128m").prepare()) {
            Node small = cluster.node("s2");
            small.agent().environment("REGISTRY_HEAP", "96m");
            cluster.restart(cluster.nodes());
            RegistryClient client = cluster.node("c1").client();
            put(
                    client,
                    "/v1/agent/service/register",
                    "{\"Name\": \"web\", \"Check\": {\"TTL\": \"1h\"}}");

            var value = new byte[VALUE_BYTES];
            new Random(1).nextBytes(value);
            Set<String> taken = new TreeSet<>();
            String refusal = "";
            for (int i = 0; !refusal.contains("not enough heap memory"); i++) {
                RegistryClient.Response answer = client.put("/v1/kv/fill/" + i, value, SOON);
                if (answer.isOk()) {
                    taken.add("fill/" + i);
                } else {
                    // On an overloaded host a write may also fail with a timeout, in which case
                    // the loop continues.
                    refusal = answer.text();
                }
            }
            assertThat(refusal)
                    .contains("not enough heap memory on server \"s2\"")
                    .contains("set REGISTRY_HEAP=192m on that server");
            assertThat(taken).hasSizeGreaterThan(20);

            // Check updates must still be accepted, so that a dead service does not stay passing.
            put(client, "/v1/agent/check/fail/service:web", "");
            await().atMost(SOON)
                    .until(() ->
                            client.get("/v1/health/checks/web", SOON).text().contains("critical"));

            cluster.kill(cluster.servers());
            small.agent().environment("REGISTRY_HEAP", "48m");
            cluster.servers().forEach(Node::spawn);
            small.agent().awaitExit(SOON);
            assertThat(small.agent().log())
                    .contains("the replicated state does not fit in the heap: set REGISTRY_HEAP=");
            small.agent().environment("REGISTRY_HEAP", "96m");
            small.restart();
            await().atMost(SOON)
                    .untilAsserted(() -> {
                        for (Node server : cluster.servers()) {
                            String keys =
                                    server.client().get("/v1/kv/fill/?keys&stale", SOON).text();
                            assertThat(JSON.readValue(keys, String[].class)).containsAll(taken);
                        }
                    });

            client.send("DELETE", "/v1/kv/fill/?recurse", new byte[0], SOON);
            await().atMost(SOON).until(() -> client.put("/v1/kv/fill/new", value, SOON).isOk());
        }
    }

    private static void put(RegistryClient client, String path, String body) throws Exception {
        assertThat(client.put(path, body.getBytes(UTF_8), SOON).isOk()).isTrue();
    }
}
