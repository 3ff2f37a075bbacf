package registry.api;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/**
 * A service instance as its own agent reports it. {@code contentHash} is present only in the response of {@code GET
 * /v1/agent/service/ID}. {@code proxy} and {@code connect} are present only if the registration contained them.
 */
public record AgentService(
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String kind,
        String id,
        String service,
        List<String> tags,
        SortedMap<String, String> meta,
        int port,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        String socketPath,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        Locality locality,

        String address,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        SortedMap<String, ServiceAddress> taggedAddresses,

        Weights weights,
        boolean enableTagOverride,

        @JsonInclude(JsonInclude.Include.NON_EMPTY) @Nullable
        String contentHash,

        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable JsonNode proxy,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable JsonNode connect,
        String datacenter) {
    public AgentService withTags(List<String> newTags) {
        return with(newTags, contentHash);
    }

    /** Returns a copy with the given content hash. If {@code newHash} is null, the copy has no hash. */
    public AgentService withHash(@Nullable String newHash) {
        return with(tags, newHash);
    }

    private AgentService with(List<String> newTags, @Nullable String newHash) {
        return new AgentService(
                kind,
                id,
                service,
                newTags,
                meta,
                port,
                socketPath,
                locality,
                address,
                taggedAddresses,
                weights,
                enableTagOverride,
                newHash,
                proxy,
                connect,
                datacenter);
    }
}
