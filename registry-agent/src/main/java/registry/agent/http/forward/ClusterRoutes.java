package registry.agent.http.forward;

import registry.agent.config.AgentConfig;
import registry.agent.gossip.Membership;
import registry.agent.http.route.RouteTable;
import registry.rpc.ServerClient;
import registry.server.ServerRoutes;

/** The registration of all routes that serve cluster state from the servers. */
public final class ClusterRoutes {
    private ClusterRoutes() {}

    public static void addTo(
            RouteTable.Builder table,
            ServerClient servers,
            AgentConfig config,
            Membership membership) {
        var reads = new ForwardingHandler(servers, config);
        new OperatorRoutes(servers, reads, membership, config.node().datacenter()).addTo(table);
        new HealthSummaryRoutes(reads).addTo(table);
        reads.pass(table, ServerRoutes.all());
        new TxnRoutes(reads, config).addTo(table);
        new SnapshotRoutes(reads, config).addTo(table);
    }
}
