package registry.server.feature;

import java.util.List;
import java.util.function.Function;
import registry.server.rpc.EndpointRegistry;
import registry.server.rpc.ServerRoute;

/**
 * The declaration of an endpoint. It consists of the routes, which are known to every agent, and a factory for the
 * object that handles those routes on a server.
 */
public record EndpointSpec<E>(List<ServerRoute<E>> routes, Function<ServerContext, E> factory) {
    /** Creates the endpoint and binds its routes to it. */
    public void register(EndpointRegistry registry, ServerContext server) {
        registry.add(routes, factory.apply(server));
    }
}
