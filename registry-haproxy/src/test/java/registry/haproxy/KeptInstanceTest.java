package registry.haproxy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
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
                registry.putWithCheck("web", "w2", last.port(), "serfHealth", "critical");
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
            registry.putWithCheck("web", "w1", port, "c", "critical");
        }
        assertKeptAcrossRestart();
    }

    @Test
    void criticalInstanceGetsNoTrafficUntilItIsHealthy() throws Exception {
        try (var _ = new BackendServer("web", port)) {
            startHealthy("");
            registry.putWithCheck("web", "w1", port, "c", "critical");
            assertUnavailable();

            failInCatalog();
            controller.detach();
            start(web(""));
            assertUnavailable();

            registry.put("web", "w1", "127.0.0.1", port);
            awaitResponse("web");
        }
    }

    @Test
    void instanceIsKeptAfterLossOfDataUntilHaproxyHasItDown() throws Exception {
        try (var instance = new BackendServer("web", port)) {
            startHealthy("");
            registry.atomically(() -> {
                registry.remove("web", "w1");
                registry.resetIndex();
            });
            await().until(() -> status().contains("may have lost data"));
            assertThat(httpGet(frontend, "x", "/")).endsWith("web");

            instance.failChecks();
            assertUnavailable();
        }
    }

    @Test
    void keptInstanceYieldsToHealthyBackupAndIsStillChecked() throws Exception {
        try (var instance = new BackendServer("web", port);
                var spare = new BackendServer("spare")) {
            registry.put("spare", "s1", "127.0.0.1", spare.port());
            registry.put("web", "w1", "127.0.0.1", port);
            start(web("backup: spare") + "spare: {}");
            awaitResponse("web");

            failInCatalog();
            awaitResponse("spare");
            registry.putWithCheck("spare", "s1", spare.port(), "serfHealth", "critical");
            awaitResponse("web");
            registry.put("spare", "s1", "127.0.0.1", spare.port());
            awaitResponse("spare");

            instance.failChecks();
            awaitServing();
        }
    }

    private void startHealthy(String settings) throws IOException {
        registry.put("web", "w1", "127.0.0.1", port);
        start(web(settings));
        awaitUp(port);
    }

    private void failInCatalog() {
        registry.putWithCheck("web", "w1", port, "serfHealth", "critical");
    }

    private void awaitKept() {
        await().until(() -> controller.report().at("/services/0/stale").asBoolean());
    }

    /** Waits until the controller has reported that the server is down, and has left it in service. */
    private void awaitDown(String reason) {
        await().until(() -> reason.equals(
                controller.report().at("/services/0/differences/0/reason").asString()));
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
