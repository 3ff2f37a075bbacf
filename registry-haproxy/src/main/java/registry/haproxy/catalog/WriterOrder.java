package registry.haproxy.catalog;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Comparator;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Orders the eligible instances of a {@code single_writer} service. The first one is the writer.
 *
 * <p>An instance is eligible when no check is critical and it matches the service's selectors.
 * Instances are ordered by the Raft index at which they became eligible, and then by node name and
 * service ID. These values come from the health response, so all controllers choose the same writer
 * regardless of their clocks, start times and missed responses. An instance that becomes eligible
 * later has a higher index, so it does not replace the current writer.
 */
final class WriterOrder {
    private WriterOrder() {}

    static Comparator<JsonNode> of(ServiceConfig service) {
        return Comparator.<JsonNode>comparingLong(entry -> eligibleSince(entry, service))
                .thenComparing(entry -> entry.path("Node").path("Node").asText())
                .thenComparing(entry -> entry.path("Service").path("ID").asText());
    }

    private static long eligibleSince(JsonNode entry, ServiceConfig service) {
        JsonNode instance = entry.path("Service");
        // Consul does not report PassingIndex, so fall back to the index at which the instance was
        // registered.
        long index = entry.path("PassingIndex").asLong(instance.path("CreateIndex").asLong());
        // The response does not show when the instance started to match the configured tags,
        // metadata or filter. Assume the latest possible time: the last change to the service or
        // the node, depending on which of them the settings apply to.
        boolean hasFilter = service.filter() != null;
        if (hasFilter || !service.tags().isEmpty() || !service.meta().isEmpty()) {
            index = Math.max(index, instance.path("ModifyIndex").asLong());
        }
        if (hasFilter || !service.nodeMeta().isEmpty()) {
            index = Math.max(index, entry.path("Node").path("ModifyIndex").asLong());
        }
        return index;
    }
}
