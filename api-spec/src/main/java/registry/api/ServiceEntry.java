package registry.api;

import java.util.List;

/**
 * An element of the response of {@code GET /v1/health/service/NAME}: an instance, its node, and the checks of both. The
 * node's checks come first.
 */
public record ServiceEntry(Node node, NodeService service, List<HealthCheck> checks) {}
