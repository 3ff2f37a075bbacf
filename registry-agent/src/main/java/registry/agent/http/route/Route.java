package registry.agent.http.route;

import java.util.Set;
import registry.rpc.RouteFlag;

/**
 * An entry in the {@link RouteTable}.
 *
 * @param path the path to match. It is a prefix if it ends with a slash, a pattern if it contains one {@code *}
 *     wildcard, and otherwise an exact path. The root path {@code /} matches only itself.
 * @param permission the permission that the request's token must have
 */
public record Route(
        String method, String path, RequiredPermission permission, Set<RouteFlag> flags, RouteHandler handler) {
    /**
     * Returns whether Javalin serves this route. A route bypasses Javalin if it reads the replicated state, supports
     * blocking queries or is called very frequently.
     */
    public boolean isOrdinary() {
        return !is(RouteFlag.READ) && !is(RouteFlag.WAITS) && !is(RouteFlag.FREQUENT);
    }

    /** Returns whether this route serves the request as a blocking query. */
    public boolean blocks(ApiRequest request) {
        return (is(RouteFlag.READ) || is(RouteFlag.WAITS))
                && !is(RouteFlag.NEVER_BLOCKS)
                && (is(RouteFlag.BLOCKS_ON_HASH) ? request.hasHash() : request.hasIndex());
    }

    public boolean is(RouteFlag flag) {
        return flags.contains(flag);
    }

    /** Returns the method and path for log messages. Unlike the path of a request, they cannot contain a token. */
    public String label() {
        return method() + " " + path();
    }
}
