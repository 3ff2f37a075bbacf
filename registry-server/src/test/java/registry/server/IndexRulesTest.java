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
import org.junit.jupiter.api.Test;
import registry.api.KvWrite;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.catalog.HealthHistoryTable;
import registry.server.fsm.Fsm;
import registry.server.state.State;
import registry.server.state.StateCodec;
import registry.server.state.TableDef;

/**
 * Tests that each write advances exactly the indexes listed in docs/internals/state.md. Source:
 * Consul 1.9.8
 */
class IndexRulesTest {
    @AutoClose private final TestServer test = new TestServer();
    private Map<String, Long> before = new LinkedHashMap<>();

    @BeforeEach
    void twoNodesWithTwoServices() {
        for (String node : List.of("n1", "n2")) {
            for (String service : List.of("web", "db")) {
                test.register(
                        """
                        {"Node":"%s","Address":"10.0.0.1","Service":{"Service":"%s"},
                         "Checks":[{"CheckID":"c-%s","ServiceID":"%s","Status":"passing"},
                                   {"CheckID":"node","Status":"passing"}]}\
                        """
                                .formatted(node, service, service, service));
            }
        }
        test.register(
                "{\"Node\":\"n1\",\"Address\":\"10.0.0.1\",\"Service\":{\"Service\":\"only\"}}");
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

    private void moved(String... names) {
        Map<String, Long> now = indexes();
        List<String> moved = new ArrayList<>();
        now.forEach((name, index) -> {
            if (!index.equals(before.get(name))) {
                assertThat(index).as(name).isEqualTo(test.consensus.index());
                moved.add(name);
            }
        });
        assertThat(moved).containsExactly(names);
    }

    @Test
    void nodeAdded() {
        test.register("{\"Node\":\"n3\",\"Address\":\"10.0.0.3\"}");
        moved("nodes");
    }

    @Test
    void nodeChanged() {
        test.register("{\"Node\":\"n2\",\"Address\":\"10.0.0.9\"}");
        moved("nodes", "web", "db");
    }

    @Test
    void serviceAdded() {
        test.register(
                "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Service\":{\"ID\":\"web2\",\"Service\":\"web\"}}");
        moved("services", "web");
    }

    @Test
    void serviceChanged() {
        test.register(
                "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Service\":{\"Service\":\"web\",\"Port\":9}}");
        moved("services", "web");
    }

    @Test
    void serviceRemoved() {
        test.deregister("{\"Node\":\"n2\",\"ServiceID\":\"web\"}");
        moved("services", "checks", "web");
    }

    @Test
    void lastInstanceRemoved() {
        test.deregister("{\"Node\":\"n1\",\"ServiceID\":\"only\"}");
        moved("services", "checks", "only", "absent");
    }

    @Test
    void instanceRenamed() {
        test.register(
                "{\"Node\":\"n1\",\"SkipNodeUpdate\":true,\"Service\":{\"ID\":\"only\",\"Service\":\"new\"}}");
        moved("services", "only", "absent");
        assertThat(test.index("GET /v1/health/service/", "new")).isEqualTo(test.consensus.index());
    }

    @Test
    void serviceCheckAdded() {
        test.register(
                "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Checks\":[{\"Name\":\"x\",\"ServiceID\":\"web\"}]}");
        moved("checks", "web");
    }

    @Test
    void serviceCheckChanged() {
        test.register(
                "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Checks\":[{\"CheckID\":\"c-web\",\"ServiceID\":\"web\",\"Status\":\"passing\",\"Output\":\"o\"}]}");
        moved("checks", "web");
    }

    @Test
    void serviceCheckRemoved() {
        test.deregister("{\"Node\":\"n2\",\"CheckID\":\"c-web\"}");
        moved("checks", "web");
    }

    @Test
    void nodeCheckAdded() {
        test.register("{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Checks\":[{\"Name\":\"x\"}]}");
        moved("checks", "web", "db");
    }

    @Test
    void nodeCheckChanged() {
        test.register(
                "{\"Node\":\"n2\",\"SkipNodeUpdate\":true,\"Checks\":[{\"CheckID\":\"node\",\"Status\":\"warning\"}]}");
        moved("checks", "web", "db");
    }

    @Test
    void nodeCheckRemoved() {
        test.deregister("{\"Node\":\"n2\",\"CheckID\":\"node\"}");
        moved("services", "checks", "web", "db");
    }

    @Test
    void nodeRemoved() {
        test.deregister("{\"Node\":\"n1\"}");
        moved("nodes", "services", "checks", "web", "db", "only", "absent");
    }

    @Test
    void bareNodeRemoved() {
        test.register("{\"Node\":\"n3\",\"Address\":\"10.0.0.3\"}");
        before = indexes();
        test.deregister("{\"Node\":\"n3\"}");
        moved("nodes");
    }

    @Test
    void keySet() {
        test.put("a/c", "1");
        moved("kv", "a/");
    }

    @Test
    void keyElsewhereSet() {
        test.put("b", "1");
        moved("kv");
    }

    @Test
    void keyDeleted() {
        test.put("a/c", "1");
        before = indexes();
        test.kv(KvWrite.Verb.DELETE, "a/b", "", 0, 0);
        moved("kv", "a/");
    }

    @Test
    void treeDeleted() {
        test.put("a/c/d", "1");
        before = indexes();
        test.kv(KvWrite.Verb.DELETE_TREE, "a/c", "", 0, 0);
        moved("kv", "a/");
    }

    @Test
    void whatChangesNothingMovesNothing() {
        test.register(
                """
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
        moved();
    }

    @Test
    void aRefusedRegistrationKeepsNothingOfItself() {
        org.assertj.core.api.Assertions.assertThatThrownBy(() ->
                test.register(
                        "{\"Node\":\"n9\",\"Address\":\"1.1.1.1\",\"Checks\":[{\"Name\":\"x\",\"ServiceID\":\"nope\"}]}"));
        moved();
        assertThat(test.list("GET /v1/catalog/nodes", "", "Node")).containsExactly("n1", "n2");
    }

    @Test
    void namesOnceSeenLeaveNoIndexBehind() throws Exception {
        long size = snapshotSize();
        for (int i = 0; i < 100; i++) {
            test.register(
                    "{\"Node\":\"x%d\",\"Address\":\"1.1.1.1\",\"Service\":{\"Service\":\"s%d\"}}"
                            .formatted(i, i));
            test.deregister("{\"Node\":\"x" + i + "\"}");
        }
        assertThat(snapshotSize()).isLessThan(size + 100);
    }

    /**
     * A response may change only together with its index, the index never decreases, and a change
     * wakes blocking queries. A second server with the same state verifies that no outdated
     * response is served from the cache.
     */
    @Test
    void anAnswerThatChangesHasAHigherIndexAndWakesWhoWaits() throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        List<ServerRequest> questions = RandomWrites.questions();
        Map<ServerRequest, ApiResponse> known = new LinkedHashMap<>();
        for (ServerRequest question : questions) {
            known.put(question, test.server.call(question));
        }
        try (var other = new TestServer()) {
            for (int round = 0; round < 300; round++) {
                ServerRequest held = questions.get(random.nextInt(questions.size()));
                ApiResponse before = known.get(held);
                var waiting = test.ask(held.waiting(before.index(), held.maxWait()));
                for (int i = random.nextInt(8); i >= 0; i--) {
                    RandomWrites.make(test, random);
                }
                var out = new ByteArrayOutputStream();
                test.consensus.applier().snapshot().writeTo(out);
                other.consensus.applier().load(new ByteArrayInputStream(out.toByteArray()));
                for (ServerRequest question : questions) {
                    ApiResponse now = test.server.call(question);
                    ApiResponse was = known.put(question, now);
                    ApiResponse anew = other.server.call(question);
                    String what = "seed %d, round %d: %s".formatted(seed, round, question);
                    assertThat(now.body()).as(what).isEqualTo(anew.body());
                    assertThat(now.index()).as(what).isEqualTo(anew.index());
                    assertThat(now.index())
                            .as(what)
                            .isGreaterThanOrEqualTo(
                                    was.index() + (Arrays.equals(was.body(), now.body()) ? 0 : 1));
                }
                if (!Arrays.equals(known.get(held).body(), before.body())) {
                    assertThat(TestServer.get(waiting).index()).isGreaterThan(before.index());
                }
                waiting.drop();
            }
        }
    }

    /** Returns the snapshot size without the health history, which retains names by design. */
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
