package registry.server.health;

import java.util.List;
import registry.server.feature.EndpointSpec;
import registry.server.feature.Feature;

/** The feature that provides Consul's {@code /v1/health} and {@code /v1/internal/ui} endpoints. */
public final class HealthFeature implements Feature {

    @Override
    public List<EndpointSpec<?>> endpoints() {
        return List.of(
                new EndpointSpec<>(HealthEndpoint.ROUTES, _ -> new HealthEndpoint()),
                new EndpointSpec<>(UiEndpoint.ROUTES, _ -> new UiEndpoint()));
    }
}
