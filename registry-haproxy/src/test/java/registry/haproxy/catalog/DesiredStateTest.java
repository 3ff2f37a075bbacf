package registry.haproxy.catalog;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.task.VirtualClock;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

class DesiredStateTest {
    private static final URI AGENT = URI.create("http://127.0.0.1:8500");
    private static final HealthResponse NONE =
            new HealthResponse(List.of(), Set.of(), Set.of(), Set.of(), Set.of(), List.of(), List.of());

    @TempDir
    private Path directory;

    private final VirtualClock clock = new VirtualClock();

    private static ServiceConfig service(String extraSettings) {
        return service("web", extraSettings);
    }

    private static ServiceConfig service(String key, String extraSettings) {
        return ConfigReader.parse(Path.of("/in.yaml"), "services:\n  " + key + ":\n    bind: :80\n    " + extraSettings)
                .services()
                .getFirst();
    }

    private static HealthResponse draining(int lastOctet) {
        var endpoint = new Endpoint(InetAddress.ofLiteral("10.0.0." + lastOctet), 80);
        return new HealthResponse(
                List.of(new DesiredServer(endpoint, 3, true, "n1/w" + lastOctet)),
                Set.of(),
                Set.of(),
                Set.of(),
                Set.of(),
                List.of(),
                List.of());
    }

    private DesiredState open() {
        return new DesiredState(directory.resolve("last-good.json"), clock);
    }

    @Test
    void instancesAreUnknownBeforeFirstResponse() {
        assertThat(open().instances(service(""))).isEmpty();
    }

    @Test
    void emptyFirstResponseMeansNoInstances() {
        DesiredState state = open();
        state.applyResponse(service(""), NONE, 7);
        assertThat(state.instances(service(""))).contains(List.of());
    }

    @Test
    void appliesOnEmptyPolicyWhenAllInstancesFail() {
        DesiredState state = open();
        state.applyResponse(service(""), passing(1), 7);
        state.applyResponse(service(""), failing(1, 2), 7);
        clock.advance(Duration.ofSeconds(100));
        assertThat(state.instances(service(""))).contains(passing(1).instances());
        assertThat(state.view(service("")).stale()).isTrue();
        assertThat(state.instances(service("on_empty: drop"))).contains(List.of());
    }

    @Test
    void onEmptyTimeoutSurvivesRestart() throws IOException {
        ServiceConfig service = service("on_empty: {after: 30s}\n    drain: 10m");
        DesiredState state = open();
        state.applyResponse(service, draining(1), 7);
        state.applyResponse(service, failing(1), 7);
        clock.advance(Duration.ofSeconds(29));
        assertThat(state.instances(service)).contains(draining(1).instances());
        state.save();
        clock.advance(Duration.ofSeconds(2));
        assertThat(state.instances(service)).contains(List.of());
        assertThat(open().instances(service)).contains(List.of());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "on_empty: drop", "on_empty: {after: 30s}"})
    void onEmptyKeepBringsDroppedInstancesBackAfterRestarts(String settings) throws IOException {
        ServiceConfig service = service(settings);
        ServiceConfig keeping = service("on_empty: keep");
        Set<Endpoint> both = failing(1, 2).failing();
        var critical = new HealthResponse(List.of(), both, both, Set.of(), Set.of(), List.of(), List.of());
        DesiredState state = open();
        state.applyResponse(service, passing(1), 7);
        state.applyResponse(service, critical, 8);
        clock.advance(Duration.ofHours(1));

        for (int restart = 0; restart < 2; restart++) {
            state.save();
            state = open();
            assertThat(state.instances(service)).contains(List.of());
        }

        assertThat(state.instances(keeping)).contains(passing(1).instances());
        state.applyResponse(keeping, critical, 9);
        assertThat(state.instances(keeping)).contains(passing(1).instances());
    }

    @Test
    void droppedInstanceStaysDroppedIfClockIsBehindAtRestart() throws IOException {
        ServiceConfig service = service("on_empty: drop");
        var early = new VirtualClock();
        clock.advance(Duration.ofHours(1));
        DesiredState state = open();
        state.applyResponse(service, passing(1), 7);
        state.applyResponse(service, failing(1), 8);
        state.save();

        assertThat(new DesiredState(directory.resolve("last-good.json"), early).instances(service))
                .contains(List.of());
    }

    @Test
    void returnsKeysOfChangedServices() {
        DesiredState state = open();
        assertThat(state.applyResponse(service(""), draining(1), 7)).containsExactly("web");
        assertThat(state.applyResponse(service(""), draining(1), 7)).isEmpty();
        assertThat(state.applyResponse(service(""), draining(2), 7)).containsExactly("web");
        clock.advance(Duration.ofSeconds(6));
        assertThat(state.applyResponse(service(""), NONE, 7)).isEmpty();
        assertThat(state.applyResponse(service(""), draining(2), 7)).isEmpty();
    }

    @Test
    void restoresInstancesAfterRestart() throws IOException {
        DesiredState state = open();
        state.applyResponse(service(""), draining(1), 7);
        state.save();
        assertThat(open().instances(service(""))).contains(draining(1).instances());
    }

    /**
     * The cached instances must be ignored if a service keeps its key but its query changes, for example to another
     * service name or tag.
     */
    @Test
    void ignoresCacheWhenQueryChanges() throws IOException {
        DesiredState state = open();
        state.applyResponse(service(""), draining(1), 7);
        state.save();
        assertThat(state.instances(service("service: other"))).isEmpty();
        assertThat(open().instances(service("tags: [blue]"))).isEmpty();
    }

    @Test
    void editHasItsOwnEntryAndIsNotSaved() throws IOException {
        DesiredState state = open();
        ServiceConfig blue = service("tags: [blue]");
        state.setRunning(List.of(service("")));
        state.applyResponse(service(""), passing(1), 7);
        state.applyResponse(service(""), failing(1), 8);
        state.applyResponse(blue, passing(2), 8);
        state.applyResponse(service("shop", ""), passing(1), 8);
        state.save();

        assertThat(state.instances(blue)).contains(passing(2).instances());
        assertThat(state.instances(service(""))).contains(passing(1).instances());
        assertThat(open().instances(service(""))).contains(passing(1).instances());
        assertThat(open().instances(service("shop", ""))).isEmpty();
    }

    @Test
    void editWithSameQueryContinuesToKeepInstancesAfterItsOwnResponse() {
        DesiredState state = open();
        ServiceConfig edited = service("health: warning");
        state.applyResponse(service(""), passing(1), 7);
        state.applyResponse(service(""), failing(1), 8);
        assertThat(state.instances(edited)).isEmpty();

        state.applyResponse(edited, failing(1), 8);

        assertThat(state.instances(edited)).contains(passing(1).instances());
    }

    @Test
    void ignoresLateResponseFromStoppedWatch() {
        DesiredState state = open();
        state.applyResponse(service(""), draining(2), 7);
        Thread.currentThread().interrupt();
        try {
            assertThat(state.applyResponse(service(""), draining(1), 7)).isEmpty();
            state.recordFailure(service(""), AGENT, "closed");
        } finally {
            Thread.interrupted();
        }
        assertThat(state.instances(service(""))).contains(draining(2).instances());
        assertThat(state.view(service("")).error()).isNull();
    }

    @Test
    void queryIsFailingFromTenSecondsWithoutSuccess() {
        DesiredState state = open();
        ServiceConfig web = service("");
        for (int round = 0; round < 2; round++) {
            Instant start = clock.now();
            for (int second = 0; second < 15; second++) {
                // A response that ACLs have filtered is applied, and then counts as a failure.
                state.applyResponse(web, draining(1), 7);
                state.recordFailure(web, AGENT, "denied");
                assertThat(state.view(web).queryFailingSince()).isEqualTo(second < 10 ? null : start);
                clock.advance(Duration.ofSeconds(1));
            }
            state.recordSuccess(web);
            assertThat(state.view(web).queryFailingSince()).isNull();
        }
    }

    @Test
    void startsEmptyWhenFileIsCorrupt() throws IOException {
        for (String text : List.of(
                "",
                "{",
                "[]",
                "{\"Services\": [7]}",
                "{\"Services\": [null]}",
                "{\"Services\": [{\"Key\": \"web\"}]}",
                "{\"Services\": [{\"Key\": \"web\", \"State\": {\"Query\": \"/v1/health/service/web\", \"Instances\": [{\"Address\": \"x\\ny\", \"Port\": 80}]}}]}")) {
            Files.writeString(directory.resolve("last-good.json"), text);
            assertThat(open().instances(service("")).orElse(List.of())).as(text).isEmpty();
        }
    }

    @Test
    void removesInstanceAfterDrainTimeAcrossRestart() throws IOException {
        ServiceConfig service = service("drain: 10s");
        DesiredState state = open();
        state.applyResponse(service, draining(1), 7);
        assertThat(state.instances(service).orElseThrow()).hasSize(1);
        state.save();
        clock.advance(Duration.ofSeconds(9));
        assertThat(open().instances(service).orElseThrow()).hasSize(1);
        clock.advance(Duration.ofSeconds(1));
        assertThat(open().instances(service)).contains(List.of());
        assertThat(state.instances(service)).contains(List.of());
        assertThat(state.view(service).expired()).hasSize(1);
        assertThat(state.view(service).stale()).isFalse();
        // Leaving maintenance and entering it again restarts the drain time.
        state.applyResponse(service, passing(1), 7);
        assertThat(state.instances(service).orElseThrow())
                .containsExactlyElementsOf(passing(1).instances());
        state.applyResponse(service, draining(1), 7);
        assertThat(state.instances(service).orElseThrow()).hasSize(1);
    }

    /**
     * When many instances are deregistered together, the removals can arrive in several responses. If no instance is
     * left, the fallback must include all of the recently removed instances, not only the last one.
     */
    @Test
    void keepsAllInstancesThatDisappearTogether() {
        ServiceConfig service = service("");
        DesiredState state = open();
        List<DesiredServer> all = List.of(
                passing(1).instances().getFirst(),
                passing(2).instances().getFirst(),
                passing(3).instances().getFirst());
        state.applyResponse(
                service, new HealthResponse(all, Set.of(), Set.of(), Set.of(), Set.of(), List.of(), List.of()), 7);
        clock.advance(Duration.ofSeconds(11));
        state.applyResponse(
                service,
                new HealthResponse(all.subList(0, 2), Set.of(), Set.of(), Set.of(), Set.of(), List.of(), List.of()),
                7);
        clock.advance(Duration.ofSeconds(11));
        state.applyResponse(service, passing(2), 7);
        assertThat(state.instances(service)).contains(passing(2).instances());
        state.applyResponse(service, NONE, 7);
        assertThat(state.instances(service).orElseThrow()).containsExactlyInAnyOrderElementsOf(all.subList(0, 2));
        state.applyResponse(service, passing(4), 7);
        assertThat(state.instances(service)).contains(passing(4).instances());
    }

    private static HealthResponse failing(int... lastOctets) {
        Set<Endpoint> failing = new HashSet<>();
        for (int lastOctet : lastOctets) {
            failing.add(passing(lastOctet).instances().getFirst().endpoint());
        }
        return new HealthResponse(List.of(), failing, Set.of(), Set.of(), Set.of(), List.of(), List.of());
    }

    @Test
    void dropsDeregisteredInstancesAfterGracePeriod() throws IOException {
        DesiredState state = open();
        state.applyResponse(service(""), passing(1), 7);
        state.applyResponse(service(""), NONE, 8);
        state.save();
        assertThat(open().instances(service(""))).contains(List.of());
        clock.advance(Duration.ofSeconds(3));
        assertThat(state.instances(service(""))).contains(List.of());
        // Weeks later, the registry is restored from a snapshot.
        clock.advance(Duration.ofSeconds(2_000_000));
        state.applyResponse(service(""), NONE, 3);
        assertThat(state.instances(service(""))).contains(List.of());
    }

    /**
     * An instance must be dropped when it stops matching the selectors, as a former database primary does when it loses
     * its tag.
     */
    @Test
    void dropsInstanceThatNoLongerMatchesSelectors() {
        DesiredState state = open();
        state.applyResponse(service(""), passing(1), 7);
        state.applyResponse(service(""), NONE.withUnselected(passing(1)), 8);
        assertThat(state.instances(service(""))).contains(List.of());
    }

    /** The index goes backward when the registry's servers are replaced or restored from a snapshot. */
    @Test
    void keepsInstancesWhenIndexGoesBackward() throws IOException {
        DesiredState state = open();
        state.applyResponse(service(""), passing(1), 7);
        state.save();
        state = open();
        state.applyResponse(service(""), NONE, 1);
        clock.advance(Duration.ofSeconds(1000));
        state.applyResponse(service(""), NONE, 9);
        assertThat(state.instances(service(""))).contains(passing(1).instances());
        state.save();
        state = open();
        state.applyResponse(service(""), NONE, 10);
        state.applyResponse(service(""), failing(2), 11);
        clock.advance(Duration.ofSeconds(1000));
        assertThat(state.instances(service(""))).contains(passing(1).instances());
        state.applyResponse(service(""), passing(2), 12);
        state.applyResponse(service(""), NONE, 13);
        clock.advance(Duration.ofSeconds(1000));
        assertThat(state.instances(service(""))).contains(List.of());
    }

    @Test
    void lowerIndexOfAnotherDatacenterIsNotDataLoss() {
        ServiceConfig any = service("datacenter: any");
        DesiredState state = open();
        state.applyResponse(any, passing(1), (500 << 6) | 1);
        state.applyResponse(any, NONE, 7 << 6);
        clock.advance(Duration.ofSeconds(3));
        assertThat(state.instances(any)).contains(List.of());

        // The local datacenter then loses its data.
        state.applyResponse(any, passing(2), 9 << 6);
        state.applyResponse(any, NONE, 1 << 6);
        state.applyResponse(any, NONE, 2 << 6);
        clock.advance(Duration.ofSeconds(3));
        assertThat(state.instances(any)).contains(passing(2).instances());
    }

    /**
     * Deregistered instances must be dropped even if most services lose their instances at the same time, as happens
     * when a node is drained. Other processes may reuse the ports of those instances.
     */
    @Test
    void dropsInstancesWhenMostServicesAreDeregistered() {
        DesiredState state = open();
        for (int number = 1; number <= 7; number++) {
            state.applyResponse(service("s" + number, ""), passing(number), 7);
        }
        for (int number = 1; number <= 6; number++) {
            state.applyResponse(service("s" + number, ""), NONE, 8);
        }
        clock.advance(Duration.ofSeconds(3));
        for (int number = 1; number <= 6; number++) {
            assertThat(state.instances(service("s" + number, ""))).contains(List.of());
        }
    }

    @Test
    void dropsAddressTakenOverByAnotherService() {
        DesiredState state = open();
        state.applyResponse(service(""), passing(1), 7);
        state.applyResponse(service(""), failing(1), 8);
        assertThat(state.applyResponse(service("shop", ""), passing(1), 9)).containsExactly("web", "shop");
        assertThat(state.instances(service(""))).contains(List.of());
    }

    /**
     * The service {@code web} has had an address for some time when {@code shop} gets it too. Later, the instance of
     * {@code web} fails.
     */
    @ParameterizedTest
    @CsvSource({
        // Two names that were registered together.
        "0, 1, true",
        "2, 1, true",
        // A second name that was added long ago.
        "3600, 3600, true",
        // A successor that appears before the check notices that the process is dead.
        "3, 1, false",
        "3600, 75, false",
        "3600, 3599, false"
    })
    void keepsSharedAddressUnlessOtherServiceTookItRecently(
            int secondsUntilShared, int secondsUntilFailure, boolean isKept) {
        DesiredState state = open();
        state.applyResponse(service(""), passing(1), 7);
        clock.advance(Duration.ofSeconds(secondsUntilShared));
        state.applyResponse(service("shop", ""), passing(1), 8);
        assertThat(state.instances(service(""))).contains(passing(1).instances());

        clock.advance(Duration.ofSeconds(secondsUntilFailure));
        state.applyResponse(service(""), failing(1), 9);
        state.applyResponse(service("shop", ""), failing(1), 9);

        assertThat(state.instances(service("")).orElseThrow()).hasSize(isKept ? 1 : 0);
        assertThat(state.instances(service("shop", ""))).contains(passing(1).instances());
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "backup: dc2"})
    void keepsSecondNameWhileFirstRecovers(String settings) {
        ServiceConfig shop = service("shop", settings);
        DesiredState state = open();
        state.applyResponse(service(""), passing(1), 7);
        state.applyResponse(shop, passing(1), 7);
        clock.advance(Duration.ofSeconds(1));
        state.applyResponse(service(""), failing(1), 8);
        state.applyResponse(shop, failing(1), 8);
        clock.advance(Duration.ofHours(1));

        state.applyResponse(shop, passing(1), 9);

        assertThat(state.instances(service(""))).contains(passing(1).instances());
    }

    @Test
    void dropsAddressEachTimeThatTwoServicesTakeTurnsUsingIt() {
        List<ServiceConfig> services = List.of(service(""), service("shop", ""));
        DesiredState state = open();
        state.applyResponse(services.getFirst(), passing(1), 1);
        for (int turn = 0; turn < 4; turn++) {
            clock.advance(Duration.ofSeconds(10));
            state.applyResponse(services.get(turn % 2), failing(1), turn + 2);
            state.applyResponse(services.get(1 - turn % 2), passing(1), turn + 2);
            assertThat(state.instances(services.get(turn % 2))).contains(List.of());
        }
    }

    /** The last service of a configuration with a backup datacenter is the generated one. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    slots: 1                    | false
                    backup: dc2                 | false
                    on_empty: keep              | true
                    on_empty: {after: 1m}       | true
                    backup: dc2, on_empty: keep | true
                    """)
    void serverThatIsDownEndsKeepingOnlyIfOnEmptyIsUnset(String settings, boolean isKept) {
        String text = "services: {web: {bind: ':80', " + settings + "}}";
        ServiceConfig service =
                ConfigReader.parse(Path.of("/in.yaml"), text).services().getLast();
        DesiredState state = open();
        state.applyResponse(service, passing(1), 7);
        state.applyResponse(service, failing(1), 8);

        state.recordDown(service, passing(1).instances().getFirst().endpoint());
        state.applyResponse(service, failing(1), 9);

        assertThat(state.instances(service).orElseThrow()).hasSize(isKept ? 1 : 0);
    }

    /** A new instance is critical until its first check passes, so it must not be used as a fallback. */
    @Test
    void doesNotFallBackToInstanceThatWasNeverHealthy() {
        DesiredState state = open();
        state.applyResponse(service(""), passing(1), 7);
        state.applyResponse(service(""), passing(2), 8);
        clock.advance(Duration.ofSeconds(100));
        state.applyResponse(service(""), failing(2, 3), 9);
        assertThat(state.instances(service(""))).contains(passing(2).instances());
    }

    private static HealthResponse passing(int lastOctet) {
        var endpoint = new Endpoint(InetAddress.ofLiteral("10.0.0." + lastOctet), 80);
        return new HealthResponse(
                List.of(new DesiredServer(endpoint, 3, false, "n1/w" + lastOctet)),
                Set.of(),
                Set.of(),
                Set.of(),
                Set.of(),
                List.of(),
                List.of());
    }
}
