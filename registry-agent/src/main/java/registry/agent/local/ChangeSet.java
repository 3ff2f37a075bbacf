package registry.agent.local;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;

/**
 * The services and checks that were affected by one change to the {@link LocalTables}.
 *
 * @param service the service that was added, replaced or removed, or null if only a check changed
 * @param removed the checks that were removed or replaced
 * @param created the checks that were added, including replacements
 * @param again the checks that were registered again with an unchanged definition
 */
record ChangeSet(
        @Nullable LocalService service,
        List<LocalCheck> removed,
        List<LocalCheck> created,
        List<LocalCheck> again) {
    ChangeSet(@Nullable LocalService service) {
        this(service, new ArrayList<>(), new ArrayList<>(), new ArrayList<>());
    }

    /** Adds the checks of a later change. Does nothing if {@code later} is null. */
    void append(@Nullable ChangeSet later) {
        if (later != null) {
            created.removeAll(later.removed);
            removed.addAll(later.removed);
            created.addAll(later.created);
            again.addAll(later.again);
        }
    }

    /** Returns the affected service and checks as catalog entries, by group. */
    Map<String, SyncEntry> touched() {
        return SyncEntry.byGroup(
                service == null ? List.of() : List.of(ServiceMapper.nodeService(service.view)),
                Stream.of(removed, created, again)
                        .flatMap(List::stream)
                        .map(check -> check.view)
                        .toArray(HealthCheck[]::new));
    }
}
