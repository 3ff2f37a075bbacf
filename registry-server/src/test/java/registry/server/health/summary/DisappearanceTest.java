package registry.server.health.summary;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Gatherers;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.HealthChange;
import registry.api.HealthChange.Code;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Symptom;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.identity.FailureTimeouts;
import registry.common.task.Clock;
import registry.server.TestServer;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.HealthHistoryTable;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.health.HistoryRetention;
import registry.server.kv.KvTable;

/** Tests how the summary and the history treat services, nodes and HAProxies that disappear. */
class DisappearanceTest {
    private static final long SECOND_NANOS = 1_000_000_000;
    private static final Duration OVER_A_DAY = Duration.ofHours(25);

    @AutoClose
    private final TestServer test = new TestServer();

    private final LogProposer proposer = new LogProposer(test.consensus, (Fsm) test.consensus.applier(), Clock.SYSTEM);
    private final StateRecorder recorder = new StateRecorder(proposer);
    private final Set<String> unreachableHosts = new HashSet<>();

    /** How far the evaluation is ahead of the server's clock. */
    private Duration elapsed = Duration.ZERO;

    private Duration renewalAge = Duration.ZERO;
    private FailureTimeouts timeouts = FailureTimeouts.DEFAULT;

    @Test
    void failureOfNodeIsBackdatedByToleratedPause() {
        register("a", "db", "passing");
        setNode("a", "critical");
        Instant byDefault = summary().problems().getFirst().since();

        timeouts = new FailureTimeouts(Duration.ofSeconds(35));

        assertThat(summary().problems().getFirst().since()).isEqualTo(byDefault.minusSeconds(30));
    }

    @Test
    void departureOfNodeDoesNotStartWithEarlierFailureOfItsService() {
        register("a", "db", "passing");
        register("a", "db", "critical");
        record();
        Instant failure = summary().problems().getFirst().since();
        await().until(() -> Instant.now().isAfter(failure.plusMillis(1)));

        removeNode("a");

        assertThat(problems()).containsExactly("node_left down [db]");
        assertThat(summary().problems().getFirst().since()).isAfter(failure);
        assertThat(summary().serviceStates().getFirst().since()).isEqualTo(failure);
    }

    @ParameterizedTest
    @CsvSource({"failed, node_unreachable", "removed, node_left", "maintenance, node_maintenance"})
    void problemOfNodeIncludesFailoverOfItsService(String event, String kind) {
        register("a", "db", "passing");
        publishBackends("lb", "", true, List.of("""
                {"key": "db", "service": "db", "routed": true, "backup": "spare"}
                """));
        switch (event) {
            case "failed" -> setNode("a", "critical");
            case "removed" -> removeNode("a");
            default -> test.registerAsAgent("""
                    {"Node": "a", "Address": "x", "Checks": [{"CheckID": "_node_maintenance", "Status": "critical"}]}
                    """);
        }

        assertThat(problems()).containsExactly(kind + " degraded [db]");
        var problem = summary().problems().getFirst();
        assertThat(problem.detail()).endsWith("db is served by spare");
        assertThat(problem.symptoms()).extracting(Symptom::part).contains("backup:db");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            "excluded": ["a/db"]                                     | true
            "servers": [{"instance": "a/db"}]                        | true
            "excluded": ["a/db"], "servers": [{"instance": "ab/db"}] | false
            "excluded": []                                           | false
            """)
    void problemOfNodeIncludesFailoverOfSubsetThatRanOnlyOnIt(String selection, boolean isExplained) {
        register("a", "db", "passing");
        register("ab", "db", "passing");
        publishBackends("lb", "", true, List.of("""
                {"key": "blue", "service": "db", "routed": true, "backup": "spare", %s}
                """.formatted(selection)));

        setNode("a", "critical");

        assertThat(problems()).hasSize(isExplained ? 1 : 2).contains("node_unreachable degraded [db]");
        assertThat(summary().problems().stream().flatMap(each -> each.symptoms().stream()))
                .extracting(Symptom::part)
                .containsOnlyOnce("backup:blue");
    }

    @Test
    void warningOfNodeExplainsFailoverOfBackendThatExcludesItsInstance() {
        register("a", "db", "passing");
        publishBackends("lb", "", true, List.of("""
                {"key": "db", "service": "db", "routed": true, "backup": "spare", "excluded": ["a/db"]}
                """));

        test.registerAsAgent("""
                {"Node": "a", "Address": "x", "Checks": [{"CheckID": "disk", "Status": "warning"}]}
                """);

        assertThat(problems()).singleElement().asString().startsWith("node_check ");
    }

    @ParameterizedTest
    @CsvSource({
        "own, passing, true",
        "own, warning, false",
        "own, critical, false",
        "_service_maintenance:db1, critical, false"
    })
    void warningOfNodeExplainsFailoverOnlyIfExcludedInstancePassesItsOwnChecks(
            String checkId, String status, boolean isExplained) {
        register("a", "db", "passing");
        register("b", "db", "passing");
        publishBackends("lb", "", true, List.of("""
                {"key": "blue", "service": "db", "routed": true, "backup": "spare", "excluded": ["a/db1"]}
                """));

        test.registerAsAgent("""
                {"Node": "a", "Address": "x", "Service": {"ID": "db1", "Service": "db"},
                 "Checks": [{"CheckID": "disk", "Status": "warning"},
                            {"CheckID": "%s", "ServiceID": "db1", "Status": "%s"}]}
                """.formatted(checkId, status));

        assertThat(problems().contains("haproxy_failed_over degraded [db]")).isEqualTo(!isExplained);
    }

    @Test
    void warningOfNodeDoesNotExplainFailover() {
        register("a", "db", "passing");
        publishBackends("lb", "", true, List.of("""
                {"key": "db", "service": "db", "routed": true, "backup": "spare"}
                """));

        test.registerAsAgent("""
                {"Node": "a", "Address": "x", "Checks": [{"CheckID": "disk", "Status": "warning"}]}
                """);

        assertThat(problems()).contains("haproxy_failed_over degraded [db]");
    }

    @Test
    void serviceThatLeavesWithItsNodeIsDownUntilItReturns() {
        register("a", "db", "passing");
        register("a", "web", "passing");
        register("b", "web", "passing");
        removeNode("a");

        assertThat(problems()).containsExactly("node_left down [db]");
        record();
        register("b", "db", "passing");
        assertThat(problems()).isEmpty();
        record();
        assertThat(history("db")).containsExactly("healthy>down", "down>healthy");
        assertThat(history("web")).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"passing, true", "warning, true", "unknown, true", "critical, false"})
    void failureIsAnOutageUnlessServiceWasAlwaysCritical(String firstStatus, boolean isOutage) {
        register("a", "db", firstStatus);
        register("a", "db", "critical");

        assertThat(summary().problems().getFirst().symptoms().stream().anyMatch(Symptom::outage))
                .isEqualTo(isOutage);
    }

    @ParameterizedTest
    @CsvSource({"db, checks_failing down [db]", "'', node_check down [db]"})
    void silentCheckIsAProblemOnlyAfterFiveMinutes(String serviceId, String problem) {
        register("a", "db", "passing");
        addCheckWithoutResult("a", serviceId, HealthCheck.SILENT_OUTPUT);

        elapsed = Duration.ofMinutes(4);
        record();
        assertThat(problems()).isEmpty();
        assertThat(history("db")).isEmpty();

        elapsed = Duration.ofMinutes(6);
        assertThat(problems()).containsExactly(problem);
    }

    @Test
    void silenceAfterFailureOfNodeIsNoRecovery() {
        register("a", "db", "passing");
        setNode("a", "critical");
        addCheckWithoutResult("a", "db", HealthCheck.SILENT_OUTPUT);
        test.registerAsAgent("""
                {"Node": "a", "Address": "x",
                 "Checks": [{"CheckID": "serfHealth", "Name": "serf", "Status": "passing", "Since": "%s"}]}
                """.formatted(now().plusSeconds(1)));

        assertThat(problems()).containsExactly("checks_failing down [db]");
    }

    @Test
    void newInstanceEntersHistoryAsDegradedOnlyAfterItsCheckHasFailed() {
        register("a", "db", "passing");
        register("b", "db", "passing");
        addCheckWithoutResult("b", "db", "");
        record();
        assertThat(history("db")).isEmpty();

        addCheckWithoutResult("b", "db", "connection refused");
        record();
        assertThat(history("db")).containsExactly("healthy>degraded");
    }

    @Test
    void serviceHasItsOwnProblemIfOnlyItsNodeReturns() {
        register("a", "db", "passing");
        removeNode("a");
        setNode("a", "passing");

        assertThat(problems()).containsExactly("no_instances down [db]");
    }

    @Test
    void deregistrationIsAProblemOnlyIfHaproxyRoutesToTheService() {
        register("a", "job", "critical");
        register("a", "web", "passing");
        publish("lb", "", true);
        record();
        deregister("a", "job");
        deregister("a", "web");
        record();

        assertThat(problems()).containsExactly("no_instances down [web]");
        assertThat(history("job")).containsExactly("healthy>down", "down>");
    }

    @Test
    void absentServiceThatNeverPassedIsNoOutage() {
        publish("lb", "", true);
        record();

        Problem problem = summary().problems().getFirst();
        assertThat(problem.nodes()).containsExactly("lb");
        assertThat(problem.symptoms()).noneMatch(Symptom::outage);
        assertThat(test.text("GET /v1/health/history", "", "states=")).contains("no instance has passed yet");
    }

    @ParameterizedTest
    @CsvSource({"false, 0, true", "false, 10, false", "true, 10, true"})
    void absenceStartsWithRemovalOnlyIfThatWasRecentOrWithTheNode(boolean isWithNode, int minutes, boolean hasStart) {
        register("a", "web", "passing");
        publish("lb", "", true);
        if (isWithNode) {
            removeNode("a");
        } else {
            deregister("a", "web");
        }
        elapsed = Duration.ofMinutes(minutes);

        assertThat(summary().serviceStates().getFirst().since() != null).isEqualTo(hasStart);
    }

    @Test
    void serviceThatLeavesWithItsNodeIsAnOutageOfItsPublishedBackend() {
        register("a", "web", "passing");
        publishBackends("lb", "", true, List.of("{\"key\": \"www\", \"service\": \"web\", \"published\": true}"));
        removeNode("a");
        elapsed = Duration.ofMinutes(10);

        assertThat(summary().problems().getFirst().symptoms())
                .anyMatch(symptom -> symptom.outage() && symptom.part().equals("www"));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            true  | "published": false                            | true
            false | "published": false                            | false
            true  | "published": true                             | false
            true  | "published": true, "failureImpact": "outage"  | true
            """)
    void absenceIsAProblemOnlyIfRunningHaproxyExpectsInstances(boolean isRunning, String fields, boolean isProblem) {
        String backend = "{\"key\": \"web\", \"service\": \"web\", %s}".formatted(fields);
        publishBackends("lb", isRunning ? "" : "\"stopped\": true,", isRunning, List.of(backend));

        assertThat(problems().contains("no_instances down [web]")).isEqualTo(isProblem);
    }

    @ParameterizedTest
    @CsvSource({"node:a, dismiss", "service:web, dismiss", "node:a, expire", "service:web, expire"})
    void endedProblemStaysEndedUntilServiceDisappearsAgain(String id, String ending) {
        Runnable appearAndDisappear = () -> {
            register("a", "web", "passing");
            if (id.equals("node:a")) {
                removeNode("a");
            } else {
                publish("lb", "", true);
                deregister("a", "web");
            }
        };
        appearAndDisappear.run();
        record();
        elapsed = Duration.ofHours(23);
        assertThat(summary().problems()).map(Problem::id).containsExactly(id);

        elapsed = ending.equals("expire") ? OVER_A_DAY : Duration.ZERO;
        if (ending.equals("dismiss")) {
            dismiss(id);
        }
        assertThat(problems()).isEmpty();
        record();
        record();
        assertThat(problems()).isEmpty();
        assertThat(history("web")).containsExactly("healthy>down", "down>");

        elapsed = Duration.ZERO;
        appearAndDisappear.run();
        assertThat(summary().problems()).map(Problem::id).containsExactly(id);
    }

    @Test
    void dismissesSecondDisappearanceBeforeItIsRecorded() {
        for (int i = 0; i < 2; i++) {
            register("a", "db", "passing");
            removeNode("a");

            dismiss("node:a");

            assertThat(problems()).isEmpty();
        }
    }

    @Test
    void evaluationInProgressDoesNotUndoDismissal() {
        register("a", "db", "passing");
        removeNode("a");
        elapsed = Duration.ofSeconds(-2);
        HealthEvaluator before = evaluator();
        recorder.record(before, now(), 0);
        elapsed = Duration.ofSeconds(-1);
        dismiss("node:a");

        recorder.record(before, now(), SECOND_NANOS);

        assertThat(problems()).isEmpty();
    }

    @Test
    void recordsCorrectTimesAfterLeaderClockWasAhead() {
        register("a", "web", "critical");
        record();
        register("a", "web", "passing");
        elapsed = Duration.ofDays(365);
        record();
        elapsed = Duration.ZERO;
        register("a", "web", "critical");
        record();

        assertThat(history("web")).containsExactly("healthy>down", "down>healthy", "healthy>down");
        assertThat(evaluator().history().state("web").time()).isBeforeOrEqualTo(now());
    }

    @Test
    void disappearanceFromClockThatWasAheadIsReportedOnlyIfItsTimeIsPlausible() {
        register("a", "db", "passing");
        removeNode("a");
        record();

        elapsed = Duration.ofMinutes(-1);
        assertThat(problems()).containsExactly("node_left down [db]");
        elapsed = Duration.ofDays(-365);
        assertThat(problems()).isEmpty();
    }

    @Test
    void reportsStoppedRegistryHaproxyWhoseClockIsAhead() {
        register("a", "web", "passing");
        elapsed = Duration.ofHours(1);
        publish("lb", "\"stopped\":true,\"serving\":true,", false);
        elapsed = Duration.ZERO;

        assertThat(problems()).containsExactly("haproxy_not_reporting degraded [web]");
    }

    @Test
    @Tag("verify")
    void recordsManyChangesInSeveralEvaluations() {
        for (int i = 0; i < 201; i++) {
            register("a", "web" + i, "critical");
        }
        record();
        assertThat(evaluator().history().states()).hasSize(200);

        recorder.record(evaluator(), now(), 2 * SECOND_NANOS);
        assertThat(evaluator().history().states()).hasSize(201);
    }

    @ParameterizedTest
    @CsvSource({"service:web, null", "haproxy:lb:requests, '\"dc2\"'"})
    void failedRequestsCannotBeDismissedAndCountOnlyWhileTheReportIsCurrent(String id, String datacenter) {
        register("a", "web", "passing");
        publishFailures(datacenter);
        assertThat(summary().state()).isEqualTo(HealthSummary.State.DOWN);
        assertThatThrownBy(() -> dismiss(id)).hasMessageContaining("cannot be dismissed");

        renewalAge = Duration.ofSeconds(14);
        elapsed = Duration.ofSeconds(11);
        assertThat(summary().problems()).map(Problem::id).containsExactly("haproxy:lb");
        assertThat(summary().problems().getFirst().symptoms()).noneMatch(Symptom::outage);
    }

    private void publishFailures(String datacenter) {
        setNode("lb", "passing");
        String session = test.createSession(new Session("", "", "lb", 0, "release", "", List.of(), null, 0, 0));
        String report = """
                {"node":"lb","inSync":true,"services":[{"key":"web","service":"web","datacenter":%s,"up":1,
                 "failedPercent":100,"failureImpact":"outage"}]}
                """.formatted(datacenter);
        test.kv(new KvWrite(KvWrite.Verb.LOCK, "registry-haproxy/lb/x", report.getBytes(UTF_8), 0, 0, session));
    }

    @Test
    void rejectsDismissalOfUnknownOrLiveProblem() {
        register("a", "web", "critical");

        assertThatThrownBy(() -> dismiss("service:web")).hasMessageContaining("cannot be dismissed");
        assertThatThrownBy(() -> dismiss("service:db")).hasMessageContaining("No current problem");
    }

    /** Each row gives the fate of registry-haproxy and of its node, and the expected problem. */
    @ParameterizedTest
    @CsvSource({
        "stopped-with-haproxy, alive, haproxy_stopped down",
        "stopped, alive, haproxy_not_reporting degraded",
        "killed, alive, haproxy_not_reporting degraded",
        "not-renewing, alive, haproxy_not_reporting degraded",
        "killed-after-haproxy, alive, haproxy_stopped down",
        "stopped, left, node_left down",
        "killed, left, node_left degraded",
        "stopped, agent-failed, node_unreachable down",
        "killed, agent-failed, node_unreachable degraded",
        "killed, host-failed, node_unreachable down",
        "killed, force-left, node_left down",
    })
    void reportsLossOfLastHaproxy(String controller, String node, String expected) {
        register("a", "web", "passing");
        String fields = switch (controller) {
            case "stopped-with-haproxy" -> "\"stopped\":true,";
            case "stopped" -> "\"stopped\":true,\"serving\":true,";
            case "killed-after-haproxy" -> "\"problem\":\"no response\",";
            default -> "";
        };
        publish("lb", fields, controller.equals("not-renewing"));
        renewalAge = Duration.ofSeconds(14);
        if (!node.equals("alive") && !node.equals("left")) {
            setNode("lb", "critical");
        }
        if (node.equals("host-failed")) {
            unreachableHosts.add("lb");
        } else if (node.endsWith("left")) {
            removeNode("lb");
        }
        elapsed = Duration.ofSeconds(11);

        assertThat(problems()).containsExactly(expected + " [web]");
        record();
        assertThat(history("web")).containsExactly("healthy>" + expected.split(" ")[1]);
    }

    @Test
    void lossOfHaproxyStartsWithItsEarliestSign() {
        Instant problemSince = now().minusSeconds(600);
        publish("lb1", "\"problem\":\"no response\",\"problemSince\":\"%s\",".formatted(problemSince), false);
        publish("lb2", "", false);
        publish("lb3", "", false);
        setNode("lb3", "critical");

        Observations observed = observations();
        var balancers = new LoadBalancers(test.state(), new HistoryIndex(test.state(), _ -> false), observed);

        Instant failedAt = observed.unreachableSince(CatalogTable.check(test.state(), "lb3", HealthCheck.SERF_HEALTH));
        assertThat(failedAt).isNotNull();
        assertThat(balancers.all()).map(LoadBalancer::since).containsExactly(problemSince, null, failedAt);
    }

    @Test
    void ignoresAndKeepsReportsThatWereCopiedFromAnotherCluster() {
        test.put("registry-haproxy/lb/x", """
                {"node":"lb","serving":true,"reportedAt":"%s","services":[{"service":"web","up":1}]}
                """.formatted(now()));
        test.put("registry-haproxy/lb/huge", "{\"services\":[" + "{},".repeat(170_000) + "{}]}");

        record();

        assertThat(problems()).isEmpty();
        assertThat(history("web")).isEmpty();
        assertThat(KvTable.list(test.state(), "registry-haproxy/")).hasSize(2);
    }

    @Test
    void dismissesOnlyTheProblemWithTheGivenName() {
        for (String node : List.of("i", "ı")) {
            register(node, "db-" + (int) node.charAt(0), "passing");
            removeNode(node);
        }

        dismiss("node:ı");

        assertThat(summary().problems()).map(Problem::id).containsExactly("node:i");
        dismiss("node:I");
        assertThat(problems()).isEmpty();
    }

    @Test
    void restartOfRegistryHaproxyIsNotAProblem() {
        register("a", "web", "passing");
        publish("lb", "\"stopped\":true,\"serving\":true,", false);

        assertThat(problems()).isEmpty();
    }

    @Test
    void stoppingOneOfTwoHaproxiesIsNotAProblem() {
        register("a", "web", "passing");
        publish("lb1", "\"stopped\":true,", false);
        publish("lb2", "", true);

        assertThat(problems()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"true, web db, 0", "true, web, 1", "false, web db, 1"})
    void forgetsStoppedHaproxyOnlyIfItWasRetiredAndReplaced(boolean isOrderly, String takenOver, int problems) {
        register("a", "web", "passing");
        register("a", "db", "passing");
        String fields = isOrderly ? "\"stopped\":true," : "\"problem\":\"no response\",";
        publish("lb1", fields, false, List.of("web", "db"));
        publish("lb2", "", true, List.of(takenOver.split(" ")));
        record();

        // The remaining HAProxy later drops a service.
        publish("lb2", "", false, List.of("web"));

        assertThat(problems()).hasSize(problems);
        assertThat(KvTable.list(test.state(), "registry-haproxy/lb1/")).hasSize(problems);
    }

    @Test
    void backendThatHaproxyHasNotLoadedDoesNotReplaceRetiredOne() {
        register("a", "web", "passing");
        publish("lb1", "\"stopped\":true,", false);
        publishBackends("lb2", "", true, List.of("{\"service\":\"web\",\"awaitsReload\":true}"));

        record();

        assertThat(problems()).isNotEmpty();
        assertThat(KvTable.list(test.state(), "registry-haproxy/lb1/")).hasSize(1);
    }

    @ParameterizedTest
    @CsvSource({"dismiss", "expire"})
    void deletesReportOfStoppedHaproxyWhenProblemEnds(String ending) {
        register("a", "web", "passing");
        publish("lb", "\"stopped\":true,", false);
        record();
        if (ending.equals("dismiss")) {
            dismiss("haproxy:lb");
        } else {
            elapsed = OVER_A_DAY;
        }
        record();

        assertThat(problems()).isEmpty();
        assertThat(KvTable.list(test.state(), "registry-haproxy/")).isEmpty();
        assertThat(history("web")).containsExactly("healthy>down", "down>healthy");
    }

    @Test
    void writesNothingWhileNoStateChanges() {
        register("a", "web", "passing");
        publish("lb", "", true);
        long index = test.state().index();
        record();
        assertThat(test.state().index()).isEqualTo(index);

        register("a", "web", "critical");
        record();
        index = test.state().index();
        record();
        assertThat(test.state().index()).isEqualTo(index);
    }

    @Test
    void reportsFiveElectionsUntilTheyAreFiveMinutesOld() {
        for (int term = 1; term <= 5; term++) {
            assertThat(problems()).isEmpty();
            proposer.propose(new CatalogOp.RecordElection("s1", term));
        }
        assertThat(problems()).containsExactly("repeated_elections degraded []");
        elapsed = Duration.ofMinutes(5);
        assertThat(problems()).isEmpty();
    }

    @Test
    @Tag("verify")
    void unrelatedHistoryChangesNoProblem() {
        List<String> services = IntStream.range(0, 120).mapToObj(n -> "s" + n).toList();
        publish("lb1", "", true, services.subList(0, services.size() / 2));
        var random = new Random(1);
        for (int step = 0; step < 5; step++) {
            HealthEvaluator evaluation = evaluator();
            List<Problem> problems =
                    evaluation.evaluate(List.of(), RejectedRegistrations.NONE).problems();
            for (String name : services) {
                switch (random.nextInt(6)) {
                    case 0 -> register(name, name, "passing");
                    case 1 -> register(name, name, "critical");
                    case 2 -> deregister(name, name);
                    case 3 -> removeNode(name);
                    default ->
                        problems.stream()
                                .filter(each ->
                                        each.dismissible() && each.name().equals(name))
                                .forEach(each -> recorder.dismiss(each.id(), evaluation, problems, now()));
                }
            }
            record();
        }
        // Lose a load balancer together with its node.
        register("a", "shop", "passing");
        publish("lb2", "\"stopped\":true,\"serving\":true,", false, List.of("shop"));
        removeNode("lb2");

        // The second round shows that problems expire on time, and stay expired.
        for (Duration age : List.of(Duration.ofHours(1), OVER_A_DAY)) {
            elapsed = age;
            record();
            List<String> before = diagnosis();

            addStates("job-" + age + "-", HistoryRetention.MAX_RECENT, null);

            assertThat(diagnosis()).isEqualTo(before);
            assertThat(before.toString().contains("no_instances")).isEqualTo(!age.equals(OVER_A_DAY));
        }
    }

    /** Returns the fields of each problem that decide its message and its notifications. */
    private List<String> diagnosis() {
        return summary().problems().stream()
                .map(each -> List.of(
                                each.id(),
                                each.kind().jsonValue(),
                                each.state(),
                                each.services(),
                                each.symptoms().stream().anyMatch(Symptom::outage))
                        .toString())
                .sorted()
                .toList();
    }

    @Test
    @Tag("verify")
    void retainsLimitedNumberOfEntriesThatAreStillNeeded() {
        int limit = HistoryRetention.MAX_RETAINED;
        addStates("oldest", 1, Code.DISMISSED);
        addStates("old", 1, Code.DISMISSED);
        addStates("returned", 10, Code.DISMISSED);
        addStates("dismissed", limit - 11, Code.DISMISSED);
        addStates("newest", 10, Code.DISMISSED);
        addStates("job", HistoryRetention.MAX_RECENT - 20, null);
        addStates("returned", 10, null);
        addStates("last", 10, null);

        var entries = test.state().table(HealthHistoryTable.CHANGES).rows().values();
        assertThat(entries.size()).isEqualTo(HistoryRetention.MAX_RECENT + limit);
        assertThat(entries.stream().limit(2).map(HealthChange::serviceName)).containsExactly("old0", "dismissed0");
    }

    /** Records that the services {@code PREFIX0}, {@code PREFIX1} and so on are gone. */
    private void addStates(String prefix, int count, Code code) {
        IntStream.range(0, count)
                .mapToObj(n -> new CatalogOp.StateChange(prefix + n, "", now(), "" + code, code))
                .gather(Gatherers.windowFixed(1_000))
                .forEach(batch -> proposer.propose(new CatalogOp.RecordServiceStates(batch)));
    }

    private Instant now() {
        return Instant.now().plus(elapsed);
    }

    private Observations observations() {
        var servers = new Servers(true, 1, new TreeMap<>(), new TreeSet<>());
        return new Observations(
                now(),
                servers,
                unreachableHosts,
                _ -> now().minus(renewalAge),
                _ -> true,
                timeouts,
                new FlapWindow().entries(now(), 0));
    }

    private HealthEvaluator evaluator() {
        return new HealthEvaluator(test.state(), observations(), "");
    }

    private HealthSummary summary() {
        return evaluator().evaluate(List.of(), RejectedRegistrations.NONE);
    }

    private List<String> problems() {
        return summary().problems().stream()
                .map(each -> each.kind().jsonValue() + " " + each.state().jsonValue() + " " + each.services())
                .toList();
    }

    /** Runs the two evaluations that a change needs to be recorded. */
    private void record() {
        recorder.record(evaluator(), now(), 0);
        recorder.record(evaluator(), now(), SECOND_NANOS);
    }

    private void dismiss(String id) {
        recorder.dismiss(id, evaluator(), summary().problems(), now());
    }

    private List<String> history(String service) {
        return Json.tree(test.get("GET /v1/health/history", "", "states=", "check=_service_state", "service=" + service)
                        .body())
                .valueStream()
                .map(change ->
                        change.path("From").asString() + ">" + change.path("To").asString())
                .toList()
                .reversed();
    }

    private void register(String node, String service, String status) {
        setNode(node, "passing");
        test.registerAsAgent("""
                {"Node": "%1$s", "Address": "x", "Service": {"Service": "%2$s"},
                 "Checks": [{"CheckID": "%2$s", "Name": "check", "ServiceID": "%2$s", "Status": "%3$s"}]}
                """.formatted(node, service, status));
    }

    private void addCheckWithoutResult(String node, String serviceId, String output) {
        test.registerAsAgent("""
                {"Node": "%s", "Address": "x",
                 "Checks": [{"Name": "new", "Type": "http", "ServiceID": "%s", "Status": "critical", "Output": "%s"}]}
                """.formatted(node, serviceId, output));
    }

    private void setNode(String node, String status) {
        test.registerAsAgent("""
                {"Node": "%s", "Address": "x", "Checks": [{"CheckID": "serfHealth", "Name": "serf", "Status": "%s"}]}
                """.formatted(node, status));
    }

    private void deregister(String node, String service) {
        test.deregister("{\"Node\": \"%s\", \"ServiceID\": \"%s\"}".formatted(node, service));
    }

    private void removeNode(String node) {
        test.deregister("{\"Node\": \"%s\"}".formatted(node));
    }

    /** Publishes the report of an HAProxy that routes to {@code web}. */
    private void publish(String node, String fields, boolean isLocked) {
        publish(node, fields, isLocked, List.of("web"));
    }

    private void publish(String node, String fields, boolean isLocked, List<String> services) {
        List<String> backends = services.stream()
                .map("{\"service\":\"%s\",\"up\":1}"::formatted)
                .toList();
        publishBackends(node, fields, isLocked, backends);
    }

    private void publishBackends(String node, String fields, boolean isLocked, List<String> backends) {
        setNode(node, "passing");
        String key = "registry-haproxy/" + node + "/x";
        String report = """
                {"node":"%s",%s"inSync":true,"reportedAt":"%s","services":%s}
                """.formatted(node, fields, now(), backends);
        test.put(key, report);
        String session = test.createSession(new Session("", "", node, 0, "release", "", List.of(), null, 0, 0));
        test.kv(new KvWrite(KvWrite.Verb.LOCK, key, report.getBytes(UTF_8), 0, 0, session));
        if (!isLocked) {
            test.kv(new KvWrite(KvWrite.Verb.UNLOCK, key, report.getBytes(UTF_8), 0, 0, session));
        }
    }
}
