package registry.haproxy;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Duration;
import java.util.Set;
import javax.net.ServerSocketFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.haproxy.runtime.Slot;

/**
 * Tests that an HAProxy server that is changed at run time behaves like a server that is declared in the configuration
 * file.
 */
@Tag("verify")
final class ServerReuseTest extends ControllerFixture {
    private static String request(Socket client, String headers) throws IOException {
        client.getOutputStream().write(("GET / HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n").getBytes(US_ASCII));
        var response = new StringBuilder();
        while (!response.toString().matches("(?s).*\r\n\r\n...")) {
            int next = client.getInputStream().read();
            assertThat(next).as("response so far: %s", response).isNotNegative();
            response.append((char) next);
        }
        return response.toString();
    }

    @Test
    void privateConnectionDoesNotReachInstanceThatUsedSlotBefore() throws Exception {
        try (var old = new BackendServer("old");
                var second = new BackendServer("two");
                var third = new BackendServer("new")) {
            registry.put("web", "w", "", old.port());
            start(web("slots: 2\nbackend: [http-reuse never]\nfrontend: [timeout http-keep-alive 1m]"));
            awaitUp(old);
            long version = loadedVersion();
            try (var client = new Socket(InetAddress.getLoopbackAddress(), frontend)) {
                assertThat(request(client, "")).endsWith("old");

                registry.put("web", "w", "", second.port());
                awaitUp(second);
                registry.put("web", "w", "", third.port());
                awaitUp(third);

                // Before HAProxy 3.2, the third instance needs a reload, which closes the connection.
                if (loadedVersion() == version) {
                    assertThat(request(client, "")).endsWith("new");
                } else {
                    client.setSoTimeout(WAIT_MILLIS);
                    assertThat(client.getInputStream().read()).isNegative();
                }
            }
            assertThat(file()).contains("server srv2 ").doesNotContain("server srv3 ");
        }
    }

    @Test
    void reassignedSlotSetsCookieThatKeepsItsClients() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            start(web("backend: [cookie SRV insert indirect nocache dynamic, dynamic-cookie-key k]"));
            await().until(() -> loadedVersion() > 0);
            registry.put("web", "w1", "", one.port());
            awaitUp(one);
            try (var client = new Socket(InetAddress.getLoopbackAddress(), frontend)) {
                String response = request(client, "");
                assertThat(response).containsPattern("SRV=\\w+");
                String cookie = response.replaceFirst("(?s).*(SRV=\\w+).*", "Cookie: $1\r\n");

                registry.put("web", "w2", "", two.port());
                await().until(() -> request(client, "").endsWith("two"));

                for (int count = 0; count < 4; count++) {
                    assertThat(request(client, cookie)).endsWith("one");
                }
            }
        }
    }

    /** With {@code fall 100}, only a server that has never passed goes down at its first failure. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void successorOfFailedInstanceServesUntilItsOwnCheckFails(boolean reloads) throws Exception {
        try (var old = new BackendServer("old");
                var bad = new BackendServer("bad");
                var next = new BackendServer("new")) {
            bad.failChecks();
            next.stallChecks();
            registry.put("web", "w1", "", old.port());
            registry.put("web", "w2", "", bad.port());
            start(web("slots: 2").replace("/health", "/health, timeout: 1h, fall: 100, fast_interval: 2s, rise: 1"));
            awaitServer(old.port(), Slot::isUp);
            await().until(() -> status().contains("unexpected status code"));

            registry.put("web", "w2", "", next.port());
            awaitSavedState(next.port(), slot -> !slot.isUp());
            await().until(() -> next.checks() > 0 && !status().contains("unexpected status code"));
            assertThat(server(next.port()).hasFailedCheck()).as("in HAProxy").isTrue();
            awaitSavedState(next.port(), slot -> !slot.hasFailedCheck());

            registry.remove("web", "w1");
            awaitServing(next.port());
            if (reloads) {
                await().until(() -> !file().contains(":" + old.port() + " "));
                reload();
            }
            assertThat(httpGet(frontend, "x", "/")).endsWith("new");

            next.failChecks();
            next.release();
            await().until(() -> status().contains("unexpected status code"));
            assertThat(httpGet(frontend, "x", "/")).contains("503");
        }
    }

    @Test
    void successorWithTheSameFailureIsReportedAndStaysDown() throws Exception {
        try (var old = new BackendServer("old");
                var bad = new BackendServer("bad");
                var worse = new BackendServer("worse")) {
            bad.failChecks();
            worse.failChecks();
            registry.put("web", "w1", "", old.port());
            registry.put("web", "w2", "", bad.port());
            start(web("slots: 2"));
            awaitServer(old.port(), Slot::isUp);
            awaitServer(bad.port(), Slot::hasFailedCheck);
            registry.put("web", "w2", "", worse.port());
            awaitSavedState(worse.port(), Slot::hasFailedCheck);

            worse.stallChecks();
            registry.remove("web", "w1");
            awaitServing(worse.port());
            assertThat(httpGet(frontend, "x", "/")).contains("503");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"down 50%", "drain 50%", "maint 50%", "0%"})
    void agentReportCountsUntilInstanceReturnsFromMaintenance(String report) throws Exception {
        int agentPort = RealHaproxy.freePort();
        // Only the successor has an agent.
        var address = new InetSocketAddress("127.0.0.2", RealHaproxy.freePort());
        try (var old = new BackendServer("old");
                var next = new BackendServer("new", address, ServerSocketFactory.getDefault(), Duration.ZERO);
                var agent = new AgentCheckServer("127.0.0.2", agentPort, "")) {
            registry.put("web", "w1", "", old.port());
            start(web("server_options: agent-check agent-inter 200ms agent-port " + agentPort)
                    .replace("/health", "/health, timeout: 1h"));
            awaitUp(old);
            next.stallChecks();
            registry.put("web", "w2", "127.0.0.2", next.port());
            await().until(() -> next.checks() > 0);
            agent.report(report);
            awaitServer(next.port(), slot -> slot.weight() < 100);
            agent.report("");

            registry.remove("web", "w1");
            awaitServing(next.port());
            assertThat(httpGet(frontend, "x", "/")).contains("503");

            registry.putRaw("web", "w2", """
                    {"Node":{"Node":"n1","Address":"127.0.0.2"},
                     "Service":{"ID":"w2","Service":"web","Port":%d},
                     "Checks":[{"CheckID":"_node_maintenance","Status":"critical"}]}
                    """.formatted(next.port()));
            awaitServer(next.port(), slot -> !slot.isAgentEnabled());
            next.release();
            registry.put("web", "w2", "127.0.0.2", next.port());
            awaitUp(next);
            assertThat(server(next.port()).weight()).isEqualTo(100);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"balance: static-rr", "server_options: agent-check agent-port 1"})
    void instanceWithWeightZeroGetsNoRequest(String settings) throws Exception {
        try (var one = new BackendServer("one");
                var idle = new BackendServer("idle")) {
            putWeighted("w1", one, 1);
            start(web("health: warning\n" + settings));
            awaitUp(one);
            putWeighted("w2", idle, 0);
            awaitSavedState(idle.port(), Slot::isUp);
            controller.detach();
            for (int request = 0; request < 16; request++) {
                if (request == 8) {
                    reload();
                }
                assertThat(httpGet(frontend, "x", "/")).endsWith("one");
            }
        }
    }

    @Test
    void successorWithUsualStaticWeightNeedsNoReload() throws Exception {
        try (var old = new BackendServer("old");
                var next = new BackendServer("new")) {
            putWeighted("w", old, 10);
            start(web("health: warning\nbalance: uri"));
            awaitUp(old);
            long version = loadedVersion();
            putWeighted("w", next, 10);
            awaitServer(next.port(), slot -> slot.isUp() && slot.weight() == 10);
            assertThat(loadedVersion()).isEqualTo(version);
        }
    }

    /** A static algorithm rejects every other weight for a server that was loaded with weight 0. */
    @Test
    void lastServerStaysUntilSuccessorHasItsStaticWeight() throws Exception {
        try (var old = new BackendServer("old");
                var next = new BackendServer("new")) {
            putWeighted("w1", old, 1);
            putWeighted("w2", next, 0);
            start(web("health: warning\nbalance: uri"));
            awaitUp(old.port(), next.port());
            putWeighted("w2", next, 1);
            registry.putWithCheck("web", "w1", old.port(), "_node_maintenance", "critical");
            await().until(() -> {
                String response = httpGet(frontend, "x", "/");
                assertThat(response).startsWith("HTTP/1.1 200");
                return response.endsWith("new");
            });
            awaitServer(old.port(), Slot::isDraining);
        }
    }

    @Test
    void onlySlotPassesToSuccessorIfHaproxyCannotBeReloaded() throws Exception {
        try (var old = new BackendServer("old");
                var next = new BackendServer("new")) {
            registry.put("web", "w", "", old.port());
            start(web("slots: 1"));
            awaitUp(old);
            deleteMasterSocket();
            registry.put("web", "w", "", next.port());
            awaitUp(next);
        }
    }

    /** Registers an instance with a warning, because only that state can have weight 0. */
    private void putWeighted(String id, BackendServer instance, int weight) {
        registry.putRaw("web", id, """
                {"Node":{"Node":"n1","Address":"127.0.0.1"},
                 "Service":{"ID":"%s","Service":"web","Port":%d,"Weights":{"Passing":1,"Warning":%d}},
                 "Checks":[{"CheckID":"c","Status":"warning"}]}
                """.formatted(id, instance.port(), weight));
    }

    private void awaitUp(BackendServer only) {
        await().until(() -> serving("web").equals(Set.of(only.port()))
                && httpGet(frontend, "x", "/").startsWith("HTTP/1.1 200"));
    }
}
