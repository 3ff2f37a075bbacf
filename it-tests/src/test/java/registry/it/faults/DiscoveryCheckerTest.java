package registry.it.faults;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import registry.it.faults.DiscoveryChecker.Expectation;
import registry.it.faults.DiscoveryChecker.Query;
import registry.it.faults.DiscoveryChecker.Response;
import registry.it.faults.DiscoveryChecker.Source;

/** Verifies that the checker detects each kind of violation and accepts correct histories. */
final class DiscoveryCheckerTest {
    private static final Source DNS = new Source("c1", Query.DNS);
    private static final Source LEADER = new Source("s1", Query.HEALTH);
    private static final Source STALE = new Source("s2", Query.STALE_HEALTH);

    private final DiscoveryChecker checker = new DiscoveryChecker(Duration.ofSeconds(15), Duration.ofSeconds(3));

    @BeforeEach
    void startFaultAtTimeZero() {
        Set.of("marker", "alive", "dead", "either").forEach(checker::addInstance);
        checker.requireMarker("marker", 0);
        expectAt(0);
    }

    @ParameterizedTest
    @EnumSource
    void reportsDeadInstanceThatIsPassingAfterTheDeadline(Query query) {
        respond(new Source("c1", query), 16, "marker", "alive", "dead");

        assertViolation(query + " on c1 was wrong 16 s after FAULT: dead but passing: [dead]");
    }

    @Test
    void reportsLiveInstanceThatIsMissingAfterTheDeadline() {
        respond(DNS, 16, "marker");

        assertViolation("alive but missing: [alive]");
    }

    @Test
    void reportsInstanceThatPassesAgainAfterConvergence() {
        respond(DNS, 5, "marker", "alive");
        respond(DNS, 40, "marker", "alive", "dead");

        assertViolation("dead but passing: [dead]");
    }

    @Test
    void reportsAgentThatOnlyReturnsErrors() {
        checker.onError(DNS, nanos(14), "SERVFAIL");
        assertThat(checker.violations()).isEmpty();

        checker.onError(DNS, nanos(16), "SERVFAIL");
        assertViolation("query failed: SERVFAIL");
    }

    @Test
    void reportsQueryThatNeverReturns() {
        respond(new Source("c1", Query.HEALTH), 1, "marker", "alive");
        respond(new Source("c1", Query.STALE_HEALTH), 1, "marker", "alive");

        checker.reportPending(nanos(30));

        assertViolation("DNS on c1 was wrong 30 s after FAULT: no response");
    }

    @Test
    void acceptsWrongResponsesThatTheRulesAllow() {
        respond(DNS, 15, "marker", "dead");
        respond(DNS, 16, "marker", "alive", "either");
        checker.onError(DNS, nanos(17), "timeout after convergence");
        respond(new Source("partitioned", Query.DNS), 18, "marker", "dead");
        expectAt(20);
        respond(DNS, 34, "marker", "dead");
        checker.expectNothing();
        respond(DNS, 60, "marker", "dead");

        assertThat(checker.violations()).isEmpty();
    }

    @Test
    void convergesWhenTheLatestResponseOfEverySourceIsCorrect() {
        for (Query query : Query.values()) {
            assertThat(checker.hasConverged()).isFalse();
            respond(new Source("c1", query), 1, "marker", "alive");
        }
        assertThat(checker.hasConverged()).isTrue();

        respond(DNS, 2, "marker");
        assertThat(checker.hasConverged()).isFalse();
    }

    @Test
    void ignoresQueriesThatWereSentBeforeTheFault() {
        expectAt(10);
        for (Query query : Query.values()) {
            respond(new Source("c1", query), 9, "marker", "alive");
        }

        assertThat(checker.hasConverged()).isFalse();
    }

    @Test
    void reportsForeignInstanceAtAnyTimeOnAnyAgent() {
        checker.expectNothing();
        respond(STALE, 1, "marker", "stranger");

        assertViolation("listed instances of another cluster: [stranger]");
    }

    @Test
    void reportsEmptyResponseOfAnotherCluster() {
        respond(DNS, 1);

        assertViolation("did not list the marker");
    }

    @Test
    void reportsReturnToThePredecessorCluster() {
        checker.addInstance("successor");
        checker.requireMarker("successor", nanos(5));
        respond(DNS, 4, "marker", "alive");
        assertThat(checker.violations()).isEmpty();

        respond(DNS, 6, "marker", "alive");
        assertViolation("did not list the marker successor");
    }

    @Test
    void reportsStaleResponseThatUnderstatesItsAge() {
        respondWithIndex(LEADER, 10, 21, 0);
        respondWithIndex(LEADER, 49, 22, 0);
        respondWithIndex(STALE, 50, 10, 8);

        assertViolation("reported 8000 ms, but index 10 had been outdated for 40000 ms");
    }

    @Test
    void acceptsOutdatedResponseThatReportsItsAge() {
        respondWithIndex(LEADER, 10, 21, 0);
        respondWithIndex(STALE, 13, 10, 0);
        respondWithIndex(STALE, 50, 10, 38);
        respondWithIndex(STALE, 90, 21, 0);

        assertThat(checker.violations()).isEmpty();
    }

    @Test
    void ignoresTheIndexOfAnotherCluster() {
        checker.onResponse(STALE, 0, 0, new Response(Set.of("stranger"), 900, Duration.ZERO));
        respondWithIndex(LEADER, 10, 21, 0);

        assertViolation("another cluster");
    }

    private void expectAt(int second) {
        checker.expect(
                new Expectation("FAULT", Set.of("c1"), Set.of("marker", "alive"), Set.of("either")), nanos(second));
    }

    private void respond(Source source, int second, String... passing) {
        var response = new Response(Set.of(passing), 1, Duration.ZERO);
        checker.onResponse(source, nanos(second), nanos(second), response);
    }

    private void respondWithIndex(Source source, int second, long index, int ageSeconds) {
        var response = new Response(Set.of("marker"), index, Duration.ofSeconds(ageSeconds));
        checker.onResponse(source, nanos(second), nanos(second), response);
    }

    private void assertViolation(String text) {
        assertThat(checker.violations()).singleElement().asString().contains(text);
    }

    private static long nanos(int seconds) {
        return Duration.ofSeconds(seconds).toNanos();
    }
}
