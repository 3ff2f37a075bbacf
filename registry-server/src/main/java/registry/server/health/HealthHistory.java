package registry.server.health;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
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
    private HealthHistory() {}

    /** Returns the entries, oldest first. */
    public static List<HealthChange> of(State state) {
        var rows = state.table(HealthHistoryTable.CHANGES).rows();
        List<HealthChange> changes = new ArrayList<>(rows.size());
        Map<String, String> statusBeforeSilence = new HashMap<>();
        for (HealthChange change : rows.values()) {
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
        return changes;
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
