package registry.server;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.rpc.RpcRoute;
import registry.server.fsm.Features;

/**
 * The declarations of all routes that servers offer. Agents build their HTTP API from this list, so a new route needs
 * no change in the agent.
 */
public final class ServerRoutes {
    private static final List<RpcRoute> ALL = Features.endpoints().stream()
            .<RpcRoute>flatMap(endpoint -> endpoint.routes().stream())
            .toList();

    private static final Map<String, RpcRoute> BY_NAME = indexByName();

    private ServerRoutes() {}

    public static List<RpcRoute> all() {
        return ALL;
    }

    /** Returns the route with the given {@linkplain RpcRoute#name name}, or null if none has it. */
    public static @Nullable RpcRoute find(String name) {
        return BY_NAME.get(name);
    }

    private static Map<String, RpcRoute> indexByName() {
        var byName = new HashMap<String, RpcRoute>();
        for (RpcRoute route : ALL) {
            if (byName.put(route.name(), route) != null) {
                throw new IllegalStateException("route is declared twice: " + route.name());
            }
        }
        return byName;
    }
}
