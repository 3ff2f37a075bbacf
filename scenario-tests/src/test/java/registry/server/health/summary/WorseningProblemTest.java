package registry.server.health.summary;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import registry.agent.watch.SimulatedWatch;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.HealthSummary.Problem;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;
import registry.common.task.VirtualClock;
import registry.server.catalog.CatalogOp;
import registry.server.feature.HeapAdmission.Pressure;
import registry.server.feature.HeapAdmission.Usage;
import registry.server.kv.KvOp;
import registry.server.session.SessionOp;

/**
 * Follows each lasting problem of a host with each further failure of that host, through the real summary and watch.
 * The host {@code server1} runs HAProxy and one of two instances of {@code web}.
 */
class WorseningProblemTest {
    private static final String HOST = "server1";
    private static final String OTHER_HOST = "worker1";
    private static final Duration LONGER_THAN_RISK_DELAY = Duration.ofMinutes(6);
    private static final String REJECTED = MembershipView.REJECTED_SERVICE_PREFIX + "shop";
    private static final String REMOTE = "'key': 'db', 'service': 'db', 'datacenter': 'dc2'";

    private final VirtualClock clock = new VirtualClock();
    private final SimulatedLeader leader = new SimulatedLeader(clock);
    private final List<String> messages = new ArrayList<>();
    private final Map<String, String> states = new HashMap<>();
    private final SimulatedWatch watch = new SimulatedWatch(leader, clock, notification -> {
        messages.add(notification.path("text").asString());
        notification
                .path("Changes")
                .forEach(each ->
                        states.put(each.path("ID").asString(), each.path("To").asString()));
    });
    private final TreeMap<String, String> metadata = new TreeMap<>();
    private long usedHeapPercent;
    private String session;
    private String report;

    enum Failure {
        CERTIFICATE_EXPIRES_SOON(site -> site.certificate(MembershipView.CERTIFICATE, 10)),
        CERTIFICATE_EXPIRED(site -> site.certificate(MembershipView.CERTIFICATE, -1)),
        CA_EXPIRES_SOON(site -> site.certificate(MembershipView.CA_CERTIFICATE, 10)),
        CA_EXPIRED(site -> site.certificate(MembershipView.CA_CERTIFICATE, -1)),
        REGISTRATION_DENIED(site -> site.metadata.put(REJECTED, "permission denied")),
        REGISTRATION_TOKEN_DELETED(site -> site.metadata.put(REJECTED, "ACL not found")),
        DISK_FULL(site -> site.metadata.put(MembershipView.WARNING + "disk", "full")),
        HEAP_HALF_FULL(site -> site.usedHeapPercent = 55),
        HEAP_FULL(site -> site.usedHeapPercent = 80),
        INSTANCE_WARNS(site -> site.check(HOST, "web", "web", "warning")),
        INSTANCE_FAILS(site -> site.check(HOST, "web", "web", "critical")),
        NODE_CHECK_WARNS(site -> site.check(HOST, "", "load", "warning")),
        NODE_CHECK_FAILS(site -> site.check(HOST, "", "load", "critical")),
        HAPROXY_CERTIFICATE_EXPIRES_SOON(site -> site.haproxyCertificate(1)),
        HAPROXY_CERTIFICATE_EXPIRED(site -> site.haproxyCertificate(-1)),
        HAPROXY_REJECTS_CONFIGURATION(site -> site.report("'problem': 'rejected'")),
        HAPROXY_SKIPS_INSTANCE(site -> site.difference("skipped")),
        HAPROXY_CHECK_FAILS(site -> site.difference("down")),
        QUERY_FAILS(site -> site.failQueries("web")),
        REMOTE_REQUESTS_FAIL(site -> site.backend(REMOTE + ", 'up': 1, 'failedPercent': 5, 'failureImpact': 'risk'")),
        REMOTE_BACKEND_EMPTY(site -> site.backend(REMOTE + ", 'up': 0, 'routed': true")),
        HAPROXY_HANGS(site -> site.report("'serving': false, 'problem': 'does not respond'")),
        CONTROLLER_CRASHES(site -> site.publish(KvWrite.Verb.UNLOCK)),
        HOST_FAILS(WorseningProblemTest::failHost);

        @SuppressWarnings("ImmutableEnumChecker") // The functions have no state.
        final Consumer<WorseningProblemTest> inject;

        Failure(Consumer<WorseningProblemTest> inject) {
            this.inject = inject;
        }
    }

    static Stream<Arguments> pairs() {
        List<Arguments> pairs = new ArrayList<>();
        for (Failure first : Failure.values()) {
            for (Failure second : Failure.values()) {
                if (isWorse(second, first)) {
                    pairs.add(Arguments.of(first, second));
                }
            }
        }
        return pairs.stream();
    }

    private static boolean isWorse(Failure second, Failure first) {
        boolean isOfHaproxy = first.compareTo(Failure.HAPROXY_CERTIFICATE_EXPIRES_SOON) >= 0;
        return second.compareTo(first) > 0
                && switch (second) {
                    case HOST_FAILS -> true;
                    case HAPROXY_HANGS, CONTROLLER_CRASHES -> isOfHaproxy;
                    case NODE_CHECK_WARNS, NODE_CHECK_FAILS -> first.compareTo(Failure.INSTANCE_WARNS) >= 0;
                    case CERTIFICATE_EXPIRED,
                            CA_EXPIRED,
                            REGISTRATION_TOKEN_DELETED,
                            HEAP_FULL,
                            INSTANCE_FAILS,
                            HAPROXY_CERTIFICATE_EXPIRED,
                            REMOTE_BACKEND_EMPTY -> second == Failure.values()[first.ordinal() + 1];
                    default -> false;
                };
    }

    @BeforeEach
    void startHealthy() {
        leader.otherProblems = this::otherProblems;
        leader.members = this::members;
        repair();
        run(Duration.ofMinutes(1));
        messages.clear();
    }

    @ParameterizedTest
    @MethodSource("pairs")
    void incidentEndsOnlyAfterTheRepair(Failure first, Failure second) {
        first.inject.accept(this);
        run(LONGER_THAN_RISK_DELAY);
        assertThat(messages).hasSize(1);

        second.inject.accept(this);
        run(LONGER_THAN_RISK_DELAY);
        assertThat(String.join("\n", messages)).doesNotContain("[RESOLVED]", "[CLOSED]");

        repair();
        run(Duration.ofMinutes(1));
        assertThat(states.values()).as("%s", messages).containsOnly("healthy");
    }

    @ParameterizedTest
    @MethodSource("problemsOfOneHost")
    void failureOfAnotherHostDoesNotDelayTheEnd(Failure failure) {
        failure.inject.accept(this);
        run(LONGER_THAN_RISK_DELAY);
        check("worker2", "", HealthCheck.SERF_HEALTH, "critical");

        repair();
        run(Duration.ofMinutes(1));
        assertThat(states.values()).as("%s", messages).containsOnly("healthy");
    }

    static Stream<Failure> problemsOfOneHost() {
        return Stream.of(Failure.values());
    }

    @Test
    void rejectionIsOneIncidentEvenIfItsIdResolvesToAnotherService() {
        var recorded = leader.recordedState("web");
        Failure.REGISTRATION_DENIED.inject.accept(this);
        run(LONGER_THAN_RISK_DELAY);
        String instance =
                "{'Node': '%s', 'Address': '%1$s', 'Service': {'ID': 'shop', 'Service': 'web'}}".formatted(HOST);
        leader.propose(new CatalogOp.Register(Json.read(json(instance), CatalogRegistration.class)));
        run(LONGER_THAN_RISK_DELAY);
        assertThat(leader.summary().message()).isEqualTo("Failed to register service web on server1 (instance shop)");
        assertThat(leader.summary().serviceState("web")).isPresent();
        assertThat(leader.recordedState("web")).isEqualTo(recorded);
        assertThat(messages).hasSize(1);

        repair();
        run(Duration.ofMinutes(1));
        assertThat(messages).hasSize(2);
        assertThat(states.values()).containsExactly("healthy");
    }

    @Test
    void expiryOfACertificateSendsASecondMessage() {
        Failure.CERTIFICATE_EXPIRES_SOON.inject.accept(this);
        run(LONGER_THAN_RISK_DELAY);
        Failure.CERTIFICATE_EXPIRED.inject.accept(this);
        run(LONGER_THAN_RISK_DELAY);

        assertThat(messages).hasSize(2);
        assertThat(messages.getLast())
                .startsWith("[DEGRADED] TLS certificates on server1 have expired")
                .contains("systemctl reload registry", "systemctl reload consul");
    }

    @Test
    void failingQueriesOfOneHaproxySendOneMessageAfterTheRiskDelay() {
        failQueries("web");
        run(Duration.ofMinutes(4));
        assertThat(messages).isEmpty();
        run(Duration.ofMinutes(2));

        check(OTHER_HOST, "shop", "shop", "passing");
        failQueries("web", "shop");
        run(LONGER_THAN_RISK_DELAY);

        assertThat(messages)
                .singleElement()
                .asString()
                .startsWith("[DEGRADED] HAProxy on server1 receives no updates for web")
                .contains("permission denied")
                .doesNotContain("SECRET");
    }

    @ParameterizedTest
    @CsvSource({"risk, true, healthy", "risk, false, unknown", "outage, true, healthy", "outage, false, unknown"})
    void failedRequestsToAnotherDatacenterAreResolvedOnlyBySuccesses(String impact, boolean succeeding, String end) {
        backend(REMOTE + ", 'up': 1, 'failedPercent': 20, 'failureImpact': '" + impact + "'");
        run(LONGER_THAN_RISK_DELAY);
        backend(REMOTE + ", 'up': 1, 'succeeding': " + succeeding);
        run(Duration.ofMinutes(1));

        assertThat(messages).hasSize(2);
        assertThat(states.values()).containsExactly(end);
    }

    @Test
    void outageThatEndsWithAnExpiredReportIsNoRecovery() {
        backend("'key': 'web', 'service': 'web', 'up': 0, 'routed': true");
        run(Duration.ofMinutes(1));
        Failure.CONTROLLER_CRASHES.inject.accept(this);
        run(LONGER_THAN_RISK_DELAY);
        assertThat(states).containsEntry("service:web", "down");

        clock.advance(Duration.ofDays(1));
        run(Duration.ofMinutes(1));
        assertThat(states).containsEntry("service:web", "unknown");
    }

    private void failQueries(String... services) {
        String backend =
                "{'key': '%s', 'service': '%1$s', 'up': 1, 'queryFailingSince': '%s', 'error': 'SECRET lacks read permission'}";
        report("'services': "
                + Stream.of(services)
                        .map(name -> backend.formatted(name, clock.now()))
                        .toList());
    }

    private void run(Duration time) {
        Instant end = clock.now().plus(time);
        watch.runUntil(() -> clock.now().isAfter(end));
    }

    private List<Peer> members() {
        var state = leader.failedNodes.contains(HOST) ? MembershipView.State.FAILED : MembershipView.State.ALIVE;
        return List.of(new Peer(HOST, HOST, HOST, true, 0, state, new TreeMap<>(), metadata));
    }

    private List<Problem> otherProblems() {
        List<Problem> problems = new ArrayList<>(MemberFindings.of(members(), Authorizer.ALLOW_ALL, clock.now()));
        if (!leader.failedNodes.contains(HOST) && usedHeapPercent > 50) {
            var usage = new Usage(HOST, 100 << 20, usedHeapPercent << 20);
            HeapProblem.of(new Pressure(List.of(usage), usedHeapPercent > 70), Authorizer.ALLOW_ALL)
                    .ifPresent(problems::add);
        }
        return problems;
    }

    private void repair() {
        leader.failedNodes.remove(HOST);
        metadata.clear();
        usedHeapPercent = 0;
        for (String node : List.of(HOST, OTHER_HOST)) {
            check(node, "", HealthCheck.SERF_HEALTH, "passing");
            check(node, "", "load", "passing");
            check(node, "web", "web", "passing");
        }
        if (session != null) {
            publish(KvWrite.Verb.UNLOCK);
        }
        session = new UUID(0, clock.nanos()).toString();
        leader.propose(
                new SessionOp.Create(new Session(session, "", HOST, 0, Session.RELEASE, "", List.of(), null, 0, 0), 0));
        backend(REMOTE + ", 'up': 1, 'succeeding': true");
    }

    private void failHost() {
        leader.failedNodes.add(HOST);
        check(HOST, "", HealthCheck.SERF_HEALTH, "critical");
        publish(KvWrite.Verb.UNLOCK);
    }

    private void certificate(String key, int daysLeft) {
        Instant expiry = clock.now().plus(Duration.ofDays(daysLeft));
        metadata.put(key, expiry.minus(Duration.ofDays(365)) + "/" + expiry);
    }

    private void haproxyCertificate(int daysLeft) {
        report("'expiringCertificates': {'shop.pem': '%s'}"
                .formatted(clock.now().plus(Duration.ofDays(daysLeft))));
    }

    /** HAProxy differs from the catalog for the other host's instance. */
    private void difference(String state) {
        backend("'key': 'web', 'service': 'web', 'up': 1, 'differences': [{'server': '%s/web', 'state': '%s'}]"
                .formatted(OTHER_HOST, state));
    }

    private void backend(String fields) {
        report("'services': [{" + fields + "}]");
    }

    private void report(String fields) {
        report = "{'node': '%s', 'reportedAt': '%s', 'inSync': true, %s%s}"
                .formatted(HOST, clock.now(), fields.contains("'serving'") ? "" : "'serving': true, ", fields);
        publish(KvWrite.Verb.LOCK);
    }

    private void publish(KvWrite.Verb verb) {
        String key = "registry-haproxy/" + HOST + "/data";
        leader.propose(new KvOp.Write(new KvWrite(verb, key, json(report), 0, 0, session)));
    }

    private void check(String node, String service, String id, String status) {
        String instance = service.isEmpty() ? "" : "'Service': {'ID': '%s', 'Service': '%1$s'}, ".formatted(service);
        String registration =
                "{'Node': '%s', 'Address': '%1$s', %s'Checks': [{'Node': '%1$s', 'ServiceID': '%s', 'CheckID': '%s', 'Name': 'check', 'Status': '%s', 'Since': '%s'}]}"
                        .formatted(node, instance, service, id, status, clock.now());
        leader.propose(new CatalogOp.Register(Json.read(json(registration), CatalogRegistration.class)));
    }

    private static byte[] json(String singleQuoted) {
        return singleQuoted.replace('\'', '"').getBytes(UTF_8);
    }
}
