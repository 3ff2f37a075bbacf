package registry.server.health.summary;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.ErrorTexts;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.KvWrite;
import registry.api.ServiceEntry;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;
import registry.server.TestServer;
import registry.server.TestServer.FakeMembers;
import registry.server.feature.HeapAdmission.Pressure;
import registry.server.feature.HeapAdmission.Usage;
import registry.server.health.HealthEndpoint;
import registry.server.health.summary.Servers.Absence;
import registry.server.health.summary.Servers.Absent;
import registry.server.state.State;

/** Tests the states and messages of the health summary. */
class HealthEvaluatorTest {
    @AutoClose
    private final TestServer test = new TestServer();

    private String session = "";

    /**
     * Each row lists instances as {@code SERVICE@NODE=STATE} and nodes as {@code NODE=STATE}, followed by the expected
     * state and headline.
     */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    | healthy | No services are registered
                    web@a=passing web@b=passing | healthy | Cluster is healthy
                    web@a=critical web@b=critical | down | web is down
                    web@a=critical web@b=passing web@c=passing | degraded | web is degraded
                    web@a=warning | degraded | web is degraded
                    web@a=critical web@b=maintenance | down | web is down
                    web@a=maintenance web@b=maintenance | down | web is down
                    web@a=maintenance web@b=passing | maintenance | web is partly in maintenance
                    web@a=flapping web@b=critical | flapping | web is flapping
                    web@a=flapping web@b=passing | flapping | web is flapping
                    web@a=flapping-down web@b=passing | flapping | web is flapping
                    web@a=flapping-down web@b=critical | down | web is down
                    web@a=passing a=flapping | flapping | Node a is intermittently unreachable
                    web@a=critical db@a=critical api@b=critical api@c=passing | down | db and web are down
                    a1@n=critical a2@n=critical a3@n=critical a4@n=critical a5@n=critical a6@n=critical | down | a1, a2, a3, a4 and 2 more are down
                    web@a=passing web@b=passing db@a=passing a=critical | down | db is down
                    web@a=passing web@b=passing a=critical | degraded | Node a is unreachable
                    web@a=passing a=maintenance | down | web is down
                    web@b=passing a=critical | degraded | Node a is unreachable
                    consul@a=critical web@b=passing | healthy | Cluster is healthy
                    """)
    void derivesStateAndHeadlineFromChecks(String given, String state, String text) {
        register(given == null ? "" : given);
        HealthSummary summary = summary();
        assertThat(summary.state().jsonValue()).isEqualTo(state);
        assertThat(summary.message()).isEqualTo(text);
    }

    @ParameterizedTest
    @CsvSource({"critical, down", "passing, degraded"})
    void keepsStartAndCauseOfOutageWhenNodeOfCriticalInstanceFails(String otherInstance, String state) {
        registerCheck("b", "web", otherInstance, "2026-01-02T10:00:00Z");
        registerCheck("a", "web", "critical", "2026-01-02T11:00:00Z");
        registerCheck("a", "", "critical", "2026-01-02T12:00:00Z");

        ServiceState web = webState();

        assertThat(web.state().jsonValue()).isEqualTo(state);
        assertThat(web.since()).isEqualTo("2026-01-02T11:00:00Z");
        assertThat(web.causes().getFirst().checkId()).isEqualTo("check:web");
        assertThat(summary().problems())
                .flatMap(Problem::advice)
                .map(HealthSummary.Advice::command)
                .containsOnlyOnce("registry force-leave a");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "force-leave a",
                "force-leave b",
                "force-leave replaced",
                "before force-leave",
                "maint -disable",
                "delete data",
                "Delete the keys",
                "dismissible=true"
            })
    void advisesStepThatNeedsLeaderOnlyWithLeader(String step) {
        register("web@a=passing");
        publish("{\"services\":[" + "{},".repeat(170_000) + "{}]}");
        register("a=critical b=flapping c=maintenance db@d=maintenance");
        register("mail@gone=passing gone=passing");
        test.deregister("{\"Node\": \"gone\"}");
        var members = new FakeMembers();
        String rejection = ErrorTexts.NAME_RESERVED + ". Run: registry force-leave replaced";
        members.put(
                "replaced",
                "10.0.0.1",
                0,
                MembershipView.State.ALIVE,
                "",
                Map.of(MembershipView.REJECTED_SERVICE_PREFIX, rejection));
        var others = new ArrayList<>(RejectedRegistrations.of(members.all(), test.state(), Authorizer.ALLOW_ALL)
                .problems());
        var pressure = new Pressure(List.of(new Usage("s1", 100, 70)), true);
        HeapProblem.of(pressure, Authorizer.ALLOW_ALL).ifPresent(others::add);

        List<Problem> withLeader = problems(/* hasLeader= */ true, others);
        List<Problem> withoutLeader = problems(/* hasLeader= */ false, others);

        assertThat(withLeader.toString()).contains(step);
        assertThat(withoutLeader.toString())
                .doesNotContain(step, "command=registry ")
                .contains("Check the agent's log on a", "add memory", "Start gone again");
        assertThat(withoutLeader)
                .map(Problem::id)
                .containsAll(withLeader.stream().map(Problem::id).toList());
    }

    /** The instance is on node a. Agents report its ID in lowercase, and only the first 200 characters. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    web-1 | a | web-1 | true
                    Web-1 | a | web-1 | true
                    LONG-1 | a | LONG | true
                    web-1 | b | web-1 | false
                    web-10 | a | web-1 | false
                    web-1 | a | x y z | false
                    web-1 | a | w x y z | true
                    """)
    void instanceMayBeOutdatedIfItsAgentReportsItOrCannotReportMore(
            String id, String node, String rejectedIds, boolean expected) {
        String longId = "l".repeat(200);
        test.registerAsAgent("""
                {"Node": "a", "Address": "x", "Service": {"ID": "%s", "Service": "web"}}
                """.formatted(id.replace("LONG", longId)));
        Map<String, String> metadata = new TreeMap<>();
        for (String each : rejectedIds.replace("LONG", longId).split(" ", -1)) {
            metadata.put(MembershipView.REJECTED_SERVICE_PREFIX + each, "denied");
        }
        test.members.put(node, "10.0.0.1", 0, MembershipView.State.ALIVE, "", metadata);
        byte[] entries = test.text(HealthEndpoint.SERVICE.name(), "web").getBytes(UTF_8);

        assertThat(RejectedRegistrations.mayBeOutdated(Json.read(entries, ServiceEntry[].class)[0], summary()))
                .isEqualTo(expected);
    }

    private List<Problem> problems(boolean hasLeader, List<Problem> others) {
        var servers = new Servers(hasLeader, 3, new TreeMap<>(), new TreeSet<>());
        return evaluator(test.state(), servers)
                .evaluate(others, RejectedRegistrations.NONE)
                .problems();
    }

    @Test
    void outageStartsWhenInstanceBecomesUnusableNotWhenItWarns() {
        registerCheck("a", "web", "warning", "2026-01-02T11:00:00Z");
        registerCheck("a", "", "critical", "2026-01-02T12:00:00Z");

        assertThat(webState().since()).isEqualTo("2026-01-02T11:59:55Z");
        assertThat(webState().causes().getFirst().checkId()).isEqualTo("serfHealth");
    }

    /**
     * Each row lists the status changes of an instance's check ({@code web}) and of its node's check ({@code node}).
     * The first change is at 10:00, and the others follow hourly.
     */
    @ParameterizedTest
    @CsvSource({
        "web=critical node=critical web=passing, 10:00:00",
        "node=critical web=critical node=passing, 10:00:00",
        "web=critical node=critical web=passing web=critical node=passing, 10:00:00",
        "web=critical web=passing node=critical, 11:59:55",
        "web=warning node=critical web=passing, 10:59:55",
        "web=critical web=warning, 10:00:00",
        "web=unknown web=warning, 10:00:00",
        "web=unknown node=critical web=passing, 10:59:55",
    })
    void problemStartsWithFirstOfOverlappingFailures(String changes, String start) {
        int hour = 10;
        for (String change : changes.split(" ")) {
            String[] checkAndStatus = change.split("=");
            String service = checkAndStatus[0].equals("web") ? "web" : "";
            registerCheck("a", service, checkAndStatus[1], "2026-01-02T%d:00:00Z".formatted(hour++));
        }

        assertThat(webState().since()).isEqualTo("2026-01-02T%sZ".formatted(start));
    }

    @ParameterizedTest
    @CsvSource({
        "passing, 11:00:00, 11:59:55",
        "warning, 11:00:00, 11:00:00",
        "critical, 11:00:00, 11:59:55",
        "critical, 11:59:58, 11:59:58"
    })
    void unreachableNodeHasOneStartTime(String otherStatus, String otherSince, String webSince) {
        registerCheck("a", "web", "passing", "2026-01-02T10:00:00Z");
        registerCheck("b", "web", otherStatus, "2026-01-02T%sZ".formatted(otherSince));
        registerCheck("a", "", "critical", "2026-01-02T12:00:00Z");
        Instant start = Instant.parse("2026-01-02T11:59:55Z");

        List<Problem> problems = summary().problems();

        assertThat(problems)
                .filteredOn(each -> each.name().equals("a"))
                .map(Problem::since)
                .containsExactly(start);
        assertThat(Stream.concat(
                        webState().causes().stream(), problems.stream().flatMap(each -> each.causes().stream())))
                .filteredOn(each -> each.node().equals("a"))
                .map(HealthSummary.Cause::since)
                .containsOnly(start);
        assertThat(webState().since()).isEqualTo("2026-01-02T%sZ".formatted(webSince));
    }

    @Test
    void keepsStartOfOutageWhenEarliestFailingCheckIsRemoved() {
        registerCheck("a", "web", "critical", "2020-01-02T10:00:00Z");
        registerCheck("a", "", "critical", "2020-01-02T11:00:00Z");

        test.deregister("{\"Node\": \"a\", \"CheckID\": \"check:web\"}");

        assertThat(webState().since()).isEqualTo("2020-01-02T10:00:00Z");
    }

    @Test
    void outageDoesNotIncludeFailureOfDeregisteredInstanceWithSameId() {
        registerCheck("a", "web", "critical", "2026-01-02T10:00:00Z");
        test.deregister("{\"Node\": \"a\", \"ServiceID\": \"web\"}");
        // Register the check without output, so that the history does not record it.
        test.registerAsAgent("""
                {"Node": "a", "Address": "x", "Service": {"Service": "web"}, "Checks": [
                  {"CheckID": "check:web", "Name": "check", "ServiceID": "web", "Since": "2026-01-02T11:00:00Z"}]}
                """);
        registerCheck("a", "", "critical", "2026-01-02T11:00:00Z");
        registerCheck("a", "web", "passing", "2026-01-02T12:00:00Z");

        assertThat(webState().since()).isEqualTo("2026-01-02T10:59:55Z");
    }

    @Test
    void countsInstancesAndNodes() {
        register("web@a=passing web@b=critical db@b=passing consul@c=passing");
        int nodes = Json.tree(test.get("GET /v1/catalog/nodes", "").body()).size();

        assertThat(summary().totals())
                .usingRecursiveComparison()
                .comparingOnlyFields("instances", "passingInstances", "nodes")
                .isEqualTo(new HealthSummary.Totals(3, 2, nodes, 0, 0, 0, 0));
    }

    @ParameterizedTest
    @CsvSource({"1, 0, 0", "3, 0, 1", "3, 1, 0", "4, 0, 1", "5, 0, 2", "5, 1, 1", "5, 3, 0"})
    void computesFailureTolerance(int voters, int failed, int tolerance) {
        var unavailable = new TreeMap<String, Absent>();
        for (int i = 0; i < failed; i++) {
            unavailable.put("s" + i, new Absent(Absence.UNREACHABLE, Instant.EPOCH));
        }
        var servers = new Servers(true, voters, unavailable, new TreeSet<>());

        HealthSummary summary = summaryOf(servers);

        assertThat(summary.totals())
                .isEqualTo(new HealthSummary.Totals(0, 0, 0, voters, voters - failed, tolerance, 0));
    }

    /** Registers a check for the given service, or the node's {@code serfHealth} check if {@code service} is empty. */
    private void registerCheck(String node, String service, String status, String since) {
        String checkId = service.isEmpty() ? "serfHealth" : "check:" + service;
        String instance = service.isEmpty() ? "null" : "{\"Service\": \"" + service + "\"}";
        test.registerAsAgent("""
                {"Node": "%s", "Address": "x", "Service": %s, "Checks": [
                  {"CheckID": "%s", "Name": "check", "ServiceID": "%s", "Status": "%s", "Since": "%s", "Output": "output"}]}
                """.formatted(node, instance, checkId, service, status, since));
    }

    private ServiceState webState() {
        return summary().serviceStates().stream()
                .filter(problem -> problem.name().equals("web"))
                .findFirst()
                .orElseThrow();
    }

    @BeforeEach
    void addLiveServer() {
        test.members.put("n1", "127.0.0.1", 8300, MembershipView.State.ALIVE, "id-1");
    }

    private void register(String given) {
        for (String part : given.split(" ")) {
            if (!part.isEmpty()) {
                String[] fields = part.split("[@=]");
                boolean service = fields.length == 3;
                register(service ? fields[0] : "", fields[fields.length - 2], fields[fields.length - 1]);
            }
        }
    }

    private void register(String service, String node, String state) {
        int changes = state.equals("flapping") ? 6 : state.equals("flapping-down") ? 7 : 1;
        for (int i = 0; i < changes; i++) {
            boolean passes = state.equals("passing") || (changes > 1 && i % 2 == 1);
            boolean maintained = state.equals("maintenance");
            String id = maintained
                    ? service.isEmpty() ? "_node_maintenance" : "_service_maintenance:" + service
                    : service.isEmpty() ? "serfHealth" : "check:" + service;
            test.registerAsAgent("""
                    {"Node": "%s", "Address": "x", "Service": %s, "Checks": [{"CheckID": "%s", "Name": "%s",
                     "ServiceID": "%s", "Status": "%s", "Since": "%s", "Output": "no %d", "Notes": "new disk"}]}
                    """.formatted(
                            node,
                            service.isEmpty() ? "null" : "{\"Service\":\"" + service + "\"}",
                            id,
                            id,
                            service,
                            passes ? "passing" : state.equals("warning") ? "warning" : "critical",
                            Instant.now().truncatedTo(ChronoUnit.MILLIS),
                            i));
        }
    }

    private HealthSummary summary(String... params) {
        return Json.read(
                test.text(HealthSummaryEndpoint.SUMMARY.name(), "", params).getBytes(UTF_8), HealthSummary.class);
    }

    private static HealthSummary summaryOf(Servers servers) {
        return evaluator(State.empty(), servers).evaluate(List.of(), RejectedRegistrations.NONE);
    }

    private static HealthEvaluator evaluator(State state, Servers servers) {
        Instant now = Instant.now();
        var observed = new Observations(
                now, servers, Set.of(), _ -> now, _ -> true, FailureTimeouts.DEFAULT, new FlapWindow().entries(now, 0));
        return new HealthEvaluator(state, observed, "");
    }

    private static List<String> messages(HealthSummary summary) {
        return summary.problems().stream().map(Problem::describe).toList();
    }

    private static String advice(Problem problem) {
        return problem.advice().stream()
                .map(step -> step.text() + (step.command().isEmpty() ? "" : ": " + step.command()))
                .collect(Collectors.joining(". "));
    }

    @Test
    void sortsBySeverityAndNamesServicesOfUnreachableNode() {
        register("api@a=passing api@b=passing search@a=passing shop@a=passing shop@b=critical");
        register("shop@c=passing zoo@b=maintenance zoo@c=passing a=critical");
        register("docs@b=passing docs@c=passing docs@d=passing docs@e=warning");
        assertThat(messages(summary()))
                .containsExactly(
                        "Node a is unreachable: search is down; api and shop have fewer healthy instances",
                        "shop is degraded: 1 of 3 instances passing",
                        "docs is degraded: 3 of 4 instances passing, 1 warning",
                        "zoo is partly in maintenance: 1 of 2 instances passing, 1 in maintenance");
    }

    @Test
    void doesNotCountReregistrationAsFlapping() {
        for (int i = 0; i < 6; i++) {
            test.deregister("{\"Node\": \"a\"}");
            register("a=passing web@a=passing");
        }
        assertThat(summary().message()).isEqualTo("Cluster is healthy");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
                    _node_maintenance | To end maintenance, run on a: registry maint -disable
                    _service_maintenance:x'; y | To end maintenance, run on a: registry maint -disable -service='x'\\''; y'
                    serfHealth | Check the agent's log on a. With systemd: journalctl -u registry -u consul. To remove the node permanently, stop its host, keep it stopped, and run: registry force-leave a
                    _service_maintenance: | ``
                    http | ``
                    """)
    void suggestsRemediationForFailingCheck(String check, String remediation) {
        test.registerAsAgent("""
                {"Node": "a", "Address": "x", "Checks": [{"CheckID": "%s", "Status": "critical", "Interval": "10s"}]}
                """.formatted(check));
        assertThat(advice(summary().problems().getFirst())).isEqualTo(remediation);
    }

    /**
     * Each row gives the maintenance, a further check, and whether the summary names that check instead of advising.
     */
    @ParameterizedTest
    @CsvSource({
        "web@a=maintenance, web@a=critical, true",
        "a=maintenance, web@a=critical, true",
        "web@a=maintenance, web@a=warning, false",
        "a=maintenance, web@a=warning, false",
        "web@a=maintenance, db@a=critical, false"
    })
    void namesCriticalCheckOfInstanceInMaintenance(String maintenance, String check, boolean isNamed) {
        register("web@a=passing web@b=passing db@b=passing " + maintenance);
        Problem before = summary().problems().getFirst();

        register(check);

        Problem after = summary().problems().getLast();
        assertThat(after.withCauses(before.causes()).withAdvice(before.advice()))
                .usingRecursiveComparison()
                .ignoringFields("since")
                .isEqualTo(before);
        assertThat(webState().state()).isEqualTo(HealthSummary.State.MAINTENANCE);
        assertThat(advice(after).contains("maint -disable")).isEqualTo(!isNamed);
        for (List<HealthSummary.Cause> causes :
                List.of(after.causes(), webState().causes())) {
            assertThat(causes).anyMatch(cause -> cause.output().equals("new disk"));
            assertThat(causes.stream().anyMatch(cause -> cause.checkId().equals("check:web")))
                    .isEqualTo(isNamed);
        }
    }

    @Test
    void namesCriticalCheckAmongManyInstancesInMaintenance() {
        register("web@a=maintenance web@a=critical");
        IntStream.range(0, ServiceState.MAX_CAUSES).forEach(i -> register("web@n" + i + "=maintenance"));

        assertThat(webState().causes()).anyMatch(cause -> cause.checkId().equals("check:web"));
    }

    @Test
    void listsCausesAndIncludesRequestedHealthyService() {
        register("web@a=flapping web@b=maintenance web@c=passing db@c=passing");
        Problem web = summary().problems().getFirst();
        assertThat(web.causes())
                .extracting(cause -> cause.checkId() + " " + cause.output() + " " + cause.changes())
                .containsExactlyInAnyOrder("check:web no 4 5", "_service_maintenance:web new disk 0");
        assertThat(summary("service=DB").serviceStates())
                .extracting(each -> each.title() + ": " + each.detail())
                .contains(
                        "db is healthy: 1 of 1 instance passing",
                        "web is flapping: 1 of 3 instances passing, 1 in maintenance, 1 flapping");
    }

    @Test
    void reportsProblemsFromHaproxyStatusReport() {
        register("web@a=passing");
        String row = "{\"service\":\"web\",\"up\":%d,\"stale\":false,\"differences\":[%s]}";
        assertThat(problemAfterReport("", row.formatted(1, ""))).isEqualTo("Cluster is healthy");
        assertThat(problemAfterReport("\"problem\":\"HAProxy does not answer\",", ""))
                .isEqualTo("HAProxy on lb has a problem: HAProxy does not answer");
        assertThat(summary().problems().getFirst().services()).isEmpty();
        assertThat(summary().state()).isEqualTo(HealthSummary.State.DOWN);
        problemAfterReport("\"serving\":true,\"problem\":\"can't load the configuration\",", "");
        assertThat(summary().state()).isEqualTo(HealthSummary.State.DEGRADED);
        assertThat(problemAfterReport("", row.formatted(0, "{}")))
                .isEqualTo("web is down: HAProxy on lb has no available instance");
        assertThat(summary().problems().getFirst().services()).containsExactly("web");
        assertThat(summary().state()).isEqualTo(HealthSummary.State.DOWN);
        String down = "{\"server\":\"a/web\",\"state\":\"down\",\"reason\":\"can't connect\"}";
        assertThat(problemAfterReport("", row.formatted(0, down)))
                .isEqualTo("web is down: HAProxy on lb has no available instance (a/web is down: can't connect)");
        // A second backend can select a tag that no instance has, for example for a canary.
        assertThat(problemAfterReport("", row.formatted(0, "") + "," + row.formatted(1, "")))
                .isEqualTo("Cluster is healthy");
        assertThat(problemAfterReport("", row.formatted(0, down) + "," + row.formatted(1, "")))
                .startsWith("web is down");
        assertThat(problemAfterReport("", row.replace("web", "wbe").formatted(0, "")))
                .isEqualTo("wbe is down: no instances are registered, but HAProxy on lb routes to it");
        assertThat(problemAfterReport("", row.formatted(1, "{}")))
                .isEqualTo("HAProxy on lb has backends that differ from the catalog: web");
        assertThat(summary().problems().getFirst().services()).containsExactly("web");
        String failing =
                "{\"service\":\"web\",\"up\":1,\"failedPercent\":%d,\"failureImpact\":\"%s\",\"failingServers\":[%s]}";
        assertThat(problemAfterReport("", failing.formatted(5, "risk", ""))).startsWith("web is degraded");
        assertThat(problemAfterReport("", failing.formatted(100, "outage", "\"a/web\"")))
                .startsWith("web is down");
        assertThat(messages(summary()))
                .containsExactly(
                        "web is down: all requests through HAProxy on lb are failing (affected servers: a/web)");
        String expiring = "\"expiringCertificates\":{\"/shop.pem\":\"%s-01-01T00:00:00Z\"},";
        assertThat(problemAfterReport(expiring.formatted(2026), ""))
                .isEqualTo("HAProxy on lb has an expired certificate: /shop.pem");
        assertThat(problemAfterReport(expiring.formatted(2999), ""))
                .isEqualTo("HAProxy on lb has a certificate that expires soon: /shop.pem");
        assertThat(problemAfterReport("\"inSync\":false,\"reportedAt\":\"2026-01-01T00:00:00Z\",", ""))
                .startsWith("HAProxy on lb is out of sync: ");
    }

    @ParameterizedTest
    @CsvSource({"true, missing, DEGRADED", "true, , DEGRADED", "false, missing, DOWN", "false, skipped, DOWN"})
    void backendWithoutServersIsNoOutageUntilHaproxyHasLoadedIt(
            boolean awaitsReload, String state, HealthSummary.State expected) {
        register("web@a=passing");
        problemAfterReport("\"serving\":true,\"problem\":\"cannot bind socket\",", """
                {"key":"web","service":"web","up":1,"routed":true},
                {"key":"second","service":"web","awaitsReload":%s,"differences":[%s]}
                """.formatted(
                        awaitsReload, state == null ? "" : "{\"state\":\"" + state + "\"}"));

        assertThat(summary().state()).isEqualTo(expected);
    }

    @Test
    void describesEachFailingBackendOfAService() {
        register("web@a=passing");
        problemAfterReport("", """
                {"key":"live","service":"web","up":1,"failedPercent":100,"failureImpact":"outage"},
                {"key":"test","service":"web","up":0,"differences":[{"state":"down"}]},
                {"key":"fine","service":"web","up":1}
                """);

        assertThat(webState().detail())
                .isEqualTo(
                        "HAProxy on lb has no available instance in backend test; all requests through HAProxy on lb are failing in backend live");
        assertThat(backendsWithOutage()).containsExactly("live", "test");
    }

    /** HAProxy has not noticed the failure yet, and the backend "empty" selects no instance. */
    @ParameterizedTest
    @CsvSource({"web@a=critical, used empty, used", "web@a=critical, empty, empty", "a=critical, used empty, empty used"
    })
    void outageOfWholeServiceIncludesItsBackends(String failure, String backends, String expected) {
        register("web@a=passing");
        register(failure);
        String row = "{\"key\":\"%s\",\"service\":\"web\",\"published\":true,\"instances\":%d,\"up\":%<d}";
        problemAfterReport(
                "",
                Stream.of(backends.split(" "))
                        .map(key -> row.formatted(key, key.equals("used") ? 1 : 0))
                        .collect(Collectors.joining(",")));

        assertThat(backendsWithOutage()).containsExactly(expected.split(" "));
    }

    private List<String> backendsWithOutage() {
        return summary().problems().stream()
                .flatMap(problem -> problem.symptoms().stream())
                .filter(each -> each.outage() && !each.part().isEmpty())
                .map(HealthSummary.Symptom::part)
                .toList();
    }

    /** Every combination of independent faults gives exactly the problems of its faults. */
    @Test
    void reportsIndependentProblemsOfOneHaproxySeparately() {
        register("web@a=passing db@a=passing");
        String query = "\"up\":1,\"queryFailingSince\":\"2026-01-01T00:00:00Z\"";
        String local = "{\"service\":\"%s\",\"up\":1,\"differences\":[{\"server\":\"a/%1$s\",\"state\":\"%s\"}]}";
        String remote = "{\"service\":\"%s\",\"datacenter\":\"dc2\",%s}";
        List<String> faults = List.of(
                "\"problem\":\"rejected\",",
                "\"expiringCertificates\":{\"/a.pem\":\"2999-01-01T00:00:00Z\"},",
                local.formatted("web", "down"),
                local.formatted("db", "skipped"),
                remote.formatted("w", query),
                remote.formatted("x", "\"up\":0"),
                remote.formatted("y", "\"up\":1,\"failedPercent\":5,\"failureImpact\":\"risk\""));
        List<Problem> alone = faults.stream()
                .map(fault -> problemsWith(List.of(fault)).getFirst())
                .toList();
        assertThat(alone).map(Problem::id).doesNotHaveDuplicates();
        assertThat(alone).allMatch(problem -> problem.symptoms().size() == 1);

        for (int mask = 0; mask < 1 << faults.size(); mask++) {
            int[] selected = BitSet.valueOf(new long[] {mask}).stream().toArray();
            assertThat(problemsWith(IntStream.of(selected).mapToObj(faults::get).toList()))
                    .containsExactlyInAnyOrderElementsOf(
                            IntStream.of(selected).mapToObj(alone::get).toList());
        }
    }

    private List<Problem> problemsWith(List<String> faults) {
        var byType = faults.stream().collect(Collectors.partitioningBy(each -> each.startsWith("{")));
        problemAfterReport(
                "\"serving\":true,\"inSync\":true," + String.join("", byType.get(false)),
                String.join(",", byType.get(true)));
        return summary().problems().stream().map(each -> each.withSince(null)).toList();
    }

    @ParameterizedTest
    @CsvSource({"0, true", "1, true", "0, false", "1, false"})
    void suggestsListenAddressAndFirewallOnlyIfHaproxyCannotConnect(int up, boolean unreachable) {
        register("web@a=passing web@b=passing");
        problemAfterReport("", """
                {"service":"web","up":%d,"differences":[{"server":"a/web","state":"down","unreachable":%s}]}
                """.formatted(up, unreachable));

        assertThat(summary().problems()).hasSize(1);
        assertThat(advice(summary().problems().getFirst()).contains("firewall")).isEqualTo(unreachable);
    }

    @Test
    void reportsUnknownValuesOfNewerControllerAsDegraded() {
        register("web@a=passing");
        String row = "{\"service\":\"web\",\"up\":1,%s}";

        assertThat(problemAfterReport("", row.formatted("\"differences\":[{\"state\":\"new\"}]")))
                .contains("differ from the catalog");
        assertThat(problemAfterReport("", row.formatted("\"failedPercent\":5,\"failureImpact\":\"new\"")))
                .startsWith("web is degraded");
    }

    @Test
    void reportsDegradedWhenHaproxyFailsOverToAnotherDatacenter() {
        register("web@a=critical");
        String row = """
                {"service":"web","datacenter":%s,"backup":%s,"up":0,"stale":%s,"failedPercent":%s}\
                """;
        assertThat(problemAfterReport("", row.formatted(null, "\"dc2\"", true, 0)))
                .startsWith("web is degraded");
        assertThat(messages(summary()))
                .containsExactly("web is degraded: 0 of 1 instance passing; HAProxy has failed over to dc2");
        assertThat(problemAfterReport("", row.formatted(null, "\"dc2\"", true, "100,\"failureImpact\":\"outage\"")))
                .startsWith("web is down");
        assertThat(problemAfterReport("", row.formatted(null, null, true, 0))).startsWith("web is down");
        register("web@a=passing");
        assertThat(problemAfterReport("", row.formatted("\"dc2\"", null, false, 0)))
                .isEqualTo("HAProxy on lb has backends without an available instance: web in dc2");
        assertThat(summary().state()).isEqualTo(HealthSummary.State.DEGRADED);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            web@a=passing     | "routed":true                    | true
            web@a=passing     | "succeeding":true                | true
            web@a=passing     | "routed":true,"datacenter":"dc2" | true
            web@a=maintenance | "routed":true                    | true
            web@a=critical    | "routed":true                    | false
            web@a=passing     | "routed":false                   | false
            """)
    void reportsTrafficOnBackupAsOneRisk(String instances, String fields, boolean isOwnProblem) {
        register(instances);
        problemAfterReport("", "{\"key\":\"near\",\"service\":\"web\",\"backup\":\"far\",%s}".formatted(fields));

        List<Problem> problems = summary().problems();
        assertThat(problems)
                .filteredOn(each -> each.kind() == HealthSummary.Kind.HAPROXY_FAILED_OVER)
                .hasSize(isOwnProblem ? 1 : 0)
                .allMatch(each -> each.describe().endsWith(" in backend near is served by far"));
        assertThat(problems.stream().flatMap(each -> each.symptoms().stream()))
                .hasSize(fields.contains("true") ? 1 : 0)
                .noneMatch(HealthSummary.Symptom::outage);
    }

    @ParameterizedTest
    @CsvSource({"5, risk, DEGRADED", "100, outage, DOWN"})
    void reportsFailingRequestsToAnotherDatacenter(int percent, String impact, HealthSummary.State expected) {
        register("web@a=passing");
        String backend =
                "{\"service\":\"db\",\"datacenter\":\"dc2\",\"up\":1,\"failedPercent\":%d,\"failureImpact\":\"%s\"}";

        assertThat(problemAfterReport("", backend.formatted(percent, impact)))
                .isEqualTo("HAProxy on lb has backends with failing requests: db in dc2");
        assertThat(summary().state()).isEqualTo(expected);
    }

    private String problemAfterReport(String problem, String services) {
        publish("{\"node\":\"lb\",%s\"services\":[%s]}".formatted(problem, services));
        HealthSummary summary = summary();
        return summary.problems().isEmpty()
                ? summary.message()
                : messages(summary).getFirst();
    }

    private void publish(String report) {
        if (session.isEmpty()) {
            session = test.createSession(new Session("", "", "a", 0, "delete", "", List.of(), null, 0, 0));
        }
        test.kv(new KvWrite(KvWrite.Verb.LOCK, "registry-haproxy/lb/x", report.getBytes(UTF_8), 0, 0, session));
    }

    @Test
    void ignoresValueThatIsNotAReport() {
        register("a=passing");
        publish("not JSON");
        assertThat(summary().message()).isEqualTo("No services are registered");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    true  | 3 | s3 | Server s3 is unreachable: 2 of 3 servers are available, and one more failure will cause a loss of quorum. Start s3, or check the network
                    true  | 5 | s3 | Server s3 is unreachable: 4 of 5 servers are available, and the cluster can tolerate 1 more failure. Start s3, or check the network
                    true  | 5 | s3 s4=UNHEALTHY | Server s3 is unreachable. Server s4 is running but unhealthy: 3 of 5 servers are available, and one more failure will cause a loss of quorum. Start s3, or check the network. Check the log on s4. With systemd: journalctl -u registry -u consul
                    false | 3 | s1 s3 | The cluster has no leader: 1 of 3 servers is available, but a quorum requires 2. Servers s1 and s3 are unreachable. Start s1 and s3, or check the network
                    false | 1 | s1 | The cluster has no leader: 0 of 1 server is available, but a quorum requires 1. Server s1 is unreachable. Start s1, or check the network
                    false | 2 | s1 | The cluster has no leader: 1 of 2 servers is available, but a quorum requires 2. Server s1 is unreachable. Start s1, or check the network
                    false | 3 | s1=DATA_LOST s3 | The cluster has no leader: 1 of 3 servers is available, but a quorum requires 2. Server s3 is unreachable. Server s1 is running with missing Raft data. Start s3, or check the network. Check the log on s1. With systemd: journalctl -u registry -u consul
                    false | 3 | | The cluster has no leader: 3 of 3 servers are available, but no election has succeeded. Check the server logs. With systemd: journalctl -u registry -u consul
                    false | 3 | at=10.0.0.1:8300 | The cluster has no reachable leader: cannot connect to 10.0.0.1:8300. Check that the agents are running, and that the firewall allows connections to the server port
                    true  | 3 | s3=DISCONNECTED | Server s3 is not accepting connections from the leader: 2 of 3 servers are available, and one more failure will cause a loss of quorum. Check that the agent is running and the server port (ports.server, default 8300) is open on s3
                    false | 0 | | The cluster has no leader: the servers are waiting to bootstrap. Check that at least bootstrap_expect servers have joined: registry status
                    """)
    void describesLeaderAndQuorum(boolean leader, int count, String unavailable, String text) {
        var absent = new TreeMap<String, Absent>();
        var disconnected = new TreeSet<String>();
        for (String each : unavailable == null ? new String[0] : unavailable.split(" ")) {
            String[] nameAndReason = (each + "=UNREACHABLE").split("=");
            if (nameAndReason[0].equals("at")) {
                disconnected.add(nameAndReason[1]);
            } else {
                absent.put(nameAndReason[0], new Absent(Absence.valueOf(nameAndReason[1]), Instant.EPOCH));
            }
        }
        var servers = new Servers(leader, count, absent, disconnected);
        HealthSummary summary = summaryOf(servers);
        Problem problem = summary.problems().getFirst();
        assertThat(problem.describe() + ". " + advice(problem)).isEqualTo(text);
        assertThat(summary.message()).isEqualTo(problem.title());
        assertThat(summary.leader()).isEqualTo(leader);
    }
}
