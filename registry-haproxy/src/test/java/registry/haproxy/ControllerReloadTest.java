package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.common.task.VirtualClock;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.HealthResponse;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.reconcile.Reconciler;
import registry.haproxy.reload.HaproxyProbe;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.UnixRuntimeApi;
import registry.haproxy.status.StatusBoard;

/**
 * Tests the controller after an operator reloads HAProxy. Old workers must route and drain their existing connections
 * in the same way as the current worker. Server updates must work even if the user's stats socket lacks {@code level
 * admin}.
 */
@Tag("verify")
final class ControllerReloadTest extends ControllerFixture {
    /** The virtual clock stands still at the end, so the background writer cannot catch up. */
    @Test
    void writesPendingServerChangesBeforeRequestingReload() throws Exception {
        start(web(""));
        await().until(() -> status().contains("\"inSync\": true"));
        long version = loadedVersion();
        controller.detach();
        ControllerConfig edited = config(web("backend: [retries 7]"));
        var clock = new VirtualClock();
        var desired = new DesiredState(directory.resolve("desired.json"), clock);
        var probe = new HaproxyProbe(
                edited.haproxy(),
                new UnixRuntimeApi(directory.resolve("ha.sock")),
                directory.resolve("master.sock"),
                null);
        try (var reconciler = new Reconciler(
                edited, desired, _ -> {}, probe, new StatusBoard(directory), clock, () -> {}, Assertions::fail)) {
            BiConsumer<Integer, Duration> moveInstance = (port, elapsed) -> {
                var instance = new DesiredServer(new Endpoint(InetAddress.getLoopbackAddress(), port), 1, false, "n/w");
                desired.applyResponse(
                        edited.services().getFirst(),
                        new HealthResponse(
                                List.of(instance), Set.of(), Set.of(), Set.of(), Set.of(), List.of(), List.of()),
                        port);
                reconciler.wake();
                clock.advance(elapsed);
            };
            reconciler.start();
            await().until(() -> {
                moveInstance.accept(20001, Duration.ofMillis(30));
                return file().contains("retries 7");
            });
            await().until(() -> {
                moveInstance.accept(20002, Duration.ZERO);
                return !Set.of(version, -1L).contains(loadedVersion());
            });
            assertThat(file()).contains(":20002 id").doesNotContain(":20001 id");
        }
    }

    @Test
    void idleClientsReachInstancesAddedAfterReload() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            start(web(""));
            awaitSavedState(one.port(), Slot::isUp);
            List<Socket> clients = new ArrayList<>();
            for (int number = 0; number < 10; number++) {
                clients.add(new Socket(InetAddress.getLoopbackAddress(), frontend));
                assertThat(request(clients.getLast(), "/", "")).endsWith("one");
            }
            reload();
            registry.put("web", "w1", "127.0.0.1", two.port());
            awaitUp(two.port());
            // The instance on the old port still responds but is no longer registered, so the idle
            // clients must reach the instance on the new port.
            for (Socket client : clients) {
                assertThat(request(client, "/", "")).startsWith("HTTP/1.1 200").endsWith("two");
                client.close();
            }
        }
    }

    /** The old worker finds no frontend to forward to, and uses its own servers. */
    @Test
    void idleClientDoesNotReachFrontendThatTakesOverAnotherAddress() throws Exception {
        try (var site = new BackendServer("site");
                var admin = new BackendServer("admin")) {
            registry.put("web", "w1", "127.0.0.1", site.port());
            registry.put("admin", "a1", "127.0.0.1", admin.port());
            int other = RealHaproxy.freePort();
            start("web: {bind: ['127.0.0.1:%d', '127.0.0.1:%d']}".formatted(other, frontend));
            awaitSavedState(site.port(), Slot::isUp);
            try (Socket client = connect()) {
                controller.updateConfig(config(
                        "web: {bind: '127.0.0.1:%d'}\nadmin: {bind: '127.0.0.1:%d'}".formatted(frontend, other)));

                String last = await().until(() -> request(client, "/", ""), text -> text.contains("connection: close"));

                assertThat(last).startsWith("HTTP/1.1 200").endsWith("site");
            }
        }
    }

    /**
     * After a reload, each client must still reach the server that its cookie names. The rules of the {@code listen}
     * section must be applied once.
     */
    @Test
    void keepsCookiePersistenceAcrossReload() throws Exception {
        Files.writeString(directory.resolve("t"), """
                defaults
                    mode http
                    timeout connect 5s
                    timeout client 50s
                    timeout server 50s
                listen web
                    bind 127.0.0.1:%d
                    option idle-close-on-response
                    cookie SRV insert indirect nocache dynamic
                    dynamic-cookie-key change-me
                    http-request deny if { fc_rcvd_proxy }
                    http-response add-header X-Rule once
                    @servers web
                @frontends
                """.formatted(frontend));
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            registry.put("web", "w2", "127.0.0.1", two.port());
            start(ConfigReader.parse(
                    directory.resolve("input.yaml"), text("web: {}").replace("config:", "template: t\n  config:")));
            awaitServing(one.port(), two.port());
            List<Socket> clients = new ArrayList<>();
            List<String> cookies = new ArrayList<>();
            List<String> names = new ArrayList<>();
            for (int number = 0; number < 6; number++) {
                clients.add(new Socket(InetAddress.getLoopbackAddress(), frontend));
                String response = request(clients.getLast(), "/", "");
                cookies.add(response.replaceFirst("(?is).*set-cookie: (SRV=\\w+).*", "$1"));
                names.add(response.substring(response.length() - 3));
            }
            reload();
            awaitServing(one.port(), two.port());
            for (int number = 0; number < 6; number++) {
                String cookie = "Cookie: a=1; " + cookies.get(number) + "\r\n";
                assertThat(request(clients.get(number), "/", cookie))
                        .startsWith("HTTP/1.1 200")
                        .containsOnlyOnce("once")
                        .doesNotContainIgnoringCase("set-cookie")
                        .endsWith(names.get(number));
                clients.get(number).close();
            }
            assertThat(names).contains("one", "two");
        }
    }

    /**
     * This is the hardest case for a stick table: it has no peers section, and a reload is needed shortly after HAProxy
     * has started.
     */
    @Test
    void stickTableEntriesSurviveAReload() throws Exception {
        String service = web("backend: [stick-table type string size 1k expire 1h, stick on req.hdr(user)]");
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            start(service);
            awaitUp(one.port());
            try (Socket client = connect()) {
                assertThat(request(client, "/", "User: alice\r\n")).endsWith("one");
            }
            controller.updateConfig(config(service + "  slots: 16"));
            await().until(() -> status().contains("\"reloads\": 1"));
            await().until(
                            () -> RealHaproxy.send(directory.resolve("ha.sock"), "show table web")
                                    .orElse(""),
                            table -> table.contains("key=alice"));
        }
    }

    /**
     * When an instance is removed, an old worker's connections to that instance must be closed. The service {@code db}
     * uses {@code on-marked-down shutdown-sessions}, so its connections close immediately. The connections of the
     * service {@code drained} close after the drain time.
     */
    @Test
    void closesOldWorkerConnectionsToRemovedInstance() throws Exception {
        int draining = RealHaproxy.freePort();
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            for (String service : List.of("db", "drained")) {
                registry.put(service, "d1", "127.0.0.1", one.port());
                registry.put(service, "d2", "127.0.0.1", two.port());
            }
            start("""
                    db:
                      mode: tcp
                      bind: 127.0.0.1:%d
                      drain: 10m
                      server_options: on-marked-down shutdown-sessions
                    drained:
                      mode: tcp
                      bind: 127.0.0.1:%d
                      drain: 1s
                    """.formatted(frontend, draining));
            await().until(() -> serving("db").size() == 2 && serving("drained").size() == 2);
            for (int port : List.of(frontend, draining)) {
                List<Socket> clients = List.of(connect(port, "one"), connect(port, "two"));
                reload();
                registry.remove(port == frontend ? "db" : "drained", "d1");
                assertThat(clients.getFirst().getInputStream().read()).isNegative();
                assertThat(request(clients.getLast(), "/", "")).endsWith("two");
            }
        }
    }

    @Test
    void restartClosesConnectionsOfOldWorkersToInstancesThatHaveLeft() throws Exception {
        String service = "web: {mode: tcp, bind: '127.0.0.1:%d', drain: 1s}".formatted(frontend);
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            registry.put("web", "w2", "127.0.0.1", two.port());
            start(service.replace("1s", "10m"));
            awaitServing(one.port(), two.port());
            try (Socket left = connect(frontend, "one");
                    Socket stays = connect(frontend, "two")) {
                reload();
                registry.remove("web", "w1");
                awaitWakeUp().until(() -> !file().contains(":" + one.port() + " "));
                // Reload again. The new worker has no server for the removed instance, so the
                // restarted controller can learn about that instance only from an old worker.
                reload();
                controller.detach();
                start(service);
                assertThat(left.getInputStream().read()).isNegative();
                assertThat(request(stays, "/", "")).endsWith("two");
            }
        }
    }

    /**
     * The controller must keep updating servers when the user's stats socket lacks {@code level admin}, as in Red Hat's
     * default configuration. It must not raise the level of that socket.
     */
    @Test
    void statsSocketWithoutAdminLevelDoesNotStopUpdates() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(configWith("global: [stats socket %s]".formatted(directory.resolve("ha.sock")), web("")));
        awaitServing(20001);
        reload();
        registry.put("web", "w2", "127.0.0.1", 20002);
        awaitServing(20001, 20002);
        assertThat(status()).doesNotContain("Permission denied");
        assertThat(RealHaproxy.send(directory.resolve("ha.sock"), "show cli level"))
                .hasValue("operator");
    }

    private static Socket connect(int port, String name) throws IOException {
        while (true) {
            var client = new Socket(InetAddress.getLoopbackAddress(), port);
            client.setSoTimeout((int) WAKEUP_TIMEOUT.toMillis());
            if (request(client, "/", "").endsWith(name)) {
                return client;
            }
            client.close();
        }
    }
}
