package registry.server.feature;

import java.util.List;
import java.util.function.Function;
import registry.server.rpc.EndpointRegistry;
import registry.server.rpc.ServerRoute;

/**
 * The declaration of an endpoint: its routes, which every agent knows, and the factory of the
 * object that handles them on a server.
 */
public record EndpointSpec<E>(List<ServerRoute<E>> routes, Function<ServerContext, E> factory) {
    /** Creates the endpoint and binds its routes to it. */
    public void register(EndpointRegistry registry, ServerContext server) {
        registry.add(routes, factory.apply(server));
    }
}
