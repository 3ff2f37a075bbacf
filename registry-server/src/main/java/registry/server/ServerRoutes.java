package registry.server;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.rpc.RpcRoute;
import registry.server.acl.AclEndpoint;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;
import registry.server.health.UiEndpoint;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.kv.KvEndpoint;
import registry.server.operator.OperatorEndpoint;
import registry.server.operator.StatusEndpoint;
import registry.server.preparedquery.QueryEndpoint;
import registry.server.session.SessionEndpoint;
import registry.server.snapshot.SnapshotEndpoint;
import registry.server.txn.TxnEndpoint;

/**
 * The declarations of all routes that servers offer. Agents build their HTTP API from this list, so
 * a new route needs no change in the agent.
 */
public final class ServerRoutes {
    private static final List<RpcRoute> ALL =
            Stream.of(
                            AclEndpoint.ROUTES,
                            CatalogEndpoint.ROUTES,
                            HealthEndpoint.ROUTES,
                            HealthSummaryEndpoint.ROUTES,
                            KvEndpoint.ROUTES,
                            OperatorEndpoint.ROUTES,
                            QueryEndpoint.ROUTES,
                            SessionEndpoint.ROUTES,
                            SnapshotEndpoint.ROUTES,
                            StatusEndpoint.ROUTES,
                            TxnEndpoint.ROUTES,
                            UiEndpoint.ROUTES)
                    .<RpcRoute>flatMap(List::stream)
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
