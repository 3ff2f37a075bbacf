package registry.server.preparedquery;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.PreparedQuery;
import registry.api.PreparedQuery.ServiceQuery;
import registry.api.ServiceEntry;
import registry.api.compat.RequestBodyDecoder;
import registry.api.duration.GoDuration;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.server.catalog.CatalogTable;
import registry.server.raft.ReplicatedLog;
import registry.server.rpc.Proposer;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.session.SessionRow;
import registry.server.session.SessionTable;
import registry.server.state.Keys;
import registry.server.state.State;

/** The {@code /v1/query} endpoints, which manage and execute prepared queries. The behavior follows Consul 1.9.8. */
public record QueryEndpoint(Proposer proposer, ReplicatedLog consensus, String datacenter) {

    private static final String APPLY_TIMER = "prepared-query.apply";

    private static final String[] EXECUTION_PARAMS = {
        "near", "limit", "connect", RpcRoute.AGENT_PARAM, RpcRoute.CLIENT_IP_PARAM
    };

    public static final ServerRoute<QueryEndpoint> CREATE =
            ServerRoute.write("POST", "/v1/query", QueryEndpoint::create).timedAs(APPLY_TIMER);

    public static final ServerRoute<QueryEndpoint> LIST =
            ServerRoute.query("/v1/query", QueryEndpoint::list).with(RouteFlag.DISCOVERY);

    public static final ServerRoute<QueryEndpoint> EXECUTE = ServerRoute.query(
                    "/v1/query/*/execute", QueryEndpoint::execute, EXECUTION_PARAMS)
            .with(RouteFlag.DISCOVERY, RouteFlag.UNCACHEABLE, RouteFlag.NEVER_BLOCKS)
            .with(new ExecuteOptions());

    /** The internal route that executes the {@link ServiceQuery} in the body on behalf of another datacenter. */
    public static final ServerRoute<QueryEndpoint> EXECUTE_REMOTE = ServerRoute.query(
                    "PreparedQuery.Run", QueryEndpoint::run, EXECUTION_PARAMS)
            .with(RouteFlag.QUERY_BODY);

    public static final List<ServerRoute<QueryEndpoint>> ROUTES = List.of(
            CREATE,
            LIST,
            EXECUTE,
            EXECUTE_REMOTE,
            ServerRoute.write("PUT", "/v1/query/", QueryEndpoint::update).timedAs(APPLY_TIMER),
            ServerRoute.write("DELETE", "/v1/query/", QueryEndpoint::delete).timedAs(APPLY_TIMER),
            ServerRoute.query("/v1/query/", QueryEndpoint::get).with(RouteFlag.DISCOVERY),
            ServerRoute.query("/v1/query/*/explain", QueryEndpoint::explain)
                    .with(RouteFlag.DISCOVERY, RouteFlag.NEVER_BLOCKS));

    /**
     * The options for executing a prepared query. If the query has a stored token, that token replaces the caller's.
     */
    private static final class ExecuteOptions implements ServerRoute.QueryOptions {
        @Override
        public Optional<String> tokenOverride(State state, ServerRequest request) {
            PreparedQuery query = QueryTable.resolve(state, request.name());
            return query == null || query.token().isEmpty() ? Optional.empty() : Optional.of(query.token());
        }
    }

    private static final String INVALID = "Invalid prepared query: ";
    private static final String HIDDEN = "<hidden>";

    private static final Permission MANAGE = Permission.write(Resource.ACL, "");

    ApiResponse create(State state, Authorizer caller, ServerRequest request) {
        PreparedQuery query = query(request);
        requireWrite(state, caller, query, query.name());
        if (!query.id().isEmpty()) {
            throw ApiException.rejected("ID must be empty when creating a new prepared query");
        }
        validate(query);
        String id = UUID.randomUUID().toString();
        return ApiResponse.json(request, Map.of("ID", proposer.propose(new QueryOp.Create(query.withId(id)))));
    }

    ApiResponse update(State state, Authorizer caller, ServerRequest request) {
        PreparedQuery query = query(request);
        requireWrite(state, caller, query, query.name());
        String id = authorizedQueryId(state, caller, request);
        validate(query);
        proposer.propose(new QueryOp.Update(query.withId(id)));
        return ApiResponse.empty(200);
    }

    ApiResponse delete(State state, Authorizer caller, ServerRequest request) {
        proposer.propose(new QueryOp.Delete(authorizedQueryId(state, caller, request)));
        return ApiResponse.empty(200);
    }

    private static PreparedQuery query(ServerRequest request) {
        PreparedQuery query = RequestBodyDecoder.readOptional(request.body(), body -> body.record(PreparedQuery.class));
        return query.withSession(Keys.fold(query.session()));
    }

    /**
     * Checks that the caller may create, change or delete a query.
     *
     * <p>An unnamed query that is not a template belongs to a session. Consul requires no permission for such a query.
     * This implementation requires either {@code session:write} on the session's node or {@code query:write}, so that
     * an anonymous client cannot fill the store with queries. The application that owns the session already has
     * {@code session:write}.
     *
     * @param requestedName the query name or ID from the request, for use in the error message
     */
    private static void requireWrite(State state, Authorizer caller, PreparedQuery query, String requestedName) {
        Permission permission = Permission.write(Resource.QUERY, query.name());
        SessionRow session = state.get(SessionTable.SESSIONS, query.session());
        if (query.isTemplate()) {
            caller.requirePrefix(permission, requestedName);
        } else if (query.name().isEmpty() && session != null) {
            String node = CatalogTable.storedNodeName(state, session.session().node());
            caller.requireEither(Permission.write(Resource.SESSION, node), permission, requestedName);
        } else {
            caller.require(permission, requestedName);
        }
    }

    /**
     * Returns the query ID from the request path, after checking that the query exists and that the caller may change
     * it. The state machine repeats the existence check. The check here ensures that an unknown ID is reported before
     * any validation error.
     */
    private static String authorizedQueryId(State state, Authorizer caller, ServerRequest request) {
        String id = Keys.fold(request.name());
        PreparedQuery existing = QueryTable.get(state, id);
        if (existing != null) {
            requireWrite(state, caller, existing, id);
        }
        Keys.requireUuid(id, "Prepared Query lookup failed: failed prepared query lookup");
        return QueryTable.required(state, id).id();
    }

    private static void validate(PreparedQuery query) {
        if (query.name().isEmpty() && query.session().isEmpty() && !query.isTemplate()) {
            throw ApiException.rejected(INVALID + "Must be bound to a session");
        }
        if (query.token().equals(HIDDEN)) {
            throw ApiException.rejected(INVALID
                    + "Bad Token '%s', it looks like a query definition with a redacted token was submitted"
                            .formatted(HIDDEN));
        }
        if (query.service().service().isEmpty()) {
            throw ApiException.rejected(INVALID + "Must provide a Service name to query");
        }
        int nearest = query.service().failover().nearestN();
        if (nearest < 0) {
            throw ApiException.rejected(INVALID + "Bad NearestN '" + nearest + "', must be >= 0");
        }
        checkTtl(query.dns().ttl());
        if (query.isTemplate()) {
            QueryTemplate.compile(query);
        }
    }

    private static void checkTtl(String text) {
        if (text.isEmpty()) {
            return;
        }
        Duration ttl;
        try {
            ttl = GoDuration.parse(text);
        } catch (IllegalArgumentException e) {
            throw ApiException.rejected(
                    INVALID + "Bad DNS TTL '%s': time: invalid duration \"%s\"".formatted(text, text));
        }
        if (ttl.isNegative()) {
            throw ApiException.rejected(INVALID + "DNS TTL '%d', must be >=0".formatted(ttl.toNanos()));
        }
    }

    /** Serves {@code /v1/query}: the queries that the caller may list, sorted by ID. */
    public ReadPlan list(ServerRequest request) {
        return ReadPlan.of(
                QueryTable.QUERIES.name(),
                (state, caller) -> state.table(QueryTable.QUERIES).rows().values().stream()
                        .filter(query -> isListed(caller, query))
                        .map(query -> redacted(caller, query, query.id()))
                        .toList());
    }

    /**
     * Returns whether the caller may see a query in the list. As in Consul, a caller with {@code acl:write} sees all
     * queries.
     */
    private static boolean isListed(Authorizer caller, PreparedQuery query) {
        return (query.name().isEmpty() && !query.isTemplate())
                ? caller.allows(MANAGE)
                : caller.allows(Permission.read(Resource.QUERY, query.name())) || caller.allows(MANAGE);
    }

    /**
     * Returns the query, with its token redacted unless the caller has {@code acl:write}. For a named query or a
     * template, first checks that the caller may read it.
     *
     * @param requestedName the query name or ID from the request. A permission error contains only this identifier, so
     *     it does not reveal a name that the caller does not already know.
     */
    private static PreparedQuery redacted(Authorizer caller, PreparedQuery query, String requestedName) {
        if (!query.name().isEmpty() || query.isTemplate()) {
            caller.requireEither(Permission.read(Resource.QUERY, query.name()), MANAGE, requestedName);
        }
        return query.token().isEmpty() || caller.allows(MANAGE) ? query : query.withToken(HIDDEN);
    }

    /** Serves {@code /v1/query/ID}. The response is a list with the query as its only element. */
    public ReadPlan get(ServerRequest request) {
        String id = Keys.fold(request.name());
        Keys.requireUuid(id, "failed prepared query lookup");
        return ReadPlan.of(
                QueryTable.QUERIES.name(),
                (state, caller) -> List.of(redacted(caller, requireFound(QueryTable.get(state, id)), id)));
    }

    /**
     * Serves {@code /v1/query/ID-OR-NAME/execute}. The response lists the matching instances, which are shuffled for
     * each request. Instances on the {@code near} node come first. This endpoint does not support blocking queries.
     */
    public ReadPlan execute(ServerRequest request) {
        Meta meta = Meta.of(request, consensus);
        return nonBlocking((state, caller) -> {
            PreparedQuery query = requireFound(QueryTable.resolve(state, request.name()));
            return executeQuery(query.service(), query.dns(), request, state, meta);
        });
    }

    private Executed executeQuery(
            ServiceQuery query, PreparedQuery.Dns dns, ServerRequest request, State state, Meta meta) {
        List<ServiceEntry> found = QueryExecutor.run(state, query, request);
        return new Executed(query.service(), found, dns, datacenter, 0, meta);
    }

    /**
     * Serves {@link #EXECUTE_REMOTE}. Executes the service query in the request body against this datacenter's catalog.
     * The response lists the matching instances.
     */
    public ReadPlan run(ServerRequest request) {
        ServiceQuery query = RequestBodyDecoder.readInternal(request.body(), ServiceQuery.class);
        Meta meta = Meta.of(request, consensus);
        return nonBlocking((state, caller) -> executeQuery(query, PreparedQuery.Dns.NONE, request, state, meta));
    }

    private record Executed(
            String service,
            List<ServiceEntry> nodes,
            PreparedQuery.Dns dns,
            String datacenter,
            int failovers,
            @JsonUnwrapped Meta meta) {}

    private record Explained(
            PreparedQuery query, @JsonUnwrapped Meta meta) {}

    /** The query metadata that Consul includes in the response body. */
    private record Meta(
            int index, long lastContact, boolean knownLeader, String consistencyLevel, boolean notModified) {
        static Meta of(ServerRequest request, ReplicatedLog consensus) {
            String consistency = switch (request.consistency()) {
                case DEFAULT -> "leader";
                case CONSISTENT -> "consistent";
                case STALE -> "stale";
            };
            boolean isStale = request.consistency() == Consistency.STALE;
            long ageNanos = isStale ? TimeUnit.MILLISECONDS.toNanos(consensus.lastContactMillis()) : 0;
            boolean knownLeader = !isStale || consensus.leaderId().isPresent();
            return new Meta(0, ageNanos, knownLeader, consistency, false);
        }
    }

    /**
     * Serves {@code /v1/query/ID-OR-NAME/explain}. The response contains the definition of the query that the ID or
     * name resolves to, with any template variables filled in.
     */
    public ReadPlan explain(ServerRequest request) {
        Meta meta = Meta.of(request, consensus);
        return nonBlocking((state, caller) -> {
            PreparedQuery query =
                    redacted(caller, requireFound(QueryTable.resolve(state, request.name())), request.name());
            return new Explained(query, meta);
        });
    }

    private static ReadPlan nonBlocking(ReadPlan.Query query) {
        return ReadPlan.of(List.of(), state -> 1, query).uncached();
    }

    private static PreparedQuery requireFound(@Nullable PreparedQuery query) {
        if (query == null) {
            throw ApiException.notFound("Query not found");
        }
        return query;
    }
}
