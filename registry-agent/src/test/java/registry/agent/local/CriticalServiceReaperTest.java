package registry.agent.local;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.agent.local.LocalFixture.await;
import static registry.agent.local.LocalFixture.files;
import static registry.agent.local.LocalFixture.service;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.common.acl.Authorizer.ALLOW_ALL;

import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.ServiceDefinition;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.common.task.VirtualClock;

class CriticalServiceReaperTest {
    private static final Duration TTL = Duration.ofMinutes(10);
    private static final Duration PERIOD = Duration.ofMinutes(3);
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final CheckDefinition BEAT = Checks.reaped("beat", TTL, PERIOD);
    private static final ServiceDefinition WEB = service("web", "web", BEAT);
    private static final CheckDefinition ALIAS = Checks.check(
            "alias", json -> json.put("AliasService", "web").putPOJO("DeregisterCriticalServiceAfter", PERIOD));
    private static final ServiceDefinition PROXY = service("proxy", "proxy", ALIAS);

    private final FakeServers servers = new FakeServers();
    private final VirtualClock clock = new VirtualClock();

    @AutoClose
    private LocalFixture local;

    @BeforeEach
    void open(@TempDir Path dir) throws Exception {
        local = LocalFixture.open(dir, servers, clock, NO_DEFINITIONS);
        await(() -> assertThat(local.state.nameProblem()).isEmpty());
    }

    @ParameterizedTest
    @ValueSource(strings = {"unchanged", "redefined", "check only"})
    void registrationGivesAnExpiredCheckItsTtlAndANewPeriod(String kind) {
        register(WEB);
        clock.advance(TTL.plus(PERIOD).minus(MINUTE));

        switch (kind) {
            case "unchanged" -> register(WEB);
            case "redefined" -> register(service("web", "web", Checks.reaped("beat", TTL.plusSeconds(1), PERIOD)));
            default -> local.state.addCheck(ALLOW_ALL, Checks.onService(BEAT, "web"));
        }

        assertRemovedAfter(TTL.plus(PERIOD), "web");
    }

    @Test
    void scriptCheckThatMayNotRunKeepsItsService(@TempDir Path dir) throws Exception {
        var enabled = LocalFixture.config(LocalFixture.flags().put("enable_script_checks", true));
        var script = Checks.check("script", json -> {
            json.putPOJO("Interval", MINUTE).putPOJO("DeregisterCriticalServiceAfter", PERIOD);
            json.putArray("Args").add("true");
        });
        local.close();
        local = new LocalFixture(dir, servers, clock, enabled, NO_DEFINITIONS);
        register(service("web", "web", script));
        local.close();
        local = LocalFixture.open(dir, servers, clock, NO_DEFINITIONS);
        register(service("other", "other", BEAT));

        clock.advance(TTL.plus(PERIOD).plus(MINUTE));

        assertThat(local.state.checks().get("script").isCritical()).isTrue();
        assertThat(local.state.services()).containsOnlyKeys("web");
    }

    @Test
    void registrationKeepsThePeriodOfChecksThatItDoesNotList() {
        register(WEB);
        clock.advance(TTL.plus(PERIOD).minus(MINUTE));

        register(service("web", "web"));

        assertRemovedAfter(MINUTE, "web");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void registrationOfItsTargetKeepsThePeriodOfAnAlias(boolean isRedefined) {
        register(service("web", "web", Checks.ttl("beat", TTL)));
        report(CRITICAL);
        register(PROXY);
        clock.advance(PERIOD.minus(MINUTE));

        register(service("web", "web", Checks.ttl("beat", TTL.plusSeconds(isRedefined ? 1 : 0))));

        clock.advance(MINUTE.minusSeconds(1));
        assertThat(local.state.services()).containsOnlyKeys("web", "proxy");
        clock.advance(MINUTE);
        assertThat(local.state.services()).containsOnlyKeys("web");
    }

    @Test
    void registrationOfAnAliasRestartsItsPeriod() {
        register(PROXY);
        clock.advance(PERIOD.minus(MINUTE));

        register(PROXY);

        assertRemovedAfter(PERIOD, "proxy");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void restoredFailureOfItsTargetStartsNoPeriodForAnAlias(boolean isRedefined) throws Exception {
        register(WEB);
        report(CRITICAL);
        register(PROXY);
        local.restart(NO_DEFINITIONS);
        Duration ttl = TTL.plusSeconds(isRedefined ? 1 : 0);
        register(service("web", "web", Checks.reaped("beat", ttl, PERIOD)));
        clock.advance(PERIOD.plus(MINUTE));

        report(CRITICAL);

        assertRemovedAfter(PERIOD, "web", "proxy");
    }

    @Test
    void reloadKeepsThePeriodAndBringsBackARemovedService() {
        local.state.reload(files(WEB));
        report(CRITICAL);
        clock.advance(MINUTE);

        Definitions edited = files(service("web", "web", BEAT, Checks.ttl("other", TTL)));
        local.state.reload(edited);

        assertRemovedAfter(PERIOD.minus(MINUTE), "web");
        local.state.reload(edited);
        assertThat(local.state.checks()).containsOnlyKeys("beat", "other");
    }

    @Test
    void restoredFailureStartsNoPeriodButTheNextOneDoes() throws Exception {
        register(WEB);
        report(CRITICAL);
        local.restart(NO_DEFINITIONS);
        clock.advance(PERIOD.plus(MINUTE));

        report(CRITICAL);

        assertRemovedAfter(PERIOD, "web");
    }

    @Test
    void removesServiceWhoseTtlHadExpiredBeforeTheRestart() throws Exception {
        register(WEB);
        clock.advance(TTL);

        local.restart(NO_DEFINITIONS);

        assertRemovedAfter(TTL.plus(PERIOD), "web");
    }

    @ParameterizedTest
    @ValueSource(strings = {"leave", "reboot", "partition"})
    void outdatedResultStartsNoPeriodButTheEndOfTheTtlDoes(String cause) throws Exception {
        Duration ttl = CheckDefinition.MAX_HEARTBEAT_TTL;
        register(service("web", "web", Checks.reaped("beat", ttl, PERIOD)));
        report(PASSING);
        register(PROXY);
        clock.advance(Duration.ofSeconds(1));

        switch (cause) {
            case "leave" -> {
                local.state.stopSync();
                servers.deregisterExternally("n1", "", "");
                local.restart(NO_DEFINITIONS);
            }
            case "reboot" -> {
                LocalStore.Changes changes = local.store.changes();
                changes.putBootId("earlier");
                changes.submit();
                local.restart(NO_DEFINITIONS);
            }
            default -> {
                local.state.discardCheckOutput(true);
                servers.registerExternally(
                        "n1",
                        null,
                        ServiceMapper.withResult(
                                servers.checks("n1").get("beat"), CRITICAL, clock.now(), HealthCheck.OUTDATED_OUTPUT));
            }
        }
        await(() -> assertThat(servers.status("n1", "alias")).isEqualTo("critical"));

        assertRemovedAfter(ttl.plus(PERIOD), "web", "proxy");
    }

    private void register(ServiceDefinition service) {
        local.state.addService(ALLOW_ALL, service, false);
    }

    private void report(CheckStatus status) {
        local.state.updateTtl(ALLOW_ALL, "beat", status, "");
    }

    private void assertRemovedAfter(Duration delay, String... serviceIds) {
        clock.advance(delay.minusSeconds(1));
        assertThat(local.state.services()).containsOnlyKeys(serviceIds);
        clock.advance(MINUTE);
        assertThat(local.state.services()).isEmpty();
    }
}
