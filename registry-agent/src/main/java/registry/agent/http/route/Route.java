package registry.agent.http.route;

import java.util.Set;
import registry.rpc.RouteFlag;

/**
 * One line of the table of routes.
 *
 * @param path matches all paths that begin with it if it ends with a slash, any segment at a star,
 *     and otherwise only itself
 * @param need what the request's token has to allow
 */
public record Route(
        String method,
        String path,
        RequiredPermission need,
        Set<RouteFlag> traits,
        RouteHandler handler) {
    /** Whether Javalin serves it, as it does unless a trait says why not. */
    public boolean isOrdinary() {
        return !is(RouteFlag.READ) && !is(RouteFlag.WAITS) && !is(RouteFlag.FREQUENT);
    }

    public boolean is(RouteFlag trait) {
        return traits.contains(trait);
    }
}
