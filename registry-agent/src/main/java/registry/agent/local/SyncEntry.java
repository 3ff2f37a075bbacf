package registry.agent.local;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.NodeService;

/**
 * A service with its checks, or the node's own checks: as this node wants them in the catalogue, or
 * as the catalogue has them. Indexes are 0.
 */
record SyncEntry(@Nullable NodeService service, SortedMap<String, HealthCheck> checks) {
    static final SyncEntry NOTHING = of(null, List.of());

    static SyncEntry of(@Nullable NodeService service, List<HealthCheck> checks) {
        var byId = new TreeMap<String, HealthCheck>(String.CASE_INSENSITIVE_ORDER);
        checks.forEach(check -> byId.put(check.checkId(), check));
        return new SyncEntry(service, byId);
    }

    /** What the catalogue has of a node, by group; without serfHealth, which the leader owns. */
    static Map<String, SyncEntry> byGroup(List<NodeService> services, HealthCheck... checks) {
        var groups = new TreeMap<String, SyncEntry>();
        for (NodeService service : services) {
            groups.put(LocalTables.group(service.id()), of(service.withIndexes(0, 0), List.of()));
        }
        for (HealthCheck check : checks) {
            if (!check.checkId().equals(HealthCheck.SERF_HEALTH)) {
                String group = LocalTables.group(check.serviceId());
                groups.computeIfAbsent(group, _ -> of(null, List.of()))
                        .checks
                        .put(check.checkId(), check.with(c -> c.createIndex = c.modifyIndex = 0));
            }
        }
        return groups;
    }

    /** Both; of what both have that of {@code other}. */
    SyncEntry with(SyncEntry other) {
        var both = new TreeMap<>(checks);
        both.putAll(other.checks);
        return new SyncEntry(other.service == null ? service : other.service, both);
    }

    /** The service, unless {@code other} has the same. */
    @Nullable NodeService serviceNotIn(SyncEntry other) {
        return Objects.equals(service, other.service) ? null : service;
    }

    /** The checks of which {@code other} does not have the same. */
    List<HealthCheck> checksNotIn(SyncEntry other) {
        return checks.values().stream()
                .filter(check -> !check.equals(other.checks.get(check.checkId())))
                .toList();
    }

    /** The same IDs with nothing else, for entries of which nobody knows what the servers have. */
    SyncEntry unknown() {
        return of(
                service == null ? null : NodeService.of(service.id(), "", List.of(), null, 0),
                checks.keySet().stream().map(id -> HealthCheck.of(c -> c.checkId = id)).toList());
    }
}
