package registry.it.limits;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.client.RegistryClient;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.ObjectMapper;

/**
 * Verifies that servers reject new data before their heap is exhausted, and can load all accepted data after a restart.
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
final class FullHeapIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int VALUE_BYTES = 400_000;

    @Test
    void rejectsWritesWhenHeapIsFullAndKeepsAcceptedData() throws Exception {
        try (Cluster cluster =
                Cluster.of(3).clients(1).environment("REGISTRY_HEAP", "128m").prepare()) {
            Node smallHeapServer = cluster.node("s2");
            smallHeapServer.agent().environment("REGISTRY_HEAP", "96m");
            cluster.restart(cluster.nodes());
            RegistryClient client = cluster.node("c1").client();
            cluster.node("c1").put("/v1/agent/service/register", "{\"Name\": \"web\", \"Check\": {\"TTL\": \"1h\"}}");

            var value = new byte[VALUE_BYTES];
            new Random(1).nextBytes(value);
            Set<String> acceptedKeys = new TreeSet<>();
            String error = "";
            for (int i = 0; !error.contains("not enough heap memory"); i++) {
                RegistryClient.Response response = client.put("/v1/kv/fill/" + i, value, TIMEOUT);
                if (response.isOk()) {
                    acceptedKeys.add("fill/" + i);
                } else {
                    // On an overloaded host a write may also fail with a timeout, in which case the loop continues.
                    error = response.text();
                }
            }
            assertThat(error)
                    .contains("not enough heap memory on server \"s2\"")
                    .contains("add memory, or raise REGISTRY_HEAP if memory is free");
            assertThat(acceptedKeys).hasSizeGreaterThan(20);

            // Check updates must still be accepted, so that a dead service does not stay passing.
            cluster.node("c1").put("/v1/agent/check/fail/service:web", "");
            await().until(() ->
                    client.get("/v1/health/checks/web", TIMEOUT).text().contains("critical"));

            cluster.kill(cluster.servers());
            smallHeapServer.agent().environment("REGISTRY_HEAP", "48m");
            cluster.servers().forEach(Node::spawn);
            smallHeapServer.agent().awaitExit(TIMEOUT);
            assertThat(smallHeapServer.agent().log())
                    .contains("the replicated state does not fit in the heap: add memory");
            smallHeapServer.agent().environment("REGISTRY_HEAP", "96m");
            smallHeapServer.restart();
            // A server that is still starting refuses the connection or responds without JSON.
            await().ignoreExceptionsInstanceOf(IOException.class).untilAsserted(() -> {
                for (Node server : cluster.servers()) {
                    String keys = server.get("/v1/kv/fill/?keys&stale").text();
                    assertThat(JSON.readValue(keys, String[].class)).containsAll(acceptedKeys);
                }
            });

            client.send("DELETE", "/v1/kv/fill/?recurse", new byte[0], TIMEOUT);
            await().until(() -> client.put("/v1/kv/fill/new", value, TIMEOUT).isOk());
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"s1", "c1"})
    void restartsWithAllAcceptedChecksAtTheirLargestOutput(String name) throws Exception {
        try (Cluster cluster =
                Cluster.of(1).clients(1).environment("REGISTRY_HEAP", "128m").start()) {
            Node agent = cluster.node(name);
            var checks = Collections.nCopies(8, Map.of("TTL", "24h"));
            List<String> accepted = new ArrayList<>();
            while (true) {
                byte[] service = JSON.writeValueAsBytes(Map.of("Name", "s" + accepted.size(), "Checks", checks));
                RegistryClient.Response response = agent.client().put("/v1/agent/service/register", service, TIMEOUT);
                if (!response.isOk()) {
                    assertThat(response.text()).contains("not enough heap memory", "raise REGISTRY_HEAP");
                    break;
                }
                accepted.add("s" + accepted.size());
            }
            String update =
                    JSON.writeValueAsString(Map.of("Status", "passing", "Output", "\u0100" + "a".repeat(5_000)));
            for (String service : accepted) {
                for (int n = 1; n <= checks.size(); n++) {
                    agent.put("/v1/agent/check/update/service:" + service + ":" + n, update);
                }
            }
            var results = JSON.readTree(agent.get("/v1/agent/checks").body());
            assertThat(results.findValuesAsString("Status")).containsOnly("passing");
            assertThat(results.findValuesAsString("Output"))
                    .anyMatch(output -> output.length() > 4_000)
                    .anyMatch(output -> output.length() < 1_000);

            agent.kill();
            agent.restart();
            assertThat(JSON.readTree(agent.get("/v1/agent/services").body()).propertyNames())
                    .containsExactlyInAnyOrderElementsOf(accepted);
            agent.put("/v1/agent/check/warn/service:s0:1", "");
            await().until(() -> agent.get("/v1/health/checks/s0").text().contains("warning"));
            agent.put("/v1/agent/service/maintenance/s0?enable=true", "");
            agent.put("/v1/agent/service/deregister/s0", "");
            agent.put("/v1/agent/service/register", "{\"Name\": \"new\"}");
        }
    }
}
