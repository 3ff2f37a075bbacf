package registry.agent.local;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.agent.check.CheckDefinition.MAX_HEARTBEAT_TTL;
import static registry.agent.local.LocalFixture.NO_DEFINITIONS;
import static registry.agent.local.LocalFixture.files;
import static registry.agent.local.LocalFixture.service;
import static registry.api.CheckStatus.CRITICAL;
import static registry.api.CheckStatus.PASSING;
import static registry.api.CheckStatus.WARNING;
import static registry.common.acl.Authorizer.ALLOW_ALL;
import static registry.testsupport.Waits.awaitWakeUp;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.check.CheckDefinition;
import registry.agent.check.Checks;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.ServiceDefinition;
import registry.api.ApiException;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.api.Weights;
import registry.api.json.Json;
import registry.common.task.VirtualClock;

class CatalogSyncTest {
    private static final Duration TTL = Duration.ofHours(1);

    private final FakeServers servers = new FakeServers();
    private final VirtualClock clock = new VirtualClock();

    @TempDir
    Path dir;

    @AutoClose
    private LocalFixture local;

    private LocalState open(Definitions files) throws Exception {
        local = LocalFixture.open(dir, servers, clock, files);
        return local.state;
    }

    @Test
    void registersNodeAndFileDefinitionsOnStart() throws Exception {
        open(files(service("web", "web", Checks.ttl("t", TTL, "passing"))));

        awaitWakeUp().until(() -> servers.status("n1", "t").equals("passing"));
        assertThat(servers.node("n1").id()).isEqualTo("11111111-2222-3333-4444-555555555501");
        assertThat(servers.node("n1").taggedAddresses()).containsEntry("lan", "10.0.0.1");
        assertThat(servers.node("n1").meta()).containsEntry("consul-network-segment", "");
    }

    @Test
    void syncsOnceLeaderIsAvailable() throws Exception {
        servers.down();
        open(files(service("web", "web")));
        servers.up();

        awaitWakeUp().until(() -> servers.services("n1").containsKey("web"));
    }

    @Test
    void deregistersUnknownEntriesOfThisNode() throws Exception {
        servers.registerExternally("n1", instance("stale", List.of()), check("stale check", "stale"));
        servers.registerExternally(
                "n1", instance("consul", List.of()), check(HealthCheck.SERF_HEALTH, ""), check("lonely", ""));
        servers.registerExternally("n2", instance("others", List.of()));
        open(NO_DEFINITIONS);

        awaitWakeUp().untilAsserted(() -> {
            assertThat(servers.services("n1")).containsOnlyKeys("consul");
            assertThat(servers.checks("n1")).containsOnlyKeys(HealthCheck.SERF_HEALTH);
        });
        assertThat(servers.services("n2")).containsOnlyKeys("others");
    }

    @Test
    void deregistersAnotherServiceWithTheConsulId() throws Exception {
        servers.registerExternally("n1", NodeService.of("consul", "web", List.of(), null, 80));
        open(NO_DEFINITIONS);

        awaitWakeUp().until(() -> servers.services("n1").isEmpty());
    }

    @Test
    void ignoresCatalogTagsOfAnotherServiceWithTheSameId() throws Exception {
        servers.registerExternally("n1", NodeService.of("web", "db", List.of("other"), null, 80));
        open(files(service("web", "web", 80, List.of("a"), true)));

        awaitWakeUp().until(() -> servers.services("n1").get("web").service().equals("web"));
        assertThat(servers.services("n1").get("web").tags()).containsExactly("a");
    }

    @Test
    void restoresEntriesDeletedFromCatalog() throws Exception {
        open(files(service("web", "web", Checks.ttl("t", TTL), Checks.ttl("u", TTL))));
        awaitWakeUp().until(() -> servers.checks("n1").size() == 2);

        servers.deregisterExternally("n1", "", "u");
        awaitWakeUp().until(() -> servers.checks("n1").size() == 2);
        servers.deregisterExternally("n1", "web", "");
        awaitWakeUp().until(() -> servers.checks("n1").size() == 2);
        servers.deregisterExternally("n1", "", "");
        awaitWakeUp().until(() -> servers.checks("n1").size() == 2 && servers.node("n1") != null);
    }

    @Test
    void doesNotRepublishResultsFromBeforeTheNodeFailed() throws Exception {
        LocalState state = open(files(
                Checks.ttl("dead", MAX_HEARTBEAT_TTL),
                Checks.ttl("alive", MAX_HEARTBEAT_TTL),
                Checks.ttl("exempt", MAX_HEARTBEAT_TTL, "passing")));
        List<String> ids = List.of("dead", "alive", "exempt");
        ids.forEach(id -> state.updateTtl(ALLOW_ALL, id, PASSING, ""));
        ids.forEach(this::awaitPassing);
        clock.advance(Duration.ofSeconds(10));
        Instant failure = clock.now();
        clock.advance(Duration.ofSeconds(10));
        state.updateTtl(ALLOW_ALL, "alive", PASSING, "");

        expireInCatalog(failure, ids);

        awaitPassing("alive");
        awaitPassing("exempt");
        assertThat(servers.status("n1", "dead")).isEqualTo("critical");
        assertThat(state.checks().get("dead").output()).isEqualTo(HealthCheck.OUTDATED_OUTPUT);
        state.updateTtl(ALLOW_ALL, "dead", PASSING, "");
        awaitPassing("dead");
    }

    @Test
    void checkThatStartsAsPassingStaysPassingAfterRestartOfFailedNode() throws Exception {
        Definitions files = files(Checks.ttl("exempt", MAX_HEARTBEAT_TTL, "passing"));
        open(files).updateTtl(ALLOW_ALL, "exempt", PASSING, "");
        awaitPassing("exempt");
        local.close();
        clock.advance(Duration.ofSeconds(10));
        expireInCatalog(clock.now(), List.of("exempt"));

        open(files);

        awaitPassing("exempt");
    }

    @Test
    void runsCheckAgainWhenItsResultIsOutdated() throws Exception {
        Path runs = dir.resolve("runs");
        open(files(Checks.script("script", Duration.ofHours(1), "echo run >> " + runs)));
        awaitPassing("script");
        clock.advance(Duration.ofSeconds(10));

        expireInCatalog(clock.now(), List.of("script"));

        awaitPassing("script");
        assertThat(runs).hasContent("run\nrun");
    }

    private void awaitPassing(String checkId) {
        awaitWakeUp().until(() -> servers.status("n1", checkId).equals("passing"));
    }

    /** Changes the checks as the leader does when a failed node returns. */
    private void expireInCatalog(Instant failure, List<String> checkIds) {
        HealthCheck[] outdated = checkIds.stream()
                .map(servers.checks("n1")::get)
                .map(check -> ServiceMapper.withResult(check, CRITICAL, failure, HealthCheck.OUTDATED_OUTPUT))
                .toArray(HealthCheck[]::new);
        servers.registerExternally("n1", null, outdated);
    }

    @Test
    void revertsExternalChangeToService() throws Exception {
        open(files(service("web", "web", 80, List.of("a"), false)));
        awaitWakeUp().until(() -> servers.services("n1").containsKey("web"));

        servers.registerExternally("n1", instance("web", List.of("other")));

        awaitWakeUp().until(() -> servers.services("n1").get("web").tags().equals(List.of("a")));
    }

    @Test
    void adoptsCatalogTagsWhenTagOverrideIsEnabled() throws Exception {
        Definitions files = files(service("web", "web", 80, List.of("a"), true, Checks.ttl("t", TTL)));
        LocalState state = open(files);
        awaitWakeUp().until(() -> servers.checks("n1").containsKey("t"));
        String hash = state.service("web").orElseThrow().contentHash();

        servers.registerExternally("n1", Json.read("""
                        {"ID":"web","Service":"web","Tags":["other"],"Port":80,"EnableTagOverride":true}
                        """.getBytes(UTF_8), NodeService.class));
        awaitWakeUp().until(() -> state.services().get("web").tags().equals(List.of("other")));
        assertThat(state.checks().get("t").serviceTags()).containsExactly("other");
        assertThat(state.service("web").orElseThrow().contentHash()).isNotEqualTo(hash);

        // The tags adopted from the catalog survive a restart, although the configuration file
        // still has the original tags.
        local.close();
        LocalState restarted = open(files);
        awaitWakeUp().until(() -> restarted.services().get("web").tags().equals(List.of("other")));
        assertThat(servers.services("n1").get("web").tags()).containsExactly("other");

        // An explicit re-registration replaces the tags adopted from the catalog.
        restarted.addService(ALLOW_ALL, service("web", "web", 80, List.of("new"), true), false);
        assertThat(servers.services("n1").get("web").tags()).containsExactly("new");
    }

    @Test
    void keepsTagsRegisteredWhileServersAreDown() throws Exception {
        LocalState state = open(NO_DEFINITIONS);
        state.addService(ALLOW_ALL, service("web", "web", 80, List.of("old"), true), false);
        servers.down();
        state.addService(ALLOW_ALL, service("web", "web", 80, List.of("new"), true), false);
        servers.up();

        awaitWakeUp().until(() -> servers.services("n1").get("web").tags().equals(List.of("new")));
        assertThat(state.services().get("web").tags()).containsExactly("new");
    }

    @Test
    void keepsCheckInCatalogWhenItMovesToAnotherService() throws Exception {
        List<ServiceDefinition> services = List.of(service("a", "a"), service("b", "b"));
        var moving = Checks.ttl("t", TTL, "passing");
        LocalState state = open(new Definitions(services, List.of(Checks.onService(moving, "a")), List.of()));
        awaitWakeUp().until(() -> servers.checks("n1").containsKey("t"));

        state.reload(new Definitions(services, List.of(Checks.onService(moving, "b")), List.of()));
        awaitWakeUp().until(() -> servers.checks("n1").get("t").serviceId().equals("b"));
        // By the time this registration returns, the changes from the reload have been pushed.
        state.addService(ALLOW_ALL, service("c", "c"), false);
        assertThat(servers.checks("n1")).containsOnlyKeys("t");
    }

    @Test
    void syncsWhenLeaderAppearsRightAfterFailedAttempt() throws Exception {
        servers.downUntilObserved();
        open(files(service("web", "web")));
        awaitWakeUp().until(() -> servers.services("n1").containsKey("web"));
    }

    @Test
    void syncsStatusBeforeTtlUpdateReturns() throws Exception {
        LocalState state = open(files(service("web", "web", Checks.ttl("t", TTL))));
        awaitWakeUp().until(() -> servers.checks("n1").containsKey("t"));
        for (CheckStatus status : List.of(PASSING, WARNING, CRITICAL, PASSING)) {
            state.updateTtl(ALLOW_ALL, "t", status, "");
            assertThat(servers.status("n1", "t")).isEqualTo(status.toString());
        }
    }

    @Test
    void rejectedServiceDoesNotBlockOthers() throws Exception {
        servers.rejectService("bad");
        LocalState state = open(files(service("bad", "bad"), service("good", "good", Checks.ttl("t", TTL))));
        awaitWakeUp().until(() -> servers.checks("n1").containsKey("t"));

        state.updateTtl(ALLOW_ALL, "t", PASSING, "");
        awaitWakeUp().until(() -> servers.status("n1", "t").equals("passing"));
        servers.rejectService("");
        state.addService(ALLOW_ALL, service("bad", "bad"), false);
        assertThat(servers.services("n1")).containsKeys("bad", "good");
    }

    @ParameterizedTest
    @CsvSource({"WARNING", "CRITICAL"})
    void rejectedServiceKeepsItsEntryWhenANodeCheckRecovers(CheckStatus status) throws Exception {
        LocalState state = open(NO_DEFINITIONS);
        LocalFixture.await(() -> assertThat(state.nameProblem()).isEmpty());
        state.addCheck(ALLOW_ALL, Checks.ttl("load", TTL, "passing"));
        state.addService(ALLOW_ALL, service("web", "web", Checks.ttl("t", TTL, "passing")), false);
        servers.rejectService("web", new ApiException(ApiException.Kind.FORBIDDEN, "ACL not found"));
        state.updateTtl(ALLOW_ALL, "load", status, "");
        state.updateTtl(ALLOW_ALL, "t", status, "");

        state.updateTtl(ALLOW_ALL, "load", PASSING, "");

        assertThat(servers.status("n1", "load")).isEqualTo("passing");
        assertThat(servers.services("n1")).containsKey("web");
        servers.rejectService("");
        state.addService(ALLOW_ALL, service("web", "web"), false);
        assertThat(servers.status("n1", "t")).isEqualTo(status.toString());
    }

    @Test
    void internalErrorForSomeServicesDoesNotBlockOthers() throws Exception {
        servers.failInternally("bad");
        // The 180 failing services far exceed the number of concurrent pushes. If an internal
        // error stopped the sync, some good services would be skipped in almost any push order.
        Stream<String> ids = IntStream.range(0, 200).mapToObj(i -> (i % 10 == 0 ? "good" : "bad") + i);
        open(files(ids.map(id -> service(id, id)).toArray(ServiceDefinition[]::new)));

        awaitWakeUp().until(() -> servers.services("n1").size() == 20);
    }

    @Test
    void syncsServicesWhenCatalogEntriesAreTooLargeToRead() throws Exception {
        servers.rejectReadsAsTooLarge();
        open(files(service("web", "web", Checks.ttl("t", TTL, "passing"))));

        awaitWakeUp().until(() -> servers.status("n1", "t").equals("passing"));
    }

    @Test
    void splitsManyNodeChecksAcrossRequests() throws Exception {
        open(files(
                IntStream.range(0, 300).mapToObj(i -> Checks.ttl("c" + i, TTL)).toArray(CheckDefinition[]::new)));

        awaitWakeUp().until(() -> servers.checks("n1").size() == 300);
        assertThat(servers.registrations()).allMatch(request -> request.checks().size() <= 256);
    }

    @Test
    void reportsRejectionUntilServiceIsAccepted() throws Exception {
        servers.rejectService("bad");
        LocalState state = open(files(service("good", "good")));
        state.addService(ALLOW_ALL, service("bad", "Bad one"), false);
        // Wait for the listener, because the anti-entropy thread may push the service first and
        // call the listener only after addService() has returned.
        awaitWakeUp().until(() -> Map.of("bad", "Invalid service address").equals(local.rejections));
        servers.rejectService("");
        state.addService(ALLOW_ALL, service("bad", "Bad one"), false);
        awaitWakeUp().until(() -> local.rejections.isEmpty());
    }

    @ParameterizedTest
    @CsvSource({
        "secret, ACL not found, register the service again",
        "'', ACL not found, set acl.tokens.agent",
        "secret, Permission denied, registry acl denials"
    })
    void rejectionAdvisesWhatToDoAboutTheToken(String token, String error, String advice) throws Exception {
        servers.rejectService("web", new ApiException(ApiException.Kind.FORBIDDEN, error));
        LocalState state = open(NO_DEFINITIONS);

        state.addService(ALLOW_ALL, service("web", "web").with(token, List.of(), Weights.DEFAULT), false);

        LocalFixture.await(() -> assertThat(local.rejections.get("web")).contains(advice));
        assertThat(local.rejections.get("web")).startsWithIgnoringCase(error);
    }

    @Test
    void registrationOnANodeInMaintenanceNeedsOneRequest() throws Exception {
        LocalState state = open(NO_DEFINITIONS);
        LocalFixture.await(() -> assertThat(state.nameProblem()).isEmpty());
        state.setMaintenance(ALLOW_ALL, "", true, "");
        long before = servers.callCount();

        state.addService(ALLOW_ALL, service("web", "web"), false);

        assertThat(servers.services("n1")).containsKey("web");
        assertThat(servers.callCount()).isEqualTo(before + 1);
    }

    @Test
    void removesCheckFromItsOldOwnerWhenTheNewOwnerIsRejected() throws Exception {
        CheckDefinition check = Checks.ttl("t", TTL);
        LocalState state = open(files(service("old", "old", check)));
        LocalFixture.await(() -> assertThat(servers.checks("n1")).containsKey("t"));
        servers.rejectService("bad");
        Definitions moved = files(service("old", "old"), service("bad", "bad", check));

        // Each reload is another attempt, which would otherwise take 30 seconds.
        LocalFixture.await(() -> {
            state.reload(moved);
            assertThat(servers.checks("n1")).isEmpty();
        });
    }

    @Test
    void reportsNameProblemFromStartUntilReservationEnds() throws Exception {
        servers.setNameReserved(true);
        LocalState state = open(NO_DEFINITIONS);
        await().until(() -> state.nameProblem().orElseThrow().equals("reserved"));

        servers.setNameReserved(false);
        await().until(() -> {
            clock.advance(Duration.ofSeconds(1));
            return state.nameProblem().isEmpty();
        });
        assertThat(servers.node("n1")).isNotNull();
    }

    @Test
    void otherRejectionsAreNoNameProblem() throws Exception {
        servers.denyNodeUpdates();
        servers.rejectService("bad");
        LocalState state = open(files(service("bad", "bad")));

        await().until(() -> state.nameProblem().isEmpty());
    }

    @Test
    void syncsCheckResultsWhenNodeUpdateIsDenied() throws Exception {
        LocalState state = open(files(service("web", "web", Checks.ttl("t", TTL, "passing"))));
        awaitWakeUp().until(() -> servers.status("n1", "t").equals("passing"));
        servers.denyNodeUpdates();
        servers.registerExternally("n1", instance("web", List.of()));
        state.updateTtl(ALLOW_ALL, "t", CRITICAL, "");
        assertThat(servers.status("n1", "t")).isEqualTo("critical");
    }

    @Test
    void registersServiceWithOwnTokenWhenNodeUpdateIsDenied() throws Exception {
        servers.denyNodeUpdates();
        open(files(service("web", "web").with("secret", List.of(), Weights.DEFAULT)));

        awaitWakeUp().until(() -> servers.services("n1").containsKey("web"));
    }

    @Test
    void failingNodeCheckDoesNotHoldBackServiceWhenAgentTokenIsDenied() throws Exception {
        servers.denyReads();
        servers.denyNodeUpdates();
        LocalState state = open(files(Checks.ttl("node", TTL)));

        state.addService(ALLOW_ALL, service("web", "web").with("secret", List.of(), Weights.DEFAULT), false);

        LocalFixture.await(() -> assertThat(servers.services("n1")).containsKey("web"));
    }

    @Test
    void deletedServiceReturnsTogetherWithItsFailingChecks() throws Exception {
        LocalState state = open(NO_DEFINITIONS);
        LocalFixture.await(() -> assertThat(state.nameProblem()).isEmpty());
        state.addService(ALLOW_ALL, service("web", "web", Checks.ttl("t", TTL)), false);
        servers.deregisterExternally("n1", "web", "");

        state.addService(ALLOW_ALL, service("web", "web"), false);

        assertThat(servers.status("n1", "t")).isEqualTo("critical");
    }

    @Test
    void reregistersDeletedServiceWhenCheckIsAdded() throws Exception {
        LocalState state = open(NO_DEFINITIONS);
        state.addService(ALLOW_ALL, service("web", "web", Checks.ttl("t", TTL)), false);
        servers.deregisterExternally("n1", "web", "");
        state.addCheck(ALLOW_ALL, Checks.onService(Checks.ttl("u", TTL), "web"));

        assertThat(servers.services("n1")).containsKey("web");
        assertThat(servers.checks("n1")).containsKey("u");
    }

    @Test
    void syncsChangedNodeMetadata() throws Exception {
        LocalState state = open(NO_DEFINITIONS);
        awaitWakeUp().until(() -> servers.node("n1") != null);
        var node = LocalFixture.node();
        var meta = new TreeMap<>(Map.of("rack", "r1"));
        state.updateNode(new Node(
                node.id(),
                node.node(),
                node.address(),
                node.datacenter(),
                node.taggedAddresses(),
                meta,
                node.locality(),
                0,
                0));

        awaitWakeUp().until(() -> servers.node("n1").meta().containsKey("rack"));
    }

    @Test
    void pushesNothingWhenStateIsUnchanged() throws Exception {
        LocalState state = open(files(service("web", "web", Checks.ttl("t", TTL, "passing"))));
        awaitWakeUp().until(() -> servers.checks("n1").containsKey("t"));
        state.updateTtl(ALLOW_ALL, "t", PASSING, "");
        // The first sync pushes the node concurrently with the service. Registering a node-level
        // check waits for that push, so that it is not counted below.
        state.addCheck(ALLOW_ALL, Checks.ttl("node", TTL));
        long before = servers.callCount();
        for (int i = 0; i < 50; i++) {
            state.updateTtl(ALLOW_ALL, "t", PASSING, "");
            servers.registerExternally("n2", instance("noise" + i, List.of()));
        }

        await().during(Duration.ofMillis(1200)).atMost(20, SECONDS).until(() -> servers.callCount() == before + 50);
    }

    @Test
    void debouncesFullSyncDuringBurstOfChanges() throws Exception {
        LocalState state = open(NO_DEFINITIONS);
        awaitWakeUp().until(() -> servers.node("n1") != null);
        int before = servers.fullSyncCount();
        int pauses = 0;
        long begin = System.nanoTime();
        long last = begin;
        for (int port = 1; last - begin < 1_500_000_000L; port++) {
            state.addService(ALLOW_ALL, service("web", "web", port, List.of(), false), false);
            long now = System.nanoTime();
            pauses += now - last > 100_000_000L ? 1 : 0;
            last = now;
        }
        assertThat(servers.fullSyncCount() - before).isLessThanOrEqualTo(2 + pauses);
        awaitWakeUp().until(() -> servers.fullSyncCount() > before);
    }

    private static NodeService instance(String id, List<String> tags) {
        return NodeService.of(id, id, tags, null, 80);
    }

    private static HealthCheck check(String id, String serviceId) {
        return HealthCheck.of(check -> {
            check.node = "n1";
            check.checkId = id;
            check.name = id;
            check.status = "passing";
            check.serviceId = serviceId;
        });
    }
}
