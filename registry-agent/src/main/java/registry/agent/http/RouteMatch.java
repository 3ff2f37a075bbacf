package registry.agent.http;

import java.util.Objects;
import java.util.function.Supplier;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.Route;
import registry.rpc.ApiResponse;

/** The result of routing a request. */
sealed interface RouteMatch {
    /** A response that is sent without calling a handler, such as an error or a redirect. */
    record Immediate(ApiResponse response) implements RouteMatch {}

    /** A result that depends on a blocking lookup, such as resolving the request's token. */
    record Deferred(Supplier<RouteMatch> lookup) implements RouteMatch {}

    /** A request together with the route that it matched. The router creates it before the request body is read. */
    record Routed(Route route, ApiRequest request) implements RouteMatch {
        /** Returns the key for per-client quotas: the IP address, or an empty string if there is none. */
        Object client() {
            return Objects.requireNonNullElse(request.client(), "");
        }

        Routed with(ApiRequest other) {
            return new Routed(route, other);
        }
    }
}
