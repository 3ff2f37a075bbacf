package registry.server.judgement;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.Judgement;
import registry.api.Judgement.Finding;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.server.TestServer;
import registry.server.judgement.Judge.Absence;
import registry.server.judgement.Judge.Absent;
import registry.server.leader.Members;
import registry.server.rpc.ServerRequest;
import registry.server.state.State;

/** What is said about the cluster in which situation. */
class JudgeTest {
    @AutoClose private final TestServer test = new TestServer();
    private String session = "";

    /**
     * Each case: instances as {@code SERVICE@NODE=STATE}, nodes as {@code NODE=STATE}. Then the
     * state of the whole, and the sentence on top.
     */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    | healthy | No service is registered yet
                    web@a=passing web@b=passing | healthy | Cluster is healthy
                    web@a=critical web@b=critical | down | web is down
                    web@a=critical web@b=passing web@c=passing | degraded | web is degraded
                    web@a=warning | degraded | web is degraded
                    web@a=critical web@b=maintenance | down | web is down
                    web@a=maintenance web@b=maintenance | down | web is down
                    web@a=maintenance web@b=passing | maintenance | web is partly in maintenance
                    web@a=flapping web@b=critical | flapping | web flaps
                    web@a=flapping web@b=passing | flapping | web flaps
                    web@a=flapping-down web@b=passing | flapping | web flaps
                    web@a=flapping-down web@b=critical | down | web is down
                    web@a=passing a=flapping | flapping | a comes and goes: web has fewer instances at times
                    web@a=critical db@a=critical api@b=critical api@c=passing | down | db and web are down
                    a1@n=critical a2@n=critical a3@n=critical a4@n=critical a5@n=critical a6@n=critical | down | a1, a2, a3, a4 and 2 more are down
                    web@a=passing web@b=passing db@a=passing a=critical | down | db is down
                    web@a=passing web@b=passing a=critical | degraded | a is unreachable: web has fewer instances
                    web@a=passing a=maintenance | down | web is down
                    web@b=passing a=critical | degraded | a is unreachable
                    consul@a=critical web@b=passing | healthy | Cluster is healthy
                    """)
    void aSite(String given, String state, String text) {
        register(given == null ? "" : given);
        Judgement judgement = judge();
        assertThat(judgement.state().word()).isEqualTo(state);
        assertThat(judgement.message()).isEqualTo(text);
    }

    @BeforeEach
    void theServerLives() {
        test.members.put("n1", "127.0.0.1", 8300, Members.State.ALIVE, "id-1");
    }

    private void register(String given) {
        for (String part : given.split(" ")) {
            if (!part.isEmpty()) {
                String[] what = part.split("[@=]");
                boolean service = what.length == 3;
                register(service ? what[0] : "", what[what.length - 2], what[what.length - 1]);
            }
        }
    }

    private void register(String service, String node, String state) {
        int changes = state.equals("flapping") ? 6 : state.equals("flapping-down") ? 7 : 1;
        for (int i = 0; i < changes; i++) {
            boolean passes = state.equals("passing") || changes > 1 && i % 2 == 1;
            boolean maintained = state.equals("maintenance");
            String id =
                    maintained
                            ? service.isEmpty()
                                    ? "_node_maintenance"
                                    : "_service_maintenance:" + service
                            : service.isEmpty() ? "serfHealth" : "check:" + service;
            test.registerAsAgent(
                    """
                    {"Node": "%s", "Address": "x", "Service": %s, "Checks": [{"CheckID": "%s", "Name": "%s",
                     "ServiceID": "%s", "Status": "%s", "Since": "%s", "Output": "no %d", "Notes": "new disk"}]}
                    """
                            .formatted(
                                    node,
                                    service.isEmpty()
                                            ? "null"
                                            : "{\"Service\":\"" + service + "\"}",
                                    id,
                                    id,
                                    service,
                                    passes
                                            ? "passing"
                                            : state.equals("warning") ? "warning" : "critical",
                                    Instant.now().truncatedTo(ChronoUnit.MILLIS),
                                    i));
        }
    }

    private Judgement judge(String... params) {
        return Json.read(
                test.text(ServerRequest.HEALTH_SUMMARY, "", params).getBytes(UTF_8),
                Judgement.class);
    }

    private static List<String> texts(Judgement judgement) {
        return judgement.problems().stream()
                .filter(finding -> !finding.suppressed())
                .map(Finding::message)
                .toList();
    }

    @Test
    void theWorstComesFirstAndADeadNodeNamesWhatItTookAlong() {
        register("api@a=passing api@b=passing search@a=passing shop@a=passing shop@b=critical");
        register("shop@c=passing zoo@b=maintenance zoo@c=passing a=critical");
        register("docs@b=passing docs@c=passing docs@d=passing docs@e=warning");
        assertThat(texts(judge()))
                .containsExactly(
                        "search is down: 0 of 1 instance healthy",
                        "a is unreachable: search is down; api and shop have fewer instances",
                        "shop is degraded: 1 of 3 instances healthy",
                        "docs is degraded: 3 of 4 instances healthy, 1 warns",
                        "zoo is partly in maintenance: 1 of 2 instances healthy, 1 in maintenance");
    }

    @Test
    void anAgentThatHasLeftAndComeBackDoesNotFlap() {
        for (int i = 0; i < 6; i++) {
            test.deregister("{\"Node\": \"a\"}");
            register("a=passing web@a=passing");
        }
        assertThat(judge().message()).isEqualTo("Cluster is healthy");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
                    _node_maintenance | on a: registry maint -disable
                    _service_maintenance:x'; y | on a: registry maint -disable -service='x'\\''; y'
                    serfHealth | if the machine runs, journalctl -u registry there says why; gone for good? registry force-leave a
                    http | on a: curl -X PUT http://127.0.0.1:8500/v1/agent/check/run/http runs the check now
                    """)
    void aCauseHasWhatToDo(String check, String remediation) {
        test.registerAsAgent(
                """
                {"Node": "a", "Address": "x", "Checks": [{"CheckID": "%s", "Status": "critical", "Interval": "10s"}]}
                """
                        .formatted(check));
        assertThat(judge().problems().getFirst().causes().getFirst().remediation())
                .isEqualTo(remediation);
    }

    @Test
    void aServiceHasItsCausesAlsoWhenItIsWell() {
        register("web@a=flapping web@b=maintenance web@c=passing db@c=passing");
        Finding web = judge().problems().getFirst();
        assertThat(web.causes())
                .extracting(cause -> cause.checkId() + " " + cause.output() + " " + cause.changes())
                .containsExactlyInAnyOrder(
                        "check:web no 4 5", "_service_maintenance:web new disk 0");
        assertThat(judge("service=DB").problems())
                .extracting(Finding::message)
                .contains("db is healthy: 1 of 1 instance healthy");
    }

    @Test
    void haproxyCountsAsWhatItsCompanionReports() {
        register("web@a=passing");
        String row = "{\"service\":\"web\",\"up\":%d,\"stale\":false,\"differences\":[%s]}";
        assertThat(haproxy("", row.formatted(1, ""))).isEqualTo("Cluster is healthy");
        assertThat(haproxy("\"problem\":\"HAProxy does not answer\",", ""))
                .isEqualTo("HAProxy on lb has a problem: HAProxy does not answer");
        assertThat(judge().state()).isEqualTo(Judgement.State.DOWN);
        haproxy("\"serving\":true,\"problem\":\"can't load the configuration\",", "");
        assertThat(judge().state()).isEqualTo(Judgement.State.DEGRADED);
        assertThat(haproxy("", row.formatted(0, "{}")))
                .isEqualTo("HAProxy on lb has no instance of web");
        assertThat(judge().state()).isEqualTo(Judgement.State.DOWN);
        String down = "{\"server\":\"a/web\",\"state\":\"down\",\"reason\":\"can't connect\"}";
        assertThat(haproxy("", row.formatted(0, down)))
                .isEqualTo("HAProxy on lb has no instance of web (a/web is down: can't connect)");
        assertThat(haproxy("", row.replace("web", "wbe").formatted(0, "")))
                .isEqualTo("HAProxy on lb has no instance of wbe (nobody has registered it)");
        assertThat(judge().state()).isEqualTo(Judgement.State.DEGRADED);
        assertThat(haproxy("", row.formatted(1, "{}")))
                .isEqualTo("HAProxy on lb differs from the catalogue: web");
        String failing =
                "{\"service\":\"web\",\"up\":1,\"failedPercent\":%d,\"failingServers\":[%s]}";
        assertThat(haproxy("", failing.formatted(40, ""))).isEqualTo("web is degraded");
        assertThat(haproxy("", failing.formatted(100, "\"a/web\""))).isEqualTo("web is down");
        assertThat(texts(judge()))
                .containsExactly("web is down: all requests through HAProxy on lb fail (a/web)");
        String ends = "\"expiringCertificates\":{\"/shop.pem\":\"%s-01-01T00:00:00Z\"},";
        assertThat(haproxy(ends.formatted(2026), ""))
                .isEqualTo("HAProxy on lb has an expired certificate: /shop.pem");
        assertThat(haproxy(ends.formatted(2999), ""))
                .isEqualTo("HAProxy on lb has a certificate that expires soon: /shop.pem");
        assertThat(haproxy("\"inSync\":false,\"reportedAt\":\"2026-01-01T00:00:00Z\",", ""))
                .isEqualTo("HAProxy on lb does not follow the catalogue");
    }

    @Test
    void anotherDatacenterServesInPlaceOfDeadInstances() {
        register("web@a=critical");
        String row =
                """
                {"service":"web","datacenter":%s,"backup":%s,"up":0,"stale":%s,"failedPercent":%d}\
                """;
        assertThat(haproxy("", row.formatted(null, "\"dc2\"", true, 0)))
                .isEqualTo("web is degraded");
        assertThat(texts(judge()))
                .containsExactly(
                        "web is degraded: dc2 serves its requests, 0 of 1 instance healthy");
        assertThat(haproxy("", row.formatted(null, "\"dc2\"", true, 100))).isEqualTo("web is down");
        assertThat(haproxy("", row.formatted(null, null, true, 0))).isEqualTo("web is down");
        register("web@a=passing");
        assertThat(haproxy("", row.formatted("\"dc2\"", null, false, 0)))
                .isEqualTo("HAProxy on lb has no instance of web in dc2");
        assertThat(judge().state()).isEqualTo(Judgement.State.DEGRADED);
    }

    private String haproxy(String problem, String services) {
        String report = "{\"node\":\"lb\",%s\"services\":[%s]}".formatted(problem, services);
        if (session.isEmpty()) {
            session = test.begin(new Session("", "", "a", 0, "delete", "", List.of(), null, 0, 0));
        }
        test.kv(
                new KvWrite(
                        KvWrite.Verb.LOCK,
                        "registry-haproxy/lb/x",
                        report.getBytes(UTF_8),
                        0,
                        0,
                        session));
        return judge().message();
    }

    /** HAProxy goes on without its companion, but not without its machine. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    passing  | 60 |        | 80000 |                     | degraded | no longer reports
                    passing  | 60 |        | 90000 |                     | healthy   |
                    passing  | 20 |        | 60    |                     | healthy   |
                    passing  | 60 |        | 60    | "problem":"frozen","problemSince":"2026-01-01T00:00:00Z", | down     | has a problem: frozen
                    critical | 60 | silent | 60    |                     | down     | is cut off
                    critical | 60 | ended  | 60    |                     | degraded | no longer reports
                             |    |        | 60    |                     | healthy   |
                             |    |        | 120   |                     | degraded | no longer reports
                    """)
    void aCompanionDoesNotReport(
            String agent,
            Integer agentSince,
            String member,
            int silent,
            String problem,
            String state,
            String text) {
        if (agent != null) {
            test.registerAsAgent(
                    """
                    {"Node": "lb", "Address": "x", "Checks": [{"CheckID": "serfHealth", "Name": "serfHealth", "Status": "%s", "Since": "%s"}]}
                    """
                            .formatted(agent, Instant.now().minusSeconds(agentSince)));
        }
        String report =
                "{\"node\":\"lb\",%s\"reportedAt\":\"%s\"}"
                        .formatted(
                                problem == null ? "" : problem, Instant.now().minusSeconds(silent));
        if (member != null) {
            Map<String, String> facts = member.equals("ended") ? Map.of("ended", "1") : Map.of();
            test.members.put("lb", "10.0.0.9", 0, Members.State.FAILED, "id-9", facts);
        }
        test.put("registry-haproxy/lb/x", report);
        List<Finding> found =
                judge().problems().stream()
                        .filter(each -> each.kind() == Judgement.Subject.HAPROXY)
                        .toList();
        if (text == null) {
            assertThat(found).isEmpty();
        } else {
            assertThat(found.getFirst().state().word()).isEqualTo(state);
            assertThat(found.getFirst().message()).startsWith("HAProxy on lb " + text);
            assertThat(found.getFirst().since()).isNotNull();
        }
    }

    @Test
    void whatIsNoReportSaysNothing() {
        test.put("registry-haproxy/lb/x", "not JSON");
        assertThat(judge().message()).isEqualTo("No service is registered yet");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    true  | 3 | s3          | s3 is unreachable: if one more server fails, nothing can be changed
                    true  | 5 | s3          | s3 is unreachable: 4 of 5 servers are left, 1 may fail
                    true  | 5 | s3 s4=OUT_OF_STEP | s3 is unreachable; s4 is running, but out of step: see the log there: if one more server fails, nothing can be changed
                    false | 3 | s1 s3       | The servers have no leader: 1 of 3 answers, 2 are needed. s1 and s3 are unreachable: start one of them, or look at the network between
                    false | 2 | s1          | The servers have no leader: 1 of 2 answers, 2 are needed. s1 is unreachable: start it, or look at the network between
                    false | 3 | s1=WITHOUT_DATA s3 | The servers have no leader: 1 of 3 answers, 2 are needed. s3 is unreachable; s1 is running without data: start it, or look at the network between
                    false | 3 |             | The servers have no leader, although 3 of 3 run: their logs say why
                    false | 3 | at=10.0.0.1:8300 | The servers have no leader that answers: no connection to 10.0.0.1:8300, is the port open?
                    true  | 3 | s3=CLOSED   | s3 is not reached by the leader at port 8300 (ports.server): if one more server fails, nothing can be changed
                    false | 0 |             | The servers have no leader yet: they wait for each other (bootstrap_expect)
                    """)
    void servers(boolean leader, int count, String silent, String text) {
        var absent = new TreeMap<String, Absent>();
        var closed = new TreeSet<String>();
        for (String each : silent == null ? new String[0] : silent.split(" ")) {
            String[] how = (each + "=UNREACHABLE").split("=");
            if (how[0].equals("at")) {
                closed.add(how[1]);
            } else {
                absent.put(how[0], new Absent(Absence.valueOf(how[1]), Instant.EPOCH));
            }
        }
        var servers = new Judge.Servers(leader, count, absent, closed);
        Judgement judgement =
                new Judge(State.empty(), servers, Set.of(), Instant.now(), "").judgement(List.of());
        assertThat(judgement.message()).isEqualTo(text);
        assertThat(judgement.leader()).isEqualTo(leader);
    }
}
