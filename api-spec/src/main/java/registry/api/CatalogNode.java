package registry.api;

import java.util.Map;

/** The response of {@code GET /v1/catalog/node/NAME}: a node and its services, by service ID. */
public record CatalogNode(Node node, Map<String, NodeService> services) {}
