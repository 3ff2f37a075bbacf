package registry.server.operator;

import java.util.List;
import registry.server.autopilot.AutopilotFeature;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;

/** The feature that provides the operator and status endpoints. */
public final class OperatorFeature implements Feature {

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(
                new EndpointSpec<>(
                        OperatorEndpoint.ROUTES,
                        server -> new OperatorEndpoint(
                                server.requestProposer(),
                                server.consensus(),
                                AutopilotFeature.healthMonitor(server),
                                server.config().datacenter())),
                new EndpointSpec<>(StatusEndpoint.ROUTES, server -> new StatusEndpoint(server.client())));
    }
}
