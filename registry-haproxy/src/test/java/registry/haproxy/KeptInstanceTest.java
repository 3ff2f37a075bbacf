package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.haproxy.runtime.MasterCli;

/** Tests which failures end the keeping of an instance, so that its address cannot lead to another program. */
@Tag("verify")
final class KeptInstanceTest extends ControllerFixture {
    private final int port = RealHaproxy.freePort();

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void deadInstanceReturnsOnlyWhenItIsHealthy(boolean failsInCatalogFirst) throws Exception {
        try (var _ = new BackendServer("web", port)) {
            startHealthy("");
            if (failsInCatalogFirst) {
                failInCatalog();
                awaitKept();
            }
        }
        if (!failsInCatalogFirst) {
            awaitDown("connection failed");
            failInCatalog();
        }
        awaitServing();

        try (var successor = new BackendServer("successor", port)) {
            await().until(() -> !file().contains(":" + port + " "));
            reload();
            assertUnavailable();

            MasterCli.Processes killed = processes();
            killed.workers().forEach(RealHaproxy::kill);
            RealHaproxy.kill(killed.pid());
            await().until(this::masterPid, pid -> pid > 0 && pid != killed.pid());
            assertUnavailable();

            registry.stop();
            controller.close();
            start(web(""));
            assertUnavailable();

            registry.start();
            await().until(() -> controller.report().at("/services/0").hasNonNull("lastResponseAt"));
            assertUnavailable();
            assertThat(successor.checks() + successor.requests()).isZero();

            registry.put("web", "w1", "127.0.0.1", port);
            awaitResponse("successor");
        }
    }

    /** The instance would otherwise return as a last resort, because it was healthy in the last minute. */
    @Test
    void instanceThatDiedShortlyBeforeTheLastOneFailedIsNotKept() throws Exception {
        try (var last = new BackendServer("last")) {
            registry.put("web", "w2", "127.0.0.1", last.port());
            registry.put("web", "w1", "127.0.0.1", port);
            start(web(""));
            awaitDown("connection failed");
            failInCatalog();
            awaitServing(last.port());

            try (var _ = new BackendServer("successor", port)) {
                registry.putWithCheck("web", "w2", last.port(), "c", "critical");
                awaitKept();
                assertThat(controller.report().at("/services/0/instances").asInt())
                        .isOne();
                awaitResponse("last");
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"on_empty: keep", "on_empty: {after: 1h}"})
    void explicitSettingKeepsInstanceThatRestarts(String setting) throws Exception {
        try (var _ = new BackendServer("web", port)) {
            startHealthy(setting);
            failInCatalog();
        }
        assertKeptAcrossRestart();
    }

    @Test
    void instanceThatRestartsIsKeptWhileClusterHasLostItsData() throws Exception {
        try (var _ = new BackendServer("web", port)) {
            startHealthy("");
            failInCatalog();
            awaitKept();
            registry.atomically(() -> {
                registry.remove("web", "w1");
                registry.resetIndex();
            });
            await().until(() -> status().contains("may have lost data"));
        }
        assertKeptAcrossRestart();
    }

    /** The kernel drops the packets of new connections while a listener's backlog is full. */
    @Test
    void packetLossBehindFaultyCheckEndsNoKeeping() throws Exception {
        try (var listener = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
            registry.put("web", "w1", "127.0.0.1", port);
            start("web: {bind: '127.0.0.1:%d'}".formatted(frontend));
            awaitServing(port);
            failInCatalog();
            awaitKept();

            List<Socket> backlog = fillBacklog(listener);
            awaitDown("timed out");
            for (Socket client : backlog) {
                client.close();
            }
            Thread.startVirtualThread(() -> acceptAll(listener));

            awaitUp(port);
        }
    }

    private static List<Socket> fillBacklog(ServerSocket listener) throws IOException {
        List<Socket> clients = new ArrayList<>();
        try {
            while (true) {
                clients.add(new Socket());
                clients.getLast().connect(listener.getLocalSocketAddress(), 500);
            }
        } catch (SocketTimeoutException e) {
            return clients;
        }
    }

    private static void acceptAll(ServerSocket listener) {
        try {
            while (true) {
                listener.accept().close();
            }
        } catch (IOException e) {
            // The test has ended.
        }
    }

    private void startHealthy(String settings) throws IOException {
        registry.put("web", "w1", "127.0.0.1", port);
        start(web(settings));
        awaitUp(port);
    }

    private void failInCatalog() {
        registry.putWithCheck("web", "w1", port, "c", "critical");
    }

    private void awaitKept() {
        await().until(() -> controller.report().at("/services/0/stale").asBoolean());
    }

    /** Waits until the controller has reported that the server is down, and has left it in service. */
    private void awaitDown(String reason) {
        await().until(() -> reason.equals(
                controller.report().at("/services/0/differences/0/reason").asText()));
        awaitServer(port, slot -> slot.isInService() && !slot.isUp() && slot.sinceChange() >= 2);
    }

    private void assertKeptAcrossRestart() throws IOException {
        awaitDown("connection failed");
        try (var _ = new BackendServer("restarted", port)) {
            awaitResponse("restarted");
        }
    }

    private void awaitResponse(String body) {
        await().until(() -> httpGet(frontend, "x", "/").endsWith(body));
    }

    private void assertUnavailable() {
        await().until(() -> controller.report().path("inSync").asBoolean());
        awaitServing();
        String response = await().until(() -> httpGet(frontend, "x", "/"), text -> text.startsWith("HTTP/"));
        assertThat(response).startsWith("HTTP/1.1 503");
    }
}
