package registry.server.health.summary;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.KvWrite;
import registry.api.NodeService;
import registry.api.ServiceEntry;
import registry.api.Session;
import registry.api.json.Json;
import registry.cli.CommandLine;
import registry.common.acl.Authorizer;
import registry.common.client.UrlQuery;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ClusterNotes;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.ServerStatus;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogTable;
import registry.server.feature.HeapAdmission.Pressure;
import registry.server.feature.HeapAdmission.Usage;
import registry.server.fsm.Features;
import registry.server.fsm.Fsm;
import registry.server.kv.KvOp;
import registry.server.session.SessionOp;
import registry.server.state.Op;
import registry.server.state.Schema;
import registry.server.state.State;
import registry.server.state.Tx;

/**
 * Runs {@code registry why} on summaries that the servers' code has evaluated. The service {@code web} runs on app1 and
 * app2, {@code shop} on app2, and HAProxy on lb1.
 */
class WhyCoverageTest {
    private static final Schema SCHEMA = new Schema(Fsm.TABLES, Features.SUPPORTED_LEVEL);
    private static final Instant START = Instant.parse("2026-01-01T00:00:00Z");
    private static final String SESSION = "00000000-0000-0000-0000-000000000001";
    private static final List<String> SERVICES = List.of("web", "shop", "mail");
    private static final List<String> NODES = List.of("app1", "app2", "lb1", "s1", "s2", "s3");
    private static final String REJECTED = MembershipView.REJECTED_SERVICE_PREFIX;
    private static final String EXPIRED = "2001-01-01T00:00:00Z/2002-01-01T00:00:00Z";

    private final List<Peer> members = new ArrayList<>();
    private final List<Peer> foreign = new ArrayList<>();
    private final List<ServerStatus> statuses = new ArrayList<>();
    private final List<Usage> heaps = new ArrayList<>();
    private final TreeMap<String, Servers.Absent> unavailable = new TreeMap<>();
    private Duration age = Duration.ofMinutes(10);
    private State state = State.empty().withFeatureLevel(Features.SUPPORTED_LEVEL);

    @AutoClose
    private CommandLine line;

    /** A failure, and the services and nodes that its problem must list. */
    private record Row(String names, Runnable inject) {}

    private Row row(Kind kind) {
        return switch (kind) {
            case NO_LEADER -> new Row("s2 s3", () -> failServers("s2", "s3"));
            case SERVER_UNAVAILABLE -> new Row("s2", () -> failServers("s2"));
            case SERVER_WAITING -> new Row("s2", () -> server("s2", "deny", "its node ID has changed"));
            case FOREIGN_SERVERS -> new Row("s1 s3", () -> foreignMember("s3"));
            case FOREIGN_CLIENTS -> new Row("app1", () -> foreignMember("app1"));
            case CERTIFICATE_EXPIRY -> new Row("app1", () -> gossip("app1", MembershipView.CERTIFICATE, EXPIRED));
            case ACL_MISMATCH -> new Row("s1 s2", () -> server("s2", "allow", ""));
            case HEAP_USAGE -> new Row("s2", () -> heaps.add(new Usage("s2", 100, 55)));
            case CHECKS_FAILING -> new Row("web app1", () -> check("app1", "web", "web", "critical"));
            case REQUESTS_FAILING ->
                new Row(
                        "web app1 lb1",
                        () -> backend("web", "'up': 2, 'failedPercent': 5, 'failingServers': ['app1/web-1']"));
            case INSTANCES_UNREACHABLE -> new Row("web app1 lb1", () -> backend("web", difference(0, "down")));
            case NO_INSTANCES -> new Row("mail lb1", () -> backend("mail", "'up': 0"));
            case REGISTRATION_FAILED -> new Row("web app1", () -> gossip("app1", REJECTED + "web-1", "denied"));
            case NODE_UNREACHABLE -> new Row("web app1", () -> failNodeCheck(HealthCheck.SERF_HEALTH));
            case NODE_LEFT ->
                new Row(
                        "shop app2",
                        () -> apply(new CatalogOp.Deregister(new CatalogDeregistration("", "app2", "", ""))));
            case NODE_MAINTENANCE -> new Row("web app1", () -> failNodeCheck(HealthCheck.NODE_MAINTENANCE));
            case NODE_CHECK -> new Row("web app1", () -> failNodeCheck("load"));
            case AGENT_WARNING -> new Row("app1", () -> gossip("app1", MembershipView.WARNING + "disk", "full"));
            case HAPROXY_STOPPED -> new Row("web lb1", () -> lastReport("'serving': false, 'stopped': true"));
            case HAPROXY_NOT_REPORTING -> new Row("web lb1", () -> lastReport("'serving': true"));
            case HAPROXY_ERROR ->
                new Row("web app1 lb1", () -> report("'problem': 'no slots'", difference(1, "missing")));
            case HAPROXY_NO_INSTANCE ->
                new Row(
                        "mail lb1",
                        () -> backend(
                                "mail", "'datacenter': 'dc2', 'differences': [{'server': 'app1/x', 'state': 'down'}]"));
            case HAPROXY_FAILED_OVER -> new Row("web lb1", () -> backend("web", "'routed': true, 'backup': 'dc2'"));
            case HAPROXY_CERTIFICATE ->
                new Row("lb1", () -> report("'expiringCertificates': {'a.pem': '" + START + "'}", "'up': 2"));
            case HAPROXY_CHECK_FAILING -> new Row("web app1 lb1", () -> backend("web", difference(1, "down")));
            case HAPROXY_OUT_OF_SYNC -> new Row("web app1 lb1", () -> backend("web", difference(1, "skipped")));
            case REPEATED_ELECTIONS, ACL_REPLICATION, OTHER -> throw new AssertionError("names no service or node");
        };
    }

    @BeforeEach
    void startHealthy() throws IOException {
        line = new CommandLine();
        NODES.forEach(node -> check(node, "", HealthCheck.SERF_HEALTH, "passing"));
        check("app1", "web", "web", "passing");
        check("app2", "web", "web", "passing");
        check("app2", "shop", "shop", "passing");
        server("s1", "deny", "");
        apply(new SessionOp.Create(new Session(SESSION, "", "lb1", 0, Session.RELEASE, "", List.of(), null, 0, 0), 0));
    }

    @ParameterizedTest
    @EnumSource(
            mode = EnumSource.Mode.EXCLUDE,
            names = {"REPEATED_ELECTIONS", "ACL_REPLICATION", "OTHER"})
    void showsProblemForEachServiceAndNodeThatItNames(Kind kind) {
        Row row = row(kind);
        row.inject().run();

        List<Problem> problems = summary("").problems();
        assertThat(problems).map(Problem::kind).containsExactly(kind);
        Problem problem = problems.getFirst();
        List<String> names = List.of(row.names().split(" "));
        assertThat(Stream.concat(problem.services().stream(), problem.nodes().stream()))
                .containsExactlyInAnyOrderElementsOf(names);
        assertThat(Stream.concat(SERVICES.stream(), NODES.stream()).filter(problem.describe()::contains))
                .isSubsetOf(names);
        for (String name : names) {
            String output = why(name).out();
            assertThat(output).as("why " + name).contains(problem.describe()).doesNotContain("no service or node");
            problem.advice().forEach(step -> assertThat(output).contains(step.text()));
        }
        NODES.stream()
                .filter(node -> !names.contains(node))
                .forEach(node -> assertThat(why("-node=" + node).out()).doesNotContain(problem.title()));
    }

    @Test
    void showsProblemsForNodesThatTheirTextsOmit() {
        for (String node : NODES) {
            check(node, "web", "web", "critical");
            gossip(node, REJECTED, "denied");
        }
        assertThat(NODES)
                .allSatisfy(node -> assertThat(why(node).out()).contains("web is down", "Failed to register nodes"));
    }

    /** The only registered instance of {@code shop} is {@code shop-1} on app2. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            app2 | ALIVE  | shop-1 | passing  | shop   | 1 | shop is degraded: a registration was rejected
            app2 | ALIVE  | shop-1 | passing  | SHOP   | 1 | shop is degraded: a registration was rejected
            app2 | ALIVE  | shop-1 | critical | shop   | 2 | shop is down
            app1 | ALIVE  | shop   | passing  | shop   | 1 | shop is degraded: a registration was rejected
            app1 | FAILED | shop   | passing  | shop   | 0 | shop is healthy
            app1 | ALIVE  | shop-1 | passing  | shop-1 | 1 | shop-1 is degraded: a registration was rejected
            app1 | FAILED | shop-1 | passing  | shop-1 | 3 | shop-1: no instances are registered
            new1 | ALIVE  | mail   | passing  | new1   | 1 | Failed to register service mail on new1
            new1 | ALIVE  | ''     | passing  | new1   | 1 | Failed to register node new1
            """)
    void rejectionDegradesServiceUnlessItsMemberHasFailed(
            String node,
            MembershipView.State memberState,
            String id,
            String status,
            String name,
            int code,
            String heading) {
        check("app2", "shop", "shop", status);
        members.add(member(node, memberState, Map.of(REJECTED + id, "denied")));

        CommandLine.Result result = why(name);
        assertThat(result.out()).startsWith(heading).contains("Failed to register", "denied");
        assertThat(result.code()).isEqualTo(code);
        assertThat(why("web").out()).startsWith("web is healthy").doesNotContain("Failed");
    }

    /** Gossip does not say whether a member has more rejections than it reports. */
    @ParameterizedTest
    @CsvSource({
        "ALIVE, 3, 0, shop is healthy",
        "ALIVE, 4, 1, for services shop and web on app2",
        "FAILED, 4, 0, shop is healthy"
    })
    void doesNotCallServiceHealthyIfItsRejectionMayBeUnreported(
            MembershipView.State memberState, int rejections, int code, String text) {
        var metadata = new TreeMap<>(Map.of(REJECTED, "denied"));
        for (int i = 0; i < rejections; i++) {
            metadata.put(REJECTED + "other-" + i, "denied");
        }
        members.add(member("app2", memberState, metadata));

        CommandLine.Result result = why("shop");
        assertThat(result.out()).contains(text);
        assertThat(result.code()).isEqualTo(code);
        assertThat(summary("").problems().stream().flatMap(each -> each.symptoms().stream()))
                .as("only the reported rejections cause notifications")
                .hasSize(metadata.size());
    }

    /** The instance on app1 has a silent check, which the summary excuses for five minutes. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            web | passing  | 10  | 0 | web is healthy: 1 of 2 instances passing
            web | warning  | 10  | 1 | web is degraded: 0 of 2 instances passing, 1 warning
            web | critical | 10  | 2 | web is down: 0 of 2 instances passing
            ''  | critical | 10  | 2 | web is down: 0 of 2 instances passing
            web | passing  | 600 | 1 | web is degraded: 1 of 2 instances passing
            """)
    void namesSilentCheckAndDoesNotCountItsInstanceAsPassing(
            String owner, String otherInstance, int silentSeconds, int code, String heading) {
        age = Duration.ofSeconds(silentSeconds);
        check("app2", "web", "web", otherInstance);
        check("app1", owner, "new", "critical", HealthCheck.SILENT_OUTPUT);
        List<ServiceEntry> entries = Stream.of("app1", "app2")
                .map(node -> new ServiceEntry(
                        null,
                        NodeService.of("web-1", "web", List.of(), null, 80),
                        Stream.of("web", "new")
                                .map(id -> CatalogTable.check(state, node, id))
                                .filter(Objects::nonNull)
                                .toList()))
                .toList();
        String body = new String(Json.write(entries), UTF_8);
        var onlySilent = new UrlQuery().add("filter", "Checks.Output == \"" + HealthCheck.SILENT_OUTPUT + "\"");
        line.on("GET /v1/health/service/web" + onlySilent.add("stale", "").encoded(), 200, body)
                .on("GET /v1/health/service/web?stale=", 200, body);

        CommandLine.Result result = why("web");
        assertThat(result.out())
                .startsWith(heading)
                .containsOnlyOnce("instances passing")
                .containsOnlyOnce("web-1 on app1: check new is critical")
                .contains("No result yet");
        assertThat(result.code()).isEqualTo(code);
    }

    private CommandLine.Result why(String argument) {
        String service = argument.startsWith("-") ? "" : argument;
        String request = "GET /v1/health/summary" + (service.isEmpty() ? "" : "?service=" + service);
        return line.on(request, 200, new String(Json.write(summary(service)), UTF_8))
                .run("why", argument);
    }

    private HealthSummary summary(String service) {
        Instant now = START.plus(age);
        Authorizer caller = Authorizer.ALLOW_ALL;
        List<Problem> others = new ArrayList<>(MemberFindings.of(members, caller, now));
        others.addAll(ClusterFindings.of(foreign, statuses, caller, now));
        HeapProblem.of(new Pressure(heaps, false), caller).ifPresent(others::add);
        var servers = new Servers(unavailable.size() < 2, 3, unavailable, new TreeSet<>());
        var observed = new Observations(
                now, servers, Set.of(), _ -> now, _ -> true, FailureTimeouts.DEFAULT, new FlapWindow().entries(now, 0));
        return new HealthEvaluator(state, observed, service)
                .evaluate(others, RejectedRegistrations.of(members, state, caller));
    }

    private void failServers(String... names) {
        for (String name : names) {
            unavailable.put(name, new Servers.Absent(Servers.Absence.UNHEALTHY, START));
        }
    }

    private void server(String name, String defaultPolicy, String problem) {
        statuses.add(new ServerStatus(
                "dc1",
                new ClusterNotes.Server(name, name, name, "10.0.0.1:8300"),
                ServerStatus.Phase.ACTIVE,
                "cluster",
                /* expect= */ 0,
                BootstrapVote.NONE,
                /* provisional= */ false,
                new ServerStatus.Raft("s1", List.of("s1"), List.of(), 1),
                ClusterNotes.NONE,
                new ServerStatus.Resources(false, new ServerStatus.Heap(1, 0, 0), 1, defaultPolicy),
                /* removed= */ List.of(),
                problem));
    }

    private void foreignMember(String node) {
        foreign.add(member(node, MembershipView.State.ALIVE, Map.of()));
    }

    private void gossip(String node, String key, String value) {
        members.add(member(node, MembershipView.State.ALIVE, Map.of(key, value)));
    }

    private static Peer member(String node, MembershipView.State state, Map<String, String> metadata) {
        return new Peer(
                node, node, "10.0.0.1", node.startsWith("s"), 0, state, new TreeMap<>(), new TreeMap<>(metadata));
    }

    private static String difference(int up, String state) {
        return "'up': %d, 'differences': [{'server': 'app1/web-1', 'state': '%s', 'reason': 'x'}]".formatted(up, state);
    }

    private void backend(String service, String fields) {
        publish(KvWrite.Verb.LOCK, "'serving': true", service, fields);
    }

    private void report(String fields, String backend) {
        publish(KvWrite.Verb.LOCK, "'serving': true, " + fields, "web", backend);
    }

    private void lastReport(String fields) {
        backend("web", "'up': 2");
        publish(KvWrite.Verb.UNLOCK, fields, "web", "'up': 2");
    }

    private void publish(KvWrite.Verb verb, String fields, String service, String backend) {
        String report = """
                {'node': 'lb1', 'reportedAt': '%s', 'inSync': true, %s,
                 'services': [{'key': '%s', 'service': '%3$s', 'routed': true, %s}]}
                """.formatted(START, fields, service, backend);
        apply(new KvOp.Write(new KvWrite(verb, "registry-haproxy/lb1/data", json(report), 0, 0, SESSION)));
    }

    private void failNodeCheck(String id) {
        check("app1", "", id, "critical");
    }

    private void check(String node, String service, String id, String status) {
        check(node, service, id, status, "");
    }

    private void check(String node, String service, String id, String status, String output) {
        String instanceId = service.isEmpty() ? "" : service + "-1";
        String instance = service.isEmpty() ? "null" : "{'ID': '%s', 'Service': '%s'}".formatted(instanceId, service);
        String registration = """
                {'Node': '%s', 'Address': '10.0.0.1', 'Service': %s,
                 'Checks': [{'Node': '%1$s', 'ServiceID': '%s', 'CheckID': '%s', 'Name': 'check', 'Status': '%s',
                             'Output': '%s'}]}
                """.formatted(node, instance, instanceId, id, status, output);
        apply(new CatalogOp.Register(Json.read(json(registration), CatalogRegistration.class)));
    }

    private void apply(Op<?> op) {
        var tx = new Tx(state, state.index() + 1, 0, START, SCHEMA, _ -> {});
        op.apply(tx);
        state = tx.after();
    }

    private static byte[] json(String singleQuoted) {
        return singleQuoted.replace('\'', '"').getBytes(UTF_8);
    }
}
