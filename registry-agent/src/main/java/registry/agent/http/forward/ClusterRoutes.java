package registry.agent.http.forward;

import java.nio.file.Path;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.Membership;
import registry.agent.http.route.RouteTable;
import registry.rpc.ServerClient;
import registry.server.ServerRoutes;

/** The routes that read or modify the cluster state on the servers. */
public final class ClusterRoutes {
    private ClusterRoutes() {}

    public static void addTo(
            RouteTable.Builder table, ServerClient servers, AgentConfig config, Membership membership, Path dataDir) {
        var forwarder = new ForwardingHandler(servers, config);
        new OperatorRoutes(servers, forwarder, membership, config.node().datacenter()).addTo(table);
        new HealthSummaryRoutes(forwarder).addTo(table);
        new EmptyQueryRoutes(forwarder).addTo(table);
        forwarder.addPassThroughRoutes(table, ServerRoutes.all());
        new TxnRoutes(forwarder, config).addTo(table);
        new SnapshotRoutes(forwarder, config, dataDir).addTo(table);
    }
}
