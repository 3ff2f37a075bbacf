package registry.api;

import java.util.List;
import org.jspecify.annotations.Nullable;

/** The response of {@code GET /v1/catalog/node-services/NAME}. Both fields are null if the node does not exist. */
public record CatalogNodeServices(
        @Nullable Node node, @Nullable List<NodeService> services) {}
