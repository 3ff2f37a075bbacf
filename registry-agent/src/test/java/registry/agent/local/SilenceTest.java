package registry.agent.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.await;
import static registry.agent.local.LocalFixture.files;
import static registry.agent.local.LocalFixture.service;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.api.HealthCheck.OUTDATED_OUTPUT;
import static registry.api.HealthCheck.SILENT_OUTPUT;
import static registry.common.acl.Authorizer.ALLOW_ALL;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.ServiceDefinition;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.api.NodeService;
import registry.api.json.Json;
import registry.common.task.VirtualClock;

/** Tests which checks the catalog lists as silent, and when their silence ends. */
class SilenceTest {
    private static final Duration TTL = Duration.ofSeconds(40);

    private final FakeServers servers = new FakeServers();
    private final VirtualClock clock = new VirtualClock();

    @AutoClose
    private LocalFixture local;

    @BeforeEach
    void openWithPassingService(@TempDir Path dir) throws Exception {
        local = LocalFixture.open(dir, servers, clock, files(web("old")));
        await(() -> assertThat(local.state.nameProblem()).isEmpty());
        report("old", PASSING, "fine");
        await(() -> assertThat(servers.status("n1", "old")).isEqualTo("passing"));
    }

    @ParameterizedTest
    @CsvSource({
        "reload, PASSING, true", "restart, PASSING, true", "api, PASSING, true",
        "reload, WARNING, true", "restart, WARNING, true", "api, WARNING, true",
        "reload, CRITICAL, false", "restart, CRITICAL, false", "api, CRITICAL, false"
    })
    void renamedCheckIsSilentUnlessItWasCritical(String method, CheckStatus before, boolean isSilent) throws Exception {
        report("old", before, "");

        apply(method, web("new"));

        assertListedAsSilent("new", isSilent);
        assertThat(listed("new").output()).as("reason for the history").isNotEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"reload", "restart", "api"})
    void checkOfNewInstanceIsNotSilentEvenAfterRestart(String method) throws Exception {
        ServiceDefinition added = service("db", "db", Checks.ttl("new", TTL));

        apply(method, web("old"), added);
        assertListedAsSilent("new", false);

        local.restart(files(web("old"), added));
        assertThat(local.state.checks().get("new").output()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"reload, true", "restart, true", "reload, false", "restart, false"})
    void fileServiceThatTheApiReplacedIsNewOnlyAfterDeregistration(String method, boolean deregisters)
            throws Exception {
        apply("reload", web());
        apply("api", web());
        if (deregisters) {
            local.state.removeService(ALLOW_ALL, "web");
        }

        apply(method, web("new"));

        assertListedAsSilent("new", !deregisters);
    }

    @ParameterizedTest
    @CsvSource({
        "none, '', false", "none, critical, false", "maintenance, '', false",
        "passing, '', true", "passing, critical, false", "silent, critical, false"
    })
    void separatelyRegisteredCheckIsSilentOnlyBesideAnotherAndWithoutStatus(
            String otherCheck, String status, boolean isSilent) throws Exception {
        ServiceDefinition web = switch (otherCheck) {
            case "passing" -> web("old");
            case "silent" -> web("renamed");
            default -> web();
        };
        apply("reload", web);
        local.state.setMaintenance(ALLOW_ALL, "web", otherCheck.equals("maintenance"), "");

        // The second request repeats the first, and the third edits the check.
        for (String ttl : List.of("40s", "40s", "50s")) {
            register("web", "'TTL': '%s', 'Status': '%s'".formatted(ttl, status));
            assertListedAsSilent("new", isSilent);
        }
        for (String method : List.of("reload", "restart")) {
            apply(method, web);
            assertListedAsSilent("new", isSilent);
        }
        assertThat(listed("new").output()).isEqualTo(isSilent ? SILENT_OUTPUT : "");

        report("new", PASSING, "");
        register("web", "'TTL': '60s', 'Status': 'critical'");
        assertThat(listed("new").isPassing()).as("an edit keeps the result").isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"'TCP': '127.0.0.1:1', 'Interval': '1h', 'FailuresBeforeCritical': 2", "'AliasService': 'web'"})
    void firstCheckOfAnyKindIsNotSilent(String fields) throws Exception {
        apply("reload", web("renamed"), service("db", "db"));

        register("db", fields);

        assertListedAsSilent("new", false);
    }

    @ParameterizedTest
    @ValueSource(strings = {"reload", "restart", "api"})
    void firstCheckInServiceDefinitionIsSilent(String method) throws Exception {
        apply(method, web());
        apply(method, web("new"));

        assertListedAsSilent("new", true);
    }

    @Test
    void nodeCheckIsSilentEvenIfRegisteredAsCritical() {
        register("", "'TTL': '40s', 'Status': 'critical'");

        assertListedAsSilent("new", true);
    }

    @Test
    void maintenanceDoesNotPreventSilenceOfNewNodeCheck() {
        local.state.setMaintenance(ALLOW_ALL, "", true, "");
        local.state.addCheck(ALLOW_ALL, Checks.ttl("new", TTL));

        assertListedAsSilent("new", true);
    }

    @ParameterizedTest
    @CsvSource({"false, ''", "true, text", "false, '" + SILENT_OUTPUT + "'", "false, '" + OUTDATED_OUTPUT + "'"})
    void firstFailureEndsSilenceWhateverItsOutput(boolean discardsOutput, String output) throws Exception {
        local.state.discardCheckOutput(discardsOutput);
        apply("reload", web("old", "new"));
        assertListedAsSilent("new", true);

        report("new", CRITICAL, output);

        assertListedAsSilent("new", false);
        assertThat(listed("new").isOutdated()).isFalse();
    }

    @ParameterizedTest
    @CsvSource({
        "added, none", "added, restart", "added, registration", "added, edit",
        "lapsed, none", "lapsed, restart", "lapsed, registration", "lapsed, edit"
    })
    void silenceEndsAfterOneTtl(String cause, String interruption) throws Exception {
        String id = cause.equals("added") ? "new" : "old";
        if (cause.equals("added")) {
            apply("reload", web(id));
        } else {
            restartAfter(TTL.multipliedBy(2), files(web(id)));
        }
        for (int quarter = 0; quarter < 3; quarter++) {
            clock.advance(TTL.dividedBy(4));
            switch (interruption) {
                case "restart" -> apply("restart", web(id));
                case "registration" -> apply("api", web(id));
                case "edit" -> apply("reload", service("web", "web", Checks.sized(id, TTL, 100 + quarter)));
                default -> {}
            }
            assertListedAsSilent(id, true);
        }

        clock.advance(TTL.dividedBy(4));

        await(() -> assertThat(listed(id).output()).isEqualTo("TTL expired"));
    }

    @Test
    void silenceDoesNotStartAgainIfItEndsWhileAgentIsDown() throws Exception {
        for (boolean isSilent : List.of(true, false, false)) {
            restartAfter(TTL.multipliedBy(2), files(web("old")));
            assertListedAsSilent("old", isSilent);
        }
    }

    @Test
    void lapsedTtlIsNotSilentIfCatalogHasFailureThatDidNotReachDisk() throws Exception {
        local.state.close();
        servers.registerExternally(
                "n1", null, ServiceMapper.withResult(listed("old"), CRITICAL, clock.now(), "broken"));

        restartAfter(TTL.multipliedBy(2), files(web("old")));

        assertThat(local.state.checks().get("old").output()).isEqualTo("broken");
    }

    @Test
    void localAliasMirrorsSilenceUntilAnyCheckFails() throws Exception {
        ServiceDefinition proxy = service("proxy", "proxy", Checks.alias("alias", "", "web"));
        apply("reload", web("old"), proxy);
        apply("reload", web("new", "old"), proxy);
        assertListedAsSilent("alias", true);

        report("old", CRITICAL, "broken");
        await(() -> assertThat(listed("alias").output()).endsWith("broken"));

        report("old", PASSING, "");
        assertThat(local.state.checks().get("alias").isSilent()).isFalse();
    }

    @Test
    void remoteAliasMirrorsSilence() throws Exception {
        setRemote("passing", "");
        apply("reload", service("web", "web", Checks.alias("alias", "n2", "db")));
        await(() -> assertThat(servers.status("n1", "alias")).isEqualTo("passing"));

        setRemote("critical", SILENT_OUTPUT);
        assertListedAsSilent("alias", true);

        setRemote("critical", "");
        assertListedAsSilent("alias", false);
    }

    /** After the outage, anti-entropy can be faster than the next run of the alias. */
    @Test
    void passingRemoteAliasIsSilentWhileNoServerResponds() throws Exception {
        setRemote("passing", "");
        apply("reload", service("web", "web", Checks.alias("alias", "n2", "db")));
        await(() -> assertThat(servers.status("n1", "alias")).isEqualTo("passing"));

        servers.down();

        await(() -> assertThat(local.state.checks().get("alias").isSilent()).isTrue());
    }

    private static ServiceDefinition web(String... checkIds) {
        return service(
                "web", "web", Stream.of(checkIds).map(id -> Checks.ttl(id, TTL)).toArray(CheckDefinition[]::new));
    }

    private void apply(String method, ServiceDefinition... services) throws InterruptedException {
        switch (method) {
            case "reload" -> local.state.reload(files(services));
            case "restart" -> local.restart(files(services));
            default -> Stream.of(services).forEach(service -> local.state.addService(ALLOW_ALL, service, true));
        }
    }

    private void register(String serviceId, String fields) {
        String json = "{'Name': 'new', 'ServiceID': '%s', %s}".formatted(serviceId, fields);
        local.state.addCheck(ALLOW_ALL, Json.read(json.replace('\'', '"').getBytes(UTF_8), CheckDefinition.class));
    }

    private void restartAfter(Duration downtime, Definitions files) throws InterruptedException {
        local.state.close();
        clock.advance(downtime);
        local.restart(files);
    }

    private void report(String checkId, CheckStatus status, String output) {
        local.state.updateTtl(ALLOW_ALL, checkId, status, output);
    }

    private void setRemote(String status, String output) {
        servers.registerExternally("n2", NodeService.of("db", "db", List.of(), null, 80), HealthCheck.of(check -> {
            check.node = "n2";
            check.checkId = "beat";
            check.serviceId = "db";
            check.status = status;
            check.output = output;
        }));
    }

    private HealthCheck listed(String checkId) {
        return servers.checks("n1").get(checkId);
    }

    private void assertListedAsSilent(String checkId, boolean isSilent) {
        await(() -> {
            assertThat(listed(checkId)).isNotNull().matches(HealthCheck::isCritical);
            assertThat(listed(checkId).isSilent()).isEqualTo(isSilent);
            assertThat(local.state.checks().get(checkId).isSilent()).isEqualTo(isSilent);
        });
    }
}
