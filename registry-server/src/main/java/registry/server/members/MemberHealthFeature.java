package registry.server.members;

import java.util.List;
import registry.server.catalog.CatalogEndpoint;
import registry.server.catalog.CatalogFeature;
import registry.server.config.ServerConfig;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.LeaderTask;
import registry.server.feature.ServerContext;

/** The feature that keeps the catalog's nodes and their serfHealth checks in sync with gossip. */
public final class MemberHealthFeature implements Feature {

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(new EndpointSpec<>(AgentNodeEndpoint.ROUTES, AgentNodeEndpoint::new));
    }

    @Override
    public List<LeaderTask> leaderTasks(ServerContext server) {
        ServerConfig config = server.config();
        var members = new CatalogMembers(
                server.members(),
                server.store(),
                server.consensus(),
                config.acl(),
                config.nodeName(),
                config.failureTimeouts(),
                server.clock());
        var reconciler = new SerfHealthReconciler(
                server.store(),
                new CatalogEndpoint(server.internalProposer(), CatalogFeature.validator(server)),
                members,
                config.nodeName(),
                config.reconnectTimeout(),
                config.failureTimeouts(),
                server.clock());
        return List.of(new LeaderTask("members", term -> members.limitDelay(reconciler.run(term))));
    }
}
