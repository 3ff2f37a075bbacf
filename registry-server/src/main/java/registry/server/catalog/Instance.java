package registry.server.catalog;

import registry.api.NodeService;
import registry.server.state.Deterministic;
import registry.server.state.Keys;

/**
 * A service instance in the catalog.
 *
 * @param node the lowercase name of the instance's node
 */
@Deterministic
public record Instance(String node, NodeService service) {
    public String key() {
        return Keys.join(node, id());
    }

    public String id() {
        return Keys.fold(service.id());
    }

    public String name() {
        return Keys.fold(service.service());
    }
}
