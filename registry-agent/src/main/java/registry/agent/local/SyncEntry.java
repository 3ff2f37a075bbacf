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
 * The desired or actual catalog state of one group. A group is either a service with its checks, or
 * all node-level checks. Raft indexes are set to 0 so that entries can be compared.
 */
record SyncEntry(@Nullable NodeService service, SortedMap<String, HealthCheck> checks) {
    static final SyncEntry EMPTY = of(null, List.of());

    static SyncEntry of(@Nullable NodeService service, List<HealthCheck> checks) {
        var byId = new TreeMap<String, HealthCheck>(LocalTables.ID_ORDER);
        checks.forEach(check -> byId.put(check.checkId(), check));
        return new SyncEntry(service, byId);
    }

    /**
     * Groups a node's services and checks into one entry per service and one for the node-level
     * checks. Omits {@code serfHealth}, which the leader manages.
     */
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

    /** Returns the union of both entries. On a conflict, {@code other} takes precedence. */
    SyncEntry merge(SyncEntry other) {
        var merged = new TreeMap<>(checks);
        merged.putAll(other.checks);
        return new SyncEntry(other.service == null ? service : other.service, merged);
    }

    /**
     * Returns this entry's service if it differs from the service in {@code other}, and otherwise
     * null.
     */
    @Nullable NodeService serviceNotIn(SyncEntry other) {
        return Objects.equals(service, other.service) ? null : service;
    }

    /**
     * Returns the checks of this entry that are missing from {@code other} or differ from the check
     * with the same ID in {@code other}.
     */
    List<HealthCheck> checksNotIn(SyncEntry other) {
        return checks.values().stream()
                .filter(check -> !check.equals(other.checks.get(check.checkId())))
                .toList();
    }

    /**
     * Returns a placeholder that contains only this entry's service and check IDs. It is used when
     * the entry's state on the servers is unknown. The placeholder differs from every real entry,
     * so the next push sends the service and checks again.
     */
    SyncEntry unknown() {
        return of(
                service == null ? null : NodeService.of(service.id(), "", List.of(), null, 0),
                checks.keySet().stream().map(id -> HealthCheck.of(c -> c.checkId = id)).toList());
    }
}
