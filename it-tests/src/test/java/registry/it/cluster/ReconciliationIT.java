package registry.it.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executors;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.common.client.RegistryClient.Response;
import registry.it.Cluster;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Verifies that anti-entropy keeps the agents' registrations in the catalog. {@link GossipIT} tests
 * how membership changes reach the catalog.
 */
@ExtendWith(NodeLogs.class)
final class ReconciliationIT {
    private static final Duration PATIENCE = Duration.ofSeconds(60);
    private static final ObjectMapper JSON = new ObjectMapper();

    private Cluster cluster;
    private Node c1;
    private Node c2;

    @BeforeEach
    void whole() {
        cluster = SharedCluster.whole();
        c1 = cluster.node("c1");
        c2 = cluster.node("c2");
    }

    private static JsonNode json(Node node, String path) throws Exception {
        Response answer = node.client().get(path, PATIENCE);
        assertThat(answer.status()).as("%s: %s", path, answer.text()).isEqualTo(200);
        return JSON.readTree(answer.body());
    }

    private static void put(Node node, String path, String body) throws Exception {
        Response answer = node.client().put(path, body.getBytes(UTF_8), PATIENCE);
        assertThat(answer.status()).as("%s: %s", path, answer.text()).isEqualTo(200);
    }

    private static long millisUntil(Duration limit, ThrowingRunnable asserted) {
        long began = System.nanoTime();
        await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(10))
                .atMost(limit)
                .ignoreExceptions()
                .untilAsserted(asserted);
        return Duration.ofNanos(System.nanoTime() - began).toMillis();
    }

    @Test
    void whatIsRemovedBehindAnAgentsBackComesBack() throws Exception {
        put(
                c1,
                "/v1/agent/service/register",
                "{\"Name\":\"kept\",\"Check\":{\"CheckID\":\"kept-ttl\",\"TTL\":\"600s\",\"Status\":\"passing\"}}");
        millisUntil(PATIENCE, this::isWhole);
        for (String removed :
                List.of(
                        "{\"Node\":\"c1\",\"ServiceID\":\"kept\"}",
                        "{\"Node\":\"c1\",\"CheckID\":\"kept-ttl\"}",
                        "{\"Node\":\"c1\",\"CheckID\":\"serfHealth\"}",
                        "{\"Node\":\"c1\"}")) {
            put(c2, "/v1/catalog/deregister", removed);
            // The agent watches its own node in the catalog. Without that watch, the repair could
            // take up to a minute.
            long back = millisUntil(Duration.ofSeconds(30), this::isWhole);
            System.out.printf(
                    "%s deregistered through the catalog API: restored after %d ms%n",
                    removed, back);
        }
        put(c1, "/v1/agent/service/deregister/kept", "");
    }

    private void isWhole() throws Exception {
        JsonNode passing = json(c2, "/v1/health/service/kept?passing");
        assertThat(passing).hasSize(1);
        assertThat(passing.get(0).get("Checks")).hasSize(2);
    }

    /** Also verifies that agents acknowledge registrations while no server is running. */
    @Test
    void anAcknowledgedRegistrationOutlivesTheCrashOfAll() throws Exception {
        register("sworn-1");
        cluster.kill(cluster.servers());
        register("sworn-2");
        cluster.kill(cluster.clients());
        cluster.restart(cluster.nodes());
        long there =
                millisUntil(
                        Duration.ofSeconds(60),
                        () ->
                                assertThat(json(c2, "/v1/catalog/service/sworn"))
                                        .extracting(row ->
                                                row.get("Node").asText()
                                                        + " "
                                                        + row.get("ServiceID").asText())
                                        .containsExactlyInAnyOrder(
                                                "c1 sworn-1",
                                                "c1 sworn-2",
                                                "c2 sworn-1",
                                                "c2 sworn-2"));
        System.out.printf(
                "restart of all nodes: registrations were in the catalog %d ms after "
                        + "the agents were ready%n",
                there);
        for (Node node : cluster.clients()) {
            put(node, "/v1/agent/service/deregister/sworn-1", "");
            put(node, "/v1/agent/service/deregister/sworn-2", "");
        }
    }

    private void register(String id) throws Exception {
        String body = "{\"Name\":\"sworn\",\"ID\":\"" + id + "\"}";
        try (var executor = Executors.newVirtualThreadPerTaskExecutor()) {
            var other =
                    executor.submit(() -> {
                        put(c2, "/v1/agent/service/register", body);
                        return true;
                    });
            put(c1, "/v1/agent/service/register", body);
            assertThat(other.get()).isTrue();
        }
    }
}
