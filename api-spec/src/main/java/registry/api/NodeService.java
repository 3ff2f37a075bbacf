package registry.api;

import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.List;
import java.util.SortedMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * A service instance on a node. {@code socketPath}, {@code locality}, {@code proxy} and {@code connect} are stored and
 * returned for compatibility with Consul.
 *
 * @param kind the role in a service mesh, such as {@code connect-proxy}, or an empty string for an ordinary service
 * @param meta the metadata, or null if there is none
 * @param socketPath the path of the Unix socket on which the instance listens
 */
@JsonIgnoreProperties({"ContentHash", "Datacenter"})
public record NodeService(
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String kind,
        String id,
        String service,
        List<String> tags,
        String address,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        SortedMap<String, ServiceAddress> taggedAddresses,

        @Nullable SortedMap<String, String> meta,
        int port,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        String socketPath,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        Locality locality,

        @JsonProperty(defaultValue = "{\"Passing\":1,\"Warning\":1}")
        Weights weights,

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

    /**
     * Returns a service instance that has no service mesh settings. The instance's address is empty, so clients use the
     * node's address.
     */
    public static NodeService of(
            String id, String service, List<String> tags, @Nullable SortedMap<String, String> meta, int port) {
        return of(n -> {
            n.id = id;
            n.service = service;
            n.tags = tags;
            n.meta = meta;
            n.port = port;
        });
    }

    public NodeService withIndexes(long created, long modified) {
        return with(n -> {
            n.createIndex = created;
            n.modifyIndex = modified;
        });
    }

    /**
     * Returns the destination services of a {@code connect-proxy}, or an empty list for any other kind. The field names
     * in {@code Proxy} are stored as the client spelled them, so {@code DestinationServiceName} is matched regardless
     * of case and underscores.
     */
    public static List<String> proxyDestinations(String kind, @Nullable JsonNode proxy) {
        if (proxy == null || !kind.equals("connect-proxy")) {
            return List.of();
        }
        return proxy.properties().stream()
                .filter(field -> field.getKey().replace("_", "").equalsIgnoreCase("DestinationServiceName"))
                .map(field -> field.getValue().asString(""))
                .toList();
    }

    /** Creates a service by applying {@code initializer} to a builder with default values. */
    public static NodeService of(Consumer<Builder> initializer) {
        var builder = new Builder();
        initializer.accept(builder);
        return builder.build();
    }

    /** Returns a copy of this service after applying {@code changes} to its fields. */
    public NodeService with(Consumer<Builder> changes) {
        var builder = new Builder(this);
        changes.accept(builder);
        return builder.build();
    }

    /** The mutable fields of a service that is being built. */
    public static final class Builder {
        public String kind = "";
        public String id = "";
        public String service = "";
        public List<String> tags = List.of();
        public String address = "";
        public @Nullable SortedMap<String, ServiceAddress> taggedAddresses;
        public @Nullable SortedMap<String, String> meta;
        public int port;
        public @Nullable String socketPath;
        public @Nullable Locality locality;
        public Weights weights = Weights.DEFAULT;
        public boolean enableTagOverride;
        public JsonNode proxy = MeshSettings.NO_PROXY;
        public JsonNode connect = MeshSettings.NO_CONNECT;
        public long createIndex;
        public long modifyIndex;

        private Builder() {}

        private Builder(NodeService instance) {
            kind = instance.kind;
            id = instance.id;
            service = instance.service;
            tags = instance.tags;
            address = instance.address;
            taggedAddresses = instance.taggedAddresses;
            meta = instance.meta;
            port = instance.port;
            socketPath = instance.socketPath;
            locality = instance.locality;
            weights = instance.weights;
            enableTagOverride = instance.enableTagOverride;
            proxy = instance.proxy;
            connect = instance.connect;
            createIndex = instance.createIndex;
            modifyIndex = instance.modifyIndex;
        }

        private NodeService build() {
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
                    createIndex,
                    modifyIndex);
        }
    }
}
