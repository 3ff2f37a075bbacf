package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.BackendStatus;
import registry.api.BackendStatus.State;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Applied;
import registry.api.HaproxyReport.Backend;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.server.catalog.CatalogEndpoint;
import registry.server.config.AclConfig;
import registry.testsupport.PermissionProbes;

/** Tests which reports confirm that the instance {@code web-ü} on {@code app} has drained or returned. */
class BackendStatusTest {
    private static final String ID = "web-ü";
    private static final String NAME = HaproxyReport.instanceName("app", ID);
    private static final String SERVICE_RULES =
            "service \"web\" { policy = \"write\" } node_prefix \"\" { policy = \"read\" }";

    private final Map<String, String> sessions = new HashMap<>();

    @AutoClose
    private TestServer test;

    private TestServer admin;

    @BeforeEach
    void register(@TempDir Path directory) {
        test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve);
        admin = test.as(PermissionProbes.ALL);
        admin.register("""
                {"Node": "app", "Address": "x", "Service": {"ID": "%s", "Service": "web"}}""".formatted(ID));
        for (String node : List.of("lb1", "lb2")) {
            admin.register("{\"Node\": \"%s\", \"Address\": \"x\"}".formatted(node));
            sessions.put(node, admin.createSession(new Session("", "", node, 0, "release", "", List.of(), null, 0, 0)));
        }
    }

    @Test
    void reportFromBeforeEachChangeConfirmsNothing() {
        for (int round = 0; round < 2; round++) {
            report("lb1", List.of(), List.of());
            assertThat(states()).containsExactly(State.READY);

            setMaintenance(true);
            assertThat(states()).containsExactly(State.OUTDATED);
            report("lb1", List.of(NAME), List.of());
            assertThat(states()).containsExactly(State.DRAINING);
            report("lb1", List.of(), List.of());
            assertThat(states()).containsExactly(State.DRAINED);

            setMaintenance(false);
            assertThat(states()).containsExactly(State.OUTDATED);
            report("lb1", List.of(), List.of(NAME));
            assertThat(states()).containsExactly(State.PENDING);
        }
    }

    @Test
    void unidentifiedServerCountsAsEveryInstance() {
        setMaintenance(true);
        report("lb1", List.of("app/other"), List.of());
        report("lb2", List.of(Applied.ANY), List.of());

        assertThat(states()).containsExactly(State.DRAINED, State.DRAINING);
    }

    @Test
    void reportWithoutIndexOrFromReplacedClusterConfirmsNothing() {
        setMaintenance(true);
        store("lb1", """
                {"node": "lb1", "pid": 1, "serving": true, "services": [{"key": "web", "service": "web"}]}
                """.getBytes(UTF_8));
        publish("lb2", backend("web", null, new Applied(index() + 1_000, List.of(), List.of())), _ -> {});

        assertThat(states()).containsExactly(State.OUTDATED, State.OUTDATED);
        setMaintenance(false);
        assertThat(states()).containsExactly(State.OUTDATED, State.OUTDATED);
    }

    @Test
    void reportThatMayLackTheBackendConfirmsNothing() {
        publish("lb1", backend("db", null, current()), r -> r.omittedServices = 1);
        publish("lb2", backend("db", null, current()), r -> r.pid = 0);

        assertThat(states()).containsExactly(State.INCOMPLETE, State.OUTDATED);
    }

    @Test
    void backendThatIsBeingAddedOrRemovedDelaysOnlyTheDrainOfItsService() {
        setMaintenance(true);
        publish("lb1", backend("db", null, current()), r -> r.transitionalServices = List.of("WEB"));
        publish("lb2", backend("db", null, current()), r -> r.transitionalServices = List.of("shop"));
        assertThat(read(SERVICE_RULES, "web")).containsExactly(new BackendStatus("lb1", "", State.DRAINING));

        setMaintenance(false);
        assertThat(states()).isEmpty();
    }

    @Test
    void distinguishesSilentFromStoppedHaproxy() {
        setMaintenance(true);
        report("lb1", List.of(), List.of());
        publish("lb2", backend("web", null, current()), r -> {
            r.stopped = true;
            r.serving = false;
        });
        admin.session("destroy", sessions.get("lb1"));

        assertThat(states()).containsExactly(State.SILENT, State.STOPPED);
    }

    @Test
    void haproxyThatIsNotServingCountsAsStoppedOnlyIfItsProcessesAreGone() {
        Backend backend = backend("web", null, current());
        setMaintenance(true);
        for (String node : List.of("lb1", "lb2")) {
            publish(node, backend, r -> {
                r.serving = false;
                r.problem = "HAProxy is not responding";
                r.processesGone = node.equals("lb2");
            });
        }
        assertThat(states()).containsExactly(State.OUTDATED, State.STOPPED);

        publish("lb2", backend, _ -> {});
        assertThat(states()).containsExactly(State.OUTDATED, State.OUTDATED);
    }

    @ParameterizedTest
    @CsvSource({"web, , 1", "WEB, , 1", "web, dc1, 1", "web, any, 1", "web, dc2, 0", "db, , 0"})
    void listsOnlyBackendsThatCanReachTheInstance(String service, String datacenter, int count) {
        publish("lb1", backend(service, datacenter, current()), _ -> {});

        assertThat(states()).hasSize(count);
    }

    @Test
    void revealsNeitherOtherServicesNorUnreadableNodes() {
        publish(
                "lb1",
                backend("web", null, current()),
                r -> r.services = List.of(r.services.getFirst(), backend("db", null, current())));
        String denied = SERVICE_RULES + " node \"lb1\" { policy = \"deny\" }";

        assertThat(read(SERVICE_RULES, "web")).containsExactly(new BackendStatus("lb1", "web", State.READY));
        assertThat(read(denied, "web")).containsExactly(new BackendStatus("", "web", State.READY));
        setMaintenance(true);
        assertThat(read(PermissionProbes.ALL, "db"))
                .extracting(BackendStatus::state)
                .containsExactly(State.PENDING);
    }

    private void setMaintenance(boolean isEnabled) {
        if (isEnabled) {
            admin.register("""
                    {"Node": "app", "Address": "x",
                     "Check": {"CheckID": "_service_maintenance:%1$s", "ServiceID": "%1$s", "Status": "critical"}}
                    """.formatted(ID));
        } else {
            admin.deregister("{\"Node\": \"app\", \"CheckID\": \"_service_maintenance:" + ID + "\"}");
        }
    }

    private long index() {
        return CatalogEndpoint.serviceIndex(test.state(), "web");
    }

    private Applied current() {
        return new Applied(index(), List.of(), List.of());
    }

    private static Backend backend(String service, String datacenter, Applied applied) {
        return Backend.of(b -> {
            b.key = service;
            b.service = service;
            b.datacenter = datacenter;
            b.applied = applied;
        });
    }

    private void report(String node, List<String> busy, List<String> pending) {
        publish(node, backend("web", null, new Applied(index(), busy, pending)), _ -> {});
    }

    private void publish(String node, Backend backend, Consumer<HaproxyReport.Builder> changes) {
        HaproxyReport report = HaproxyReport.of(r -> {
            r.pid = 1;
            r.serving = true;
            r.services = List.of(backend);
            changes.accept(r);
        });
        store(node, Json.write(report.publishedBy(node, Instant.now())));
    }

    private void store(String node, byte[] value) {
        admin.kv(new KvWrite(KvWrite.Verb.LOCK, HaproxyReport.KV_PREFIX + node, value, 0, 0, sessions.get(node)));
    }

    private List<State> states() {
        return read(SERVICE_RULES, "web").stream().map(BackendStatus::state).toList();
    }

    private List<BackendStatus> read(String rules, String service) {
        String json = test.text("GET /v1/health/haproxy/", service, "token=" + rules, "node=app", "instance=" + ID);
        return List.of(Json.read(json.getBytes(UTF_8), BackendStatus[].class));
    }
}
