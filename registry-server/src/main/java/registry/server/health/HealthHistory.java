package registry.server.health;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.server.catalog.HealthHistoryTable;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * The health history as clients and the summary see it. The table records {@linkplain HealthCheck#isSilent silence}
 * like any other change of status, because servers of all versions must apply a registration in the same way. This view
 * omits those entries, and starts the check's next entry from the status before the silence.
 */
public final class HealthHistory {
    private record View(Map<String, HealthChange> rows, List<HealthChange> changes) {}

    /** The last result, which all queries share until the table changes. */
    private static volatile @Nullable View latest;

    private HealthHistory() {}

    /** Returns the entries as an immutable list, oldest first. */
    @SuppressWarnings("ReferenceEquality") // Each version of the table has its own immutable map.
    public static List<HealthChange> of(State state) {
        var rows = state.table(HealthHistoryTable.CHANGES).rows();
        View view = latest;
        if (view == null || view.rows() != rows) {
            view = new View(rows, withoutSilence(rows.values()));
            latest = view;
        }
        return view.changes();
    }

    private static List<HealthChange> withoutSilence(Collection<HealthChange> rows) {
        List<HealthChange> changes = new ArrayList<>(rows.size());
        Map<String, String> statusBeforeSilence = new HashMap<>();
        for (HealthChange change : rows) {
            String before = statusBeforeSilence.isEmpty() ? null : statusBeforeSilence.remove(key(change));
            // An entry without a previous status belongs to a new check, even if an earlier one had its ID.
            String from = before == null || change.from().isEmpty() ? change.from() : before;
            if (change.output().equals(HealthCheck.SILENT_OUTPUT) && !HealthCheck.isMaintenance(change.checkId())) {
                statusBeforeSilence.put(key(change), from);
            } else if (before == null) {
                changes.add(change);
            } else if (!from.equals(change.to())) {
                changes.add(withFrom(change, from));
            }
        }
        return List.copyOf(changes);
    }

    private static String key(HealthChange change) {
        return Keys.join(Keys.fold(change.node()), Keys.fold(change.checkId()));
    }

    private static HealthChange withFrom(HealthChange change, String from) {
        return new HealthChange(
                change.id(),
                change.time(),
                change.node(),
                change.checkId(),
                change.name(),
                change.serviceId(),
                change.serviceName(),
                from,
                change.to(),
                change.output(),
                change.code());
    }
}
