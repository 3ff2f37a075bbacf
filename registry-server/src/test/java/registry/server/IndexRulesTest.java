package registry.server;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.KvWrite;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.catalog.HealthHistoryTable;
import registry.server.fsm.Fsm;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.state.TableDef;

/**
 * Tests that each write advances exactly the indexes listed in docs/internals/state.md. The expected indexes follow
 * Consul 1.9.8.
 */
class IndexRulesTest {
    @AutoClose
    private final TestServer test = new TestServer();

    private Map<String, Long> before = new LinkedHashMap<>();

    @BeforeEach
    void registerTwoNodesWithTwoServices() {
        for (String node : List.of("n1", "n2")) {
            for (String service : List.of("web", "db")) {
                test.register("""
                        {"Node":"%s","Address":"10.0.0.1","Service":{"Service":"%s"},
                         "Checks":[{"CheckID":"c-%s","ServiceID":"%s","Status":"passing"},
                                   {"CheckID":"node","Status":"passing"}]}\
                        """.formatted(node, service, service, service));
            }
        }
        test.register("{\"Node\":\"n1\",\"Address\":\"10.0.0.1\",\"Service\":{\"Service\":\"only\"}}");
        test.put("a/b", "1");
        before = indexes();
    }

    private Map<String, Long> indexes() {
        Map<String, Long> now = new LinkedHashMap<>();
        now.put("nodes", test.index("GET /v1/catalog/nodes", ""));
        now.put("services", test.index("GET /v1/catalog/services", ""));
        now.put("checks", test.index("GET /v1/health/state/", "any"));
        now.put("web", test.index("GET /v1/health/service/", "web"));
        now.put("db", test.index("GET /v1/health/service/", "db"));
        now.put("only", test.index("GET /v1/health/service/", "only"));
        now.put("absent", test.index("GET /v1/health/service/", "absent"));
        now.put("kv", test.index("GET /v1/kv/", "", "keys"));
        now.put("a/", test.index("GET /v1/kv/", "a/", "keys"));
        return now;
    }

    private void assertAdvanced(String... names) {
        Map<String, Long> now = indexes();
        List<String> advanced = new ArrayList<>();
        now.forEach((name, index) -> {
            if (!index.equals(before.get(name))) {
                assertThat(index).as(name).isEqualTo(test.consensus.index());
                advanced.add(name);
            }
        });
        assertThat(advanced).containsExactly(names);
    }

    @Test
    void addingNodeAdvancesNodesIndex() {
        test.register("{\"Node\":\"n3\",\"Address\":\"10.0.0.3\"}");
        assertAdvanced("nodes");
    }

    @Test
    void changingNodeAdvancesIndexesOfItsServices() {
        test.register("{\"Node\":\"n2\",\"Address\":\"10.0.0.1\",\"NodeMeta\":{\"a\":\"b\"}}");
        assertAdvanced("nodes", "web", "db");
    }

    @Test
    void addingInstanceAdvancesServiceIndexes() {
        test.register("{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Service\":{\"ID\":\"web2\",\"Service\":\"web\"}}");
        assertAdvanced("services", "web");
    }

    @Test
    void changingInstanceAdvancesServiceIndexes() {
        test.register(
                "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Service\":{\"Service\":\"web\",\"Meta\":{\"a\":\"b\"}}}");
        assertAdvanced("services", "web");
    }

    /** Traefik watches the list of checks, and ignores a response whose body is unchanged. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "\"SkipNodeUpdate\":true,\"Service\":{\"Service\":\"web\",\"Port\":9}",
                "\"SkipNodeUpdate\":true,\"Service\":{\"Service\":\"web\",\"Address\":\"10.0.0.9\"}",
                "\"Address\":\"10.0.0.9\""
            })
    void newAddressOrPortChangesListOfChecks(String fields) {
        ApiResponse old = test.get("GET /v1/health/state/", "any");
        var waiting = test.startBlockingQuery("GET /v1/health/state/", "any", old.index());

        test.register("{\"Node\":\"n2\"," + fields + "}");

        assertThat(test.index("GET /v1/health/state/", "any")).isEqualTo(test.consensus.index());
        assertThat(TestServer.get(waiting).body()).isNotEqualTo(old.body());
    }

    /** Writing a critical check ends its sessions, and writing a passing one makes it current. */
    @ParameterizedTest
    @ValueSource(strings = {"\"CheckID\":\"c-web\",\"ServiceID\":\"web\"", "\"CheckID\":\"serfHealth\""})
    void newPortLeavesChecksOfFailedInstanceAlone(String check) {
        test.register("{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Check\":{\"Status\":\"critical\"," + check + "}}");
        before = indexes();

        test.register("{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Service\":{\"Service\":\"web\",\"Port\":9}}");

        assertAdvanced("services", "web");
    }

    @Test
    void removingInstanceAdvancesServiceAndCheckIndexes() {
        test.deregister("{\"Node\":\"n2\",\"ServiceID\":\"web\"}");
        assertAdvanced("services", "checks", "web");
    }

    @Test
    void removingLastInstanceAdvancesIndexOfAbsentServices() {
        test.deregister("{\"Node\":\"n1\",\"ServiceID\":\"only\"}");
        assertAdvanced("services", "checks", "only", "absent");
    }

    @Test
    void renamingInstanceAdvancesIndexesOfBothNames() {
        test.register("{\"Node\":\"n1\",\"SkipNodeUpdate\":true,\"Service\":{\"ID\":\"only\",\"Service\":\"new\"}}");
        assertAdvanced("services", "only", "absent");
        assertThat(test.index("GET /v1/health/service/", "new")).isEqualTo(test.consensus.index());
    }

    @Test
    void addingServiceCheckAdvancesOnlyItsService() {
        test.register("{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Checks\":[{\"Name\":\"x\",\"ServiceID\":\"web\"}]}");
        assertAdvanced("checks", "web");
    }

    @Test
    void changingServiceCheckAdvancesOnlyItsService() {
        test.register(
                "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Checks\":[{\"CheckID\":\"c-web\",\"ServiceID\":\"web\",\"Status\":\"passing\",\"Output\":\"o\"}]}");
        assertAdvanced("checks", "web");
    }

    @Test
    void removingServiceCheckAdvancesOnlyItsService() {
        test.deregister("{\"Node\":\"n2\",\"CheckID\":\"c-web\"}");
        assertAdvanced("checks", "web");
    }

    @Test
    void addingNodeCheckAdvancesAllServicesOnNode() {
        test.register("{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Checks\":[{\"Name\":\"x\"}]}");
        assertAdvanced("checks", "web", "db");
    }

    @Test
    void changingNodeCheckAdvancesAllServicesOnNode() {
        test.register(
                "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Checks\":[{\"CheckID\":\"node\",\"Status\":\"warning\"}]}");
        assertAdvanced("checks", "web", "db");
    }

    @Test
    void removingNodeCheckAlsoAdvancesServicesIndex() {
        test.deregister("{\"Node\":\"n2\",\"CheckID\":\"node\"}");
        assertAdvanced("services", "checks", "web", "db");
    }

    @Test
    void removingNodeAdvancesAllCatalogIndexes() {
        test.deregister("{\"Node\":\"n1\"}");
        assertAdvanced("nodes", "services", "checks", "web", "db", "only", "absent");
    }

    @Test
    void removingEmptyNodeAdvancesOnlyNodesIndex() {
        test.register("{\"Node\":\"n3\",\"Address\":\"10.0.0.3\"}");
        before = indexes();
        test.deregister("{\"Node\":\"n3\"}");
        assertAdvanced("nodes");
    }

    @Test
    void settingKeyAdvancesPrefixIndex() {
        test.put("a/c", "1");
        assertAdvanced("kv", "a/");
    }

    @Test
    void settingKeyOutsidePrefixKeepsPrefixIndex() {
        test.put("b", "1");
        assertAdvanced("kv");
    }

    @Test
    void deletingKeyAdvancesPrefixIndex() {
        test.put("a/c", "1");
        before = indexes();
        test.kv(KvWrite.Verb.DELETE, "a/b", "", 0, 0);
        assertAdvanced("kv", "a/");
    }

    @Test
    void deletingTreeAdvancesPrefixIndex() {
        test.put("a/c/d", "1");
        before = indexes();
        test.kv(KvWrite.Verb.DELETE_TREE, "a/c", "", 0, 0);
        assertAdvanced("kv", "a/");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "a", "a/", "a/b"})
    void emptyingPrefixWakesItsWatchersAndOtherKeysThenKeepItsIndex(String tree) {
        test.put("a/old", "1");
        test.kv(KvWrite.Verb.DELETE, "a/old", "", 0, 0);
        var waiting = test.startBlockingQuery("GET /v1/kv/", "a/", indexes().get("a/"), "keys");

        test.kv(KvWrite.Verb.DELETE_TREE, tree, "", 0, 0);
        assertThat(TestServer.get(waiting).index()).isEqualTo(test.consensus.index());

        before = indexes();
        test.put("a.lock", "1");
        test.kv(KvWrite.Verb.DELETE, "a.lock", "", 0, 0);
        assertAdvanced("kv");
    }

    @Test
    void noOpWritesAdvanceNoIndex() {
        test.register("""
                {"Node":"n1","Address":"10.0.0.1","Service":{"Service":"web"},
                 "Checks":[{"CheckID":"c-web","ServiceID":"web","Status":"passing"},
                           {"CheckID":"node","Status":"passing"}]}\
                """);
        test.register("{\"Node\":\"n1\",\"SkipNodeUpdate\":true}");
        test.put("a/b", "1");
        test.kv(KvWrite.Verb.CAS, "a/b", "2", 0, 1);
        test.kv(KvWrite.Verb.DELETE, "zz", "", 0, 0);
        test.kv(KvWrite.Verb.DELETE_TREE, "zz", "", 0, 0);
        test.deregister("{\"Node\":\"nope\"}");
        test.deregister("{\"Node\":\"n1\",\"ServiceID\":\"nope\"}");
        test.deregister("{\"Node\":\"n1\",\"CheckID\":\"nope\"}");
        assertAdvanced();
    }

    @Test
    void rejectedRegistrationIsRolledBackCompletely() {
        org.assertj.core.api.Assertions.assertThatThrownBy(() -> test.register(
                "{\"Node\":\"n9\",\"Address\":\"1.1.1.1\",\"Checks\":[{\"Name\":\"x\",\"ServiceID\":\"nope\"}]}"));
        assertAdvanced();
        assertThat(test.list("GET /v1/catalog/nodes", "", "Node")).containsExactly("n1", "n2");
    }

    @Test
    void deregisteredNamesLeaveNoIndexBehind() throws Exception {
        long size = snapshotSize();
        for (int i = 0; i < 100; i++) {
            test.register(
                    "{\"Node\":\"x%d\",\"Address\":\"1.1.1.1\",\"Service\":{\"Service\":\"s%d\"}}".formatted(i, i));
            test.deregister("{\"Node\":\"x" + i + "\"}");
        }
        assertThat(snapshotSize()).isLessThan(size + 100);
    }

    /**
     * Verifies three rules under random writes: a changed response has a higher index, the index never decreases, and a
     * change wakes blocking queries. To detect outdated cached responses, the test compares each response with that of
     * a second server with the same state.
     */
    @Test
    @Tag("verify")
    void changedResponseHasHigherIndexAndWakesBlockingQuery() throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        List<ServerRequest> queries = RandomWrites.queries();
        Map<ServerRequest, ApiResponse> lastResponses = new LinkedHashMap<>();
        for (ServerRequest query : queries) {
            lastResponses.put(query, test.server.call(query));
        }
        try (var other = new TestServer()) {
            for (int round = 0; round < 300; round++) {
                ServerRequest watched = queries.get(random.nextInt(queries.size()));
                ApiResponse before = lastResponses.get(watched);
                var waiting = test.callAsync(watched.waiting(before.index(), watched.maxWait()));
                for (int i = random.nextInt(8); i >= 0; i--) {
                    RandomWrites.writeOne(test, random);
                }
                var out = new ByteArrayOutputStream();
                test.consensus.applier().snapshot().writeTo(out);
                other.consensus.applier().load(new ByteArrayInputStream(out.toByteArray()));
                for (ServerRequest query : queries) {
                    ApiResponse now = test.server.call(query);
                    ApiResponse previous = lastResponses.put(query, now);
                    ApiResponse reference = other.server.call(query);
                    String description = "seed %d, round %d: %s".formatted(seed, round, query);
                    assertThat(now.body()).as(description).isEqualTo(reference.body());
                    assertThat(now.index()).as(description).isEqualTo(reference.index());
                    assertThat(now.index())
                            .as(description)
                            .isGreaterThanOrEqualTo(
                                    previous.index() + (Arrays.equals(previous.body(), now.body()) ? 0 : 1));
                }
                if (!Arrays.equals(lastResponses.get(watched).body(), before.body())) {
                    assertThat(TestServer.get(waiting).index()).isGreaterThan(before.index());
                }
                waiting.abort();
            }
        }
    }

    /**
     * Returns the size of a snapshot without the health history. The history is excluded because it keeps the names of
     * deregistered nodes and services by design.
     */
    private long snapshotSize() throws Exception {
        var out = new ByteArrayOutputStream();
        test.consensus.applier().snapshot().writeTo(out);
        State state = new StateCodec(Fsm.TABLES).read(new ByteArrayInputStream(out.toByteArray()));
        List<TableDef<?>> tables = new ArrayList<>(Fsm.TABLES);
        tables.remove(HealthHistoryTable.CHANGES);
        out.reset();
        new StateCodec(tables).write(state, out);
        return out.size();
    }
}
