package registry.rpc;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The declaration of a server operation. It contains everything that an agent needs to send a {@link ServerRequest} for
 * that operation.
 *
 * <p>The server's endpoint classes declare their routes as constants, such as {@code KvEndpoint.GET}. There is one
 * instance per route, so routes are compared by identity.
 */
public interface RpcRoute {
    /** A parameter that the agent sets to its own node name. A URL cannot override it. */
    String AGENT_PARAM = "_agent";

    /** A parameter that the agent sets to the client's IP address. A URL cannot override it. */
    String CLIENT_IP_PARAM = "_ip";

    /**
     * The request type. It determines which servers may handle a request and how the request is retried. The ordinal is
     * part of the wire format.
     */
    enum Kind {
        /** Reads the replicated state. Supports blocking queries and all consistency modes, and is safe to retry. */
        QUERY,

        /**
         * Runs on the leader without changing any state, for example to read Autopilot's view of the servers. Never
         * blocks on an index, ignores the consistency mode, and is safe to retry.
         */
        LEADER_QUERY,

        /**
         * Changes the state on the leader. A write is applied at most once: after an unknown outcome, it is retried
         * only if it has a request ID for deduplication.
         */
        WRITE
    }

    /**
     * Returns the name that identifies this route on the wire. For a public route, this is the HTTP method and path,
     * such as {@code GET /v1/kv/}. For an internal route, it is a name such as {@code Txn.Apply}.
     */
    String name();

    Kind kind();

    /** Returns the HTTP method. It has no meaning for an internal route. */
    String method();

    /** Returns the URL path, or a name without a leading slash for an internal route. */
    String path();

    Set<RouteFlag> flags();

    /**
     * Returns the query parameters that the handler reads, apart from {@code dc} and {@code pretty}. Agents drop any
     * parameter that the route does not accept. A parameter with a leading underscore is set internally and is never
     * taken from the URL.
     */
    List<String> params();

    /**
     * Returns the name of the metric in which the executing server records the duration of a request, or empty if it is
     * not recorded.
     */
    Optional<String> timerName();

    /**
     * Returns whether the route is part of the HTTP API. All other routes are internal: agents and servers call them
     * over RPC, and they have no URL.
     */
    default boolean isPublic() {
        return path().startsWith("/");
    }

    default boolean has(RouteFlag flag) {
        return flags().contains(flag);
    }

    /** Returns whether a request for this route may carry the parameter. */
    default boolean accepts(String param) {
        return params().contains(param)
                || param.equals(ServerRequest.DATACENTER_PARAM)
                || param.equals(ServerRequest.PRETTY_PARAM)
                || param.equals(IgnoredParams.PARAM);
    }

    /** A function that resolves the route name in an incoming request to a route. */
    @FunctionalInterface
    interface Lookup {
        /** Returns the route with the given {@linkplain #name name}, or null if there is none. */
        @Nullable
        RpcRoute find(String name);
    }

    /**
     * A placeholder for a requested route that this version does not declare, or declares with a different
     * {@code Kind}. A server forwards such a request as usual, because the leader may run a newer version.
     */
    record Unknown(String name, Kind kind) implements RpcRoute {
        @Override
        public String method() {
            return "";
        }

        @Override
        public String path() {
            return name;
        }

        @Override
        public Set<RouteFlag> flags() {
            return Set.of();
        }

        @Override
        public List<String> params() {
            return List.of();
        }

        @Override
        public Optional<String> timerName() {
            return Optional.empty();
        }
    }
}
