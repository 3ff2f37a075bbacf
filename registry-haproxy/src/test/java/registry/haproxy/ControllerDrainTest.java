package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAKEUP_SECONDS;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.haproxy.runtime.MasterCli;

/**
 * Tests how the controller applies instance changes to HAProxy: adding, draining, removing and replacing instances, and
 * changing their weights.
 */
@Tag("verify")
final class ControllerDrainTest extends ControllerFixture {
    @Test
    void growsBackendWhenInstancesExceedSlots() throws Exception {
        registry.put("web", "w0", "127.0.0.1", 20000);
        start(web(""));
        awaitServing(20000);
        List<Integer> ports = new ArrayList<>(List.of(20000));
        for (int i = 1; i < 20; i++) {
            registry.put("web", "w" + i, "127.0.0.1", 20000 + i);
            ports.add(20000 + i);
        }
        awaitServing(ports.toArray(Integer[]::new));
        assertThat(file()).contains("server srv20 ");
    }

    @Test
    void appliesWarningWeightAndDrainsInMaintenance() throws Exception {
        String entry = """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":"w%1$d","Address":"127.0.0.1","Port":2000%1$d,"Weights":{"Passing":10,"Warning":2}},
                 "Checks":[{"CheckID":"%2$s","Status":"%3$s"}]}
                """;
        registry.putRaw("web", "w1", entry.formatted(1, "c", "passing"));
        registry.putRaw("web", "w2", entry.formatted(2, "c", "warning"));
        start(web("health: warning\non_empty: drop"));
        awaitServing(20001, 20002);
        await().untilAsserted(() -> assertThat(file()).contains(":20001 id 1 weight 10", ":20002 id 2 weight 2"));
        registry.putRaw("web", "w1", entry.formatted(1, "_service_maintenance:w1", "critical"));
        await().until(() -> server(20001).isDraining());
        registry.putRaw("web", "w2", entry.formatted(2, "c", "critical"));
        awaitServing(20001);
        registry.putRaw("web", "w1", entry.formatted(1, "c", "passing"));
        await().until(() -> !server(20001).isDraining());
    }

    /** The slot of a removed instance is not reused until its connections have closed. */
    @Test
    void finishesRequestBeforeFreeingSlot() throws Exception {
        try (var slow = new BackendServer("slow")) {
            registry.put("web", "w1", "127.0.0.1", slow.port());
            start(web("on_empty: drop"));
            awaitUp(slow.port());
            CompletableFuture<String> response = sendSlowRequest();
            await().until(() -> slow.requests() == 1);
            registry.remove("web", "w1");
            awaitServing();
            await().until(() -> server(slow.port()).sinceChange() >= 4);
            slow.release();
            assertThat(response.get(WAKEUP_SECONDS, SECONDS))
                    .startsWith("HTTP/1.1 200")
                    .endsWith("slow");
            awaitWakeUp().until(() -> server(1).isUnused());
        }
    }

    @Test
    void abortsRequestAfterDrainTime() throws Exception {
        try (var slow = new BackendServer("slow")) {
            registry.put("web", "w1", "127.0.0.1", slow.port());
            start(web("on_empty: drop\ndrain: 2s\nbackend: [\"retries 0\"]"));
            awaitUp(slow.port());
            CompletableFuture<String> response = sendSlowRequest();
            await().until(() -> slow.requests() == 1);
            registry.remove("web", "w1");
            assertThat(response.get(WAKEUP_SECONDS, SECONDS)).doesNotStartWith("HTTP/1.1 200");
            slow.release();
        }
    }

    @Test
    void replacesAllInstancesWithoutReload() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        registry.put("web", "w2", "127.0.0.1", 20002);
        start(web("slots: 2"));
        awaitServing(20001, 20002);
        registry.put("web", "w1", "127.0.0.1", 20003);
        registry.put("web", "w2", "127.0.0.1", 20004);
        awaitServing(20003, 20004);
        await().untilAsserted(() -> assertThat(file()).contains(":20003 id", ":20004 id"));
        await().untilAsserted(() -> assertThat(status()).contains("\"reloads\": 0"));
    }

    /** With a static algorithm such as {@code source}, HAProxy rejects weight changes at run time. */
    @Test
    void reloadsWhenHaproxyRejectsRuntimeChange() throws Exception {
        String entry = """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":"w%1$d","Address":"127.0.0.1","Port":2000%1$d,"Weights":{"Passing":%1$d0,"Warning":1}},
                 "Checks":[{"CheckID":"_service_maintenance:w%1$d","Status":"%2$s"}]}
                """;
        registry.putRaw("web", "w1", entry.formatted(1, "passing"));
        start(web("balance: source"));
        awaitServing(20001);
        registry.putRaw("web", "w2", entry.formatted(2, "passing"));
        awaitServing(20001, 20002);
        awaitServer(20002, slot -> slot.weight() == 20);
        await().untilAsserted(() -> assertThat(status()).contains("\"problem\": null", "\"reloads\": 1"));
        // Restart HAProxy while the instance is in maintenance. The new HAProxy process then loads
        // the server with weight 0.
        registry.putRaw("web", "w2", entry.formatted(2, "critical"));
        await().until(() -> file().contains(":20002 id 2 weight 0 "));
        MasterCli.Processes before = processes();
        before.workers().forEach(RealHaproxy::kill);
        RealHaproxy.kill(before.pid());
        await().until(() -> masterPid() > 0 && masterPid() != before.pid());
        awaitServing(20001, 20002);
        registry.putRaw("web", "w2", entry.formatted(2, "passing"));
        await().ignoreExceptions()
                .until(() -> server(20002).weight() == 20 && !server(20002).isDraining());
    }

    /**
     * The controller must not override the weight and drain state that an HAProxy {@code agent-check} sets. In this
     * test, the check reports {@code 50% drain}.
     */
    @Test
    void preservesStateReportedByAgentCheck() throws Exception {
        try (var agent = new ServerSocket(0, 100, InetAddress.getLoopbackAddress())) {
            Thread.ofVirtual().start(() -> {
                while (!agent.isClosed()) {
                    try (Socket connection = agent.accept()) {
                        connection.getOutputStream().write("50% drain\n".getBytes(US_ASCII));
                    } catch (IOException e) {
                        // HAProxy may have closed the connection.
                    }
                }
            });
            registry.put("web", "w1", "127.0.0.1", 20001);
            start(web("server_options: agent-check agent-inter 100ms agent-port " + agent.getLocalPort()));
            await().ignoreExceptions()
                    .until(() -> server(20001).isDraining() && server(20001).weight() == 50);
            registry.put("web", "w2", "127.0.0.1", 20002);
            await().ignoreExceptions()
                    .until(() -> server(20002).isDraining() && server(20002).weight() == 50);
            assertThat(serving("web")).containsExactly(20001, 20002);
            await().until(() -> status().contains("\"inSync\": true"));
            assertThat(server(20001).isDraining()).isTrue();
        }
    }

    @Test
    void drainsAndThenRemovesInstanceInMaintenance() throws Exception {
        String entry = """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":"w1","Address":"127.0.0.1","Port":20001},
                 "Checks":[{"CheckID":"%s","Status":"%s"}]}
                """;
        registry.putRaw("web", "w1", entry.formatted("c", "passing"));
        registry.put("web", "w2", "127.0.0.1", 20002);
        start(web("drain: 10m"));
        awaitServing(20001, 20002);
        registry.putRaw("web", "w1", entry.formatted("_node_maintenance", "critical"));
        awaitServer(20001, slot -> slot.isDraining());
        // Shorten the drain time only now, so that the test cannot miss the draining state.
        controller.updateConfig(config(web("drain: 2s")));
        awaitServing(20002);
        registry.putRaw("web", "w1", entry.formatted("c", "passing"));
        awaitServing(20001, 20002);
        awaitServer(20001, slot -> !slot.isDraining());
    }
}
