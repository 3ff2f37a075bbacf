package registry.agent.http.forward;

import registry.agent.config.AgentConfig;
import registry.agent.gossip.Membership;
import registry.agent.http.route.RouteTable;
import registry.rpc.ServerClient;
import registry.server.acl.AclEndpoint;
import registry.server.catalog.CatalogEndpoint;
import registry.server.health.HealthEndpoint;
import registry.server.health.UiEndpoint;
import registry.server.kv.KvEndpoint;
import registry.server.preparedquery.QueryEndpoint;
import registry.server.session.SessionEndpoint;

/** All routes whose answers are the servers'. */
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
        reads.pass(table, KvEndpoint.ROUTES);
        reads.pass(table, SessionEndpoint.ROUTES);
        reads.pass(table, CatalogEndpoint.ROUTES);
        reads.pass(table, HealthEndpoint.ROUTES);
        reads.pass(table, UiEndpoint.ROUTES);
        reads.pass(table, QueryEndpoint.ROUTES);
        reads.pass(table, AclEndpoint.ROUTES);
        new TxnRoutes(reads, config).addTo(table);
        new SnapshotRoutes(reads, config).addTo(table);
    }
}
