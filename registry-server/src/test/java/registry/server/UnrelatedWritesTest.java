package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.KvWrite;
import registry.api.KvWrite.Verb;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.task.Clock;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.config.AclConfig;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.kv.KvOp;
import tools.jackson.databind.JsonNode;

/**
 * Tests that random writes by other users neither change the index of an application's data nor end its blocking
 * queries. Clients use the index as a version, and react whenever a query returns.
 */
class UnrelatedWritesTest {
    private static final long SEED = Long.getLong("registry.seed", 1);

    private static final String APP_RULES = """
            key_prefix "app/" { policy = "read" }
            key_prefix "app/secret/" { policy = "deny" }
            service "web" { policy = "read" }
            node_prefix "" { policy = "read" }
            """;

    private final Random random = new Random(SEED);
    private final List<Runnable> deletions = new ArrayList<>();
    private String appPolicy;
    private String appToken;
    private int version;

    @TempDir
    Path dataDir;

    @AutoClose
    private TestServer test;

    private TestServer root;

    @BeforeEach
    void start() {
        test = new TestServer(dataDir, AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement("root"));
        root = test.as("root");
        await().ignoreExceptions()
                .until(() -> test.text("GET /v1/acl/policies", "", "token=root").contains("read-only"));
        writeAppData();
        appPolicy = write("PUT /v1/acl/policy", "", Map.of("Name", "app", "Rules", APP_RULES))
                .path("ID")
                .asString();
        appToken = write("PUT /v1/acl/token", "", linkingAppPolicy())
                .path("SecretID")
                .asString();
    }

    @Test
    void unrelatedWritesKeepIndexesAndEndNoQuery() {
        List<ServerRequest> withOwnIndex = List.of(
                query("GET /v1/kv/", "app/leader"),
                query("GET /v1/kv/", "app/", "recurse"),
                query("GET /v1/kv/", "app/", "keys"),
                query("GET /v1/catalog/service/", "web"),
                query("GET /v1/health/service/", "web"),
                query("GET /v1/health/service/", "web", "passing"));
        // These reads report the index of a whole table, which the other users advance.
        List<ServerRequest> withSharedIndex =
                List.of(query("GET /v1/health/checks/", "web"), query("GET /v1/kv/", "app/next"));

        for (int round = 0; round < 25; round++) {
            String description = "seed %d, round %d".formatted(SEED, round);
            Map<ServerRequest, Long> indexes = indexes(withOwnIndex);
            Map<ServerRequest, TestServer.Pending> open = new LinkedHashMap<>();
            indexes.forEach((query, index) -> open.put(query, watch(query, index)));
            indexes(withSharedIndex).forEach((query, index) -> open.put(query, watch(query, index)));

            for (int i = 0; i < 10; i++) {
                writeAsNeighbor();
                assertThat(indexes(withOwnIndex)).as(description).isEqualTo(indexes);
            }
            ApiResponse key = test.get("GET /v1/kv/", "app/leader", "token=" + appToken);
            assertThat(key.index())
                    .as(description)
                    .isEqualTo(Json.tree(key.body()).at("/0/ModifyIndex").asLong());

            // A query that has ended too early has an index from before this change.
            long lastUnrelatedIndex = test.consensus.index();
            version++;

            writeAppData();
            root.put("app/next", "");
            root.kv(Verb.DELETE, "app/next", "", 0, 0);

            open.forEach((query, pending) -> assertThat(TestServer.get(pending).index())
                    .as("%s: %s", description, query)
                    .isGreaterThan(lastUnrelatedIndex));
            // The expiry of this deletion under the prefix lowers its index, so it is not unrelated.
            expireTombstones();
        }
    }

    /** Otherwise, the end of the query would reveal whether the prefix has hidden keys. */
    @Test
    void prefixWithOnlyHiddenKeysCountsAsMissing() {
        root.put("app/secret/a", "");
        ServerRequest query = query("GET /v1/kv/", "app/secret/", "recurse");
        TestServer.Pending open = watch(query, indexes(List.of(query)).get(query));

        root.put("app/next", "");

        assertThat(TestServer.get(open).found()).isFalse();
    }

    private void writeAppData() {
        root.put("app/leader", "v" + version);
        register("n1", "web", version);
    }

    private void writeAsNeighbor() {
        String name = "other-" + random.nextInt(4);
        String key = List.of("jobs/", "ap", "app/secret/").get(random.nextInt(3)) + name;
        switch (random.nextInt(12)) {
            case 0 -> create("token", "AccessorID", linkingAppPolicy());
            case 1 -> create("policy", "ID", Map.of("Name", uniqueName(), "Rules", APP_RULES));
            case 2 -> create("role", "ID", Map.of("Name", uniqueName()));
            case 3 -> root.put(key, uniqueName());
            case 4 -> root.kv(Verb.DELETE, key, "", 0, 0);
            case 5 -> root.kv(Verb.DELETE_TREE, "jobs/", "", 0, 0);
            case 6 -> register("n" + random.nextInt(3), name, random.nextInt(100));
            case 7 -> root.deregister("{\"Node\":\"n1\",\"ServiceID\":\"%s\"}".formatted(name));
            case 8 -> lock(key);
            case 9 -> expireTombstones();
            case 10 -> writeWithoutChange();
            default -> {
                deletions.forEach(Runnable::run);
                deletions.clear();
            }
        }
    }

    private void writeWithoutChange() {
        writeAppData();
        root.kv(Verb.CAS, "app/leader", "stale", 0, 1);
        root.kv(Verb.DELETE, "app/absent", "", 0, 0);
        write("PUT /v1/acl/policy/", appPolicy, Map.of("Name", "app", "Rules", APP_RULES));
    }

    private void create(String type, String idField, Object body) {
        String id = write("PUT /v1/acl/" + type, "", body).path(idField).asString();
        deletions.add(() -> write("DELETE /v1/acl/" + type + "/", id, ""));
    }

    private void lock(String key) {
        var session = Map.of("Node", "n1", "NodeChecks", List.of(), "Behavior", "delete");
        String id = write("PUT /v1/session/create", "", session).path("ID").asString();
        root.kv(new KvWrite(Verb.LOCK, key, "held".getBytes(UTF_8), 0, 0, id));
        deletions.add(() -> root.session("destroy", id));
    }

    private void register(String node, String service, int port) {
        root.register("""
                {"Node": "%1$s", "Address": "10.0.0.1", "Service": {"Service": "%2$s", "Port": %3$d},
                 "Check": {"CheckID": "%2$s", "ServiceID": "%2$s", "Status": "passing", "Output": "%3$d"}}
                """.formatted(node, service, port));
    }

    private void expireTombstones() {
        new LogProposer(test.consensus, (Fsm) test.consensus.applier(), Clock.SYSTEM).propose(new KvOp.Reap(0));
    }

    private Map<String, Object> linkingAppPolicy() {
        return Map.of("Policies", List.of(Map.of("ID", appPolicy)));
    }

    private String uniqueName() {
        return "name-" + test.consensus.index();
    }

    private ServerRequest query(String route, String name, String... params) {
        return TestServer.query(route, name, 0, Duration.ZERO, params).withToken(appToken);
    }

    private Map<ServerRequest, Long> indexes(List<ServerRequest> queries) {
        Map<ServerRequest, Long> indexes = new LinkedHashMap<>();
        queries.forEach(query ->
                indexes.put(query, TestServer.get(test.callAsync(query)).index()));
        return indexes;
    }

    private TestServer.Pending watch(ServerRequest query, long index) {
        return test.callAsync(query.waiting(index, Duration.ofMinutes(5)));
    }

    private JsonNode write(String route, String id, Object body) {
        return root.write(route, id, body);
    }
}
