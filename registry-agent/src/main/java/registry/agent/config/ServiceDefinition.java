package registry.agent.config;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.api.Locality;
import registry.api.ServiceAddress;
import registry.api.Weights;
import tools.jackson.databind.JsonNode;

/**
 * The definition of a service instance from a file, a flag or an API request. {@code id} defaults to the name. The
 * service mesh settings, {@code proxy} and {@code connect}, have no effect. They are stored if they come from an API
 * request, and dropped if they come from the configuration.
 */
public record ServiceDefinition(
        String id,
        String name,
        List<String> tags,
        String address,
        int port,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable String socketPath,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Locality locality,
        SortedMap<String, String> meta,
        SortedMap<String, ServiceAddress> taggedAddresses,
        Weights weights,
        boolean enableTagOverride,
        String kind,
        String token,
        List<CheckDefinition> checks,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable JsonNode proxy,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable JsonNode connect) {
    public ServiceDefinition {
        id = id.isEmpty() ? name : id;
        weights = weights == null ? Weights.DEFAULT : weights;
    }

    /** Returns the explicit or generated ID of the check at {@code index}. */
    public String checkId(int index) {
        String explicit = checks.get(index).id();
        return explicit.isEmpty() ? "service:" + id + (checks.size() > 1 ? ":" + (index + 1) : "") : explicit;
    }

    /** Returns a copy with the given token, checks and weights. */
    public ServiceDefinition with(String newToken, List<CheckDefinition> newChecks, Weights newWeights) {
        return new ServiceDefinition(
                id,
                name,
                tags,
                address,
                port,
                socketPath,
                locality,
                meta,
                taggedAddresses,
                newWeights,
                enableTagOverride,
                kind,
                newToken,
                newChecks,
                proxy,
                connect);
    }
}
