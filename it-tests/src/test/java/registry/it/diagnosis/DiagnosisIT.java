package registry.it.diagnosis;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.awaitility.core.ConditionFactory;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import registry.api.json.Json;
import registry.it.fixture.Browser;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Soak;
import tools.jackson.databind.JsonNode;

/**
 * Injects faults while clients send requests through HAProxy, and compares the diagnosis with what the clients
 * experience. Each round has these steps:
 *
 * <ol>
 *   <li>Inject a fault, and sometimes a second fault in an application.
 *   <li>For each service whose requests keep failing, the summary must name one of the faults and give its start time.
 *       Without a quorum, it must name the lost quorum.
 *   <li>The API, {@code status}, {@code why} and the web UI must agree.
 *   <li>Undo the faults. The summary must become healthy, and the history must show the outage.
 * </ol>
 */
@Tag("soak")
@ExtendWith(NodeLogs.class)
@SuppressWarnings("AssignmentExpression") // The resources of a test are also its fields.
final class DiagnosisIT {
    private static final Duration DIAGNOSIS_DEADLINE = Duration.ofSeconds(15);
    private static final Duration RECOVERY_DEADLINE = Duration.ofSeconds(30);
    private static final Duration FLAPPING_DEADLINE = Duration.ofMinutes(5);
    private static final Duration START_TIME_TOLERANCE = Duration.ofSeconds(6);

    /** The timeout of the steps that have no deadline. */
    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    private final long seed = Long.getLong("registry.seed", 1);
    private final Random random = new Random(seed);
    private Site site;
    private @Nullable Browser browser;

    /** Whether to enforce the deadlines and the start times, which an overloaded host can miss. */
    private boolean isTimed;

    /** The faults of a round, which were injected between {@code start} and {@code end}. */
    private record Round(List<Fault.Cause> causes, Instant start, Instant end, String lastChangeId) {
        boolean hasLostQuorum() {
            return causes.stream().anyMatch(cause -> cause.kinds().contains("no_leader"));
        }
    }

    @Test
    @Timeout(600)
    void reportsOrderlyShutdownsAndFailingRequests(@TempDir Path directory) throws Exception {
        try (var _ = site = new Site(directory, 1)) {
            start();
            checkRoutineWorkIsSilent();
            var faults = new ArrayList<>(
                    List.of(Fault.BALANCER_HOST_SHUT_DOWN, Fault.APP_HOST_SHUT_DOWN, Fault.FEW_REQUESTS_FAIL));
            Collections.shuffle(faults, random);
            for (Fault fault : faults) {
                run(List.of(fault));
            }
        }
    }

    /** {@code -Dregistry.faults=A,B+C} runs the given rounds instead of random ones. */
    @Test
    @Timeout(value = 1, unit = TimeUnit.DAYS)
    void diagnosesRandomFaultsInTime(@TempDir Path directory, @TempDir Path profile) throws Exception {
        Browser.assumeInstalled();
        isTimed = true;
        try (var _ = site = new Site(directory, 3);
                var _ = browser = new Browser(profile)) {
            start();
            String selected = System.getProperty("registry.faults", "");
            if (!selected.isEmpty()) {
                for (String round : selected.split(",")) {
                    run(Stream.of(round.split("\\+")).map(Fault::valueOf).toList());
                }
                return;
            }
            var remaining = new ArrayList<Fault>();
            for (var rounds = Soak.rounds(); rounds.test(0); ) {
                run(nextFaults(remaining));
            }
        }
    }

    /** Each step stays in effect until it has been checked, which stands for any duration. */
    private void checkRoutineWorkIsSilent() throws Exception {
        for (Application instance : site.web) {
            instance.setMaintenance(true);
            within(TIMEOUT).until(() -> summary().path("State").asString().equals("maintenance"));
            instance.kill();
            within(TIMEOUT).until(() -> get("/v1/health/state/critical").size() == 2);
            // HAProxy's report can lag for a few seconds, which the delays of a real watch cover.
            within(TIMEOUT).untilAsserted(() -> assertThat(dueNotifications()).isEmpty());
            instance.restore();
            within(TIMEOUT).until(() -> get("/v1/health/state/critical").size() == 1);
            instance.setMaintenance(false);
            start();
        }
        var added = new Application("new", site.appHost, 9003);
        added.register();
        within(TIMEOUT).until(() -> !summary().path("Problems").isEmpty());
        within(TIMEOUT)
                .untilAsserted(() -> assertThat(dueNotifications())
                        .as("a first deployment is only a risk: %s", summary())
                        .containsExactly("degraded"));
        added.deregister();
        start();
    }

    /** Returns the states that a health watch without delays reports. */
    private List<String> dueNotifications() {
        Launcher.Result watch = site.observer().cli("watch", "-type=health");
        assertThat(watch.exit()).as(watch.all()).isZero();
        return Json.tree(watch.out().getBytes(UTF_8)).findValuesAsString("To");
    }

    /** Draws the faults of a round. Every fault is drawn once before any is repeated. */
    private List<Fault> nextFaults(List<Fault> remaining) {
        if (remaining.isEmpty()) {
            remaining.addAll(List.of(Fault.values()));
            remaining.removeIf(fault -> fault.needsNetwork() && !site.cluster.hasNetwork());
            Collections.shuffle(remaining, random);
        }
        Fault fault = remaining.removeLast();
        Fault second = Fault.OF_APPLICATIONS.get(random.nextInt(Fault.OF_APPLICATIONS.size()));
        return fault.canBeCombined() && random.nextBoolean() ? List.of(fault, second) : List.of(fault);
    }

    private void start() throws Exception {
        site.restore();
        within(TIMEOUT).untilAsserted(() -> {
            assertThat(site.clients).allMatch(Client::isSucceeding);
            // The first report of a new controller can lack the services.
            for (Client client : site.clients) {
                assertThat(stateOf(client.service).path("Backends")).isNotEmpty();
            }
            assertThat(summary().path("State").asString()).as("%s", summary()).isEqualTo("healthy");
        });
    }

    private void run(List<Fault> faults) throws Exception {
        try {
            String lastChangeId = get("/v1/health/history?states&elections&limit=1")
                    .at("/0/ID")
                    .asString();
            Instant start = Instant.now();
            List<Fault.Cause> causes = new ArrayList<>();
            for (Fault fault : faults) {
                causes.add(fault.inject(site, random));
            }
            var round = new Round(causes, start, Instant.now(), lastChangeId);
            List<String> failing = isTimed ? checkDiagnosisAtDeadline(round) : awaitDiagnosis(round);
            within(TIMEOUT).untilAsserted(this::assertViewsAgree);
            if (!isTimed) {
                within(TIMEOUT).until(() -> !dueNotifications().isEmpty());
                // A state is recorded only if it lasts, and this round did not wait for a deadline.
                within(TIMEOUT)
                        .untilAsserted(() -> failing.forEach(service ->
                                assertThat(statesDuring(round, service)).isNotEmpty()));
            }
            site.restore();
            Duration recovery = awaitRecovery();
            for (Client client : site.clients) {
                within(TIMEOUT).untilAsserted(() -> assertHistory(round, client.service, failing));
            }
            System.out.printf("%s: failing=%s recovery=%ds%n", faults, failing, recovery.toSeconds());
        } catch (AssertionError | RuntimeException e) {
            throw new AssertionError(
                    "seed %d, faults %s: %s%n%s".formatted(seed, faults, e.getMessage(), site.controllerLog()), e);
        }
    }

    /** Returns the services whose requests are failing at the deadline. */
    private List<String> checkDiagnosisAtDeadline(Round round) {
        within(TIMEOUT)
                .until(() -> site.clients.stream().allMatch(client -> {
                    Instant firstFailure = client.isFailing() ? client.firstFailureAfter(round.start()) : null;
                    Instant start =
                            firstFailure != null && firstFailure.isAfter(round.end()) ? firstFailure : round.end();
                    return Instant.now().isAfter(start.plus(DIAGNOSIS_DEADLINE));
                }));
        List<String> failing = failingServices();
        JsonNode summary = summary();
        failing.forEach(service -> assertExplains(summary, round, service));
        return failing;
    }

    private List<String> awaitDiagnosis(Round round) {
        var failing = new ArrayList<String>();
        within(TIMEOUT).untilAsserted(() -> {
            failing.clear();
            failing.addAll(failingServices());
            assertThat(failing).as("services with failing requests").contains("db");
            JsonNode summary = summary();
            failing.forEach(service -> assertExplains(summary, round, service));
        });
        return failing;
    }

    private List<String> failingServices() {
        return site.clients.stream()
                .filter(Client::isFailing)
                .map(client -> client.service)
                .toList();
    }

    private void assertExplains(JsonNode summary, Round round, String service) {
        assertThat(summary.path("State").asString())
                .as("state while %s fails: %s", service, summary)
                .isNotEqualTo("healthy");
        Predicate<JsonNode> isCause = round.hasLostQuorum()
                ? problem -> problem.path("Kind").asString().equals("no_leader")
                : problem -> round.causes().stream().anyMatch(cause -> cause.isNamedBy(problem))
                        && problem.path("Services")
                                .valueStream()
                                .anyMatch(each -> each.asString().equals(service));
        List<JsonNode> explanations =
                summary.path("Problems").valueStream().filter(isCause).toList();
        assertThat(explanations)
                .as("problems that explain why %s fails, given %s: %s", service, round, summary)
                .isNotEmpty();
        Duration tolerance = isTimed ? START_TIME_TOLERANCE : TIMEOUT;
        assertThat(explanations)
                .as("start time, given %s", round)
                .anySatisfy(problem -> assertThat(
                                Instant.parse(problem.path("Since").asString(Instant.EPOCH.toString())))
                        .isBetween(round.start().minus(tolerance), round.end().plus(tolerance)));
    }

    private void assertViewsAgree() {
        Node observer = site.observer();
        JsonNode summary = summary();
        List<String> titles = summary.path("Problems")
                .valueStream()
                .map(problem -> problem.path("Title").asString())
                .toList();
        Launcher.Result status = observer.cli("status");
        assertThat(status.out()).contains(summary.path("Message").asString());
        titles.forEach(title -> assertThat(status.out()).contains(title));
        assertThat(status.exit()).as(status.all()).isEqualTo(exitCode(summary));
        for (Client client : site.clients) {
            JsonNode state = stateOf(client.service);
            Launcher.Result why = observer.cli("why", client.service);
            assertThat(why.out()).contains(state.path("Title").asString());
            assertThat(why.exit())
                    .as(why.all())
                    .isEqualTo(exitCode(summary.path("Leader").asBoolean() ? state : summary));
            if (client.isFailing()) {
                assertThat(why.exit()).as(why.all()).isNotZero();
            }
        }
        if (browser != null) {
            browser.open(observer.client().agent() + "/ui/");
            browser.awaitText(".total", "Services");
            assertThat(browser.texts("h1"))
                    .singleElement()
                    .asString()
                    .contains(summary.path("Message").asString());
            assertThat(browser.texts(".problem h3")).isEqualTo(titles);
            // An open page would keep polling while the next faults are injected.
            browser.open("about:blank");
        }
    }

    private static int exitCode(JsonNode entry) {
        return switch (entry.path("State").asString()) {
            case "healthy" -> 0;
            case "down" -> 2;
            default -> 1;
        };
    }

    /** Returns how long it took until only flapping or repeated elections were reported. */
    private Duration awaitRecovery() {
        Instant start = Instant.now();
        within(isTimed ? RECOVERY_DEADLINE : TIMEOUT).untilAsserted(() -> {
            assertThat(site.clients).as("clients that succeed").allMatch(Client::isSucceeding);
            JsonNode summary = summary();
            assertThat(summary.path("Problems")).allMatch(DiagnosisIT::isAftereffect);
            assertThat(summary.at("/Totals/LoadBalancers").asInt())
                    .as("%s", summary)
                    .isOne();
        });
        Duration recovery = Duration.between(start, Instant.now());
        within(FLAPPING_DEADLINE).untilAsserted(() -> {
            assertThat(summary().path("Problems")).isEmpty();
            // Failures of this round must not count for the next one.
            assertThat(failingServices()).isEmpty();
        });
        return recovery;
    }

    private static boolean isAftereffect(JsonNode problem) {
        return problem.path("Kind").asString().equals("repeated_elections")
                || problem.path("State").asString().equals("flapping")
                || problem.at("/Causes/0/Changes").asInt() > 0;
    }

    private void assertHistory(Round round, String service, List<String> failing) {
        List<JsonNode> states = statesDuring(round, service);
        if (!states.isEmpty()) {
            assertThat(states.getFirst().path("To").asString())
                    .as("latest of %s", states)
                    .isEqualTo("healthy");
        }
        if (round.hasLostQuorum()) {
            // Nothing can be recorded without a quorum. The outage ends with an election.
            assertThat(changesDuring(round, "elections&check=_leader_election")).isNotEmpty();
        } else if (failing.contains(service)) {
            assertThat(states)
                    .as("states of %s during %s", service, round)
                    .anyMatch(change -> Set.of("down", "degraded")
                            .contains(change.path("To").asString()));
        }
    }

    private List<JsonNode> statesDuring(Round round, String service) {
        return changesDuring(round, "states&check=_service_state&service=" + service);
    }

    /** Returns the entries that the history has gained since the round started, newest first. */
    private List<JsonNode> changesDuring(Round round, String query) {
        return get("/v1/health/history?" + query)
                .valueStream()
                .filter(change -> change.path("ID").asString().compareTo(round.lastChangeId()) > 0)
                .toList();
    }

    private JsonNode stateOf(String service) {
        return get("/v1/health/summary?service=" + service)
                .path("ServiceStates")
                .valueStream()
                .filter(each -> each.path("Name").asString().equals(service))
                .findFirst()
                .orElseThrow(() -> new AssertionError("no state for " + service));
    }

    private JsonNode summary() {
        return get("/v1/health/summary");
    }

    private JsonNode get(String path) {
        try {
            var response = site.observer().client().get(path, Site.REQUEST_TIMEOUT);
            assertThat(response.isOk()).as("%s: %s", path, response.text()).isTrue();
            return Json.tree(response.body());
        } catch (IOException | InterruptedException e) {
            throw new AssertionError("failed to get " + path, e);
        }
    }

    private static ConditionFactory within(Duration timeout) {
        return await().pollInSameThread()
                .pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(500))
                .atMost(timeout);
    }
}
