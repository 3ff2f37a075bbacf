package registry.agent.http;

import java.util.Objects;
import java.util.function.Supplier;
import registry.agent.http.route.Request;
import registry.agent.http.route.Route;
import registry.rpc.Answer;

/** What the head of a request leads to. */
sealed interface Routing {
    /** It is answered without reading its body. */
    record Refused(Answer answer) implements Routing {}

    /** The outcome depends on a lookup that may block, such as that of the request's token. */
    record Deferred(Supplier<Routing> lookup) implements Routing {}

    /** It belongs to a route; its body is still to be read. */
    record Routed(Route route, Request request) implements Routing {
        /** What a budget knows the client by: its address, if it has one. */
        Object client() {
            return Objects.requireNonNullElse(request.client(), "");
        }

        Routed with(Request other) {
            return new Routed(route, other);
        }
    }
}
