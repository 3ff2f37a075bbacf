package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.acl.AclDenials;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.Rule;
import registry.rpc.ServerRequest;
import registry.rpc.TokenContext;
import registry.server.config.AclConfig;
import registry.server.health.UiEndpoint;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.members.AgentNodeEndpoint;
import registry.server.operator.StatusEndpoint;
import registry.server.preparedquery.QueryEndpoint;
import registry.server.state.State;
import registry.server.txn.TxnEndpoint;

/**
 * Tests the permissions that the routes require. Each request is sent without a token, with one
 * required permission missing, and with exactly the required permissions. For simplicity, a token's
 * secret is the text of its ACL rules.
 */
class PermissionsTest {
    private static final String DENIED = "Permission denied";
    static final String ALL =
            Stream.of("agent", "event", "key", "node", "query", "service", "session")
                            .map(resource -> resource + "_prefix \"\" { policy = \"write\" }\n")
                            .collect(Collectors.joining())
                    + "acl = \"write\"\nkeyring = \"write\"\noperator = \"write\"\n";

    /**
     * A request and the permissions that it needs.
     *
     * @param method the name of the route
     * @param needs the rules that grant exactly the required permissions
     * @param send sends the request and returns the response as text
     * @param shows for a route that filters its results, text that appears in the response only if
     *     the caller has the permissions. It is empty for a route that denies the request instead.
     */
    private record Case(
            String method, List<String> needs, Function<TestServer, String> send, String shows) {}

    @TempDir Path directory;
    private String session = "";
    private String query = "";

    private static String read(TestServer test, String method, String name, String... params) {
        var reply = test.get(method, name, params);
        // Also check the body, because the response to a denied transaction lists its errors there.
        boolean hasResponse = reply.found() || reply.body().length > 0;
        return hasResponse ? new String(reply.body(), UTF_8) : "absent";
    }

    private static Case reads(
            String method, String name, String shows, List<String> needs, String... params) {
        return new Case(method, needs, test -> read(test, method, name, params), shows);
    }

    private static Case writes(String method, String name, String body, String... needs) {
        return writes(
                ServerRequest.of(TestRoutes.named(method), name).withBody(body.getBytes(UTF_8)),
                needs);
    }

    private static Case writes(ServerRequest request, String... needs) {
        return new Case(
                request.route().name(),
                List.of(needs),
                test -> TestServer.write(test.server, request.withToken(TokenContext.secret())),
                "");
    }

    private static String rule(String resource, String name, String access) {
        return "%s \"%s\" { policy = \"%s\" }".formatted(resource, name, access);
    }

    private static final String N = rule("node", "node1", "read");
    private static final String S = rule("service", "web", "read");
    private static final String NODE = rule("node", "node1", "write");
    private static final String WEB = rule("service", "web", "write");
    private static final String KEY = rule("key", "app/a", "write");
    private static final String TREE = "key_prefix \"app/\" { policy = \"write\" }";
    private static final String QUERY = rule("query", "find", "write");
    private static final String SESSION = rule("session", "node1", "write");
    private static final String OPERATOR = "operator = \"read\"";
    private static final String OPERATE = "operator = \"write\"";
    private static final String ACL = "acl = \"write\"";
    private static final String ID = "aaaaaaaa-1111-2222-3333-444444444444";

    private List<Case> cases() {
        var all = new ArrayList<Case>();
        List<String> both = List.of(N, S);
        all.add(reads("GET /v1/catalog/nodes", "", "node1", List.of(N)));
        all.add(reads("GET /v1/catalog/services", "", "web", List.of(S)));
        all.add(reads("GET /v1/catalog/service/", "web", "web", both));
        all.add(reads("GET /v1/catalog/node/", "node1", "\"web\"", both));
        all.add(reads("GET /v1/catalog/node/", "node1", "node1", List.of(N)));
        all.add(reads("GET /v1/catalog/node-services/", "node1", "\"web\"", both));
        all.add(reads("GET /v1/health/node/", "node1", "node-check", List.of(N)));
        all.add(reads("GET /v1/health/node/", "node1", "web-check", both));
        all.add(reads("GET /v1/health/checks/", "web", "web-check", both));
        all.add(reads("GET /v1/health/state/", "any", "node-check", List.of(N)));
        all.add(reads("GET /v1/health/state/", "any", "web-check", both));
        all.add(reads("GET /v1/health/service/", "web", "web-check", both));
        for (String mesh : List.of("catalog/connect/", "health/connect/", "health/ingress/")) {
            all.add(reads("GET /v1/" + mesh, "web", "", List.of()));
        }
        all.add(reads("GET /v1/health/history", "", "web", both));
        all.add(
                reads(
                        HealthSummaryEndpoint.SUMMARY.name(),
                        "",
                        "web is healthy",
                        both,
                        "service=web"));
        all.add(reads("GET /v1/internal/ui/nodes", "", "node1", List.of(N)));
        all.add(reads("GET /v1/internal/ui/node/", "node1", "web-check", both));
        all.add(reads("GET /v1/internal/ui/services", "", "web", both));
        all.add(reads("GET /v1/internal/ui/indexes", "", "", List.of()));
        all.add(reads(UiEndpoint.COUNTS.name(), "", "", List.of(OPERATOR)));
        all.add(reads(StatusEndpoint.LEADER.name(), "", "", List.of()));
        all.add(reads(StatusEndpoint.PEERS.name(), "", "", List.of()));
        all.add(reads("GET /v1/kv/", "app/a", "", List.of(rule("key", "app/a", "read"))));
        all.add(reads("GET /v1/kv/", "absent", "", List.of(rule("key", "absent", "read"))));
        List<String> key = List.of(rule("key", "app/a", "read"));
        all.add(reads("GET /v1/kv/", "app/", "app/a", key, "recurse"));
        all.add(reads("GET /v1/kv/", "", "app/a", key, "keys"));
        List<String> sessions = List.of(rule("session", "node1", "read"));
        all.add(reads("GET /v1/session/info/", session, "node1", sessions));
        all.add(reads("GET /v1/session/node/", "node1", "node1", sessions));
        all.add(reads("GET /v1/session/list", "", "node1", sessions));
        List<String> queries = List.of(rule("query", "find", "read"));
        all.add(reads("GET /v1/query", "", "find", queries));
        all.add(reads("GET /v1/query/", query, "", queries));
        all.add(reads("GET /v1/query/*/explain", "find", "", queries));
        all.add(
                reads(
                        QueryEndpoint.EXECUTE_REMOTE.name(),
                        "{\"Service\": \"web\"}",
                        "node1",
                        both));
        all.add(reads(QueryEndpoint.EXECUTE.name(), "find", "node1", both));
        String get = "{\"Ops\":[{\"KV\":{\"Verb\":\"%s\",\"Key\":\"%s\",\"Index\":1}}]}";
        all.add(reads(TxnEndpoint.READ.name(), get.formatted("get", "app/a"), "app/a", key));
        all.add(reads(TxnEndpoint.READ.name(), get.formatted("get-tree", "app/"), "app/a", key));
        all.add(reads(TxnEndpoint.READ.name(), get.formatted("check-index", "app/a"), "", key));
        String service =
                "{\"Ops\":[{\"Service\":{\"Verb\":\"get\",\"Node\":\"node1\",\"Service\":{\"ID\":\"web\",\"Service\":\"web\"}}}]}";
        all.add(reads(TxnEndpoint.READ.name(), service, "", both));

        String register = AgentNodeEndpoint.REGISTER.name();
        all.add(
                writes(
                        "PUT /v1/catalog/register",
                        "",
                        "{\"Node\":\"node1\",\"Address\":\"other\"}",
                        NODE));
        all.add(writes(register, "", "{\"Node\":\"node1\",\"Address\":\"other\"}", NODE));
        all.add(writes(register, "", "{\"Node\":\"NODE1\",\"Address\":\"other\"}", NODE));
        String unchanged = "{\"Node\":\"node1\",\"SkipNodeUpdate\":true,";
        all.add(writes(register, "", unchanged + "\"Service\":{\"Service\":\"web\"}}", WEB));
        String renamed = "\"Service\":{\"ID\":\"web\",\"Service\":\"other\"}}";
        all.add(writes(register, "", unchanged + renamed, WEB, rule("service", "other", "write")));
        String reserved = "\"Service\":{\"ID\":\"Consul\",\"Service\":\"web\"}}";
        all.add(
                writes(
                        register,
                        "",
                        unchanged + reserved,
                        WEB,
                        rule("service", "consul", "write")));
        all.add(writes(register, "", unchanged + "\"Checks\":[{\"Name\":\"new\"}]}", NODE));
        String stolen = "\"Checks\":[{\"CheckID\":\"web-check\",\"ServiceID\":\"db\"}]}";
        all.add(writes(register, "", unchanged + stolen, WEB, rule("service", "db", "write")));
        String moved = "{\"Node\":\"node2\",\"ID\":\"%s\",\"Address\":\"x\"}".formatted(ID);
        all.add(writes(register, "", moved, NODE, rule("node", "node2", "write")));
        all.add(reads("GET /v1/coordinate/nodes", "", "", List.of()));
        all.add(reads("GET /v1/coordinate/node/", "node1", "", List.of()));
        all.add(writes("PUT /v1/coordinate/update", "", "{\"Node\":\"node1\"}", NODE));
        String deregister = "PUT /v1/catalog/deregister";
        all.add(writes(deregister, "", "{\"Node\":\"node1\",\"ServiceID\":\"web\"}", WEB));
        all.add(writes(deregister, "", "{\"Node\":\"node1\",\"ServiceID\":\"web\"}", NODE));
        all.add(writes(deregister, "", "{\"Node\":\"node1\",\"CheckID\":\"web-check\"}", WEB));
        all.add(writes(deregister, "", "{\"Node\":\"node1\"}", NODE));

        for (KvWrite.Verb verb : KvWrite.Verb.values()) {
            boolean tree = verb == KvWrite.Verb.DELETE_TREE;
            var write = new KvWrite(verb, tree ? "app/" : "app/a", null, 0, 0, session);
            all.add(writes(TestServer.request(write), tree ? TREE : KEY));
        }
        all.add(writes("PUT /v1/session/create", "", "{\"Node\":\"node1\"}", SESSION));
        all.add(writes("PUT /v1/session/renew/", session, "", SESSION));
        all.add(writes("PUT /v1/session/destroy/", session, "", SESSION));
        for (String verb : List.of("set", "cas", "delete", "delete-cas", "lock", "unlock")) {
            all.add(writes(TxnEndpoint.APPLY.name(), "", get.formatted(verb, "app/a"), KEY));
        }
        all.add(writes(TxnEndpoint.APPLY.name(), "", get.formatted("delete-tree", "app/"), TREE));
        for (String verb : List.of("set", "cas", "delete", "delete-cas")) {
            all.add(writes(TxnEndpoint.APPLY.name(), "", service.replace("get", verb), WEB));
            String node = "{\"Ops\":[{\"Node\":{\"Verb\":\"%s\",\"Node\":{\"Node\":\"node1\"}}}]}";
            all.add(writes(TxnEndpoint.APPLY.name(), "", node.formatted(verb), NODE));
            String check =
                    "{\"Ops\":[{\"Check\":{\"Verb\":\"%s\",\"Check\":{\"Node\":\"node1\",\"CheckID\":\"web-check\",\"ServiceID\":\"web\"}}}]}";
            all.add(writes(TxnEndpoint.APPLY.name(), "", check.formatted(verb), WEB));
        }
        String named = "{\"Name\":\"%s\",\"Service\":{\"Service\":\"web\"}}";
        String second = rule("query", "second", "write");
        all.add(writes("POST /v1/query", "", named.formatted("second"), second));
        String third = rule("query", "third", "write");
        all.add(writes("PUT /v1/query/", query, named.formatted("third"), QUERY, third));
        all.add(writes("DELETE /v1/query/", query, "", QUERY));

        String operator = "GET /v1/operator/";
        for (String what :
                List.of(
                        "raft/configuration",
                        "autopilot/configuration",
                        "autopilot/health",
                        "autopilot/state",
                        "usage")) {
            all.add(writes(operator + what, "", "", OPERATOR));
        }
        Map<String, List<String>> x = Map.of("id", List.of("x"));
        for (String what :
                List.of(
                        "DELETE /v1/operator/raft/peer",
                        "POST /v1/operator/raft/transfer-leader")) {
            all.add(writes(ServerRequest.of(TestRoutes.named(what), "", x), OPERATE));
        }
        all.add(writes("Catalog.ForceLeave", "node1", "", OPERATE));
        all.add(writes("Catalog.Leave", "node1", "", rule("node", "node1", "write")));
        all.add(writes("PUT /v1/health/dismiss/", "node:x", "", OPERATE));
        all.add(writes("PUT /v1/operator/autopilot/configuration", "", "{}", OPERATE));
        all.add(reads("Snapshot.Save", "", "", List.of(ACL)));
        all.add(writes("Snapshot.CheckHeaps", "", "{\"Bytes\":1}", ACL));
        for (String step : List.of("Stage", "Commit", "Drop")) {
            all.add(writes("Snapshot." + step, "", "{\"Restore\":\"r\"}", ACL));
        }
        return all;
    }

    @Test
    void everyRouteRequiresExactlyItsPermissions() {
        var covered = new TreeSet<String>();
        var offered = new TreeSet<String>();
        var failures = new ArrayList<String>();
        int count = cases().size();
        for (int i = 0; i < count; i++) {
            try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
                TokenContext.as(ALL, () -> fill(test));
                Case testCase = cases().get(i);
                covered.add(testCase.method());
                offered.addAll(test.server.handlers().names());
                check(test, testCase, failures);
            }
        }
        assertThat(failures).isEmpty();
        // AclEndpointTest covers the routes for tokens, policies and roles.
        offered.removeIf(method -> method.startsWith("ACL.") || method.contains("/acl/"));
        assertThat(covered).isEqualTo(offered);
    }

    static Authorizer resolve(State state, String rules) {
        return new Authorizer("accessor", CompiledPolicy.of(Rule.parse(rules), false));
    }

    private static void check(TestServer test, Case testCase, List<String> failures) {
        String what = testCase.method() + " " + testCase.needs();
        if (!testCase.needs().isEmpty() && isGranted(test, testCase, "")) {
            failures.add(what + ": granted without a token");
        }
        for (String need : testCase.needs()) {
            if (isGranted(test, testCase, allBut(need))) {
                failures.add(what + ": granted without " + need);
            }
        }
        if (!isGranted(test, testCase, String.join("\n", testCase.needs()))) {
            failures.add(what + ": denied");
        }
    }

    /**
     * Returns rules that grant everything except {@code need}. Deregistration is allowed with
     * either {@code node:write} or {@code service:write}, so if {@code need} is one of these, the
     * rules omit both.
     */
    private static String allBut(String need) {
        String resource = need.split("[ _]", 2)[0];
        String others =
                ALL.lines()
                        .filter(rule -> !rule.startsWith(resource))
                        .filter(rule -> !need.equals(WEB) || !rule.startsWith("node"))
                        .filter(rule -> !need.equals(NODE) || !rule.startsWith("service"))
                        // Omit acl:write when testing a query permission, because acl:write also
                        // allows reading all prepared queries.
                        .filter(rule -> !resource.equals("query") || !rule.startsWith("acl"))
                        .collect(Collectors.joining("\n"));
        return need.contains("{")
                ? others
                        + "\n%s_prefix \"\" { policy = \"write\" }\n".formatted(resource)
                        + need.replaceAll("\"(read|write)\" }", "\"deny\" }")
                : others;
    }

    private static boolean isGranted(TestServer test, Case testCase, String rules) {
        String response;
        try {
            response = TokenContext.as(rules, () -> testCase.send().apply(test));
        } catch (ApiException e) {
            response = e.text();
        } catch (CompletionException e) {
            response = String.valueOf(e.getCause().getMessage());
        }
        return !response.contains(DENIED) && response.contains(testCase.shows());
    }

    private boolean fill(TestServer test) {
        test.register(
                """
                {"ID": "%s", "Node": "node1", "Address": "127.0.0.1",
                 "Service": {"Service": "web"},
                 "Checks": [{"CheckID": "web-check", "ServiceID": "web", "Status": "passing"},
                            {"CheckID": "node-check", "Status": "passing"}]}
                """
                        .formatted(ID));
        test.register(
                """
                {"Node": "node1", "SkipNodeUpdate": true, "Service": {"Service": "db"}}
                """);
        test.put("app/a", "1");
        session = test.createSession(session());
        String find = "{\"Name\":\"find\",\"Service\":{\"Service\":\"web\"}}";
        ServerRequest create = ServerRequest.of(QueryEndpoint.CREATE);
        String created = TestServer.write(test.server, create.withBody(find.getBytes(UTF_8)));
        query = Json.tree(created.getBytes(UTF_8)).path("ID").asText();
        return true;
    }

    private static Session session() {
        return Json.read("{\"Node\":\"node1\"}".getBytes(UTF_8), Session.class);
    }

    /** A denial must neither reveal the names of hidden objects nor append to the Raft log. */
    @Test
    void anonymousCallerLearnsNoNamesAndAppendsNothing() {
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            TokenContext.as(ALL, () -> fill(test));
            long before = lastIndex(test);
            String check = "{\"Node\":\"node1\",\"CheckID\":\"web-check\"}";
            for (Case testCase :
                    List.of(
                            reads("GET /v1/query/", query, "", List.of()),
                            writes("DELETE /v1/query/", query, ""),
                            writes("PUT /v1/catalog/deregister", "", check))) {
                assertThatThrownBy(() -> TokenContext.as("", () -> testCase.send().apply(test)))
                        .hasMessageContaining(DENIED)
                        .hasMessageNotContainingAny("\"find\"", "\"web\"");
            }
            Case unknown = writes("PUT /v1/session/destroy/", ID, "");
            assertThat(TokenContext.as("", () -> unknown.send().apply(test))).isEqualTo("true");
            assertThat(lastIndex(test)).isEqualTo(before + 1);
        }
    }

    /**
     * Calls every route with a read-only token, once for each combination of a sample path
     * parameter and a sample request body. None of these calls may append to the Raft log.
     */
    @Test
    void callerWithoutWritePermissionCannotAppendToLog() {
        String readOnly = ALL.replace("write", "read");
        String get = "\"KV\":{\"Verb\":\"get-or-empty\",\"Key\":\"app/a\",\"Value\":\"eA==\"}";
        String setNode =
                "\"Node\":{\"Verb\":\"set\",\"Node\":{\"Node\":\"node1\",\"Address\":\"x\"}}";
        List<String> bodies =
                List.of(
                        "",
                        "{}",
                        "{\"Ops\":[]}",
                        "{\"Ops\":[{}]}",
                        "{\"Ops\":[{" + get + "}]}",
                        "{\"Ops\":[{" + get + "," + setNode + "}]}",
                        "{\"Ops\":[{\"KV\":{\"Verb\":\"unknown\",\"Key\":\"a\"}}]}",
                        "{\"Node\":\"node1\",\"SkipNodeUpdate\":true}",
                        "{\"Node\":\"node1\",\"ID\":\"" + ID + "\",\"Address\":\"127.0.0.1\"}",
                        "{\"Node\":\"absent\",\"ServiceID\":\"absent\"}");
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            TokenContext.as(ALL, () -> fill(test));
            var appended = new ArrayList<String>();
            long index = lastIndex(test);
            for (String method : test.server.handlers().names()) {
                for (String name : List.of("", ID, session, query)) {
                    for (String body : bodies) {
                        var _ =
                                catchThrowable(() ->
                                        TokenContext.as(
                                                readOnly,
                                                () ->
                                                        writes(method, name, body)
                                                                .send()
                                                                .apply(test)));
                    }
                }
                long next = lastIndex(test);
                if (next != index + 1) {
                    appended.add(method);
                }
                index = next;
            }
            assertThat(appended).isEmpty();
        }
    }

    @Test
    void transactionReadLimitCountsOnlyVisibleKeys() {
        String ownRules = "key_prefix \"shared/mine/\" { policy = \"write\" }";
        String txn =
                "{\"Ops\":[%1$s,%1$s,{\"KV\":{\"Verb\":\"delete\",\"Key\":\"shared/mine/x\"}}]}";
        String op = "{\"KV\":{\"Verb\":\"%s\",\"Key\":\"%s\"}}";
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            for (String read :
                    List.of(
                            op.formatted("get", "shared/secret"),
                            op.formatted("get-or-empty", "shared/secret"),
                            op.formatted("get-tree", "shared/s"),
                            op.formatted("get-tree", "shared/"))) {
                Case testCase = writes(TxnEndpoint.APPLY.name(), "", txn.formatted(read));
                TokenContext.as(ALL, () -> test.kv(KvWrite.Verb.DELETE, "shared/secret", "", 0, 0));
                String withoutSecret = TokenContext.as(ownRules, () -> testCase.send().apply(test));
                TokenContext.as(ALL, () -> test.put("shared/secret", "x".repeat(524_200)));
                assertThat(TokenContext.as(ownRules, () -> testCase.send().apply(test)))
                        .isEqualTo(withoutSecret);
                assertThatThrownBy(() -> TokenContext.as(ALL, () -> testCase.send().apply(test)))
                        .hasMessageContaining("at most 1 MiB");
            }
        }
    }

    private static long lastIndex(TestServer test) {
        return TokenContext.as(
                ALL,
                () -> {
                    test.put("last", Long.toString(System.nanoTime()));
                    return test.index("GET /v1/kv/", "last");
                });
    }

    @Test
    void indexesAndErrorsDoNotRevealHiddenObjects() {
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            TokenContext.as(
                    ALL,
                    () -> {
                        test.put("app/a", "1");
                        test.register(
                                """
                                {"Node": "Hidden", "Address": "x",
                                 "Service": {"ID": "i1", "Service": "secret"}}
                                """);
                        return test.put("other", "1");
                    });
            assertThat(test.get("GET /v1/kv/", "app/", "keys").index())
                    .isEqualTo(test.get("GET /v1/kv/", "none/", "keys").index());
            for (String method : List.of("GET /v1/health/service/", "GET /v1/catalog/service/")) {
                assertThat(test.index(method, "secret")).isEqualTo(test.index(method, "none"));
                String seen = "token=service \"secret\" { policy = \"read\" }";
                assertThat(test.index(method, "secret", seen))
                        .isGreaterThan(test.index(method, "none"));
            }

            String take =
                    "{\"Node\":\"hidden\",\"SkipNodeUpdate\":true,\"Service\":{\"ID\":\"i1\",\"Service\":\"mine\"}}";
            String remove = "{\"Node\":\"hidden\",\"ServiceID\":\"i1\"}";
            for (Case testCase :
                    List.of(
                            writes(AgentNodeEndpoint.REGISTER.name(), "", take),
                            writes("PUT /v1/catalog/deregister", "", remove),
                            writes("PUT /v1/session/create", "", "{\"Node\":\"hidden\"}"))) {
                assertThatThrownBy(() ->
                                TokenContext.as(
                                        rule("service", "mine", "write"),
                                        () -> testCase.send().apply(test)))
                        .as(testCase.method())
                        .hasMessageContaining(DENIED)
                        .hasMessageNotContainingAny("Hidden", "secret");
            }
        }
    }

    @Test
    void keyListPolicyRequiresListPermissionForPrefixQueries() {
        var config = new AclConfig(true, DefaultPolicy.DENY, "", false, true);
        try (var test = new TestServer(directory, config, PermissionsTest::resolve)) {
            TokenContext.as(ALL, () -> test.put("app/a", "1"));
            Case keys = reads("GET /v1/kv/", "app/", "app/a", List.of(), "keys");
            String read = "key_prefix \"app/\" { policy = \"read\" }";
            assertThat(isGranted(test, keys, read)).isFalse();
            assertThat(isGranted(test, keys, read.replace("read", "list"))).isTrue();
            String get = "{\"Ops\":[{\"KV\":{\"Verb\":\"get-tree\",\"Key\":\"app/\"}}]}";
            Case tree = reads(TxnEndpoint.READ.name(), get, "app/a", List.of());
            assertThat(isGranted(test, tree, read)).isFalse();
            assertThat(isGranted(test, tree, read.replace("read", "list"))).isTrue();
        }
    }

    @Test
    void warnModeAllowsEverythingExceptTokensAndSnapshots() {
        var config = AclConfig.enabledWith(DefaultPolicy.WARN).withInitialManagement("root");
        try (var test = new TestServer(directory, config)) {
            await().ignoreExceptions()
                    .until(() ->
                            test.text("GET /v1/acl/token/self", "", "token=root").contains("root"));
            assertThat(test.put("app/a", "1")).isTrue();
            assertThat(test.text("GET /v1/kv/", "app/a")).contains("app/a");
            assertThat(AclDenials.all()).anyMatch(each -> each.name().equals("app/a"));
            assertThat(TokenContext.<Boolean, ApiException>as("stale", () -> test.put("b", "1")))
                    .isTrue();
            assertThat(AclDenials.all())
                    .anyMatch(each -> each.accessorId().equals("unknown token"));
            fill(test);
            assertThat(writes("PUT /v1/session/destroy/", session, "").send().apply(test))
                    .isEqualTo("true");
            assertThat(test.text("GET /v1/session/info/", session)).isEqualTo("[]");
            Case save = reads("Snapshot.Save", "", "", List.of());
            assertThat(isGranted(test, save, "")).isFalse();
            Case tokens = reads("GET /v1/acl/tokens", "", "", List.of());
            assertThat(isGranted(test, tokens, "")).isFalse();
            assertThat(isGranted(test, writes("PUT /v1/acl/token", "", "{}"), "")).isFalse();
        }
    }

    @Test
    void sessionPermissionSufficesOnlyForQueryWithoutName() {
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            TokenContext.as(ALL, () -> fill(test));
            String body = "{\"Name\":\"%s\",\"Session\":\"%s\",\"Service\":{\"Service\":\"web\"}}";
            String ownsSession = rule("session", "node1", "write");
            Case unnamed = writes("POST /v1/query", "", body.formatted("", session));
            Case named = writes("POST /v1/query", "", body.formatted("other", session));

            assertThat(isGranted(test, unnamed, "")).isFalse();
            assertThat(isGranted(test, unnamed, rule("session", "node2", "write"))).isFalse();
            assertThat(isGranted(test, named, ownsSession)).isFalse();
            String created = TokenContext.as(ownsSession, () -> unnamed.send().apply(test));
            Case delete =
                    writes(
                            "DELETE /v1/query/",
                            Json.tree(created.getBytes(UTF_8)).path("ID").asText(),
                            "");
            assertThat(isGranted(test, delete, "")).isFalse();
            assertThat(isGranted(test, delete, ownsSession)).isTrue();

            String replaceNamed = body.formatted("", session);
            assertThat(isGranted(test, writes("PUT /v1/query/", query, replaceNamed), ownsSession))
                    .isFalse();
        }
    }

    @Test
    void aclWriteShowsNamedQueries() {
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            TokenContext.as(ALL, () -> fill(test));
            for (Case read :
                    List.of(
                            reads("GET /v1/query", "", "find", List.of()),
                            reads("GET /v1/query/", query, "find", List.of()))) {
                assertThat(isGranted(test, read, "acl = \"read\"")).isFalse();
                assertThat(isGranted(test, read, "acl = \"write\"")).isTrue();
            }
        }
    }
}
