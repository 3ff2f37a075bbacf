package registry.agent.http;

import java.util.Objects;
import java.util.function.Supplier;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.Route;
import registry.rpc.ApiResponse;

/** What the head of a request leads to. */
sealed interface RouteMatch {
    /** It is answered without reading its body. */
    record Refused(ApiResponse answer) implements RouteMatch {}

    /** The outcome depends on a lookup that may block, such as that of the request's token. */
    record Deferred(Supplier<RouteMatch> lookup) implements RouteMatch {}

    /** It belongs to a route; its body is still to be read. */
    record Routed(Route route, ApiRequest request) implements RouteMatch {
        /** What a budget knows the client by: its address, if it has one. */
        Object client() {
            return Objects.requireNonNullElse(request.client(), "");
        }

        Routed with(ApiRequest other) {
            return new Routed(route, other);
        }
    }
}
