package registry.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Map.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.RecordComponent;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HaproxyReport;
import registry.api.KvWrite;
import registry.api.PreparedQuery;
import registry.api.Session;
import registry.api.Txn;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.task.Clock;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.RequestId;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.authmethod.AuthMethod;
import registry.server.authmethod.BindingRule;
import registry.server.catalog.CatalogOp;
import registry.server.config.AclConfig;
import registry.server.dedup.RejectOp;
import registry.server.feature.CommandType;
import registry.server.fsm.Features;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.kv.KvOp;
import registry.server.members.AgentNodeEndpoint;
import registry.server.preparedquery.QueryEndpoint;
import registry.server.raft.StateMachine;
import registry.server.rpc.ServerRoute;
import registry.server.session.SessionOp;
import registry.server.snapshot.RestoreOp;
import registry.server.snapshot.SnapshotEndpoint;
import registry.server.state.Op;
import registry.server.txn.TxnEndpoint;
import registry.server.upgrade.FeatureLevelOp;
import tools.jackson.databind.JsonNode;

/**
 * A property test that verifies that the state can be written to a snapshot and read back after any accepted command.
 *
 * <p>The test discovers all commands and routes automatically. Each of them must succeed at least once, except for the
 * routes in {@code NEVER_SUCCEED}. If you add a command or a route, extend {@link #VALID} and {@link #BODIES} so that
 * the test can generate valid input for it. Set {@code -Dregistry.seed} to repeat a soak run.
 */
@Tag("verify")
class ExtremeValuesTest {
    private static final int MIN_ROUNDS = 6;
    private static final int MAX_ROUNDS = 60;
    private static final List<Double> EXTREME_RATES = List.of(0.0, 0.02, 0.05, 0.2);
    private static final String UUID = "11111111-2222-3333-4444-555555555555";

    private record CoordinateUpdate(String node, String segment) {}

    private record Authorization(String resource, String segment, String access) {}

    /** The body type of each route that takes a JSON body. */
    private static final Map<String, Class<?>> BODIES = Map.ofEntries(
            entry("PUT /v1/catalog/register", CatalogRegistration.class),
            entry(AgentNodeEndpoint.REGISTER.name(), CatalogRegistration.class),
            entry("PUT /v1/catalog/deregister", CatalogDeregistration.class),
            entry("PUT /v1/coordinate/update", CoordinateUpdate.class),
            entry("PUT /v1/session/create", Session.class),
            entry("POST /v1/query", PreparedQuery.class),
            entry("PUT /v1/query/", PreparedQuery.class),
            entry("PUT /v1/acl/token", AclToken.class),
            entry("PUT /v1/acl/token/", AclToken.class),
            entry("PUT /v1/acl/token/*/clone", AclToken.class),
            entry("PUT /v1/acl/policy", AclPolicy.class),
            entry("PUT /v1/acl/policy/", AclPolicy.class),
            entry("PUT /v1/acl/role", AclRole.class),
            entry("PUT /v1/acl/role/", AclRole.class),
            entry("POST /v1/acl/templated-policy/preview/", AclGrants.Variables.class),
            entry("PUT /v1/acl/auth-method", AuthMethod.class),
            entry("PUT /v1/acl/auth-method/", AuthMethod.class),
            entry("PUT /v1/acl/binding-rule", BindingRule.class),
            entry("PUT /v1/acl/binding-rule/", BindingRule.class),
            entry("POST /v1/internal/acl/authorize", Authorization.class),
            entry("PUT /v1/operator/autopilot/configuration", AutopilotConfig.class),
            entry(TxnEndpoint.APPLY.name(), Txn.class),
            entry(TxnEndpoint.READ.name(), Txn.class),
            entry(QueryEndpoint.EXECUTE_REMOTE.name(), PreparedQuery.ServiceQuery.class),
            entry("Snapshot.CheckHeaps", SnapshotEndpoint.HeapRequest.class),
            entry("Snapshot.Stage", RestoreOp.Stage.class),
            entry("Snapshot.Commit", RestoreOp.Commit.class),
            entry("Snapshot.Drop", RestoreOp.Drop.class));

    /**
     * The routes that cannot succeed in this test, for example because they need a second server. The test still calls
     * them, but does not require a successful response.
     */
    private static final Set<String> NEVER_SUCCEED = Set.of(
            "GET /v1/coordinate/node/",
            "GET /v1/operator/autopilot/health",
            "DELETE /v1/operator/raft/peer",
            "POST /v1/operator/raft/transfer-leader",
            "PUT /v1/acl/replication",
            // Dismissal needs the ID of a current problem.
            "PUT /v1/health/dismiss/",
            // Login needs a signed JWT, and logout needs a token from a login. LoginTest covers both routes.
            "POST /v1/acl/login",
            "POST /v1/acl/logout",
            // These are the catch-all routes for unsupported ACL endpoints.
            "GET /v1/acl/",
            "PUT /v1/acl/",
            "POST /v1/acl/",
            "DELETE /v1/acl/");

    /**
     * The valid JSON values of each field. A key is either {@code Type.Field} or a bare field name. An empty list means
     * that the field is valid only if it is omitted.
     */
    private static final Map<String, List<String>> VALID = Map.ofEntries(
            entry("Node", strings("a", "b", "A")),
            entry("CatalogRegistration.ID", strings("", "", UUID)),
            entry("Node.ID", strings("", "", UUID)),
            entry("HealthCheck.Node", strings("", "", "a")),
            entry("ServiceID", strings("", "", "a")),
            entry("Status", strings("passing", "warning", "critical")),
            entry("Kv.Verb", strings("set", "cas", "lock", "get-tree", "delete", "delete-tree")),
            entry("OfNode.Verb", strings("set", "get", "delete")),
            entry("OfService.Verb", strings("set", "get", "delete")),
            entry("OfCheck.Verb", strings("set", "get", "delete")),
            entry("Behavior", strings("release", "delete")),
            entry("TTL", strings("", "10s")),
            entry("HealthCheckDefinition.TTL", strings("10s")),
            entry("NodeChecks", List.of("[]")),
            entry("ServiceChecks", List.of()),
            // Query names must be unique. Include the empty name, because a query without a
            // name never conflicts with another query.
            entry("PreparedQuery.Name", strings("", "a", "b", "c", "d", "e", "f")),
            entry("PreparedQuery.Session", List.of()),
            entry("Template.Type", strings("", "name_prefix_match")),
            entry("SecretID", List.of()),
            entry("ExpirationTime", List.of()),
            entry("Local", List.of()),
            entry("AclToken.AuthMethod", List.of()),
            entry("AuthMethod.Name", strings("a")),
            entry("AuthMethod.Type", strings("jwt")),
            entry("MaxTokenTTL", strings("1h")),
            entry("TokenLocality", strings("local", "global")),
            entry("JWTValidationPubKeys", List.of()),
            entry("JWKSURL", strings("http://127.0.0.1:1/keys")),
            entry("JWKSCACert", List.of()),
            entry("JWTSupportedAlgs", List.of()),
            entry("BindingRule.AuthMethod", strings("a")),
            entry("Selector", strings("", "value.a == b")),
            entry("BindType", strings("service", "node", "role", "policy")),
            entry("BindVars", List.of()),
            entry("Login.Token", List.of("{\"AccessorID\":\"login\",\"SecretID\":\"login\",\"AuthMethod\":\"a\"}")),
            entry("Login.MethodIndex", List.of("999999999")),
            entry("Roles", List.of()),
            entry("AclGrants.Policies", List.of("[]", "[]", "[{\"Name\":\"a\"}]")),
            // Policy and role names must be unique, and the test cannot delete all that it
            // creates. Provide several names, so that an unused name remains available.
            entry("AclPolicy.Name", strings("a", "a", "b", "c", "d", "e", "f")),
            entry("AclRole.Name", strings("a", "a", "a", "a", "b", "c", "d", "e")),
            entry("TemplateName", strings("builtin/dns")),
            entry("Rules", strings("", "node_prefix \"\" { policy = \"read\" } service \"a\" { policy = \"read\" }")),
            entry("Management", List.of()),
            entry("Reset", List.of()),
            entry("Bootstrap.Token", List.of("{\"AccessorID\":\"first\",\"SecretID\":\"first\"}")),
            entry("PreparedQuery.Token", List.of()),
            entry("Restore", strings("restore")),
            entry("Part", List.of("0")),
            entry("Parts", List.of("1")));

    /**
     * The fields that identify an object. Generated requests omit these fields, because the server assigns the IDs.
     * Generated Raft commands include them.
     */
    private static final Set<String> ID_FIELDS = Set.of(
            "Session.ID",
            "PreparedQuery.ID",
            "AclPolicy.ID",
            "AclRole.ID",
            "BindingRule.ID",
            "AclToken.AccessorID",
            "Renew.ID",
            "Delete.ID");

    @TempDir
    Path dataDir;

    private TestServer test;
    private ExtremeJson json;
    private boolean generatesCommands;
    private byte[] archive;

    /** The ID of the most recently created object, by route path, such as {@code /v1/query}. */
    private final Map<String, String> lastIds = new HashMap<>();

    private String lastSecret = "";

    private static List<String> strings(String... values) {
        return Stream.of(values).map(ExtremeJson::quote).toList();
    }

    @Test
    void acceptedRequestsSurviveSnapshotsAndEveryRouteStillResponds() throws Exception {
        assertThat(checkRequests(1)).as("routes without a successful request").isEmpty();
    }

    @Test
    void everyCommandTypeSurvivesSnapshotsWithoutRequestLimits() throws Exception {
        assertThat(checkCommands(1)).as("command types that were never applied").isEmpty();
    }

    /**
     * Does not require every route and command to succeed with every seed. Some seeds use up the unique names early,
     * after which some objects can no longer be created or updated.
     */
    @Tag("soak")
    @Test
    void holdsForManySeeds() throws Exception {
        long duration =
                Duration.ofMinutes(Integer.getInteger("registry.minutes", 1)).toNanos();
        long seed = Long.getLong("registry.seed", 1);
        for (long start = System.nanoTime(); System.nanoTime() - start < duration; seed++) {
            System.out.println("seed " + seed);
            checkRequests(seed);
            checkCommands(seed);
        }
    }

    private TestServer start(long seed, boolean commands) throws InterruptedException {
        generatesCommands = commands;
        json = new ExtremeJson(new Random(seed), this::validValues);
        lastIds.clear();
        lastSecret = "";
        test = new TestServer(dataDir, AclConfig.enabledWith(DefaultPolicy.DENY));
        // The anonymous token exists once the leader has initialized ACLs.
        await().ignoreExceptions()
                .until(() -> test.get("GET /v1/catalog/nodes", "").found());
        saveArchive();
        return test;
    }

    private List<String> validValues(String field) {
        if (ID_FIELDS.contains(field)) {
            return generatesCommands ? strings(UUID) : List.of();
        } else if (field.equals("Stage.Bytes")) {
            return strings(Base64.getEncoder().encodeToString(archive));
        } else if (Set.of("Op.Node", "OfNode.Node").contains(field)) {
            return null; // Here, "Node" is an object and not a node name.
        }
        return VALID.getOrDefault(field, VALID.get(field.substring(field.indexOf('.') + 1)));
    }

    /** Sends random requests, and returns the routes for which no request succeeded. */
    private Set<String> checkRequests(long seed) throws Exception {
        try (var _ = start(seed, false)) {
            List<ServerRoute<?>> routes = test.server.handlers().routes();
            var neverSucceeded = new TreeSet<>(test.server.handlers().names());
            neverSucceeded.removeAll(NEVER_SUCCEED);
            for (int round = 0; round < MIN_ROUNDS || (round < MAX_ROUNDS && !neverSucceeded.isEmpty()); round++) {
                if (neverSucceeded.contains("PUT /v1/acl/bootstrap")) {
                    // A bootstrap needs the reset file once another request has created a token.
                    Files.writeString(
                            dataDir.resolve("acl-bootstrap-reset"),
                            Long.toString(test.state().index("acl-bootstrap")));
                }
                List<ServerRoute<?>> writes = routes.stream()
                        .filter(route -> route.kind() != RpcRoute.Kind.QUERY)
                        .toList();
                for (int i = 0; i < 8 * writes.size(); i++) {
                    // Make every fourth write a catalog registration, because its large body adds
                    // the most variety to the state.
                    send(i % 4 == 0 ? AgentNodeEndpoint.REGISTER : json.pick(writes), neverSucceeded);
                }
                writeHaproxyReport();
                sendReads(routes, neverSucceeded);
                assertSnapshotRoundTrips();
                sendReads(routes, neverSucceeded);
                saveArchive();
            }
            return neverSucceeded;
        }
    }

    private void sendReads(List<ServerRoute<?>> routes, Set<String> neverSucceeded) throws InterruptedException {
        for (ServerRoute<?> route : routes) {
            for (int i = 0; i < 3 && route.method().equals("GET"); i++) {
                send(route, neverSucceeded);
            }
        }
    }

    /** Sends a random request. It may be rejected, but must not cause an internal error. */
    private void send(ServerRoute<?> route, Set<String> neverSucceeded) throws InterruptedException {
        json.setExtremeRate(json.pick(EXTREME_RATES));
        ServerRequest request = ServerRequest.of(route, Credential.NONE, name(route), parameters(route));
        request = request.withBody(body(route).getBytes(UTF_8));
        boolean restricted = route.kind() == RpcRoute.Kind.QUERY && json.pick(List.of(true, false, false));
        ApiResponse response;
        try {
            response = test.server.call(
                    restricted ? request.withToken(lastSecret) : request.with(Credential.ServerAuthority.INSTANCE));
        } catch (ApiException e) {
            if (e.kind() == ApiException.Kind.INTERNAL) {
                throw new AssertionError("internal error in " + route.name(), e);
            }
            return;
        }
        if (response.status() == 200) {
            neverSucceeded.remove(route.name());
        }
        if ("application/json".equals(response.contentType()) && response.body().length > 0) {
            JsonNode body = Json.tree(response.body());
            if (route.kind() != RpcRoute.Kind.QUERY && (body.has("ID") || body.has("AccessorID"))) {
                lastIds.put(
                        collection(route),
                        body.path(body.has("AccessorID") ? "AccessorID" : "ID").asString());
                lastSecret = body.path("SecretID").asString(lastSecret);
            }
        }
    }

    private static String collection(ServerRoute<?> route) {
        return route.path().replaceFirst("^(/v1/(acl/)?[\\w-]+).*", "$1");
    }

    private String name(ServerRoute<?> route) {
        if (route == AgentNodeEndpoint.SERVICES || route == AgentNodeEndpoint.CHECKS) {
            return pathValue("a");
        }
        if (!route.path().endsWith("/") && !route.path().contains("*")) {
            return "";
        }
        if (route.path().contains("/templated-policy/")) {
            return pathValue("builtin/dns");
        }
        String id = lastIds.getOrDefault(collection(route), "b");
        return pathValue(route.path().endsWith("/state/") ? "any" : json.pick(List.of("a", id, id)));
    }

    /**
     * Returns either the given valid value or, at random, an extreme string. Lone surrogates are replaced, because
     * paths and query parameters arrive as UTF-8 and cannot contain them.
     */
    private String pathValue(String valid) {
        return json.nextIsExtreme() ? new String(json.pick(ExtremeJson.STRINGS).getBytes(UTF_8), UTF_8) : valid;
    }

    private Map<String, List<String>> parameters(ServerRoute<?> route) {
        var parameters = new TreeMap<String, List<String>>();
        var names = new ArrayList<>(route.params());
        names.add("pretty");
        for (String name : names) {
            if (json.pick(List.of(true, false, false, false))) {
                String valid = switch (name) {
                    case "acquire", "release" -> lastIds.getOrDefault("/v1/session", UUID);
                    case "filter" -> "";
                    default -> "1";
                };
                parameters.put(name, List.of(pathValue(valid)));
            }
        }
        return parameters;
    }

    private String body(ServerRoute<?> route) {
        Class<?> type = BODIES.get(route.name());
        if (type == null) {
            return route.flags().contains(RouteFlag.VALUE_BODY) ? json.pick(ExtremeJson.STRINGS) : "";
        }
        return type == Authorization.class ? "[" + json.object(type) + "]" : json.object(type);
    }

    /**
     * Writes a random registry-haproxy status report to the KV store. The health summary parses these reports, so it
     * must tolerate extreme values in them.
     */
    private void writeHaproxyReport() throws Exception {
        json.setExtremeRate(json.pick(EXTREME_RATES));
        String report = json.object(HaproxyReport.class, RecordComponent::getName);
        var log = new LogProposer(test.consensus, (Fsm) test.consensus.applier(), Clock.SYSTEM);
        byte[] node = "{\"Node\": \"lb\", \"Address\": \"x\"}".getBytes(UTF_8);
        log.propose(new CatalogOp.Register(Json.read(node, CatalogRegistration.class)));
        String session = "%08x".formatted(test.state().index()) + UUID.substring(8);
        log.propose(new SessionOp.Create(new Session(session, "", "lb", 0, "release", "", List.of(), null, 0, 0), 0));
        for (var verb : List.of(KvWrite.Verb.LOCK, KvWrite.Verb.UNLOCK)) {
            var write = new KvWrite(verb, "registry-haproxy/a", report.getBytes(UTF_8), 0, 0, session);
            assertThat(log.propose(new KvOp.Write(write))).isTrue();
        }
    }

    /**
     * Applies random commands of every type and asserts that the resulting state survives a snapshot round trip. The
     * commands bypass request validation, as they do during log replay.
     *
     * @return the command types that were never applied
     */
    private Set<Class<?>> checkCommands(long seed) throws Exception {
        try (var _ = start(seed, true)) {
            var log = new LogProposer(test.consensus, (Fsm) test.consensus.applier(), new VirtualClock());
            log.propose(new FeatureLevelOp.Raise(Features.SUPPORTED_LEVEL));
            List<CommandType<?>> types = Features.commands();
            var neverApplied = new HashSet<Class<?>>();
            types.forEach(type -> neverApplied.add(type.opClass()));
            long number = 0;
            for (int round = 0; round < MIN_ROUNDS || (round < MAX_ROUNDS && !neverApplied.isEmpty()); round++) {
                for (int i = 0; i < 8 * types.size(); i++) {
                    // Start with one valid command of each type. ACLs can be bootstrapped only once, so random commands
                    // that ran first could prevent the bootstrap command from ever succeeding.
                    boolean firstPass = round == 0 && i < types.size();
                    json.setExtremeRate(firstPass ? 0 : json.pick(EXTREME_RATES));
                    Class<? extends Op<?>> type = (firstPass ? types.get(i) : json.pick(types)).opClass();
                    Op<?> op;
                    try {
                        op = Json.read(json.object(type).getBytes(UTF_8), type);
                    } catch (UncheckedIOException e) {
                        continue; // Skip JSON that cannot be decoded, because a number is out of
                        // range or a required field is null.
                    }
                    if (op instanceof FeatureLevelOp.Raise(int level) && level > Features.SUPPORTED_LEVEL) {
                        neverApplied.remove(type);
                        // Skip this command, because raising the feature level above the
                        // supported level halts the server.
                        continue;
                    }
                    boolean deduplicated = !firstPass && i % 3 == 0;
                    RequestId id = deduplicated ? new RequestId("client", ++number, number) : null;
                    try {
                        WriteContext.as(id, () -> log.propose(op));
                        neverApplied.remove(type);
                    } catch (ApiException e) {
                        if (deduplicated && op instanceof RejectOp rejection && rejection.raised(e)) {
                            neverApplied.remove(RejectOp.class);
                        }
                    }
                }
                assertSnapshotRoundTrips();
                saveArchive();
            }
            return neverApplied;
        }
    }

    private void saveArchive() throws InterruptedException {
        ServerRequest save = ServerRequest.of(SnapshotEndpoint.SAVE, Credential.ServerAuthority.INSTANCE)
                .with(Consistency.CONSISTENT);
        archive = test.server.call(save).body();
    }

    /**
     * Takes a snapshot and reloads it twice. Asserts that a new snapshot after each reload is identical to the
     * original.
     */
    private void assertSnapshotRoundTrips() throws IOException {
        // The lock prevents the leader's background tasks from applying commands in the meantime.
        synchronized (test.consensus) {
            StateMachine fsm = test.consensus.applier();
            byte[] first = snapshot(fsm);
            for (int i = 0; i < 2; i++) {
                fsm.load(new ByteArrayInputStream(first));
                byte[] next = snapshot(fsm);
                int position = Arrays.mismatch(first, next);
                if (position >= 0) {
                    throw new AssertionError("a reloaded snapshot differs: %s became %s"
                            .formatted(excerpt(first, position), excerpt(next, position)));
                }
            }
        }
    }

    private static byte[] snapshot(StateMachine fsm) throws IOException {
        var out = new ByteArrayOutputStream();
        fsm.snapshot().writeTo(out);
        return out.toByteArray();
    }

    private static String excerpt(byte[] bytes, int position) {
        return new String(
                Arrays.copyOfRange(bytes, Math.max(0, position - 100), Math.min(bytes.length, position + 600)), UTF_8);
    }
}
