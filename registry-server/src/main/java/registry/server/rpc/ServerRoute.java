package registry.server.rpc;

import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.acl.Authorizer;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.Permission;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerRequest;
import registry.server.state.State;

/**
 * A route together with the endpoint method that handles it. Instances are immutable.
 *
 * <p>To add a route, create it with {@link #query}, {@link #leaderQuery} or {@link #write} and add it to the endpoint's
 * {@code ROUTES}. If the path starts with a slash, every agent then serves the route over HTTP. If Java code calls the
 * route, also assign it to a public constant.
 *
 * <p>A route lists the query parameters that its handler reads. Agents forward only the listed parameters, so reading
 * any other parameter throws an exception.
 *
 * @param <E> the endpoint class
 */
public final class ServerRoute<E> implements RpcRoute {
    /**
     * The endpoint method that executes a write or a leader query. The method is also responsible for the ACL check.
     */
    @FunctionalInterface
    public interface Handler<E> {
        ApiResponse handle(E endpoint, State state, Authorizer caller, ServerRequest request)
                throws InterruptedException;
    }

    /** The ACL check of a query. It is not called while ACLs are disabled. */
    @FunctionalInterface
    public interface Check<E> {
        /**
         * Verifies that the caller has the permissions that the query requires.
         *
         * @throws ApiException FORBIDDEN if the caller lacks a permission
         */
        void check(E endpoint, State state, Authorizer caller, ServerRequest request);

        /** Returns a check that requires the same permission for every request. */
        static <E> Check<E> needs(Permission permission) {
            return (_, _, caller, _) -> caller.require(permission);
        }

        /** Returns a check that allows every caller. */
        static <E> Check<E> none() {
            return (_, _, _, _) -> {};
        }
    }

    /** Hooks for the few queries that deviate from the standard read path. */
    public interface QueryOptions {
        QueryOptions DEFAULT = new QueryOptions() {};

        /**
         * Returns whether the request is known in advance to be cheap enough to run on an I/O thread. Other requests
         * run on an I/O thread only if their last response was small.
         */
        default boolean isCheap(ServerRequest request) {
            return false;
        }

        /** Returns the secret of the ACL token to use for this query, or empty to use the caller's token. */
        default Optional<String> tokenOverride(State state, ServerRequest request) {
            return Optional.empty();
        }

        /**
         * Returns whether to send {@code X-Consul-Results-Filtered-By-ACLs} to a caller with restricted permissions.
         *
         * @param rowsHidden whether ACLs hid any row that the query examined
         */
        default boolean reportsFiltered(CompiledPolicy rules, ServerRequest request, boolean rowsHidden) {
            return rowsHidden;
        }
    }

    /** The server-side implementation of a query: its ACL check, the function that plans the read, and its options. */
    record Query<E>(Check<E> check, BiFunction<E, ServerRequest, ReadPlan> planner, QueryOptions options) {}

    private final Kind kind;
    private final String method;
    private final String path;
    private final String name;
    private final List<String> params;
    private final Set<RouteFlag> flags;
    private final @Nullable String timerName;

    /** The handler of a write or a leader query, or null if the kind is {@link Kind#QUERY}. */
    private final @Nullable Handler<E> handler;

    /** The implementation of a query, or null for a write or a leader query. */
    private final @Nullable Query<E> query;

    private ServerRoute(
            Kind kind,
            String method,
            String path,
            List<String> params,
            Set<RouteFlag> flags,
            @Nullable String timerName,
            @Nullable Handler<E> handler,
            @Nullable Query<E> query) {
        this.kind = kind;
        this.method = method;
        this.path = path;
        this.name = path.startsWith("/") ? method.concat(" ").concat(path) : path;
        this.params = params;
        this.flags = flags;
        this.timerName = timerName;
        this.handler = handler;
        this.query = query;
    }

    /** Declares a query that any token may call. The query sees only the rows that the token may read. */
    public static <E> ServerRoute<E> query(
            String path, BiFunction<E, ServerRequest, ReadPlan> planner, String... params) {
        return query(path, Check.none(), planner, params);
    }

    /** Declares a query with an ACL check. The query sees only the rows that the token may read. */
    public static <E> ServerRoute<E> query(
            String path, Check<E> check, BiFunction<E, ServerRequest, ReadPlan> planner, String... params) {
        var query = new Query<>(check, planner, QueryOptions.DEFAULT);
        return new ServerRoute<>(Kind.QUERY, "GET", path, List.of(params), Set.of(RouteFlag.READ), null, null, query);
    }

    /**
     * Declares a query whose rows are not filtered by ACLs. The given {@code check} and {@code planner} must enforce
     * all permissions themselves.
     */
    public static <E> ServerRoute<E> unfilteredQuery(
            String path, Check<E> check, BiFunction<E, ServerRequest, ReadPlan> planner, String... params) {
        return query(path, check, planner, params).with(RouteFlag.UNFILTERED);
    }

    /** Declares a {@linkplain Kind#LEADER_QUERY leader query}. It must not change any state. */
    public static <E> ServerRoute<E> leaderQuery(String method, String path, Handler<E> handler, String... params) {
        return new ServerRoute<>(Kind.LEADER_QUERY, method, path, List.of(params), Set.of(), null, handler, null);
    }

    /** Declares a {@linkplain Kind#WRITE write}. */
    public static <E> ServerRoute<E> write(String method, String path, Handler<E> handler, String... params) {
        if (method.equals("GET")) {
            throw new IllegalArgumentException(
                    "GET " + path + " cannot be a write: declare it as a query or a leader query");
        }
        return new ServerRoute<>(Kind.WRITE, method, path, List.of(params), Set.of(), null, handler, null);
    }

    /** Returns a copy with additional flags. */
    public ServerRoute<E> with(RouteFlag flag, RouteFlag... more) {
        var all = EnumSet.of(flag, more);
        all.addAll(flags);
        return new ServerRoute<>(
                kind, method, path, params, Collections.unmodifiableSet(all), timerName, handler, query);
    }

    /** Returns a copy of this query route with the given options. */
    public ServerRoute<E> with(QueryOptions options) {
        var changed = new Query<>(asQuery().check(), asQuery().planner(), options);
        return new ServerRoute<>(kind, method, path, params, flags, timerName, handler, changed);
    }

    /** Returns a copy of this write route with a {@linkplain #timerName latency metric}. */
    public ServerRoute<E> timedAs(String metric) {
        return new ServerRoute<>(kind, method, path, params, flags, metric, handler, query);
    }

    /**
     * Returns the query options of a request's route, or the default options if the route is not declared as a query.
     */
    public static QueryOptions queryOptions(ServerRequest request) {
        return request.route() instanceof ServerRoute<?> route && route.query != null
                ? route.query.options()
                : QueryOptions.DEFAULT;
    }

    Query<E> asQuery() {
        if (query == null) {
            throw new IllegalStateException(name + " is not a query");
        }
        return query;
    }

    Handler<E> handler() {
        if (handler == null) {
            throw new IllegalStateException(
                    name + " has no handler because the route is neither a write nor a leader query");
        }
        return handler;
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public Kind kind() {
        return kind;
    }

    @Override
    public String method() {
        return method;
    }

    @Override
    public String path() {
        return path;
    }

    @Override
    public Set<RouteFlag> flags() {
        return flags;
    }

    @Override
    public List<String> params() {
        return params;
    }

    @Override
    public Optional<String> timerName() {
        return Optional.ofNullable(timerName);
    }

    @Override
    public String toString() {
        return name;
    }
}
