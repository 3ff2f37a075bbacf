package registry.it.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executors;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.JsonNode;

/**
 * Verifies that anti-entropy keeps the agents' registrations in the catalog. {@code GossipIT} tests how membership
 * changes reach the catalog.
 */
@ExtendWith(NodeLogs.class)
final class ReconciliationIT {
    @AutoClose
    private static Cluster cluster;

    private static Node c1;
    private static Node c2;

    @BeforeAll
    static void start() {
        cluster = Cluster.of(1).clients(2).with("encrypt", Cluster.GOSSIP_KEY).start();
        cluster.awaitMembers(3);
        c1 = cluster.node("c1");
        c2 = cluster.node("c2");
    }

    private static long millisUntil(Duration timeout, ThrowingRunnable assertion) {
        long startNanos = System.nanoTime();
        await().pollDelay(Duration.ZERO).atMost(timeout).ignoreExceptions().untilAsserted(assertion);
        return Duration.ofNanos(System.nanoTime() - startNanos).toMillis();
    }

    @Test
    void agentRestoresEntriesDeregisteredThroughCatalog() throws Exception {
        c1.put(
                "/v1/agent/service/register",
                "{\"Name\":\"kept\",\"Check\":{\"CheckID\":\"kept-ttl\",\"TTL\":\"600s\",\"Status\":\"passing\"}}");
        millisUntil(WAIT_TIMEOUT, this::assertFullyRegistered);
        for (String deregistration : List.of(
                "{\"Node\":\"c1\",\"ServiceID\":\"kept\"}",
                "{\"Node\":\"c1\",\"CheckID\":\"kept-ttl\"}",
                "{\"Node\":\"c1\",\"CheckID\":\"serfHealth\"}",
                "{\"Node\":\"c1\"}")) {
            c2.put("/v1/catalog/deregister", deregistration);
            // The agent restores the entry quickly because it watches its own node in the catalog.
            // Otherwise, the next full sync would restore it, up to five minutes later.
            long restoreMillis = millisUntil(Duration.ofSeconds(30), this::assertFullyRegistered);
            System.out.printf(
                    "%s deregistered through the catalog API: restored after %d ms%n", deregistration, restoreMillis);
        }
        c1.put("/v1/agent/service/deregister/kept", "");
    }

    private void assertFullyRegistered() throws Exception {
        JsonNode passing = c2.getJson("/v1/health/service/kept?passing");
        assertThat(passing).hasSize(1);
        assertThat(passing.get(0).get("Checks")).hasSize(2);
    }

    /**
     * Verifies that acknowledged registrations survive a crash of all nodes. This includes registrations that an agent
     * acknowledged while no server was running.
     */
    @Test
    void acknowledgedRegistrationSurvivesCrashOfAllNodes() throws Exception {
        registerOnBothClients("sworn-1");
        cluster.kill(cluster.servers());
        registerOnBothClients("sworn-2");
        cluster.kill(cluster.clients());
        cluster.restart(cluster.nodes());
        long restoreMillis = millisUntil(
                Duration.ofSeconds(60),
                () -> assertThat(c2.getJson("/v1/catalog/service/sworn"))
                        .extracting(row -> row.get("Node").asString()
                                + " "
                                + row.get("ServiceID").asString())
                        .containsExactlyInAnyOrder("c1 sworn-1", "c1 sworn-2", "c2 sworn-1", "c2 sworn-2"));
        System.out.printf(
                "restart of all nodes: registrations were in the catalog %d ms after the agents were ready%n",
                restoreMillis);
        for (Node node : cluster.clients()) {
            node.put("/v1/agent/service/deregister/sworn-1", "");
            node.put("/v1/agent/service/deregister/sworn-2", "");
        }
    }

    private void registerOnBothClients(String id) throws Exception {
        String body = "{\"Name\":\"sworn\",\"ID\":\"" + id + "\"}";
        try (var executor = Executors.newVirtualThreadPerTaskExecutor()) {
            var other = executor.submit(() -> {
                c2.put("/v1/agent/service/register", body);
                return true;
            });
            c1.put("/v1/agent/service/register", body);
            assertThat(other.get()).isTrue();
        }
    }
}
