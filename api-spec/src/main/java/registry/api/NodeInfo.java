package registry.api;

import java.util.List;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.annotation.JsonSerialize;

/** An element of the response of {@code GET /v1/internal/ui/nodes}: a node with its services and checks. */
public record NodeInfo(
        String id,
        String node,
        String address,
        @Nullable SortedMap<String, String> taggedAddresses,
        @Nullable SortedMap<String, String> meta,

        @JsonSerialize(contentConverter = TxnResult.NullTags.class)
        List<NodeService> services,

        @JsonSerialize(contentConverter = TxnResult.NullTags.class)
        List<HealthCheck> checks) {}
