package registry.server.acl;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.AclGrants;
import registry.api.AclPolicy;
import registry.api.AclReplication;
import registry.api.AclRole;
import registry.api.AclToken;
import registry.api.AclTokenExpansion;
import registry.api.ApiException;
import registry.api.ErrorTexts;
import registry.api.compat.RequestBodyDecoder;
import registry.api.json.Json;
import registry.common.acl.AccessLevel;
import registry.common.acl.AclDenials;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.identity.ServerStatus;
import registry.common.os.DurableFiles;
import registry.common.task.Clock;
import registry.common.util.Sha256;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.rpc.WriteContext;
import registry.server.config.AclConfig;
import registry.server.dedup.DedupTable;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.rpc.TokenResolver;
import registry.server.state.Keys;
import registry.server.state.State;
import registry.server.state.TableDef;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The {@code /v1/acl} endpoints for tokens, policies and roles, modeled on Consul 1.9.8.
 *
 * @param dataDir this server's data directory, which may contain the bootstrap reset file
 * @param replicator the supplier of the replicator. It returns null if this is not a secondary datacenter.
 */
public record AclEndpoint(
        Proposer proposer,
        AclConfig config,
        StateTokenResolver tokens,
        Path dataDir,
        Consensus consensus,
        Supplier<@Nullable AclReplicator> replicator,
        Clock clock) {
    private static final Logger log = LoggerFactory.getLogger(AclEndpoint.class);

    private static final Permission READ = Permission.read(Resource.ACL, "");
    private static final Permission WRITE = Permission.write(Resource.ACL, "");

    /**
     * The internal route that agents call to resolve a request's token to a {@link registry.common.acl.ResolvedToken}.
     */
    public static final ServerRoute<AclEndpoint> GRANT = read("ACL.Grant", null, AclEndpoint::grant);

    /** The internal route that returns the {@link AclDenials} of the responding server. */
    public static final ServerRoute<AclEndpoint> DENIALS = read("ACL.Refusals", READ, (_, _) -> denials());

    /**
     * The internal route that returns the tokens, policies and roles for replication to another datacenter. If the
     * parameter {@code known} equals their current digest, the caller is up to date and the lists are empty.
     */
    public static final ServerRoute<AclEndpoint> REPLICATION_SOURCE =
            read("ACL.Source", WRITE, AclEndpoint::source, "known");

    public static final List<ServerRoute<AclEndpoint>> ROUTES = List.of(
            read("/v1/acl/token/self", null, AclEndpoint::self, "expanded"),
            read("/v1/acl/token/", READ, AclEndpoint::token, "expanded"),
            read("/v1/acl/policy/", READ, (_, request) -> policy(byId(AclTables.POLICIES, request))),
            read("/v1/acl/policy/name/", READ, (_, request) -> policy(byName(AclObjects.POLICY, request))),
            read("/v1/acl/role/", READ, (_, request) -> role(byId(AclTables.ROLES, request))),
            read("/v1/acl/role/name/", READ, (_, request) -> role(byName(AclObjects.ROLE, request))),
            read(
                    "/v1/acl/tokens",
                    READ,
                    (_, request) -> tokens(request),
                    "policy",
                    "role",
                    "servicename",
                    "authmethod"),
            read("/v1/acl/policies", READ, (_, _) -> policies()),
            read("/v1/acl/roles", READ, (_, request) -> roles(request), "policy"),
            mutation("PUT", "/v1/acl/token", AclTables.TOKENS, AclRequestParser::createToken),
            mutation("PUT", "/v1/acl/token/", AclTables.TOKENS, AclRequestParser::updateToken),
            mutation("PUT", "/v1/acl/token/*/clone", AclTables.TOKENS, AclRequestParser::cloneToken),
            mutation("DELETE", "/v1/acl/token/", AclTables.TOKENS, AclRequestParser::deleteToken),
            mutation("PUT", "/v1/acl/policy", AclTables.POLICIES, AclRequestParser::putPolicy),
            mutation("PUT", "/v1/acl/policy/", AclTables.POLICIES, AclRequestParser::putPolicy),
            mutation("DELETE", "/v1/acl/policy/", AclTables.POLICIES, AclRequestParser::deletePolicy),
            mutation("PUT", "/v1/acl/role", AclTables.ROLES, AclRequestParser::putRole),
            mutation("PUT", "/v1/acl/role/", AclTables.ROLES, AclRequestParser::putRole),
            mutation("DELETE", "/v1/acl/role/", AclTables.ROLES, AclRequestParser::deleteRole),
            write("PUT", "/v1/acl/bootstrap", AclEndpoint::bootstrap).with(RouteFlag.ANONYMOUS),
            leaderQuery("GET", "/v1/acl/replication", AclEndpoint::replication),
            write("PUT", "/v1/acl/replication", AclEndpoint::acceptPrimary),
            leaderQuery("POST", "/v1/internal/acl/authorize", AclEndpoint::authorize),
            leaderQuery("GET", "/v1/acl/templated-policies", AclEndpoint::templates),
            leaderQuery("GET", "/v1/acl/templated-policy/name/", AclEndpoint::template),
            leaderQuery("POST", "/v1/acl/templated-policy/preview/", AclEndpoint::preview),
            leaderQuery("GET", "/v1/acl/", AclEndpoint::unsupported),
            leaderQuery("PUT", "/v1/acl/", AclEndpoint::unsupported),
            leaderQuery("POST", "/v1/acl/", AclEndpoint::unsupported),
            leaderQuery("DELETE", "/v1/acl/", AclEndpoint::unsupported),
            GRANT,
            DENIALS,
            REPLICATION_SOURCE);

    private static final List<String> TOKEN_FILTERS = List.of("policy", "role", "servicename", "authmethod");

    private static final int MAX_AUTHORIZATIONS = 64;

    /** The first path segments of the legacy ACL API, which Consul deprecated in 1.4 and removed in 1.11. */
    private static final Set<String> LEGACY_PATHS =
            Set.of("create", "update", "destroy", "info", "clone", "list", "rules");

    private AclRequestParser parser() {
        return new AclRequestParser(clock);
    }

    private void requireEnabled() {
        if (!config.enabled()) {
            throw new ApiException(ApiException.Kind.ACL_DISABLED, "ACL support disabled");
        }
    }

    /**
     * Creates a query route that requires ACLs to be enabled.
     *
     * @param permission the required permission, or null if the route only describes the caller's token
     */
    private static ServerRoute<AclEndpoint> read(
            String path,
            @Nullable Permission permission,
            BiFunction<AclEndpoint, ServerRequest, ReadPlan> handler,
            String... params) {
        return ServerRoute.<AclEndpoint>unfilteredQuery(
                        path,
                        (_, _, caller, _) -> {
                            if (permission != null) {
                                caller.require(permission);
                            }
                        },
                        (endpoint, request) -> {
                            endpoint.requireEnabled();
                            return handler.apply(endpoint, request);
                        },
                        params)
                .with(RouteFlag.NAMESPACED);
    }

    private static ServerRoute<AclEndpoint> write(
            String method, String path, ServerRoute.Handler<AclEndpoint> handler) {
        return ServerRoute.write(method, path, onReadyLeader(handler)).with(RouteFlag.NAMESPACED);
    }

    private static ServerRoute<AclEndpoint> leaderQuery(
            String method, String path, ServerRoute.Handler<AclEndpoint> handler) {
        return ServerRoute.leaderQuery(method, path, onReadyLeader(handler)).with(RouteFlag.NAMESPACED);
    }

    /**
     * Wraps a handler so that it runs only if ACLs are enabled and this leader has applied all entries of earlier
     * terms.
     */
    private static ServerRoute.Handler<AclEndpoint> onReadyLeader(ServerRoute.Handler<AclEndpoint> handler) {
        return (endpoint, state, caller, request) -> {
            endpoint.requireEnabled();
            if (!endpoint.consensus.isReadyLeader()) {
                throw ApiException.noLeader();
            }
            return handler.handle(endpoint, state, caller, request);
        };
    }

    /** A method of {@link AclRequestParser} that parses one kind of write. */
    private interface ParserMethod {
        Supplier<AclOp<?>> parse(AclRequestParser parser, State state, ServerRequest request);
    }

    /**
     * Creates a route that creates, updates or deletes an ACL object. A secondary datacenter normally forwards the
     * request to the primary datacenter. It handles the request itself if the object is a new local token, or was
     * created or modified in that secondary datacenter. It forwards an update only if the last replication round has
     * succeeded.
     */
    private static ServerRoute<AclEndpoint> mutation(
            String method, String path, TableDef<?> table, ParserMethod parserMethod) {
        return write(method, path, (endpoint, state, caller, request) -> {
            Supplier<AclOp<?>> command = parserMethod.parse(endpoint.parser(), state, request);
            caller.require(WRITE);
            AclReplicator primary = endpoint.replicator.get();
            if (primary == null || isLocal(state, table, request.name(), command)) {
                return ApiResponse.json(request, endpoint.propose(command.get()));
            }
            if (method.equals("PUT") && path.endsWith("/") && !request.name().isEmpty()) {
                primary.requireCurrentReplicas();
            }
            return primary.forwardToPrimary(request);
        });
    }

    private static boolean isLocal(State state, TableDef<?> table, String id, Supplier<AclOp<?>> change) {
        if (id.isEmpty()) {
            return change.get() instanceof AclOp.CreateToken(AclToken token, var _) && token.local();
        }
        // The primary cannot reject a SecretID in place of an AccessorID if the token is local.
        return ReplicatedAclTable.isLocal(state, table, Keys.fold(id))
                || (table.equals(AclTables.TOKENS) && AclRequestParser.isSecretId(state, id));
    }

    /** Proposes a command and returns the stored object, or {@code true} for a deletion. */
    private JsonNode propose(AclOp<?> op) {
        return AclObjects.resultToResponseJson(proposer.propose(op).toString());
    }

    /** Creates the first management token. The response repeats the secret in the legacy field {@code ID}. */
    ApiResponse bootstrap(State state, Authorizer caller, ServerRequest request) {
        AclReplicator activeReplicator = replicator.get();
        if (activeReplicator != null) {
            throw ApiException.rejected("ACLs must be bootstrapped in the primary datacenter "
                    + activeReplicator.status().sourceDatacenter());
        }
        if (isInitialManagementPending(state)) {
            // The request is retried until the leader task of AclFeature has created the token.
            throw ApiException.noLeader();
        }
        Path resetFile = dataDir.resolve("acl-bootstrap-reset");
        AclOp.Bootstrap op = parser().bootstrap(request, resetFile);
        // Anyone can call this route without a token, so check the request before proposing it.
        // This keeps rejected requests out of the Raft log. Skip the check when retrying a
        // bootstrap that was already applied, because the retry must receive the stored result.
        if (WriteContext.unloggedRetry()
                .flatMap(id -> DedupTable.outcome(state, id))
                .isEmpty()) {
            op.requireAllowed(state);
            requireEnabledOnAllServers();
        }
        var token = (ObjectNode) propose(op);
        if (op.reset() != 0) {
            try {
                Files.delete(resetFile);
            } catch (IOException e) {
                // The token exists, so the caller must get its secret. The index in the file works only once.
                log.warn("failed to delete bootstrap reset file: error=\"{}\"", DurableFiles.explain(e));
            }
        }
        return ApiResponse.json(request, token.put("ID", token.path("SecretID").asString("")));
    }

    private boolean isInitialManagementPending(State state) {
        String secret = config.initialManagement();
        return !secret.isEmpty() && state.index(AclTables.BOOTSTRAP) == 0 && !AclTables.isSecretInUse(state, secret);
    }

    private void requireEnabledOnAllServers() {
        List<String> disabled = consensus.statuses().stream()
                .filter(status ->
                        status.belongsToOrMayJoin(consensus.clusterId().orElse("")))
                .filter(status -> status.resources().acl().equals(ServerStatus.ACL_DISABLED))
                .map(status -> status.server().name())
                .toList();
        if (!disabled.isEmpty()) {
            throw ApiException.rejected(
                    "cannot bootstrap while ACLs are disabled on %s: set acl.enabled = true there, and restart the agent",
                    String.join(", ", disabled));
        }
    }

    ApiResponse replication(State state, Authorizer caller, ServerRequest request) {
        AclReplicator activeReplicator = replicator.get();
        return ApiResponse.json(
                request, activeReplicator == null ? AclReplication.NONE : redacted(activeReplicator.status(), caller));
    }

    /** The status is public, but its conflicts name policies, roles and tokens. */
    private static AclReplication redacted(AclReplication status, Authorizer caller) {
        return status.conflicts().isEmpty() || caller.allows(READ)
                ? status
                : status.withConflicts(List.of("some objects; listing them requires acl:read"));
    }

    /**
     * Records the operator's confirmation that replication may continue after the primary datacenter has been
     * recreated.
     */
    ApiResponse acceptPrimary(State state, Authorizer caller, ServerRequest request) {
        caller.require(WRITE);
        AclReplicator activeReplicator = replicator.get();
        if (activeReplicator == null) {
            throw ApiException.rejected("ACL replication is not enabled in this datacenter");
        }
        activeReplicator.acceptPrimary();
        return ApiResponse.json(request, true);
    }

    ApiResponse templates(State state, Authorizer caller, ServerRequest request) {
        return ApiResponse.json(request, PolicyTemplates.all());
    }

    ApiResponse template(State state, Authorizer caller, ServerRequest request) {
        caller.require(READ);
        return ApiResponse.json(request, PolicyTemplates.named(request.name()));
    }

    ApiResponse preview(State state, Authorizer caller, ServerRequest request) {
        caller.require(READ);
        var variables = RequestBodyDecoder.readOptional(request.body(), body -> body.record(AclGrants.Variables.class));
        return ApiResponse.json(request, PolicyTemplates.preview(request.name(), variables));
    }

    ApiResponse unsupported(State state, Authorizer caller, ServerRequest request) {
        return LEGACY_PATHS.contains(request.name().split("/", 2)[0])
                ? ApiResponse.text(410, "The legacy ACL API was removed in Consul 1.11")
                : ApiResponse.text(404, "Unknown ACL endpoint");
    }

    /**
     * One element of an authorization request or response, which names a permission to check.
     *
     * @param allow whether the caller's token has the permission; ignored in a request
     */
    private record AuthorizationCheck(
            String resource,
            String segment,
            String access,
            @Nullable Boolean allow) {
        AuthorizationCheck evaluate(CompiledPolicy rules) {
            Resource parsedResource = Resource.of(resource).orElse(null);
            AccessLevel accessLevel = AccessLevel.of(access).orElse(null);
            return new AuthorizationCheck(
                    resource,
                    segment,
                    access,
                    parsedResource != null
                            && accessLevel != null
                            && accessLevel != AccessLevel.DENY
                            && rules.allows(new Permission(parsedResource, accessLevel, segment)));
        }
    }

    private static void checkAuthorizationCount(int count) {
        if (count > MAX_AUTHORIZATIONS) {
            throw ApiException.badRequest(
                    "Refusing to process more than %d authorizations at once".formatted(MAX_AUTHORIZATIONS));
        }
    }

    ApiResponse authorize(State state, Authorizer caller, ServerRequest request) {
        List<AuthorizationCheck> checks = RequestBodyDecoder.readList(
                request.body(), AuthorizationCheck.class, AclEndpoint::checkAuthorizationCount);
        return ApiResponse.json(
                request,
                checks.stream().map(each -> each.evaluate(caller.rules())).toList());
    }

    private static ReadPlan read(String scope, ReadPlan.Query query) {
        return ReadPlan.of(scope, query).uncached();
    }

    /**
     * Serves {@code /v1/acl/tokens}, optionally filtered by {@code policy}, {@code role}, {@code servicename} or
     * {@code authmethod}. Secrets are hidden unless the caller has {@code acl:write}.
     */
    private static ReadPlan tokens(ServerRequest request) {
        if (TOKEN_FILTERS.stream()
                        .filter(name -> !request.first(name).isEmpty())
                        .count()
                > 1) {
            throw ApiException.rejected("can only filter by one of policy, role, serviceName, or methodName at a time");
        }
        return read(
                AclTables.TOKENS.name(),
                (state, caller) -> AclTables.tokens(state).stream()
                        .filter(token -> matchesService(token, request.first("servicename")))
                        .filter(token -> matchesAuthMethod(token, request.first("authmethod")))
                        .filter(token -> matchesPolicy(state, token.grants(), request.first("policy")))
                        .filter(token -> matchesLink(state, AclObjects.ROLE, token.roles(), request.first("role")))
                        .map(token -> AclObjects.toResponseJson(state, token))
                        .map(token -> caller.allows(WRITE) ? token : hideSecret(token))
                        .toList());
    }

    private static boolean matchesAuthMethod(AclToken token, String method) {
        return method.isEmpty() || method.equalsIgnoreCase(token.authMethod());
    }

    private static boolean matchesPolicy(State state, AclGrants grants, String id) {
        return matchesLink(state, AclObjects.POLICY, grants.policies(), id);
    }

    private static boolean matchesLink(State state, AclObjects.Kind<?> kind, List<AclGrants.Link> links, String id) {
        return id.isEmpty()
                || kind.currentLinks(state, links).stream()
                        .anyMatch(link -> link.id().equals(Keys.fold(id)));
    }

    private static boolean matchesService(AclToken token, String service) {
        return service.isEmpty() || PolicyTemplates.serviceNames(token.grants()).anyMatch(service::equalsIgnoreCase);
    }

    /**
     * Hides the secret and replaces the stored hash. That hash covers the secret, so a reader could use it to guess a
     * weak {@code initial_management} token offline.
     */
    private static ObjectNode hideSecret(ObjectNode token) {
        token.put("SecretID", "<hidden>").put("Hash", "");
        return token.put("Hash", Sha256.newDigest().digest(Json.write(token)));
    }

    /** Returns the object, or a 403 "ACL not found" response if the object is null, as Consul 1.9.8 does. */
    private static Object orNotFound(@Nullable Object object) {
        return object == null ? ApiResponse.text(403, ErrorTexts.ACL_NOT_FOUND) : object;
    }

    /** Serves {@code /v1/acl/token/ACCESSOR}. */
    private ReadPlan token(ServerRequest request) {
        Keys.requireUuid(request.name(), "failed acl token lookup");
        String accessorId = Keys.fold(request.name());
        return read(
                tokenScope(request),
                (state, caller) -> orNotFound(
                        renderToken(request, state, AclTables.token(state, accessorId), caller.allows(WRITE))));
    }

    /** Serves {@code /v1/acl/token/self}. */
    private ReadPlan self(ServerRequest request) {
        return read(
                tokenScope(request),
                (state, _) -> orNotFound(renderToken(
                        request, state, StateTokenResolver.authenticate(state, request.token(), clock.now()), true)));
    }

    /** An expanded token includes the rules of its policies. */
    private static String tokenScope(ServerRequest request) {
        return request.has("expanded") ? TokenResolver.SCOPE : AclTables.TOKENS.name();
    }

    private @Nullable ObjectNode renderToken(
            ServerRequest request, State state, @Nullable AclToken token, boolean withSecret) {
        if (token == null) {
            return null;
        }
        ObjectNode json = AclObjects.toResponseJson(state, token);
        if (!withSecret) {
            hideSecret(json);
        }
        if (request.has("expanded")) {
            var expansion = new AclTokenExpansion(
                    tokens.policies(state, token), config.defaultPolicy().toString());
            json.setAll(Json.mapper().<ObjectNode>valueToTree(expansion));
        }
        return json;
    }

    /**
     * Returns the missing permissions that this server has recorded. The list covers both denied requests and requests
     * that were allowed only because the default policy is {@code warn}.
     */
    private static ReadPlan denials() {
        return read(TokenResolver.SCOPE, (state, _) -> AclDenials.all());
    }

    /**
     * Resolves the request's token to a {@link registry.common.acl.ResolvedToken} for an agent. Agents keep one such
     * query open per token, so unrelated ACL changes must not end it. The index covers only the token itself, because
     * every blocking query also ends when its caller's rules change.
     */
    private ReadPlan grant(ServerRequest request) {
        return ReadPlan.of(
                        List.of(TokenResolver.SCOPE),
                        state -> tokens.modifyIndex(state, request.token()),
                        (state, _) -> tokens.grant(state, request.token()))
                .uncached();
    }

    private ReadPlan source(ServerRequest request) {
        String known = request.first("known");
        return read(TokenResolver.SCOPE, (state, _) -> AclReplicationPayload.of(state, known, clock.now()));
    }

    /** Serves {@code /v1/acl/policies}, which omits the rules. */
    private static ReadPlan policies() {
        return read(
                AclTables.POLICIES.name(),
                (state, _) -> state.table(AclTables.POLICIES).rows().values().stream()
                        .map(policy -> {
                            ObjectNode listed = AclObjects.toResponseJson(state, policy);
                            listed.remove("Rules");
                            listed.putIfAbsent("Datacenters", listed.nullNode());
                            return listed;
                        })
                        .toList());
    }

    private static <R> Function<State, @Nullable R> byId(TableDef<R> table, ServerRequest request) {
        return state -> state.get(table, Keys.fold(request.name()));
    }

    private static <R> Function<State, @Nullable R> byName(AclObjects.Kind<R> kind, ServerRequest request) {
        return state -> kind.named(state, kind.storedName(state, request.name()));
    }

    private static ReadPlan policy(Function<State, @Nullable AclPolicy> lookup) {
        return read(AclTables.POLICIES.name(), (state, _) -> orNotFound(lookup.apply(state)));
    }

    /** Serves {@code /v1/acl/roles}, optionally filtered by {@code policy}. */
    private static ReadPlan roles(ServerRequest request) {
        return read(
                AclTables.ROLES.name(),
                (state, _) -> state.table(AclTables.ROLES).rows().values().stream()
                        .filter(role -> matchesPolicy(state, role.grants(), request.first("policy")))
                        .map(role -> AclObjects.toResponseJson(state, role))
                        .toList());
    }

    /** Reads a role. An unknown role results in a 404 response with an empty body. */
    private static ReadPlan role(Function<State, @Nullable AclRole> lookup) {
        return read(AclTables.ROLES.name(), (state, _) -> {
            AclRole role = lookup.apply(state);
            if (role == null) {
                throw ApiException.notFound("");
            }
            return AclObjects.toResponseJson(state, role);
        });
    }
}
