package registry.api;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.SortedMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code PUT /v1/catalog/register}, which atomically registers a node, at most one service instance and any
 * number of checks. Missing strings are empty. Indexes in the service and the checks are ignored.
 */
@JsonIgnoreProperties({"Token", "WriteRequest", "CreateIndex", "ModifyIndex"})
public record CatalogRegistration(
        String datacenter,
        String id,
        String node,
        String address,
        @Nullable SortedMap<String, String> taggedAddresses,
        @JsonAlias("Meta") @Nullable SortedMap<String, String> nodeMeta,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        Locality locality,

        @Nullable NodeService service,
        List<HealthCheck> checks,
        boolean skipNodeUpdate) {
    /**
     * Returns a request that registers {@code node} together with the given service and checks.
     *
     * @param skipNode whether to leave the node unchanged if it is already registered
     */
    public static CatalogRegistration on(
            Node node, @Nullable NodeService service, List<HealthCheck> checks, boolean skipNode) {
        return new CatalogRegistration(
                node.datacenter(),
                node.id(),
                node.node(),
                node.address(),
                node.taggedAddresses(),
                node.meta(),
                node.locality(),
                service,
                checks,
                skipNode);
    }

    /**
     * Returns the node that this request registers, with its indexes set to 0.
     *
     * @param defaultDatacenter the datacenter to use if the request does not specify one
     */
    public Node toNode(String defaultDatacenter) {
        return new Node(
                id,
                node,
                address,
                datacenter.isEmpty() ? defaultDatacenter : datacenter,
                taggedAddresses,
                nodeMeta,
                locality,
                0,
                0);
    }

    /** Returns a copy with one more check. */
    public CatalogRegistration with(HealthCheck check) {
        return new CatalogRegistration(
                datacenter,
                id,
                node,
                address,
                taggedAddresses,
                nodeMeta,
                locality,
                service,
                Stream.concat(checks.stream(), Stream.of(check)).toList(),
                skipNodeUpdate);
    }
}
