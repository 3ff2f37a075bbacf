package registry.api;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;

/**
 * A service instance as its node carries it; {@code meta} is null when it has none.
 *
 * @param kind of a part of a service mesh, as {@code connect-proxy}; empty for a plain service
 * @param socketPath of the socket that it listens on, on its own machine; only kept, as is {@code
 *     locality}
 * @param proxy settings of a mesh that are only kept, as is {@code connect}
 */
@JsonIgnoreProperties({"ContentHash", "Datacenter"})
public record NodeService(
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String kind,
        String id,
        String service,
        List<String> tags,
        String address,
        @JsonInclude(JsonInclude.Include.NON_EMPTY)
                @Nullable SortedMap<String, ServiceAddress> taggedAddresses,
        @Nullable SortedMap<String, String> meta,
        int port,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable String socketPath,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable Locality locality,
        @JsonProperty(defaultValue = "{\"Passing\":1,\"Warning\":1}") Weights weights,
        boolean enableTagOverride,
        JsonNode proxy,
        JsonNode connect,
        long createIndex,
        long modifyIndex) {
    public NodeService {
        weights = weights == null || !weights.isValid() ? Weights.DEFAULT : weights;
        proxy = MeshSettings.proxy(proxy);
        connect = MeshSettings.connect(connect);
    }

    /** A plain one at its node's address. */
    public static NodeService of(
            String id,
            String service,
            List<String> tags,
            @Nullable SortedMap<String, String> meta,
            int port) {
        return new NodeService(
                "",
                id,
                service,
                tags,
                "",
                null,
                meta,
                port,
                null,
                null,
                Weights.DEFAULT,
                false,
                MeshSettings.NO_PROXY,
                MeshSettings.NO_CONNECT,
                0,
                0);
    }

    public NodeService withIndexes(long created, long modified) {
        return new NodeService(
                kind,
                id,
                service,
                tags,
                address,
                taggedAddresses,
                meta,
                port,
                socketPath,
                locality,
                weights,
                enableTagOverride,
                proxy,
                connect,
                created,
                modified);
    }

    /**
     * Returns the services for which a {@code connect-proxy} receives traffic; empty for any other
     * kind. {@code Proxy} is stored as it was sent, so every spelling of the field counts.
     */
    public static List<String> proxyDestinations(String kind, @Nullable JsonNode proxy) {
        if (proxy == null || !kind.equals("connect-proxy")) {
            return List.of();
        }
        return proxy.properties().stream()
                .filter(field ->
                        field.getKey().replace("_", "").equalsIgnoreCase("DestinationServiceName"))
                .map(field -> field.getValue().asText())
                .toList();
    }
}
