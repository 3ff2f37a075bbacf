package registry.haproxy;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_SECONDS;

import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.haproxy.runtime.Slot;

/**
 * Tests how HAProxy's health checks decide which instances receive traffic, and how server state is preserved across
 * reloads.
 */
@Tag("verify")
final class HealthCheckTest extends ControllerFixture {
    /**
     * Returns the configuration of a service whose check timeout is so long that a stalled check does not time out
     * during the test.
     */
    private String service(String extraSettings) {
        return "web: {bind: '127.0.0.1:%d', check: {path: /health, timeout: 1h}, %s}"
                .formatted(frontend, extraSettings);
    }

    private void assertOnlyServedBy(String name) throws IOException {
        for (int request = 0; request < 8; request++) {
            assertThat(httpGet(frontend, "x", "/")).endsWith(name);
        }
    }

    @Test
    void defaultCheckSendsNoRequest() throws Exception {
        try (var one = new BackendServer("one")) {
            registry.put("web", "w1", "127.0.0.1", one.port());
            start("web: {bind: '127.0.0.1:%d'}".formatted(frontend));
            awaitServer(one.port(), slot -> slot.checkStatus() > 1);
            assertThat(one.requests()).isZero();
            assertOnlyServedBy("one");
        }
    }

    @Test
    void reportsUnexpectedStatusCodeAsReasonForFailedCheck() throws Exception {
        try (var one = new BackendServer("one")) {
            one.failChecks();
            registry.put("web", "w1", "127.0.0.1", one.port());
            start(service("mode: http"));
            awaitServer(one.port(), Slot::hasFailedCheck);
            assertThat(server(one.port()).checkFailureReason()).hasValue("unexpected status code");
        }
    }

    @Test
    void requestToSlowInstanceFinishesAlthoughAllItsChecksFail() throws Exception {
        try (var busy = new BackendServer("busy")) {
            registry.put("web", "w1", "127.0.0.1", busy.port());
            start(web("drain: 10m\non_empty: drop").replace("/health", "/health, timeout: 300ms, fall: 2"));
            awaitUp(busy.port());
            CompletableFuture<String> response = sendSlowRequestTo(busy);
            busy.stallChecks();
            awaitServer(busy.port(), slot -> !slot.isUp());
            registry.putWithCheck("web", "w1", busy.port(), "c", "critical");
            awaitServer(busy.port(), slot -> !slot.isInService() && slot.sinceChange() >= 3);
            busy.release();
            assertThat(response.get(WAIT_SECONDS, SECONDS)).endsWith("busy");
            assertThat(busy.requests()).isEqualTo(1);
        }
    }

    /**
     * The {@code slots: 1} case leaves no free slot, so the replica is added by a reload instead of through the runtime
     * API.
     */
    @ParameterizedTest
    @ValueSource(strings = {"mode: tcp", "mode: http", "mode: tcp, slots: 1"})
    void newInstanceGetsNoTrafficUntilItsCheckPasses(String settings) throws Exception {
        try (var primary = new BackendServer("primary");
                var replica = new BackendServer("replica")) {
            registry.put("web", "w1", "127.0.0.1", primary.port());
            start(service(settings));
            awaitServer(primary.port(), slot -> slot.isUp());
            replica.stallChecks();
            registry.put("web", "w2", "127.0.0.1", replica.port());
            await().until(() -> replica.checks() > 0);
            assertOnlyServedBy("primary");
            replica.release();
            await().until(() -> httpGet(frontend, "x", "/").endsWith("replica"));
        }
    }

    @Test
    void canceledMaintenanceKeepsConnections() throws Exception {
        try (var primary = new BackendServer("primary")) {
            registry.put("web", "w1", "127.0.0.1", primary.port());
            start(service("mode: tcp, drain: 10m, server_options: on-marked-down shutdown-sessions"));
            awaitUp(primary.port());
            try (Socket client = connect()) {
                assertThat(request(client, "/", "")).endsWith("primary");
                registry.putWithCheck("web", "w1", primary.port(), "_node_maintenance", "critical");
                awaitServer(primary.port(), Slot::isDraining);
                registry.put("web", "w1", "127.0.0.1", primary.port());
                awaitServer(primary.port(), slot -> !slot.isDraining());
                assertThat(request(client, "/", "")).endsWith("primary");
            }
        }
    }

    @Test
    void uncheckedHttpInstanceServesWhenNoOtherInstanceIsUsable() throws Exception {
        try (var one = new BackendServer("one");
                var two = new BackendServer("two")) {
            one.stallChecks();
            two.stallChecks();
            start(service("mode: http"));
            await().until(() -> loadedVersion() > 0);
            registry.put("web", "w1", "127.0.0.1", one.port());
            awaitServer(one.port(), slot -> slot.isUp());
            registry.put("web", "w2", "127.0.0.1", two.port());
            await().until(() -> two.checks() > 0);
            assertOnlyServedBy("one");
            registry.remove("web", "w1");
            awaitServing(two.port());
            assertOnlyServedBy("two");
        }
    }

    @Test
    void checkStateSurvivesOperatorReloadButNotRestart() throws Exception {
        try (var primary = new BackendServer("primary");
                var replica = new BackendServer("replica")) {
            replica.failChecks();
            registry.put("web", "w1", "127.0.0.1", primary.port());
            registry.put("web", "w2", "127.0.0.1", replica.port());
            start(service("mode: tcp"));
            awaitSavedState(primary.port(), slot -> slot.isUp());
            awaitSavedState(replica.port(), slot -> slot.hasFailedCheck());
            // Stall the checks, so that only the saved state distinguishes the primary from the replica.
            primary.stallChecks();
            replica.stallChecks();
            reload();
            assertOnlyServedBy("primary");

            controller.close();
            start(service("mode: tcp"));
            awaitServing(primary.port(), replica.port());
            assertThat(server(primary.port()).isUp()).isFalse();
            primary.release();
            awaitServer(primary.port(), Slot::isUp);
            assertOnlyServedBy("primary");
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    true  | backend: [TABLE, SORRY]
                    true  | backend: [cookie SRV insert dynamic, dynamic-cookie-key k], backup: dc2
                    false | backend: [TABLE]
                    true  | backend: [SORRY], mode: tcp
                    true  | backup: dc2, mode: tcp
                    false | backend: [TABLE, SORRY], single_writer: true
                    """)
    void startsUncheckedOnlyIfBackupWouldTakeClients(boolean isServed, String settings) throws Exception {
        try (var unchecked = new BackendServer("unchecked");
                var sorry = new BackendServer("sorry")) {
            unchecked.stallChecks();
            registry.put("web", "w1", "127.0.0.1", unchecked.port());
            start(service(settings.replace("TABLE", "stick-table type ip size 1k, stick on src")
                    .replace("SORRY", "'server sorry 127.0.0.1:%d backup id 99'".formatted(sorry.port()))));
            awaitServing(unchecked.port());
            httpGet(frontend, "x", "/");
            assertThat(unchecked.requests()).isEqualTo(isServed ? 1 : 0);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"http", "tcp"})
    void stickyClientReturnsFromBackup(String mode) throws Exception {
        try (var one = new BackendServer("one");
                var spare = new BackendServer("spare")) {
            registry.put("spare", "s1", "127.0.0.1", spare.port());
            String settings = "mode: %s, backup: spare, backend: [stick-table type ip size 1k, stick on src]";
            start(service(settings.formatted(mode)) + "\nspare: {mode: %s}".formatted(mode));
            await().until(() -> httpGet(frontend, "x", "/").endsWith("spare"));
            spare.kill();

            registry.put("web", "w1", "127.0.0.1", one.port());
            awaitUp(one.port());

            assertOnlyServedBy("one");
        }
    }

    /** The server that leads to the backup service would fail a check that is meant for the instances. */
    @ParameterizedTest
    @ValueSource(strings = {"port 1", "check-ssl verify none"})
    void backupServesWhenDefaultServerEnablesCheck(String options) throws Exception {
        try (var failed = new BackendServer("failed");
                var spare = new BackendServer("spare")) {
            registry.put("web", "w1", "127.0.0.1", failed.port());
            registry.put("spare", "s1", "127.0.0.1", spare.port());
            String backend = "backend: [default-server check inter 20ms %s]".formatted(options);
            start(service("backup: spare, " + backend) + "\nspare: {}");
            awaitServer(failed.port(), Slot::hasFailedCheck);

            assertOnlyServedBy("spare");
        }
    }

    /**
     * HAProxy logs a warning when it loads a server as down. With {@code zero-warning}, that warning would prevent it
     * from starting.
     */
    @ParameterizedTest
    @ValueSource(strings = {"mode: tcp", "mode: tcp, server_options: agent-check agent-port 1"})
    void savedStateIsCompatibleWithZeroWarning(String settings) throws Exception {
        try (var primary = new BackendServer("primary");
                var replica = new BackendServer("replica")) {
            replica.failChecks();
            registry.put("web", "w1", "127.0.0.1", primary.port());
            registry.put("web", "w2", "127.0.0.1", replica.port());
            start(configWith("global: [zero-warning]", service(settings)));
            awaitSavedState(primary.port(), slot -> slot.admin() == 0);
            awaitSavedState(replica.port(), slot -> slot.hasFailedCheck());
            replica.stallChecks();
            reload();
            assertThat(processes().failed()).isZero();
            assertOnlyServedBy("primary");
        }
    }

    @Test
    void slowStartSurvivesReloads() throws Exception {
        try (var warm = new BackendServer("warm");
                var cold = new BackendServer("cold")) {
            String service = "web: {bind: '127.0.0.1:%d', server_options: slowstart 1h}";
            registry.put("web", "w1", "127.0.0.1", warm.port());
            start(service.formatted(frontend));
            awaitServing(warm.port());
            registry.put("web", "w2", "127.0.0.1", cold.port());
            awaitSavedState(cold.port(), slot -> slot.isWarmingUp());
            reload();
            awaitServer(cold.port(), slot -> slot.isWarmingUp());
            assertThat(server(warm.port()).isWarmingUp()).isFalse();
        }
    }

    /**
     * During a reload, an instance may change after HAProxy has read haproxy.cfg but before HAProxy reads the state
     * file. The state file is then newer than the configuration, but it must not override the configured server
     * addresses.
     */
    @Test
    void savedStateNeverChangesTheAddressOfAServer() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web("slots: 1"));
        awaitSavedState(20001, _ -> true);
        String earlier = file();
        registry.put("web", "w1", "127.0.0.1", 20002);
        awaitSavedState(20002, _ -> true);
        controller.detach();
        reload();
        assertThat(serving("web")).containsExactly(20002);
        Files.writeString(directory.resolve("haproxy.cfg"), earlier);
        reload();
        assertThat(serving("web")).containsExactly(20001);
    }

    @Test
    void filesFollowTheRegistryWhileANewConfigurationIsRejected() throws Exception {
        registry.put("web", "w1", "127.0.0.1", 20001);
        start(web(""));
        await().until(() -> status().contains("\"inSync\": true"));
        controller.updateConfig(config(web("backend: [unknown-keyword]")));
        await().until(() -> status().contains("unknown keyword"));
        registry.put("web", "w1", "127.0.0.1", 20002);
        awaitSavedState(20002, _ -> true);
        assertThat(file()).contains(":20002 id").doesNotContain(":20001 id", "unknown-keyword");
    }
}
