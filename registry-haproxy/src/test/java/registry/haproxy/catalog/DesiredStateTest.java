package registry.haproxy.catalog;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.haproxy.config.ConfigReader;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

class DesiredStateTest {
    private static final URI AGENT = URI.create("http://127.0.0.1:8500");
    private static final HealthResponse NONE =
            new HealthResponse(List.of(), Set.of(), Set.of(), Set.of(), List.of());
    @TempDir private Path folder;
    private final HandClock clock = new HandClock();

    private static ServiceConfig service(String more) {
        return service("web", more);
    }

    private static ServiceConfig service(String key, String more) {
        return ConfigReader.parse(
                        Path.of("/in.yaml"),
                        "services:\n  " + key + ":\n    bind: :80\n    " + more)
                .services()
                .getFirst();
    }

    private static HealthResponse answer(int last) {
        var endpoint = new Endpoint(InetAddress.ofLiteral("10.0.0." + last), 80);
        return new HealthResponse(
                List.of(new DesiredServer(endpoint, 3, true, "n1/w" + last)),
                Set.of(),
                Set.of(),
                Set.of(),
                List.of());
    }

    private DesiredState open() {
        return new DesiredState(folder.resolve("last-good.json"), clock);
    }

    @Test
    void whatIsUnknownIsNotEmpty() {
        assertThat(open().members(service(""))).isEmpty();
    }

    @Test
    void anEmptyFirstAnswerIsKnown() {
        DesiredState state = open();
        state.answered(service(""), NONE, 7);
        assertThat(state.members(service(""))).contains(List.of());
    }

    @Test
    void keepKeepsDropDrops() {
        DesiredState state = open();
        state.answered(service(""), passing(1), 7);
        state.answered(service(""), failing(1, 2), 7);
        clock.now = clock.now.plusSeconds(100);
        assertThat(state.members(service(""))).contains(passing(1).members());
        assertThat(state.view(service("")).stale()).isTrue();
        assertThat(state.members(service("on_empty: drop"))).contains(List.of());
    }

    @Test
    void afterDropsAfterItsTimeAlsoOverARestart() throws IOException {
        ServiceConfig service = service("on_empty: {after: 30s}\n    drain: 10m");
        DesiredState state = open();
        state.answered(service, answer(1), 7);
        state.answered(service, failing(1), 7);
        clock.now = clock.now.plusSeconds(29);
        assertThat(state.members(service)).contains(answer(1).members());
        state.save();
        clock.now = clock.now.plusSeconds(2);
        assertThat(state.members(service)).contains(List.of());
        assertThat(open().members(service)).contains(List.of());
    }

    @Test
    void tellsWhetherSomethingChanged() {
        DesiredState state = open();
        assertThat(state.answered(service(""), answer(1), 7)).containsExactly("web");
        assertThat(state.answered(service(""), answer(1), 7)).isEmpty();
        assertThat(state.answered(service(""), answer(2), 7)).containsExactly("web");
        clock.now = clock.now.plusSeconds(6);
        assertThat(state.answered(service(""), NONE, 7)).isEmpty();
        assertThat(state.answered(service(""), answer(2), 7)).isEmpty();
    }

    @Test
    void theLastGoodAnswerSurvives() throws IOException {
        DesiredState state = open();
        state.answered(service(""), answer(1), 7);
        state.save();
        assertThat(open().members(service(""))).contains(answer(1).members());
    }

    /** The cached instances have the same key but belong to a different query. */
    @Test
    void anotherServiceUnderTheSameKeyBeginsUnknown() throws IOException {
        DesiredState state = open();
        state.answered(service(""), answer(1), 7);
        state.save();
        assertThat(state.members(service("service: other"))).isEmpty();
        assertThat(open().members(service("tags: [blue]"))).isEmpty();
    }

    /** The reconciler may be in the middle of a pass when the configuration is replaced. */
    @Test
    void aLookAtTheServiceBeforeLosesNothing() {
        DesiredState state = open();
        ServiceConfig blue = service("tags: [blue]");
        state.answered(service(""), answer(1), 7);
        state.answered(blue, answer(2), 7);
        assertThat(state.members(service(""))).isEmpty();
        assertThat(state.members(blue)).contains(answer(2).members());
    }

    @Test
    void theLateAnswerOfAnEndedWatchIsNotUsed() {
        DesiredState state = open();
        state.answered(service(""), answer(2), 7);
        Thread.currentThread().interrupt();
        try {
            assertThat(state.answered(service(""), answer(1), 7)).isEmpty();
            state.failed(service(""), AGENT, "closed");
        } finally {
            Thread.interrupted();
        }
        assertThat(state.members(service(""))).contains(answer(2).members());
        assertThat(state.view(service("")).error()).isNull();
    }

    @Test
    void aDamagedFileIsAStartWithoutOne() throws IOException {
        for (String text :
                List.of(
                        "",
                        "{",
                        "[]",
                        "{\"web\": 7}",
                        "{\"web\": {\"members\": [{\"address\": \"x\\ny\", \"port\": 80}]}}")) {
            Files.writeString(folder.resolve("last-good.json"), text);
            assertThat(open().members(service("")).orElse(List.of())).as(text).isEmpty();
        }
    }

    @Test
    void whoDrainsLeavesAfterItsTimeAlsoOverARestart() throws IOException {
        ServiceConfig service = service("drain: 10s");
        DesiredState state = open();
        state.answered(service, answer(1), 7);
        assertThat(state.members(service).orElseThrow()).hasSize(1);
        state.save();
        clock.now = clock.now.plusSeconds(9);
        assertThat(open().members(service).orElseThrow()).hasSize(1);
        clock.now = clock.now.plusSeconds(1);
        assertThat(open().members(service)).contains(List.of());
        assertThat(state.members(service)).contains(List.of());
        assertThat(state.expired(service)).hasSize(1);
        assertThat(state.view(service).stale()).isFalse();
        // Leaving maintenance and entering it again restarts the drain time.
        state.answered(service, passing(1), 7);
        assertThat(state.members(service).orElseThrow())
                .containsExactlyElementsOf(passing(1).members());
        state.answered(service, answer(1), 7);
        assertThat(state.members(service).orElseThrow()).hasSize(1);
    }

    /**
     * A mass deregistration spans several responses, but must keep more than the very last
     * instance.
     */
    @Test
    void whoLeftShortlyBeforeTheLastIsKeptToo() {
        ServiceConfig service = service("");
        DesiredState state = open();
        List<DesiredServer> all =
                List.of(
                        passing(1).members().getFirst(),
                        passing(2).members().getFirst(),
                        passing(3).members().getFirst());
        state.answered(
                service, new HealthResponse(all, Set.of(), Set.of(), Set.of(), List.of()), 7);
        clock.now = clock.now.plusSeconds(11);
        state.answered(
                service,
                new HealthResponse(all.subList(0, 2), Set.of(), Set.of(), Set.of(), List.of()),
                7);
        clock.now = clock.now.plusSeconds(11);
        state.answered(service, passing(2), 7);
        assertThat(state.members(service)).contains(passing(2).members());
        state.answered(service, NONE, 7);
        assertThat(state.members(service).orElseThrow())
                .containsExactlyInAnyOrderElementsOf(all.subList(0, 2));
        state.answered(service, passing(4), 7);
        assertThat(state.members(service)).contains(passing(4).members());
    }

    private static HealthResponse failing(int... lasts) {
        Set<Endpoint> failing = new HashSet<>();
        for (int last : lasts) {
            failing.add(passing(last).members().getFirst().endpoint());
        }
        return new HealthResponse(List.of(), failing, Set.of(), Set.of(), List.of());
    }

    @Test
    void aServiceThatIsDeregisteredIsSoonServedNoMore() throws IOException {
        DesiredState state = open();
        state.answered(service(""), passing(1), 7);
        state.answered(service(""), NONE, 8);
        state.save();
        assertThat(open().members(service(""))).contains(List.of());
        clock.now = clock.now.plusSeconds(3);
        assertThat(state.members(service(""))).contains(List.of());
        // Weeks later, the registry is restored from a snapshot.
        clock.now = clock.now.plusSeconds(2_000_000);
        state.answered(service(""), NONE, 3);
        assertThat(state.members(service(""))).contains(List.of());
    }

    /** This happens to the former primary of a database. */
    @Test
    void whoIsNoLongerSelectedIsServedNoMore() {
        DesiredState state = open();
        state.answered(service(""), passing(1), 7);
        state.answered(service(""), NONE.among(passing(1)), 8);
        assertThat(state.members(service(""))).contains(List.of());
    }

    /** The index goes backward when the servers are replaced or restored from a snapshot. */
    @Test
    void whatARegistryWithALowerIndexLacksIsServedOn() throws IOException {
        DesiredState state = open();
        state.answered(service(""), passing(1), 7);
        state.save();
        state = open();
        state.answered(service(""), NONE, 1);
        clock.now = clock.now.plusSeconds(1000);
        state.answered(service(""), NONE, 9);
        assertThat(state.members(service(""))).contains(passing(1).members());
        state.save();
        state = open();
        state.answered(service(""), NONE, 10);
        state.answered(service(""), failing(2), 11);
        clock.now = clock.now.plusSeconds(1000);
        assertThat(state.members(service(""))).contains(passing(1).members());
        state.answered(service(""), passing(2), 12);
        state.answered(service(""), NONE, 13);
        clock.now = clock.now.plusSeconds(1000);
        assertThat(state.members(service(""))).contains(List.of());
    }

    /** This happens when a node is drained. Other processes may then reuse the ports. */
    @Test
    void whatIsDeregisteredWithMostOthersIsServedNoMoreEither() {
        DesiredState state = open();
        for (int number = 1; number <= 7; number++) {
            state.answered(service("s" + number, ""), passing(number), 7);
        }
        for (int number = 1; number <= 6; number++) {
            state.answered(service("s" + number, ""), NONE, 8);
        }
        clock.now = clock.now.plusSeconds(3);
        for (int number = 1; number <= 6; number++) {
            assertThat(state.members(service("s" + number, ""))).contains(List.of());
        }
    }

    @Test
    void anAddressThatAnotherServiceHasIsGivenUp() {
        DesiredState state = open();
        state.answered(service(""), passing(1), 7);
        state.answered(service(""), failing(1), 8);
        assertThat(state.answered(service("shop", ""), passing(1), 9))
                .containsExactly("web", "shop");
        assertThat(state.members(service(""))).contains(List.of());
    }

    /** A new instance is critical until its first check passes. */
    @Test
    void whoWasNeverHealthyIsNotServedWhenAllFail() {
        DesiredState state = open();
        state.answered(service(""), passing(1), 7);
        state.answered(service(""), passing(2), 8);
        clock.now = clock.now.plusSeconds(100);
        state.answered(service(""), failing(2, 3), 9);
        assertThat(state.members(service(""))).contains(passing(2).members());
    }

    private static HealthResponse passing(int last) {
        var endpoint = new Endpoint(InetAddress.ofLiteral("10.0.0." + last), 80);
        return new HealthResponse(
                List.of(new DesiredServer(endpoint, 3, false, "n1/w" + last)),
                Set.of(),
                Set.of(),
                Set.of(),
                List.of());
    }

    private static final class HandClock extends Clock {
        private Instant now = Instant.EPOCH.plus(Duration.ofDays(20_000));

        @Override
        public ZoneId getZone() {
            return ZoneOffset.UTC;
        }

        @Override
        public Clock withZone(ZoneId zone) {
            return this;
        }

        @Override
        public Instant instant() {
            return now;
        }
    }
}
