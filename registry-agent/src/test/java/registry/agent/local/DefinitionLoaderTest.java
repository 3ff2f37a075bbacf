package registry.agent.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.agent.local.LocalFixture.await;
import static registry.agent.local.LocalFixture.files;
import static registry.agent.local.LocalFixture.service;
import static registry.api.CheckStatus.PASSING;
import static registry.api.CheckStatus.WARNING;
import static registry.common.acl.Authorizer.ALLOW_ALL;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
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
import registry.api.NodeService;
import registry.api.Weights;
import registry.common.task.VirtualClock;
import registry.server.storage.NodeStore;

/** Pins the outcomes on which {@link ReloadVersusRestartTest} only requires agreement. */
class DefinitionLoaderTest {
    private static final Duration TTL = Duration.ofHours(1);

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
    @ValueSource(strings = {"reload", "restart"})
    void restoresRemovedAndReplacedChecksAndLeavesTheRestAlone(String how) throws Exception {
        Definitions files = files(service("web", "web", ttl("gone"), ttl("other"), ttl("kept")));
        local.state.reload(files);
        report("kept", PASSING);
        local.state.removeCheck(ALLOW_ALL, "gone");
        local.state.addCheck(ALLOW_ALL, Checks.onService(noted("other", "API"), "web"));

        apply(how, files);

        assertThat(statuses()).containsExactly("gone=critical", "kept=passing", "other=critical");
        assertThat(local.state.checks().get("other").notes()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"reload", "restart"})
    void removesChecksOfADeletedFileFromAnApiService(String how) throws Exception {
        local.state.reload(files(service("web", "web", ttl("file"))));
        local.state.addService(ALLOW_ALL, service("web", "web", ttl("api")), false);

        apply(how, NO_DEFINITIONS);

        assertThat(local.state.checks()).containsOnlyKeys("api");
    }

    @ParameterizedTest
    @ValueSource(strings = {"reload", "restart"})
    void movedCheckKeepsItsIdButNotItsResult(String how) throws Exception {
        local.state.reload(files(ttl("beat")));
        report("beat", PASSING);

        apply(how, files(service("web", "web", ttl("beat"))));

        assertThat(statuses()).containsExactly("beat=critical");
    }

    @ParameterizedTest
    @ValueSource(strings = {"reload", "restart"})
    void editedCheckDoesNotTakeTheResultOfAnEqualCheckThatStays(String how) throws Exception {
        local.state.reload(files(service("web", "web", noted("", "a"), noted("", "b"))));
        report("service:web:1", WARNING);
        report("service:web:2", PASSING);

        apply(how, files(service("web", "web", noted("", "a"), noted("", "a"))));

        assertThat(statuses()).containsExactly("service:web:1=warning", "service:web:2=passing");
    }

    @Test
    void collidingChecksKeepTheirIdsAndResultsInARestart() throws Exception {
        ServiceDefinition web = service("web", "web", ttl("port"));
        Definitions both = files(service("api", "api", ttl("port")), web);
        local.state.reload(files(web));
        report("port", PASSING);
        local.state.reload(both);

        local.restart(both);

        assertThat(statuses()).containsExactly("port=passing", "port@api=critical");
    }

    @ParameterizedTest
    @ValueSource(strings = {"reload", "restart", "API"})
    void failureFollowsACheckWhoseGeneratedIdShifts(String how) throws Exception {
        apply(how, files(service("web", "web", noted("", "a"), noted("", "b"), noted("", "c"))));
        report("service:web:1", PASSING);
        report("service:web:2", PASSING);
        report("service:web:3", WARNING);

        apply(how, files(service("web", "web", noted("", "b"), noted("", "c"))));

        assertThat(statuses()).containsExactly("service:web:1=passing", "service:web:2=warning");
        if (!how.equals("API")) {
            local.restart(files(service("web", "web", noted("", "b"), noted("", "c"))));
            assertThat(statuses()).contains("service:web:2=warning");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"reload", "restart"})
    void serviceWithAnotherNameAndTokenInheritsNothing(String how) throws Exception {
        local.state.reload(files(service("id", "old").with("first", List.of(ttl("t")), Weights.DEFAULT)));
        report("t", PASSING);
        local.state.addCheck(ALLOW_ALL, Checks.onService(ttl("planted"), "id"));
        Definitions files = files(service("id", "new").with("second", List.of(ttl("t")), Weights.DEFAULT));

        apply(how, files);

        assertThat(statuses()).containsExactly("t=critical");
        local.restart(files);
        assertThat(statuses()).containsExactly("t=critical");
    }

    @Test
    void reloadIsOneChangeThatIncludesItsEffectOnAliases() {
        ServiceDefinition web = service("web", "web", Checks.alias("alias", "", "db"));
        local.state.reload(files(web, service("db", "db")));
        List<List<String>> seen = new ArrayList<>();
        local.state.watchServices(() -> seen.add(statuses()));

        local.state.reload(new Definitions(
                List.of(web, service("new", "new")), List.of(Checks.onService(ttl("t"), "new")), List.of()));

        assertThat(seen).containsExactly(List.of("alias=critical", "t=critical"));
    }

    @Test
    void reloadKeepsOverriddenTagsUntilTheFileChangesThem() {
        local.state.reload(files(tagged(80, "file", ttl("t"))));
        await(() -> assertThat(servers.checks("n1")).containsKey("t"));
        servers.registerExternally("n1", NodeService.of("web", "web", List.of("other"), null, 80));
        await(() -> assertThat(tags()).containsExactly("other"));
        local.state.removeCheck(ALLOW_ALL, "t");

        local.state.reload(files(tagged(80, "file", ttl("t"))));
        assertThat(tags()).containsExactly("other");
        local.state.reload(files(tagged(81, "file", ttl("t"), ttl("u"))));
        assertThat(tags()).containsExactly("other");
        local.state.reload(files(tagged(81, "edited")));
        assertThat(tags()).containsExactly("edited");
    }

    @ParameterizedTest
    @ValueSource(strings = {"reload", "restart"})
    void fileReplacesTheTagsOfAnApiRegistration(String how) throws Exception {
        local.state.addService(ALLOW_ALL, tagged(80, "api"), false);

        apply(how, files(tagged(80, "file")));

        await(() -> assertThat(servers.services("n1").get("web").tags()).containsExactly("file"));
    }

    @Test
    void reloadWithNothingToCorrectWritesNothingAndKeepsTheTtl() {
        // The check is defined both inside and outside its service.
        var files = new Definitions(
                List.of(service("web", "web", ttl("t"))),
                List.of(Checks.onService(noted("t", "last"), "web")),
                List.of());
        local.state.reload(files);
        report("t", PASSING);
        clock.advance(TTL.minusSeconds(1));
        long before = servers.callCount();

        local.state.reload(files);
        // This push follows any push of the reload.
        report("t", WARNING);

        assertThat(servers.callCount()).isEqualTo(before + 1);
        assertThat(servers.registrations().getLast().service()).isNull();
        clock.advance(TTL.minusSeconds(1));
        local.state.reload(files);
        clock.advance(Duration.ofSeconds(1));
        assertThat(statuses()).containsExactly("t=critical");
    }

    @Test
    void shortenedTtlAppliesAcrossARestart() throws Exception {
        local.state.reload(files(ttl("t")));
        report("t", PASSING);
        Definitions shortened = files(Checks.ttl("t", Duration.ofSeconds(10)));
        local.state.reload(shortened);
        report("t", PASSING);
        local.state.close();
        clock.advance(Duration.ofMinutes(1));

        local.restart(shortened);

        assertThat(statuses()).containsExactly("t=critical");
    }

    @Test
    void storesNoSecretOfAFile() {
        local.state.reload(
                files(service("web", "web").with("hunter2", List.of(noted("t", "hunter2")), Weights.DEFAULT)));
        local.store.flush();

        local.nodeStore.scan(
                NodeStore.LOCAL,
                new byte[0],
                (_, value) -> assertThat(new String(value, UTF_8)).doesNotContain("hunter2"));
    }

    private void apply(String how, Definitions files) throws InterruptedException {
        switch (how) {
            case "reload" -> local.state.reload(files);
            case "restart" -> local.restart(files);
            default -> local.state.addService(ALLOW_ALL, files.services().getFirst(), true);
        }
    }

    private void report(String checkId, CheckStatus status) {
        local.state.updateTtl(ALLOW_ALL, checkId, status, "");
    }

    private List<String> statuses() {
        List<String> statuses = new ArrayList<>();
        for (HealthCheck check : local.state.checks().values()) {
            statuses.add(check.checkId() + "=" + check.status());
        }
        return statuses;
    }

    private List<String> tags() {
        return local.state.services().get("web").tags();
    }

    private static ServiceDefinition tagged(int port, String tag, CheckDefinition... checks) {
        return service("web", "web", port, List.of(tag), true, checks);
    }

    private static CheckDefinition ttl(String id) {
        return Checks.ttl(id, TTL);
    }

    private static CheckDefinition noted(String id, String notes) {
        return Checks.check(id, json -> json.putPOJO("TTL", TTL).put("Notes", notes));
    }
}
