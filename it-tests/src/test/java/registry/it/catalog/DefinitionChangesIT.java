package registry.it.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import tools.jackson.databind.ObjectMapper;

/** Watches the passing instances of a service while its definitions change on a client agent. */
@ExtendWith(NodeLogs.class)
final class DefinitionChangesIT {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final int ROUNDS = 6;

    @Test
    void failingInstanceIsNeverListedAsPassing() throws Exception {
        try (Cluster cluster = Cluster.of(1).clients(1).onLoopback().start()) {
            Node server = cluster.awaitLeader();
            Node client = cluster.node("c1");
            var firstPassing = new FutureTask<>(() -> awaitPassingInstance(server));
            Thread.startVirtualThread(firstPassing);

            // One check has the ID service:web. Two have service:web:1 and service:web:2.
            for (int round = 0; round < ROUNDS; round++) {
                client.put(
                        "/v1/agent/service/register?replace-existing-checks=true",
                        JSON.writeValueAsString(web(1 + round % 2)));
            }
            client.put("/v1/agent/service/deregister/web", "");
            for (int round = 0; round < ROUNDS; round++) {
                reload(client, web(1), List.of());
                awaitChecks(server, "service:web");
                reload(client, web(2), List.of());
                awaitChecks(server, "service:web:1", "service:web:2");
                reload(client, web(0), List.of(Map.of("name", "disk", "ttl", "1h")));
                awaitChecks(server, "disk");
            }

            client.put("/v1/agent/maintenance?enable=true", "");
            reload(client, web(0), List.of());
            awaitChecks(server, "_node_maintenance");
            client.leave();
            await().until(() -> server.getJson("/v1/health/service/web").isEmpty());
            client.restart();
            awaitChecks(server, "_node_maintenance");

            reload(client, Map.of("name", "web", "tags", List.of("released")), List.of());
            await().until(() -> server.get("/v1/health/service/web").text().contains("released"));
            client.put("/v1/agent/maintenance?enable=false", "");
            assertThat(firstPassing).succeedsWithin(WAIT_TIMEOUT).asString().contains("released");
        }
    }

    /** Returns the first response that lists a passing instance. */
    private static String awaitPassingInstance(Node server) throws IOException, InterruptedException {
        for (long index = 0; ; ) {
            var response = server.get("/v1/health/service/web?passing&wait=5s&index=" + index);
            if (!JSON.readTree(response.body()).isEmpty()) {
                return response.text();
            }
            index = response.index().orElseThrow();
        }
    }

    /** Returns a service whose checks are critical, because nothing updates them. */
    private static Map<String, Object> web(int checks) {
        return Map.of("name", "web", "checks", Collections.nCopies(checks, Map.of("ttl", "1h")));
    }

    private static void reload(Node node, Map<String, Object> service, List<?> nodeChecks)
            throws IOException, InterruptedException {
        node.agent().reconfigure("service", service);
        node.agent().reconfigure("checks", nodeChecks);
        node.put("/v1/agent/reload", "");
    }

    private static void awaitChecks(Node server, String... ids) {
        await().untilAsserted(() -> assertThat(
                        server.getJson("/v1/health/service/web").findValuesAsString("CheckID"))
                .filteredOn(id -> !id.equals("serfHealth"))
                .containsExactlyInAnyOrder(ids));
    }
}
