package registry.server.authmethod;

import static registry.server.authmethod.AuthMethodTables.METHODS;
import static registry.server.authmethod.AuthMethodTables.RULES;

import java.util.Collection;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.compat.RequestBodyDecoder;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.net.GoUrl;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.acl.AclFeature;
import registry.server.acl.AclObjects;
import registry.server.acl.AclRequestParser;
import registry.server.acl.AclTables;
import registry.server.feature.ServerContext;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;
import registry.server.state.TableDef;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The endpoints for auth methods, binding rules, login and logout. As in Consul, auth methods and binding rules belong
 * to one datacenter and are not replicated to other datacenters.
 */
final class AuthMethodEndpoint {
    private static final Permission READ = Permission.read(Resource.ACL, "");
    private static final Permission WRITE = Permission.write(Resource.ACL, "");

    static final List<ServerRoute<AuthMethodEndpoint>> ROUTES = List.of(
            query("/v1/acl/auth-methods", METHODS, (state, _, _) -> listMethods(state)),
            query("/v1/acl/auth-method/", METHODS, AuthMethodEndpoint::readMethod),
            change("PUT", "/v1/acl/auth-method", AuthMethodEndpoint::putMethod),
            change("PUT", "/v1/acl/auth-method/", AuthMethodEndpoint::putMethod),
            change("DELETE", "/v1/acl/auth-method/", AuthMethodEndpoint::deleteMethod),
            query("/v1/acl/binding-rules", RULES, (state, _, request) -> listRules(state, request), "authmethod"),
            query("/v1/acl/binding-rule/", RULES, (state, _, request) -> readRule(state, request)),
            change("PUT", "/v1/acl/binding-rule", AuthMethodEndpoint::putRule),
            change("PUT", "/v1/acl/binding-rule/", AuthMethodEndpoint::putRule),
            change("DELETE", "/v1/acl/binding-rule/", AuthMethodEndpoint::deleteRule),
            write("POST", "/v1/acl/login", (endpoint, state, _, request) -> endpoint.logins.login(state, request))
                    .with(RouteFlag.ANONYMOUS),
            write("POST", "/v1/acl/logout", (endpoint, state, _, request) -> endpoint.logins.logout(state, request)));

    /** A function that returns the body of the response to a query. */
    @FunctionalInterface
    private interface Reader {
        Object apply(State state, Authorizer caller, ServerRequest request);
    }

    /** A function that performs a write request and returns the body of the response. */
    @FunctionalInterface
    private interface Change {
        Object apply(AuthMethodEndpoint endpoint, State state, ServerRequest request);
    }

    private final ServerContext server;
    private final LoginHandler logins;

    AuthMethodEndpoint(ServerContext server) {
        this.server = server;
        this.logins = new LoginHandler(server);
    }

    /** Rejects an auth method that would create global tokens in a secondary datacenter. */
    static void requireLocalityAllowed(ServerContext server, AuthMethod method) {
        if (method.createsGlobalTokens() && AclFeature.replicator(server) != null) {
            throw ApiException.rejected(
                    "Invalid Auth Method: TokenLocality 'global' can only be used in the primary datacenter");
        }
    }

    private static ServerRoute<AuthMethodEndpoint> query(
            String path, TableDef<?> table, Reader reader, String... params) {
        return ServerRoute.<AuthMethodEndpoint>unfilteredQuery(
                        path,
                        ServerRoute.Check.needs(READ),
                        (endpoint, request) -> {
                            endpoint.requireAclsEnabled();
                            return ReadPlan.of(table.name(), (state, caller) -> reader.apply(state, caller, request))
                                    .uncached();
                        },
                        params)
                .with(RouteFlag.NAMESPACED);
    }

    private static ServerRoute<AuthMethodEndpoint> change(String method, String path, Change change) {
        return write(method, path, (endpoint, state, caller, request) -> {
            caller.require(WRITE);
            return ApiResponse.json(request, change.apply(endpoint, state, request));
        });
    }

    private static ServerRoute<AuthMethodEndpoint> write(
            String method, String path, ServerRoute.Handler<AuthMethodEndpoint> handler) {
        return ServerRoute.<AuthMethodEndpoint>write(method, path, (endpoint, state, caller, request) -> {
                    endpoint.requireAclsEnabled();
                    if (!endpoint.server.consensus().isReadyLeader()) {
                        throw ApiException.noLeader();
                    }
                    return handler.handle(endpoint, state, caller, request);
                })
                .with(RouteFlag.NAMESPACED);
    }

    private void requireAclsEnabled() {
        if (!server.config().acl().enabled()) {
            throw new ApiException(ApiException.Kind.ACL_DISABLED, "ACL support disabled");
        }
    }

    private static Object found(@Nullable Object row, String kind) {
        return row == null ? ApiResponse.text(404, "Requested " + kind + " does not exist: ACL not found") : row;
    }

    /** Returns an auth method. A password in its JWKSURL requires {@code acl:write}. */
    private static Object readMethod(State state, Authorizer caller, ServerRequest request) {
        AuthMethod method = AuthMethodTables.method(state, request.name());
        if (method == null || method.config().jwksUrl().isEmpty() || caller.allows(WRITE)) {
            return found(method, "auth method");
        }
        ObjectNode json = Json.mapper().valueToTree(method);
        json.withObjectProperty("Config")
                .put("JWKSURL", GoUrl.withoutPassword(method.config().jwksUrl()));
        return json;
    }

    /** Returns all auth methods without their configuration. */
    private static List<JsonNode> listMethods(State state) {
        return state.table(METHODS).rows().values().stream()
                .<JsonNode>map(
                        method -> Json.mapper().<ObjectNode>valueToTree(method).without("Config"))
                .toList();
    }

    private static Object readRule(State state, ServerRequest request) {
        BindingRule rule = AuthMethodTables.rule(state, request.name());
        return found(rule == null ? null : toResponseJson(rule), "binding rule");
    }

    private static List<JsonNode> listRules(State state, ServerRequest request) {
        String method = request.first("authmethod");
        Collection<BindingRule> rules =
                method.isEmpty() ? state.table(RULES).rows().values() : AuthMethodTables.rulesOf(state, method);
        return rules.stream().map(AuthMethodEndpoint::toResponseJson).toList();
    }

    private static JsonNode toResponseJson(BindingRule rule) {
        return AclObjects.withApiSpelling(Json.mapper().<JsonNode>valueToTree(rule));
    }

    private AuthMethod putMethod(State state, ServerRequest request) {
        rejectUnsupported(request.body());
        AuthMethod given = RequestBodyDecoder.read(request.body(), body -> body.record(AuthMethod.class));
        String name = request.name().isEmpty() ? given.name() : request.name();
        if (!given.name().isEmpty() && !given.name().equalsIgnoreCase(name)) {
            throw ApiException.badRequest("Bad request: AuthMethod Name in URL and payload do not match");
        }
        AuthMethod existing = AuthMethodTables.method(state, name);
        AuthMethod method = existing == null
                ? given.withNameAndType(name, given.type())
                : given.withNameAndType(existing.name(), existing.type());
        AuthMethodValidator.validate(method);
        requireLocalityAllowed(server, method);
        return server.requestProposer().propose(new AuthMethodOp.PutMethod(method));
    }

    /**
     * Rejects an unsupported type or key source with a specific error. Without this check, the request would fail with
     * a generic unknown-field error.
     */
    private static void rejectUnsupported(byte[] json) {
        RequestBodyDecoder.read(json, body -> {
            String type = body.text("Type");
            if (!type.isEmpty()) {
                AuthMethodValidator.requireSupportedType(type);
            }
            JsonNode config = body.optional("Config", JsonNode.class);
            if (config != null && !config.path("OIDCDiscoveryURL").asString("").isEmpty()) {
                throw ApiException.rejected(
                        "Invalid Auth Method: OIDCDiscoveryURL is not supported; set JWKSURL to the provider's jwks_uri, and BoundIssuer to its issuer");
            }
            body.ignoreRest();
            return type;
        });
    }

    /**
     * Deletes an auth method and its tokens, which also exist if an import has skipped the method. If there is nothing
     * to delete, no Raft command is proposed, because it could raise the feature level that the cluster requires.
     */
    private boolean deleteMethod(State state, ServerRequest request) {
        String name = request.name("auth method name");
        boolean isUnknown = AuthMethodTables.method(state, name) == null
                && AclTables.loginTokenIds(state, name).isEmpty();
        return isUnknown || server.requestProposer().propose(new AuthMethodOp.DeleteMethod(name));
    }

    private JsonNode putRule(State state, ServerRequest request) {
        BindingRule given = RequestBodyDecoder.read(request.body(), body -> body.record(BindingRule.class));
        boolean create = request.name().isEmpty();
        if (!given.id().isEmpty() && !given.id().equalsIgnoreCase(request.name())) {
            throw ApiException.badRequest(
                    create
                            ? "Bad request: Cannot specify the ID when creating a new binding rule"
                            : "Bad request: BindingRule ID in URL and payload do not match");
        }
        BindingRule rule = create
                ? given.withIdAndMethod(UUID.randomUUID().toString(), given.authMethod())
                : replacement(state, request.name(), given);
        AuthMethod method = AuthMethodTables.method(state, rule.authMethod());
        if (method == null) {
            throw AuthMethodOp.PutRule.unknownMethod(rule.authMethod());
        }
        Bindings.validate(state, server.config().datacenter(), rule, method.config());
        return toResponseJson(server.requestProposer().propose(new AuthMethodOp.PutRule(rule, create)));
    }

    private static BindingRule replacement(State state, String id, BindingRule given) {
        BindingRule existing = AuthMethodTables.rule(state, id);
        if (existing == null) {
            throw AuthMethodOp.PutRule.unknownRule(id);
        }
        if (!given.authMethod().isEmpty() && !given.authMethod().equalsIgnoreCase(existing.authMethod())) {
            throw ApiException.rejected("the AuthMethod field of a Binding Rule is immutable");
        }
        return given.withIdAndMethod(existing.id(), existing.authMethod());
    }

    private boolean deleteRule(State state, ServerRequest request) {
        String id = AclRequestParser.idToDelete(request, "binding rule");
        return AuthMethodTables.rule(state, id) == null
                || server.requestProposer().propose(new AuthMethodOp.DeleteRule(id));
    }
}
