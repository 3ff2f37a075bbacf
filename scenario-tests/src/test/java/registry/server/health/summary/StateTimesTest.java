package registry.server.health.summary;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.SplittableRandom;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.task.VirtualClock;
import registry.server.catalog.CatalogOp;
import registry.server.kv.KvOp;
import registry.server.session.SessionOp;

/**
 * Tests the times at which the history records the states of a service. The service {@code web} has an instance on the
 * node {@code a}, and may have others on {@code b} and {@code c}.
 */
class StateTimesTest {
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);
    private static final String SESSION = "00000000-0000-0000-0000-000000000001";
    private static final String MAINTENANCE = HealthCheck.SERVICE_MAINTENANCE_PREFIX + "web";

    private final VirtualClock clock = new VirtualClock();
    private final SimulatedLeader leader = new SimulatedLeader(clock);
    private Instant requestsFailingSince;

    @BeforeEach
    void startHealthy() {
        for (String node : List.of("a", "b", "c")) {
            check(node, "", HealthCheck.SERF_HEALTH, "passing", clock.now());
            check(node, "web", "http", "passing", clock.now());
        }
        leader.propose(
                new SessionOp.Create(new Session(SESSION, "", "a", 0, Session.RELEASE, "", List.of(), null, 0, 0), 0));
        run(2);
    }

    static LongStream seeds() {
        long first = Long.getLong("registry.seed", 1);
        return LongStream.range(first, first + 20);
    }

    /** The leader notices some events only at its next evaluation, such as the end of flapping. */
    @ParameterizedTest
    @MethodSource("seeds")
    void recordsEachStateAtTheEventThatCausedIt(long seed) {
        Random random = Random.from(new SplittableRandom(seed));
        List<String> events = new ArrayList<>();
        HealthSummary.State state = HealthSummary.State.HEALTHY;
        Instant enteredAt = clock.now();
        HealthChange recorded = null;
        int changes = 0;
        for (int second = 0; second < 600; second++) {
            clock.advance(POLL_INTERVAL.dividedBy(2));
            Instant eventTime = clock.now();
            if (random.nextInt(4) == 0) {
                events.add(eventTime + " " + causeEvent(random));
            }
            clock.advance(POLL_INTERVAL.dividedBy(2));
            HealthSummary.State current = leader.record("web").state();
            if (current != state) {
                state = current;
                enteredAt = eventTime;
            }
            HealthChange latest = leader.recordedState("web").orElse(null);
            if (latest != null && !latest.equals(recorded)) {
                recorded = latest;
                changes++;
                assertThat(latest.time())
                        .as("%s after %s", latest, events.subList(Math.max(0, events.size() - 8), events.size()))
                        .isBetween(enteredAt, enteredAt.plus(POLL_INTERVAL.dividedBy(2)));
            }
        }
        assertThat(changes).isGreaterThan(5);
    }

    @Test
    void failureThatIsReportedLateKeepsItsTime() {
        check("a", "web", MAINTENANCE, "critical", clock.now());
        run(60);
        Instant failure = clock.now().minusSeconds(20);

        check("b", "web", "http", "critical", failure);
        run(2);

        assertRecorded("degraded", failure);
    }

    @Test
    void newLeaderDatesOutageAtRemovalOfLastHealthyInstance() {
        check("a", "web", "http", "critical", clock.now());
        run(60);
        check("b", "web", "http", "critical", clock.now());
        run(60);
        leader.hasLeader = false;
        run(2);
        Instant removal = clock.now();

        deregister("c", "web", "");
        leader.hasLeader = true;
        run(2);

        assertRecorded("down", removal);
    }

    private void assertRecorded(String state, Instant time) {
        assertThat(leader.recordedState("web").orElseThrow())
                .extracting(HealthChange::to, HealthChange::time)
                .containsExactly(state, time);
    }

    /** Makes a random change, which is more often a repair than a failure, and returns its description. */
    private String causeEvent(Random random) {
        String node = List.of("a", "b", "c").get(random.nextInt(3));
        boolean fails = random.nextInt(3) == 0;
        String status = fails ? List.of("critical", "critical", "warning").get(random.nextInt(3)) : "passing";
        int kind = random.nextInt(8);
        switch (kind) {
            case 0, 1, 2 -> check(node, "web", "http", status, clock.now());
            case 3 -> check(node, "", "disk", status, clock.now());
            case 4 -> maintain(node, "web", MAINTENANCE, fails);
            case 5 -> maintain(node, "", HealthCheck.NODE_MAINTENANCE, fails);
            case 6 -> deregister(random.nextBoolean() ? "b" : "c", "web", "");
            default -> report(fails ? 5 + 95 * random.nextInt(2) : 0, random.nextBoolean());
        }
        return kind + " " + node + " " + status;
    }

    private void maintain(String node, String service, String id, boolean enable) {
        if (enable) {
            check(node, service, id, "critical", clock.now());
        } else {
            deregister(node, "", id);
        }
    }

    private void report(int failedPercent, boolean hasFailedOver) {
        if (failedPercent == 0) {
            requestsFailingSince = null;
        } else if (requestsFailingSince == null) {
            requestsFailingSince = clock.now();
        }
        String report = """
                {'node': 'a', 'serving': true, 'inSync': true, 'services': [{'key': 'web', 'service': 'web', %s,
                 'failedPercent': %d, 'failureImpact': '%s', 'failingSince': %s}]}
                """.formatted(
                        hasFailedOver ? "'backup': 'dc2'" : "'up': 1",
                        failedPercent,
                        failedPercent == 100 ? "outage" : "none",
                        requestsFailingSince == null ? null : "'" + requestsFailingSince + "'");
        leader.propose(
                new KvOp.Write(new KvWrite(KvWrite.Verb.LOCK, "registry-haproxy/a/x", json(report), 0, 0, SESSION)));
    }

    private void run(int seconds) {
        for (int i = 0; i < seconds; i++) {
            clock.advance(POLL_INTERVAL);
            leader.summary();
        }
    }

    private void check(String node, String service, String id, String status, Instant since) {
        String registration = """
                {'Node': '%s', 'Address': 'x', 'Service': %s,
                 'Checks': [{'Node': '%1$s', 'ServiceID': '%s', 'CheckID': '%s', 'Status': '%s', 'Since': '%s'}]}
                """.formatted(
                        node, service.isEmpty() ? null : "{'ID': 'web', 'Service': 'web'}", service, id, status, since);
        leader.propose(new CatalogOp.Register(Json.read(json(registration), CatalogRegistration.class)));
    }

    private void deregister(String node, String service, String check) {
        leader.propose(new CatalogOp.Deregister(new CatalogDeregistration("", node, service, check)));
    }

    private static byte[] json(String singleQuoted) {
        return singleQuoted.replace('\'', '"').getBytes(UTF_8);
    }
}
