package registry.server.health.summary;

import java.util.List;
import registry.server.acl.AclFeature;
import registry.server.acl.AclReplicator;
import registry.server.autopilot.AutopilotFeature;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;
import registry.server.feature.ServerContext;

/** The feature that provides the health summary of the cluster. */
public final class HealthSummaryFeature implements Feature {

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(
                new EndpointSpec<>(HealthSummaryEndpoint.ROUTES, HealthSummaryFeature::endpoint));
    }

    @Override
    public void start(ServerContext server) {
        endpoint(server).start();
    }

    @Override
    public void stop(ServerContext server) {
        endpoint(server).close();
    }

    private static HealthSummaryEndpoint endpoint(ServerContext server) {
        return server.components()
                .get(
                        HealthSummaryEndpoint.class,
                        () ->
                                new HealthSummaryEndpoint(
                                        server.store(),
                                        server.consensus(),
                                        server.members(),
                                        server.config().nodeId(),
                                        AutopilotFeature.healthMonitor(server),
                                        () -> {
                                            AclReplicator replicator =
                                                    AclFeature.replicator(server);
                                            return replicator == null
                                                    ? List.of()
                                                    : replicator.findings();
                                        },
                                        server.internalProposer(),
                                        server.clusterTime(),
                                        server.clock()));
    }
}
