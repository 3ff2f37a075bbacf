package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/** An element of the response of {@code GET /v1/catalog/service/NAME}: a service instance joined with its node. */
public record CatalogService(
        String id,
        String node,
        String address,
        String datacenter,
        @Nullable SortedMap<String, String> taggedAddresses,
        @Nullable SortedMap<String, String> nodeMeta,
        String serviceKind,
        String serviceId,
        String serviceName,
        List<String> serviceTags,
        String serviceAddress,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        SortedMap<String, ServiceAddress> serviceTaggedAddresses,

        Weights serviceWeights,
        SortedMap<String, String> serviceMeta,
        int servicePort,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        String serviceSocketPath,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        Locality serviceLocality,

        boolean serviceEnableTagOverride,
        JsonNode serviceProxy,
        JsonNode serviceConnect,
        long createIndex,
        long modifyIndex) {

    /** Joins a service instance with the node on which it is registered. */
    public static CatalogService of(Node node, NodeService service) {
        return new CatalogService(
                node.id(),
                node.node(),
                node.address(),
                node.datacenter(),
                node.taggedAddresses(),
                node.meta(),
                service.kind(),
                service.id(),
                service.service(),
                service.tags(),
                service.address(),
                service.taggedAddresses(),
                service.weights(),
                service.meta() == null ? new TreeMap<>() : service.meta(),
                service.port(),
                service.socketPath(),
                service.locality(),
                service.enableTagOverride(),
                service.proxy(),
                service.connect(),
                service.createIndex(),
                service.modifyIndex());
    }
}
