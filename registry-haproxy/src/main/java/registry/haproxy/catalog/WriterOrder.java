package registry.haproxy.catalog;

import java.util.Comparator;
import java.util.Objects;
import registry.api.NodeService;
import registry.haproxy.catalog.HealthEntries.Entry;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Orders the eligible instances of a {@code single_writer} service. The first one is the writer.
 *
 * <p>An instance is eligible when no check is critical and it matches the service's selectors. Instances are ordered by
 * the Raft index at which they became eligible, and then by node name and service ID. These values come from the health
 * response, so all controllers choose the same writer regardless of their clocks, start times and missed responses. An
 * instance that becomes eligible later has a higher index, so it does not replace the current writer.
 */
final class WriterOrder {
    private WriterOrder() {}

    static Comparator<Entry> of(ServiceConfig service) {
        return Comparator.<Entry>comparingLong(entry -> eligibleSince(entry, service))
                .thenComparing(entry -> entry.node().node())
                .thenComparing(entry -> entry.service().id());
    }

    private static long eligibleSince(Entry entry, ServiceConfig service) {
        NodeService instance = entry.service();
        // Consul does not report PassingIndex, so fall back to the index at which the instance was registered.
        long index = Objects.requireNonNullElse(entry.passingIndex(), instance.createIndex());
        // The response does not show when the instance started to match the configured tags,
        // metadata or filter. Assume the latest possible time: the last change to the service or
        // the node, depending on which of them the settings apply to.
        boolean hasFilter = service.selector().filter() != null;
        if (hasFilter
                || !service.selector().tags().isEmpty()
                || !service.selector().meta().isEmpty()) {
            index = Math.max(index, instance.modifyIndex());
        }
        if (hasFilter || !service.selector().nodeMeta().isEmpty()) {
            index = Math.max(index, entry.node().modifyIndex());
        }
        return index;
    }
}
