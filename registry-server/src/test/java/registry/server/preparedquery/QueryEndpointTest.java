package registry.server.preparedquery;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import registry.api.Session;
import registry.api.json.Json;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.TestRoutes;
import registry.server.TestServer;

class QueryEndpointTest {
    @AutoClose
    private final TestServer test = new TestServer();

    @BeforeEach
    void registerInstances() {
        register("q1", "10.0.0.1", "pq", "\"Tags\":[\"a\",\"B\"],\"Meta\":{\"m\":\"1\"}", "passing");
        register("q2", "10.0.0.2", "pq", "\"Tags\":[\"a\"]", "warning");
        register("q3", "10.0.0.3", "pq", "\"Tags\":[\"a\"]", "critical");
    }

    private void register(String node, String address, String service, String more, String status) {
        test.register("""
                {"Node":"%s","Address":"%s","NodeMeta":{"rack":"%s"},
                 "Service":{"ID":"%s-1","Service":"%s","Port":1,%s},
                 "Checks":[{"Name":"s","CheckID":"s-%s","ServiceID":"%s-1","Status":"%s"}]}\
                """.formatted(node, address, node, service, service, more, node, service, status));
    }

    private String apply(String method, String id, String json) {
        return TestServer.write(
                test.server,
                ServerRequest.of(TestRoutes.named(method), Credential.NONE, id).withBody(json.getBytes(UTF_8)));
    }

    private String create(String json) {
        String response = apply("POST /v1/query", "", json);
        return Json.tree(response.getBytes(UTF_8)).path("ID").asString();
    }

    /** Creates a named query for the service {@code pq} and returns its ID. */
    private String create(String name, String more) {
        return create("{\"Name\":\"%s\",\"Service\":{\"Service\":\"pq\"%s}}".formatted(name, more));
    }

    private List<String> run(String name, String... params) {
        return Json.tree(test.get(QueryEndpoint.EXECUTE.name(), name, params).body())
                .path("Nodes")
                .findValuesAsString("Address")
                .stream()
                .filter(address -> !address.isEmpty())
                .toList();
    }

    private Set<String> found(String name, String... params) {
        return new TreeSet<>(run(name, params));
    }

    private String explained(String name) {
        return Json.tree(test.get("GET /v1/query/*/explain", name).body())
                .path("Query")
                .toString();
    }

    @Test
    void shufflesResultsBeforeApplyingLimit() {
        create("q", "");
        var firsts = new TreeSet<String>();
        for (int i = 0; i < 200; i++) {
            List<String> one = run("q", "limit=1");
            assertThat(one).hasSize(1);
            firsts.addAll(one);
        }
        assertThat(firsts).containsExactly("10.0.0.1", "10.0.0.2");
        assertThat(run("q", "limit=0")).hasSize(2);
    }

    @Test
    void sortsNearNodeFirst() {
        create("q", "");
        create("agents", ",\"Near\":\"_agent\"");
        for (int i = 0; i < 50; i++) {
            assertThat(run("q", "near=Q2").getFirst()).isEqualTo("10.0.0.2");
            assertThat(run("agents", "_agent=q2").getFirst()).isEqualTo("10.0.0.2");
            assertThat(run("agents", "_agent=q2", "near=q1").getFirst()).isEqualTo("10.0.0.1");
            assertThat(run("q", "near=_ip", "_ip=10.0.0.2").getFirst()).isEqualTo("10.0.0.2");
        }
        assertThat(run("q", "near=_ip", "_ip=10.9.9.9")).hasSize(2);
        assertThat(run("q", "near=nobody")).hasSize(2);
    }

    @Test
    void rejectsNameThatAliasesQueryId() {
        String id = create("q", "");
        assertThatThrownBy(() -> create(id, "")).hasMessage("name '" + id + "' aliases an existing query ID");
    }

    @Test
    void deletesQueryWhenSessionIsInvalidated() {
        String session = test.createSession(Json.read("{\"Node\":\"q1\"}".getBytes(UTF_8), Session.class));
        String id = create("{\"Session\":\"%s\",\"Service\":{\"Service\":\"pq\"}}".formatted(session));
        create("q", "");
        assertThat(found(id)).hasSize(2);
        var waiting = test.startBlockingQuery("GET /v1/query", "", test.index("GET /v1/query", ""));
        test.deregister("{\"Node\":\"q1\"}");
        assertThat(new String(TestServer.get(waiting).body(), UTF_8)).doesNotContain(id);
        assertThatThrownBy(() -> run(id)).hasRootCauseMessage("Query not found");
        assertThat(run("q")).hasSize(1);
        assertThatThrownBy(() -> create("{\"Session\":\"%s\",\"Service\":{\"Service\":\"pq\"}}".formatted(session)))
                .hasMessage("invalid session \"" + session + "\"");
    }

    @Test
    void ignoresCaseOfSessionId() {
        String session = test.createSession(Json.read("{\"Node\":\"q1\"}".getBytes(UTF_8), Session.class));
        create("{\"Session\":\"%s\",\"Service\":{\"Service\":\"pq\"}}".formatted(session.toUpperCase(Locale.ROOT)));

        test.session("destroy", session);

        assertThat(test.list("GET /v1/query", "", "ID")).isEmpty();
    }

    @Test
    void prefersExactNameThenLongestTemplatePrefix() {
        create(template("", "any"));
        create(template("geo-", "geo"));
        create(template("geo-db-", "db"));
        create("{\"Name\":\"geo-db-1\",\"Service\":{\"Service\":\"exact\"}}");
        assertThat(explained("geo-db-1")).contains("\"Service\":\"exact\"");
        assertThat(explained("GEO-DB-2")).contains("\"Service\":\"db\"");
        assertThat(explained("geo-x")).contains("\"Service\":\"geo\"");
        assertThat(explained("geo")).contains("\"Service\":\"any\"");
        assertThatThrownBy(() -> create(template("", "any")))
                .hasMessage("a query template with an empty name already exists");
        assertThatThrownBy(() -> explained("x".repeat(256))).hasRootCauseMessage("Query not found");
    }

    private static String template(String name, String service) {
        return "{\"Name\":\"%s\",\"Template\":{\"Type\":\"name_prefix_match\"},\"Service\":{\"Service\":\"%s\"}}"
                .formatted(name, service);
    }
}
