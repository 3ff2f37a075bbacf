package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/**
 * A node in the catalog. {@code id} is a UUID or empty. {@code taggedAddresses} and {@code meta} are null if the
 * registration omitted them. See developer.hashicorp.com/consul/api-docs/catalog.
 */
public record Node(
        String id,
        String node,
        String address,
        String datacenter,
        @Nullable SortedMap<String, String> taggedAddresses,
        @Nullable SortedMap<String, String> meta,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        Locality locality,

        long createIndex,
        long modifyIndex) {
    public Node withIndexes(long created, long modified) {
        return new Node(id, node, address, datacenter, taggedAddresses, meta, locality, created, modified);
    }
}
