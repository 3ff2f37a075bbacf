package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.agent.local.LocalFixture.await;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.api.HealthCheck.OUTDATED_OUTPUT;
import static registry.common.acl.Authorizer.ALLOW_ALL;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.Checks;
import registry.api.HealthCheck;
import registry.common.task.VirtualClock;

/**
 * Tests which results become outdated, and the first failure after one. That failure changes only the check's output,
 * but the servers need it to invalidate sessions. The clock never reaches {@code check_update_interval}.
 */
class OutdatedResultTest {
    private static final Duration TTL = Duration.ofSeconds(30);

    private final FakeServers servers = new FakeServers();
    private final VirtualClock clock = new VirtualClock();

    @AutoClose
    private LocalFixture local;

    @BeforeEach
    void open(@TempDir Path dir) throws Exception {
        local = LocalFixture.open(dir, servers, clock, NO_DEFINITIONS);
        await(() -> assertThat(local.state.nameProblem()).isEmpty());
    }

    @Test
    void failedRunAfterARebootIsSyncedImmediately() throws Exception {
        try (var application = new ServerSocket(0, 9, InetAddress.getLoopbackAddress())) {
            String address = "127.0.0.1:" + application.getLocalPort();
            local.state.addCheck(ALLOW_ALL, Checks.tcp("app", Duration.ofHours(1), address));
            await(() -> assertThat(listed().status()).isEqualTo("passing"));
        }

        reboot();

        await(() -> assertThat(listed().output()).contains("connection refused"));
    }

    @ParameterizedTest
    @CsvSource({"reboot, false", "reboot, true", "partition, false", "partition, true"})
    void expiredTtlIsSyncedImmediately(String cause, boolean discardsOutput) throws Exception {
        outdateTtlCheck(cause, discardsOutput);

        clock.advance(TTL);

        await(() -> assertThat(listed().output()).isNotEqualTo(OUTDATED_OUTPUT));
        assertThat(listed().status()).isEqualTo("critical");
    }

    @Test
    void onlyTheFirstReportedFailureIsSyncedImmediately() throws Exception {
        outdateTtlCheck("partition", false);

        local.state.updateTtl(ALLOW_ALL, "app", CRITICAL, "first");
        local.state.updateTtl(ALLOW_ALL, "app", CRITICAL, "second");

        assertThat(listed().output()).isEqualTo("first");
    }

    @ParameterizedTest
    @ValueSource(strings = {"leave", "crash", "freeze", "reboot"})
    void onlyResultWithTtlAboveTwoMinutesSurvives(String cause) throws Exception {
        Duration longTtl = Duration.ofSeconds(121);
        local.state.addCheck(ALLOW_ALL, Checks.ttl("app", Duration.ofMinutes(2)));
        local.state.addCheck(ALLOW_ALL, Checks.ttl("job", longTtl));
        local.state.updateTtl(ALLOW_ALL, "app", PASSING, "");
        local.state.updateTtl(ALLOW_ALL, "job", PASSING, "done");
        clock.advance(Duration.ofSeconds(1));

        switch (cause) {
            case "leave" -> {
                local.state.stopSync();
                servers.deregisterExternally("n1", "", "");
                local.restart(NO_DEFINITIONS);
            }
            case "crash" -> {
                local.state.stopSync();
                outdateInCatalog();
                local.restart(NO_DEFINITIONS);
            }
            case "freeze" -> outdateInCatalog();
            default -> reboot();
        }

        await(() -> assertThat(servers.checks("n1").values())
                .extracting(HealthCheck::checkId, HealthCheck::status, HealthCheck::output)
                .contains(tuple("app", "critical", OUTDATED_OUTPUT), tuple("job", "passing", "done")));
        clock.advance(longTtl);
        await(() -> assertThat(servers.status("n1", "job")).isEqualTo("critical"));
    }

    /** The second update repeats the first one, so it changes only the deadline. */
    @ParameterizedTest
    @CsvSource({
        "121, 120, passing",
        "121, 122, critical",
        "90000, 89999, passing",
        "90000, 90001, critical",
        "120, 139, passing",
        "120, 140, critical"
    })
    void onlyShortTtlMayBeOverdueAtRestart(int ttlSeconds, int downtimeSeconds, String status) throws Exception {
        local.state.addCheck(ALLOW_ALL, Checks.ttl("app", Duration.ofSeconds(ttlSeconds)));
        local.state.updateTtl(ALLOW_ALL, "app", PASSING, "");
        clock.advance(Duration.ofSeconds(10));
        local.state.updateTtl(ALLOW_ALL, "app", PASSING, "");
        local.state.close();
        clock.advance(Duration.ofSeconds(downtimeSeconds));

        local.restart(NO_DEFINITIONS);

        assertThat(local.state.checks().get("app").status()).isEqualTo(status);
    }

    /** Changes the checks as the leader does when a failed node returns. */
    private void outdateInCatalog() {
        HealthCheck[] outdated = servers.checks("n1").values().stream()
                .map(check -> ServiceMapper.withResult(check, CRITICAL, clock.now(), OUTDATED_OUTPUT))
                .toArray(HealthCheck[]::new);
        servers.registerExternally("n1", null, outdated);
    }

    private void outdateTtlCheck(String cause, boolean discardsOutput) throws Exception {
        local.state.discardCheckOutput(discardsOutput);
        local.state.addCheck(ALLOW_ALL, Checks.ttl("app", TTL));
        local.state.updateTtl(ALLOW_ALL, "app", PASSING, "");
        clock.advance(Duration.ofSeconds(1));
        if (cause.equals("reboot")) {
            reboot();
            local.state.discardCheckOutput(discardsOutput);
        } else {
            outdateInCatalog();
        }
        await(() -> assertThat(local.state.checks().get("app").status()).isEqualTo("critical"));
        // The registration of another node check waits for a push of the outdated result.
        local.state.addCheck(ALLOW_ALL, Checks.ttl("other", Duration.ofHours(1)));
        assertThat(listed().output()).isEqualTo(OUTDATED_OUTPUT);
    }

    private void reboot() throws InterruptedException {
        LocalStore.Changes changes = local.store.changes();
        changes.putBootId("earlier");
        changes.submit();
        local.restart(NO_DEFINITIONS);
    }

    private HealthCheck listed() {
        return servers.checks("n1").get("app");
    }
}
