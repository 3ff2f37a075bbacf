package registry.agent.http.local;

import java.util.function.Supplier;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.Membership;
import registry.agent.http.route.RouteTable;
import registry.agent.local.LocalState;
import registry.agent.metrics.Metrics;
import registry.rpc.ServerClient;

/** Registers all routes that this agent serves locally, and the filter for the user events that they list. */
public final class LocalRoutes {
    private LocalRoutes() {}

    public static void addTo(
            RouteTable.Builder table,
            Supplier<AgentConfig> current,
            ServerClient serverClient,
            LocalState local,
            Membership membership,
            AgentControl control,
            Metrics metrics) {
        AgentConfig config = current.get();
        new AgentRoutes(config, serverClient, membership, control).addTo(table);
        new AgentTokenRoutes(
                        serverClient, control.tokens(), local, config.node().name())
                .addTo(table);
        new AgentServiceRoutes(config, local).addTo(table);
        new AgentCheckRoutes(local).addTo(table);
        new AgentMetricsRoutes(metrics).addTo(table);
        new KeyringRoutes(membership, config.node().datacenter()).addTo(table);
        var events = new EventRoutes(config, membership, local);
        events.installEventFilter();
        events.addTo(table);
        new MonitorRoutes(control, config.node().name()).addTo(table);
        ReadinessRoute.of(config, serverClient, local::nameProblem).addTo(table);
        new UiRoutes(current).addTo(table);
        new UnsupportedRoutes(() -> current.get().http().enableDebug()).addTo(table);
    }
}
