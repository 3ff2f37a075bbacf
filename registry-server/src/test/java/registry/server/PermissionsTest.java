package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.PermissionProbes.ALL;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.AclDenial;
import registry.api.ApiException;
import registry.api.KvWrite;
import registry.api.Session;
import registry.api.json.Json;
import registry.common.acl.AclDenials;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.Rule;
import registry.rpc.Credential;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.acl.AclEndpoint;
import registry.server.config.AclConfig;
import registry.server.health.UiEndpoint;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.kv.KvEndpoint;
import registry.server.members.AgentNodeEndpoint;
import registry.server.operator.StatusEndpoint;
import registry.server.preparedquery.QueryEndpoint;
import registry.server.state.State;
import registry.server.txn.TxnEndpoint;
import registry.testsupport.PermissionProbes;

/**
 * Tests the permissions that the routes require. Each request is sent without a token, and with the policies of
 * {@link PermissionProbes}. For simplicity, a token's secret is the text of its ACL rules.
 */
class PermissionsTest {
    private static final String DENIED = "Permission denied";

    /**
     * A request and the permissions that it needs.
     *
     * @param method the name of the route
     * @param input the name, parameters and body of the request, for failure messages
     * @param needs the required permissions; see {@link PermissionProbes}
     * @param send sends the request and returns the response as text
     * @param shows for a route that filters its results, text that appears in the response only if the caller has the
     *     permissions. It is empty for a route that denies the request instead.
     */
    private record Case(
            String method, String input, List<String> needs, Function<TestServer, String> send, String shows) {
        Case showing(String text) {
            return new Case(method, input, needs, send, text);
        }

        @Override
        public String toString() {
            return method + " " + input + " " + shows;
        }
    }

    @TempDir
    Path directory;

    private String session = "";
    private String query = "";
    private String template = "";
    private String unnamed = "";

    private static String read(TestServer test, String method, String name, String... params) {
        var reply = test.get(method, name, params);
        // Also check the body, because the response to a denied transaction lists its errors there.
        boolean hasResponse = reply.found() || reply.body().length > 0;
        return hasResponse ? new String(reply.body(), UTF_8) : "absent";
    }

    private static Case reads(String method, String name, String shows, List<String> needs, String... params) {
        return new Case(method, name + List.of(params), needs, test -> read(test, method, name, params), shows);
    }

    private static Case writes(String method, String name, String body, String... needs) {
        return writes(
                ServerRequest.of(TestRoutes.named(method), Credential.NONE, name)
                        .withBody(body.getBytes(UTF_8)),
                needs);
    }

    private static Case writes(ServerRequest request, String... needs) {
        return new Case(
                request.route().name(),
                request.name() + request.params() + new String(request.body(), UTF_8),
                List.of(needs),
                test -> TestServer.write(test.server, request.with(test.credential)),
                "");
    }

    private static String rule(String resource, String name, String access) {
        return "%s \"%s\" { policy = \"%s\" }".formatted(resource, name, access);
    }

    private static final String N = "node:node1:read";
    private static final String S = "service:web:read";
    private static final String NODE = "node:node1:write";
    private static final String WEB = "service:web:write";
    private static final String DB = "service:db:write";
    private static final String NEW = "service:new:write";
    private static final String NODE_OR_WEB = NODE + "," + WEB;
    private static final String KEY = "key:app/a:write";
    private static final String READ_KEY = "key:app/a:read";
    private static final String TREE = "key_prefix:app/:write";
    private static final String QUERY = "query:find:write";
    private static final String SESSION = "session:node1:write";
    private static final String OPERATOR = "operator::read";
    private static final String OPERATE = "operator::write";
    private static final String ACL = "acl::write";
    private static final String READ_ACL = "acl::read";
    private static final String TOKEN_SECRET = "bbbbbbbb-1111-2222-3333-444444444444";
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
        List<String> ownerOrReader = List.of(N, NODE + "," + S);
        all.add(reads("Catalog.AgentServices", "node1", "127.0.0.1", List.of(NODE)));
        all.add(reads("Catalog.AgentServices", "NODE1", "\"web\"", ownerOrReader));
        all.add(reads("Catalog.AgentChecks", "NODE1", "web-check", ownerOrReader));
        all.add(reads("Catalog.AgentChecks", "node1", "node-check", List.of(N)));
        all.add(reads("GET /v1/health/checks/", "web", "web-check", both));
        all.add(reads("GET /v1/health/state/", "any", "node-check", List.of(N)));
        all.add(reads("GET /v1/health/state/", "any", "web-check", both));
        all.add(reads("GET /v1/health/service/", "web", "web-check", both));
        for (String mesh : List.of("catalog/connect/", "health/connect/", "health/ingress/")) {
            all.add(reads("GET /v1/" + mesh, "web", "", List.of()));
        }
        all.add(reads("GET /v1/health/haproxy/", "web", "", both, "node=node1", "instance=web"));
        all.add(reads("GET /v1/health/history", "", "web", both));
        all.add(reads(HealthSummaryEndpoint.SUMMARY.name(), "", "web is healthy", both, "service=web"));
        all.add(reads("GET /v1/internal/ui/nodes", "", "node1", List.of(N)));
        all.add(reads("GET /v1/internal/ui/node/", "node1", "web-check", both));
        all.add(reads("GET /v1/internal/ui/services", "", "web", both));
        all.add(reads("GET /v1/internal/ui/indexes", "", "", List.of()));
        all.add(reads(UiEndpoint.COUNTS.name(), "", "", List.of(OPERATOR)));
        all.add(reads(StatusEndpoint.LEADER.name(), "", "", List.of()));
        all.add(reads(StatusEndpoint.PEERS.name(), "", "", List.of()));
        all.add(reads("GET /v1/catalog/services", "", "web", List.of(S), "filter="));
        all.add(reads("GET /v1/catalog/services", "", "web", both, "filter=ServicePort == 0"));
        all.add(reads("GET /v1/catalog/services", "", "web", both, "node-meta=rack:a"));
        all.add(reads("GET /v1/internal/ui/nodes", "", "\"web\"", both));
        all.add(reads("GET /v1/internal/ui/nodes", "", "\"web\"", both, UiEndpoint.SERVICE_ADDRESS_PARAM + "=8:"));
        List<String> key = List.of(READ_KEY);
        all.add(reads("GET /v1/kv/", "app/a", "", key));
        all.add(reads("GET /v1/kv/", "app/a", "", key, "raw"));
        all.add(reads("GET /v1/kv/", "absent", "", List.of("key:absent:read")));
        for (String each : List.of("app/a", "app/b")) {
            List<String> needs = List.of("key:" + each + ":read");
            all.add(reads("GET /v1/kv/", "app/", each, needs, "recurse"));
            all.add(reads("GET /v1/kv/", "", each, needs, "keys"));
            all.add(reads("GET /v1/kv/", "app/", each, needs, "keys", "separator=/"));
        }
        List<String> sessions = List.of("session:node1:read");
        all.add(reads("GET /v1/session/info/", session, "node1", sessions));
        all.add(reads("GET /v1/session/node/", "node1", "node1", sessions));
        all.add(reads("GET /v1/session/list", "", "node1", sessions));
        all.add(reads(QueryEndpoint.EXECUTE_REMOTE.name(), "{\"Service\": \"web\"}", "node1", both));
        all.add(reads(QueryEndpoint.EXECUTE.name(), "find", "node1", both));
        all.add(reads("GET /v1/coordinate/nodes", "", "", List.of()));
        all.add(reads("GET /v1/coordinate/node/", "node1", "", List.of()));
        all.add(writes("PUT /v1/coordinate/update", "", "{\"Node\":\"node1\"}", NODE));

        for (KvWrite.Verb verb : KvWrite.Verb.values()) {
            boolean tree = verb == KvWrite.Verb.DELETE_TREE;
            var write = new KvWrite(verb, tree ? "app/" : "app/a", null, 0, 0, session);
            all.add(writes(TestServer.request(write), tree ? TREE : KEY));
        }
        all.add(writes("PUT /v1/session/create", "", "{\"Node\":\"node1\"}", SESSION));
        all.add(writes("PUT /v1/session/renew/", session, "", SESSION));
        all.add(writes("PUT /v1/session/destroy/", session, "", SESSION));

        String operator = "GET /v1/operator/";
        for (String what : List.of(
                "raft/configuration", "autopilot/configuration", "autopilot/health", "autopilot/state", "usage")) {
            all.add(writes(operator + what, "", "", OPERATOR));
        }
        all.add(writes(
                ServerRequest.of(
                        TestRoutes.named("DELETE /v1/operator/raft/peer"),
                        Credential.NONE,
                        "",
                        Map.of("address", List.of("x"))),
                OPERATE));
        Map<String, List<String>> x = Map.of("id", List.of("x"));
        for (String what : List.of("DELETE /v1/operator/raft/peer", "POST /v1/operator/raft/transfer-leader")) {
            all.add(writes(ServerRequest.of(TestRoutes.named(what), Credential.NONE, "", x), OPERATE));
        }
        all.add(writes("Catalog.ForceLeave", "node1", "", OPERATE));
        all.add(writes("Catalog.Leave", "node1", "", NODE));
        all.add(writes("PUT /v1/health/dismiss/", "node:x", "", OPERATE));
        all.add(writes("PUT /v1/operator/autopilot/configuration", "", "{}", OPERATE));
        all.add(reads("Snapshot.Save", "", "", List.of(ACL)));
        all.add(writes("Snapshot.CheckHeaps", "", "{\"Bytes\":1}", ACL));
        for (String step : List.of("Stage", "Commit", "Drop")) {
            all.add(writes("Snapshot." + step, "", "{\"Restore\":\"r\"}", ACL));
        }
        addCatalogWrites(all);
        addTransactions(all);
        addPreparedQueries(all);
        addAclRoutes(all);
        return all;
    }

    /** Returns JSON that was written with single quotes. */
    private static String json(String template, Object... values) {
        return template.formatted(values).replace('\'', '"');
    }

    /** The service definitions to write on node1, with their needs. */
    private static Map<String, String[]> serviceWrites() {
        return Map.of(
                "{'Service':'web'}", needs(WEB),
                "{'Service':'new'}", needs(NEW),
                "{'ID':'web','Service':'new'}", needs(WEB, NEW),
                "{'ID':'x','Service':'WEB'}", needs(WEB, "service:WEB:write"),
                "{'ID':'Consul','Service':'web'}", needs(WEB, "service:consul:write"),
                "{'Service':'new','Kind':'connect-proxy','Proxy':{'DestinationServiceName':'web','destination_service_name':'db'}}",
                        needs(NEW, WEB, DB));
    }

    /** The fields of the checks to write on node1, with their needs. */
    private static Map<String, String[]> checkWrites() {
        return Map.of(
                "'CheckID':'new'", needs(NODE),
                "'CheckID':'new','ServiceID':'web'", needs(WEB),
                "'CheckID':'new','ServiceID':'absent'", needs(NODE),
                "'CheckID':'new','ServiceID':'web','ServiceName':'db'", needs(WEB),
                "'CheckID':'web-check'", needs(NODE, WEB),
                "'CheckID':'web-check','ServiceID':'db'", needs(WEB, DB),
                "'Name':'web-check','ServiceID':'db'", needs(WEB, DB),
                "'CheckID':'node-check','ServiceID':'web'", needs(NODE, WEB),
                "'CheckID':'serfHealth','ServiceID':'web'", needs(NODE, WEB),
                "'CheckID':'_node_maintenance','ServiceID':'web'", needs(NODE, WEB));
    }

    private static String[] needs(String... needs) {
        return needs;
    }

    private static void addCatalogWrites(List<Case> all) {
        var bodies = new TreeMap<String, String[]>();
        String node = json("'Node':'node1','ID':'%s','Address':'127.0.0.1','NodeMeta':{'rack':'a'}", ID);
        String web = ",'Service':{'Service':'web'}";
        bodies.put(node, needs(NODE));
        for (String changed : List.of(
                node.replace("node1", "NODE1"),
                node.replace(ID, ID.replace('a', 'b')),
                node.replace("127.0.0.1", "other"),
                node.replace("rack", "row"),
                node + ",'TaggedAddresses':{'wan':'other'}",
                node + ",'Locality':{'Region':'other'}")) {
            bodies.put(changed + web, needs(NODE, WEB));
        }
        bodies.put(node.replace("node1", "node2"), needs(NODE, "node:node2:write"));
        bodies.put("'Node':'node2','Address':'x','SkipNodeUpdate':true" + web, needs("node:node2:write", WEB));
        String unchanged = "'Node':'node1','SkipNodeUpdate':true";
        bodies.put(unchanged, needs(NODE));
        serviceWrites().forEach((service, needs) -> bodies.put(unchanged + ",'Service':" + service, needs));
        checkWrites().forEach((check, needs) -> bodies.put(unchanged + ",'Checks':[{" + check + "}]", needs));
        bodies.put(
                unchanged
                        + ",'Service':{'Service':'new'},'Checks':[{'Name':'a','ServiceID':'web'},"
                        + "{'Name':'b'},{'Name':'c','ServiceID':'new'},{'Name':'d','ServiceID':'db'}]",
                needs(NEW, WEB, NODE, DB));
        String register = "PUT /v1/catalog/register";
        for (String route : List.of(register, AgentNodeEndpoint.REGISTER.name())) {
            bodies.forEach((body, needs) -> all.add(writes(route, "", json("{%s}", body), needs)));
        }
        all.add(writes(register, "", json("{%s}", node + web), WEB));
        // The node is external, so an agent's registration takes it over.
        all.add(writes(AgentNodeEndpoint.REGISTER.name(), "", json("{%s}", node + web), NODE, WEB));
        var asNode = ServerRequest.of(
                AgentNodeEndpoint.REGISTER, Credential.NONE, "", Map.of(AgentNodeEndpoint.AS_NODE, List.of("")));
        String webCheck = ",'Checks':[{'CheckID':'web-check','ServiceID':'web'}]";
        Map.of(
                        unchanged + webCheck, needs(NODE),
                        unchanged + webCheck + web, needs(WEB),
                        node.replace("rack", "row") + webCheck, needs(NODE, WEB))
                .forEach((body, needs) ->
                        all.add(writes(asNode.withBody(json("{%s}", body).getBytes(UTF_8)), needs)));
        String singleAndList = ",'Check':{'Name':'a'},'Checks':[{'Name':'b','ServiceID':'web'}]";
        all.add(writes(register, "", json("{%s}", unchanged + singleAndList), NODE, WEB));

        Map.of(
                        "", NODE,
                        ",'ServiceID':'web'", NODE_OR_WEB,
                        ",'ServiceID':'absent'", NODE,
                        ",'CheckID':'web-check'", NODE_OR_WEB,
                        ",'CheckID':'node-check'", NODE)
                .forEach((target, need) ->
                        all.add(writes("PUT /v1/catalog/deregister", "", json("{'Node':'node1'%s}", target), need)));
    }

    private static void addTransactions(List<Case> all) {
        String kv = "{'KV':{'Verb':'%s','Key':'%s','Index':1}}";
        String node = "{'Node':{'Verb':'%s','Node':{%s}}}";
        String service = "{'Service':{'Verb':'%s','Node':'node1','Service':%s}}";
        String check = "{'Check':{'Verb':'%s','Check':{'Node':'node1',%s}}}";
        String byId = "'Node':'node2','ID':'" + ID + "'";

        var reads = new TreeMap<String, String[]>();
        reads.put(kv.formatted("check-index", "app/a"), needs(READ_KEY));
        reads.put(kv.formatted("check-session", "app/a"), needs(READ_KEY));
        reads.put(node.formatted("get", "'Node':'node1'"), needs(N));
        reads.put(node.formatted("get", byId), needs(N));
        reads.put(service.formatted("get", "{'ID':'web','Service':'db'}"), needs(N, S));
        reads.put(check.formatted("get", "'CheckID':'node-check'"), needs(N));
        reads.put(check.formatted("get", "'CheckID':'web-check'"), needs(N, S));
        reads.put(
                kv.formatted("check-index", "app/a") + "," + kv.formatted("check-index", "app/b"),
                needs(READ_KEY, "key:app/b:read"));

        var writes = new TreeMap<String, String[]>();
        // A transaction without a write operation must use the other route.
        String setX = kv.formatted("set", "x") + ",";
        reads.forEach((ops, needs) -> writes.put(
                setX + ops,
                Stream.concat(Stream.of(needs), Stream.of("key:x:write")).toArray(String[]::new)));
        writes.put(setX + kv.formatted("check-not-exists", "app/a"), needs("key:x:write", KEY));
        reads.put(kv.formatted("check-not-exists", "app/a"), needs(KEY));
        for (String verb : List.of("set", "cas", "delete", "delete-cas", "lock", "unlock")) {
            writes.put(kv.formatted(verb, "app/a"), needs(KEY));
        }
        writes.put(kv.formatted("delete-tree", "app/"), needs(TREE));
        writes.put(kv.formatted("delete-tree", ""), needs("key_prefix::write"));
        for (String verb : List.of("set", "cas", "delete", "delete-cas")) {
            writes.put(node.formatted(verb, "'Node':'node1'"), needs(NODE));
            writes.put(node.formatted(verb, byId), needs(NODE, "node:node2:write"));
        }
        for (String verb : List.of("set", "cas")) {
            serviceWrites().forEach((each, needs) -> writes.put(service.formatted(verb, each), needs));
            checkWrites().forEach((each, needs) -> writes.put(check.formatted(verb, each), needs));
        }
        for (String verb : List.of("delete", "delete-cas")) {
            writes.put(service.formatted(verb, "{'ID':'web','Service':'db'}"), needs(NODE_OR_WEB));
            writes.put(check.formatted(verb, "'CheckID':'web-check','ServiceID':'db'"), needs(NODE_OR_WEB));
            writes.put(check.formatted(verb, "'CheckID':'node-check','ServiceID':'web'"), needs(NODE));
        }
        writes.put(
                String.join(
                        ",",
                        kv.formatted("set", "app/a"),
                        kv.formatted("set", "app/b"),
                        node.formatted("set", "'Node':'node1'"),
                        service.formatted("set", "{'Service':'web'}"),
                        check.formatted("set", "'CheckID':'new','ServiceID':'db'")),
                needs(KEY, "key:app/b:write", NODE, WEB, DB));

        String read = TxnEndpoint.READ.name();
        String apply = TxnEndpoint.APPLY.name();
        reads.forEach((ops, needs) -> all.add(reads(read, json("{'Ops':[%s]}", ops), "", List.of(needs))));
        writes.forEach((ops, needs) -> all.add(writes(apply, "", json("{'Ops':[%s]}", ops), needs)));
        for (String key : List.of("app/a", "app/b")) {
            String need = "key:" + key + ":read";
            for (String op : List.of(
                    kv.formatted("get", key), kv.formatted("get-or-empty", key), kv.formatted("get-tree", "app/"))) {
                all.add(reads(read, json("{'Ops':[%s]}", op), key, List.of(need)));
                String withWrite = json("{'Ops':[%s]}", setX + op);
                all.add(writes(apply, "", withWrite, "key:x:write", need).showing(key));
            }
        }
    }

    private void addPreparedQueries(List<Case> all) {
        List<String> read = List.of("query:find:read," + ACL);
        Map.of("GET /v1/query", "", "GET /v1/query/", query, "GET /v1/query/*/explain", "find")
                .forEach((route, name) -> all.add(reads(route, name, "\"find\"", read)));
        Map.of("GET /v1/query", "", "GET /v1/query/", template, "GET /v1/query/*/explain", "t-x")
                .forEach((route, name) -> {
                    all.add(reads(route, name, "name_prefix_match", List.of("query:t-:read," + ACL)));
                    all.add(reads(route, name, "stored-secret", List.of(ACL)));
                });
        all.add(reads("GET /v1/query", "", unnamed, List.of(ACL)));

        String service = "'Service':{'Service':'web'}";
        String sessionOrQuery = SESSION + ",query::write";
        Map<String, String> definitions = Map.of(
                "'Name':'new'",
                "query:new:write",
                "'Name':'new','Session':'" + session + "'",
                "query:new:write",
                "'Name':'new-','Template':{'Type':'name_prefix_match'}",
                "query_prefix:new-:write",
                "'Session':'" + session + "'",
                sessionOrQuery);
        new TreeMap<>(definitions).forEach((fields, need) -> {
            String body = json("{%s,%s}", fields, service);
            all.add(writes("POST /v1/query", "", body, need));
            all.add(writes("PUT /v1/query/", query, body, QUERY, need));
        });
        // This is not a map, because the IDs are empty until the first server has been filled.
        for (List<String> existing : List.of(
                List.of(query, QUERY), List.of(template, "query_prefix:t-:write"), List.of(unnamed, sessionOrQuery))) {
            String id = existing.getFirst();
            String renamed = json("{'Name':'new',%s}", service);
            all.add(writes("PUT /v1/query/", id, renamed, existing.getLast(), "query:new:write"));
            all.add(writes("DELETE /v1/query/", id, "", existing.getLast()));
        }
    }

    private static void addAclRoutes(List<Case> all) {
        String acl = " /v1/acl/";
        for (String list : List.of("tokens", "policies", "roles", "auth-methods", "binding-rules")) {
            all.add(reads("GET" + acl + list, "", "", List.of(READ_ACL)));
        }
        for (String kind : List.of("token", "policy", "role", "auth-method", "binding-rule")) {
            all.add(reads("GET" + acl + kind + "/", ID, "", List.of(READ_ACL)));
            all.add(writes("PUT" + acl + kind, "", "{}", ACL));
            all.add(writes("PUT" + acl + kind + "/", ID, "{}", ACL));
            all.add(writes("DELETE" + acl + kind + "/", ID, "", ACL));
        }
        all.add(writes("PUT /v1/acl/token", "", "{\"Local\":true}", ACL));
        all.add(writes("PUT /v1/acl/token/*/clone", ID, "{}", ACL));
        all.add(writes("PUT /v1/acl/replication", "", "", ACL));
        all.add(reads("GET /v1/acl/policy/name/", "x", "", List.of(READ_ACL)));
        all.add(reads("GET /v1/acl/role/name/", "x", "", List.of(READ_ACL)));
        all.add(reads(AclEndpoint.DENIALS.name(), "", "", List.of(READ_ACL)));
        all.add(writes("GET /v1/acl/templated-policy/name/", "builtin/dns", "", READ_ACL));
        all.add(writes("POST /v1/acl/templated-policy/preview/", "builtin/dns", "{}", READ_ACL));

        all.add(reads(AclEndpoint.REPLICATION_SOURCE.name(), "", "", List.of(ACL)));
        all.add(reads("GET /v1/acl/tokens", "", TOKEN_SECRET, List.of(ACL)));
        all.add(reads("GET /v1/acl/token/", ID, TOKEN_SECRET, List.of(ACL)));
        all.add(reads("GET /v1/acl/token/", ID, TOKEN_SECRET, List.of(ACL), "expanded"));
        all.add(reads("GET /v1/acl/auth-method/", "jwt", "url-password", List.of(ACL)));

        all.add(reads("GET /v1/acl/token/self", "", "", List.of()));
        all.add(reads(AclEndpoint.GRANT.name(), "", "", List.of()));
        all.add(writes("POST /v1/internal/acl/authorize", "", "[]"));
        all.add(writes("POST /v1/acl/login", "", "{\"AuthMethod\":\"x\"}"));
        for (String route : List.of(
                "PUT /v1/acl/bootstrap",
                "POST /v1/acl/logout",
                "GET /v1/acl/replication",
                "GET /v1/acl/templated-policies",
                "GET /v1/acl/",
                "PUT /v1/acl/",
                "POST /v1/acl/",
                "DELETE /v1/acl/")) {
            all.add(writes(route, "", ""));
        }
    }

    @Test
    void everyRouteRequiresExactlyItsPermissions() throws IOException {
        var covered = new TreeSet<String>();
        var offered = new TreeSet<String>();
        var failures = new ArrayList<String>();
        int count = cases().size();
        for (int i = 0; i < count; i++) {
            for (String rules : PermissionProbes.sufficient(cases().get(i).needs())) {
                // Use a new server each time, because a granted request changes the state.
                try (var test = filledServer()) {
                    Case testCase = cases().get(i);
                    if (testCase.method().equals("PUT /v1/acl/bootstrap")) {
                        String resetIndex = String.valueOf(test.state().index("acl-bootstrap"));
                        Files.writeString(directory.resolve("acl-bootstrap-reset"), resetIndex);
                    }
                    covered.add(testCase.method());
                    offered.addAll(test.server.handlers().names());
                    checkDenied(test, testCase, failures);
                    if (!isGranted(test, testCase, rules)) {
                        failures.add(testCase + ": denied with " + rules);
                    }
                }
            }
        }
        assertThat(failures).isEmpty();
        assertThat(covered).isEqualTo(offered);
    }

    @Test
    void onlyBootstrapAndLoginIgnoreToken() {
        try (var test = filledServer()) {
            assertThat(test.server.handlers().routes())
                    .filteredOn(route -> route.has(RouteFlag.ANONYMOUS))
                    .extracting(route -> route.name())
                    .containsExactlyInAnyOrder("PUT /v1/acl/bootstrap", "POST /v1/acl/login");
        }
    }

    private TestServer filledServer() {
        var test = new TestServer(directory, AclConfig.enabledWith(DefaultPolicy.DENY), PermissionsTest::resolve);
        fill(test.as(ALL));
        addSecrets(test.as(ALL));
        return test;
    }

    private void addSecrets(TestServer test) {
        String service = "'Service':{'Service':'web'}";
        template = create(
                test,
                "POST /v1/query",
                json("{'Name':'t-','Token':'stored-secret','Template':{'Type':'name_prefix_match'},%s}", service));
        unnamed = create(test, "POST /v1/query", json("{'Session':'%s',%s}", session, service));
        create(test, "PUT /v1/acl/token", json("{'AccessorID':'%s','SecretID':'%s'}", ID, TOKEN_SECRET));
        create(
                test,
                "PUT /v1/acl/auth-method",
                json("{'Name':'jwt','Type':'jwt','Config':{'JWKSURL':'http://u:url-password@127.0.0.1:1/'}}"));
    }

    /** Sends a write and returns the field {@code ID} of the response. */
    private static String create(TestServer test, String route, String body) {
        return test.write(route, "", Json.tree(body.getBytes(UTF_8))).path("ID").asString();
    }

    static Authorizer resolve(State state, String rules) {
        return new Authorizer("accessor", CompiledPolicy.of(Rule.parse(rules), false));
    }

    private static void checkDenied(TestServer test, Case testCase, List<String> failures) {
        if (!testCase.needs().isEmpty() && isGranted(test, testCase, "")) {
            failures.add(testCase + ": granted without a token");
        }
        PermissionProbes.insufficient(testCase.needs()).forEach((restriction, rules) -> {
            if (isGranted(test, testCase, rules)) {
                failures.add(testCase + ": granted despite " + restriction);
            }
        });
    }

    private static boolean isGranted(TestServer test, Case testCase, String rules) {
        String response;
        try {
            response = testCase.send().apply(test.as(rules));
        } catch (ApiException e) {
            response = e.text();
        } catch (CompletionException e) {
            response = String.valueOf(e.getCause().getMessage());
        }
        return !response.contains(DENIED) && response.contains(testCase.shows());
    }

    private void fill(TestServer test) {
        test.register("""
                {"ID": "%s", "Node": "node1", "Address": "127.0.0.1", "NodeMeta": {"rack": "a"},
                 "Service": {"Service": "web", "Address": "10.0.1.1"},
                 "Checks": [{"CheckID": "web-check", "ServiceID": "web", "Status": "passing"},
                            {"CheckID": "node-check", "Status": "passing"}]}
                """.formatted(ID));
        test.register("""
                {"Node": "node1", "SkipNodeUpdate": true, "Service": {"Service": "db"}}
                """);
        test.register(json("{'Node':'bystander','Address':'x','Service':{'Service':'cache'}}"));
        test.put("app/a", "1");
        test.put("app/b", "2");
        session = test.createSession(session());
        query = create(test, "POST /v1/query", json("{'Name':'find','Service':{'Service':'web'}}"));
    }

    private static Session session() {
        return Json.read("{\"Node\":\"node1\"}".getBytes(UTF_8), Session.class);
    }

    /** A denial must neither reveal the names of hidden objects nor append to the Raft log. */
    @Test
    void anonymousCallerLearnsNoNamesAndAppendsNothing() {
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            fill(test.as(ALL));
            long before = lastIndex(test);
            String check = "{\"Node\":\"node1\",\"CheckID\":\"web-check\"}";
            for (Case testCase : List.of(
                    reads("GET /v1/query/", query, "", List.of()),
                    writes("DELETE /v1/query/", query, ""),
                    writes("PUT /v1/catalog/deregister", "", check))) {
                assertThatThrownBy(() -> testCase.send().apply(test.as("")))
                        .hasMessageContaining(DENIED)
                        .hasMessageNotContainingAny("\"find\"", "\"web\"");
            }
            Case unknown = writes("PUT /v1/session/destroy/", ID, "");
            assertThat(unknown.send().apply(test.as(""))).isEqualTo("true");
            assertThat(lastIndex(test)).isEqualTo(before + 1);
        }
    }

    /**
     * Calls every route with a read-only token, once for each combination of a sample path parameter and a sample
     * request body. None of these calls may append to the Raft log.
     */
    @Test
    void callerWithoutWritePermissionCannotAppendToLog() {
        String readOnly = ALL.replace("write", "read");
        String get = "\"KV\":{\"Verb\":\"get-or-empty\",\"Key\":\"app/a\",\"Value\":\"eA==\"}";
        String setNode = "\"Node\":{\"Verb\":\"set\",\"Node\":{\"Node\":\"node1\",\"Address\":\"x\"}}";
        List<String> bodies = List.of(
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
            fill(test.as(ALL));
            var appended = new ArrayList<String>();
            long index = lastIndex(test);
            for (String method : test.server.handlers().names()) {
                for (String name : List.of("", ID, session, query)) {
                    for (String body : bodies) {
                        var _ = catchThrowable(
                                () -> writes(method, name, body).send().apply(test.as(readOnly)));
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
        String txn = "{\"Ops\":[%1$s,%1$s,{\"KV\":{\"Verb\":\"delete\",\"Key\":\"shared/mine/x\"}}]}";
        String op = "{\"KV\":{\"Verb\":\"%s\",\"Key\":\"%s\"}}";
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            for (String read : List.of(
                    op.formatted("get", "shared/secret"),
                    op.formatted("get-or-empty", "shared/secret"),
                    op.formatted("get-tree", "shared/s"),
                    op.formatted("get-tree", "shared/"))) {
                Case testCase = writes(TxnEndpoint.APPLY.name(), "", txn.formatted(read));
                test.as(ALL).kv(KvWrite.Verb.DELETE, "shared/secret", "", 0, 0);
                String withoutSecret = testCase.send().apply(test.as(ownRules));
                test.as(ALL).put("shared/secret", "x".repeat(524_200));
                assertThat(testCase.send().apply(test.as(ownRules))).isEqualTo(withoutSecret);
                assertThatThrownBy(() -> testCase.send().apply(test.as(ALL))).hasMessageContaining("at most 1 MiB");
            }
        }
    }

    private static long lastIndex(TestServer test) {
        test.as(ALL).put("last", Long.toString(System.nanoTime()));
        return test.as(ALL).index("GET /v1/kv/", "last");
    }

    @Test
    void indexesAndErrorsDoNotRevealHiddenObjects() {
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            test.as(ALL).put("app/a", "1");
            test.as(ALL).register("""
                                {"Node": "Hidden", "Address": "x",
                                 "Service": {"ID": "i1", "Service": "secret"}}
                                """);
            test.as(ALL).put("other", "1");
            assertThat(test.get("GET /v1/kv/", "app/", "keys").index())
                    .isEqualTo(test.get("GET /v1/kv/", "none/", "keys").index());
            for (String method : List.of("GET /v1/health/service/", "GET /v1/catalog/service/")) {
                assertThat(test.index(method, "secret")).isEqualTo(test.index(method, "none"));
                String seen = "token=service \"secret\" { policy = \"read\" }";
                assertThat(test.index(method, "secret", seen)).isGreaterThan(test.index(method, "none"));
            }

            String take =
                    "{\"Node\":\"hidden\",\"SkipNodeUpdate\":true,\"Service\":{\"ID\":\"i1\",\"Service\":\"mine\"}}";
            String remove = "{\"Node\":\"hidden\",\"ServiceID\":\"i1\"}";
            for (Case testCase : List.of(
                    writes(AgentNodeEndpoint.REGISTER.name(), "", take),
                    writes("PUT /v1/catalog/deregister", "", remove),
                    writes("PUT /v1/session/create", "", "{\"Node\":\"hidden\"}"))) {
                assertThatThrownBy(() -> testCase.send().apply(test.as(rule("service", "mine", "write"))))
                        .as(testCase.method())
                        .hasMessageContaining(DENIED)
                        .hasMessageNotContainingAny("Hidden", "secret");
            }
        }
    }

    @Test
    void checkStaysVisibleWhenCapitalizationOfItsServiceChanges() {
        try (var test = new TestServer(directory, AclConfig.OFF, PermissionsTest::resolve)) {
            String instance = "'Node':'n','Address':'x','Service':{'ID':'i','Service':'%s'}";
            test.as(ALL).register(json("{" + instance + ",'Check':{'CheckID':'c','ServiceID':'i'}}", "Web"));
            test.as(ALL).register(json("{" + instance + "}", "web"));

            String node = rule("node", "n", "read");
            TestServer reader = test.as(node + "\n" + rule("service", "web", "read"));
            assertThat(reader.list("GET /v1/health/node/", "n", "CheckID")).containsExactly("c");
            assertThat(reader.text("GET /v1/health/service/", "web", "passing")).isEqualTo("[]");
            assertThat(test.as(node).list("GET /v1/health/node/", "n", "CheckID"))
                    .isEmpty();
        }
    }

    @Test
    void keyListPolicyRequiresListPermissionForPrefixQueries() {
        var config = new AclConfig(true, false, DefaultPolicy.DENY, "", false, true);
        try (var test = new TestServer(directory, config, PermissionsTest::resolve)) {
            test.as(ALL).put("app/a", "1");
            List<String> needs = List.of("key:app/:list", READ_KEY);
            String tree = json("{'Ops':[{'KV':{'Verb':'get-tree','Key':'app/'}}]}");
            String withWrite = tree.replace("]", json(",{'KV':{'Verb':'set','Key':'x'}}]"));
            String writeX = rule("key", "x", "write");
            var failures = new ArrayList<String>();
            for (Case testCase : List.of(
                    reads("GET /v1/kv/", "app/", "app/a", needs, "keys"),
                    reads("GET /v1/kv/", "app/", "app/a", needs, "recurse"),
                    reads(TxnEndpoint.READ.name(), tree, "app/a", needs),
                    writes(TxnEndpoint.APPLY.name(), "", withWrite, needs.toArray(String[]::new))
                            .showing("app/a"))) {
                checkDenied(test, testCase, failures);
                assertThat(isGranted(
                                test,
                                testCase,
                                PermissionProbes.sufficient(needs).getFirst() + writeX))
                        .as("%s", testCase)
                        .isTrue();
            }
            assertThat(failures).isEmpty();
        }
    }

    @Test
    void deniedReadCountsOnceAlthoughItIsFirstTriedWithoutBlocking() {
        var config = AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement("root");
        try (var test = new TestServer(directory, config)) {
            await().ignoreExceptions()
                    .until(() -> test.text("GET /v1/acl/token/self", "", "token=root")
                            .contains("root"));
            var read = ServerRequest.of(KvEndpoint.GET, Credential.NONE, "once/only");

            assertThat(test.server.tryQuery(read)).isNull();
            assertThatThrownBy(() -> test.server.call(read)).hasMessageContaining("Permission denied");

            assertThat(AclDenials.all())
                    .filteredOn(each -> each.name().equals("once/only"))
                    .extracting(AclDenial::count)
                    .containsExactly(1L);
        }
    }

    @Test
    void warnModeAllowsEverythingExceptTokensAndSnapshots() {
        var config = AclConfig.enabledWith(DefaultPolicy.WARN).withInitialManagement("root");
        try (var test = new TestServer(directory, config)) {
            await().ignoreExceptions()
                    .until(() -> test.text("GET /v1/acl/token/self", "", "token=root")
                            .contains("root"));
            assertThat(test.put("app/a", "1")).isTrue();
            assertThat(test.text("GET /v1/kv/", "app/a")).contains("app/a");
            assertThat(AclDenials.all()).anyMatch(each -> each.name().equals("app/a"));
            assertThat(test.as("stale").put("b", "1")).isTrue();
            assertThat(AclDenials.all()).anyMatch(each -> each.accessorId().equals("unknown token"));
            fill(test);
            assertThat(writes("PUT /v1/session/destroy/", session, "").send().apply(test))
                    .isEqualTo("true");
            assertThat(test.text("GET /v1/session/info/", session)).isEqualTo("[]");
            Case save = reads("Snapshot.Save", "", "", List.of());
            assertThat(isGranted(test, save, "")).isFalse();
            Case tokens = reads("GET /v1/acl/tokens", "", "", List.of());
            assertThat(isGranted(test, tokens, "")).isFalse();
            assertThat(isGranted(test, writes("PUT /v1/acl/token", "", "{}"), ""))
                    .isFalse();
        }
    }
}
