package registry.server.health;

import java.util.List;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;

/** The health queries, and the queries of the web UI. */
public final class HealthFeature implements Feature {

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(
                new EndpointSpec<>(HealthEndpoint.ROUTES, _ -> new HealthEndpoint()),
                new EndpointSpec<>(UiEndpoint.ROUTES, _ -> new UiEndpoint()));
    }
}
