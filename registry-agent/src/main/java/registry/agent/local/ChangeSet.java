package registry.agent.local;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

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

    Stream<LocalCheck> checks() {
        return Stream.of(removed, created, again).flatMap(List::stream);
    }

    /** Returns the groups of the affected service and checks. */
    List<String> groups() {
        return Stream.concat(
                        Stream.ofNullable(service)
                                .map(each -> LocalTables.group(each.definition.id())),
                        checks().map(LocalCheck::group))
                .distinct()
                .toList();
    }
}
