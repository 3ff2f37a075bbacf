package registry.server.health;

import static registry.server.catalog.HealthHistoryTable.CHANGES;

import java.util.ArrayList;
import java.util.List;
import java.util.SortedMap;
import java.util.function.Predicate;
import registry.api.HaproxyReport;
import registry.api.HealthChange;
import registry.api.HealthChange.Code;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.HealthHistoryTable;
import registry.server.kv.KvTable;
import registry.server.state.Deterministic;
import registry.server.state.Keys;
import registry.server.state.Tx;

/**
 * The size limit of the health history. The history is the health summary's only record of disappearances and
 * dismissals, so such entries are retained beyond the {@link #MAX_RECENT} newest ones. When newer entries displace an
 * entry:
 *
 * <ol>
 *   <li>The retained entries that it supersedes are deleted, so that they cannot become the latest again.
 *   <li>The entry is deleted, unless the summary still needs it.
 *   <li>If that leaves more than {@link #MAX_RETAINED} entries, the unneeded ones are deleted, and then the oldest.
 * </ol>
 */
@Deterministic
public final class HistoryRetention {
    public static final int MAX_RECENT = 20_000;
    public static final int MAX_RETAINED = 2_000;

    private HistoryRetention() {}

    /** Makes room for the entries that a command has added. */
    public static void apply(Tx tx) {
        var entries = tx.table(CHANGES).rows();
        int excess = entries.size() - MAX_RECENT;
        if (excess <= 0) {
            return;
        }
        long added = tx.placed().stream()
                .filter(each -> each.table().equals(CHANGES))
                .count();
        if (added == 0) {
            return;
        }
        List<HealthChange> old = entries.values().stream().limit(excess).toList();
        int firstDisplaced = (int) Math.max(0, excess - added);
        List<HealthChange> retained = new ArrayList<>(old.subList(0, firstDisplaced));
        for (HealthChange entry : old.subList(firstDisplaced, excess)) {
            deleteIf(tx, retained, each -> supersedes(entry, each));
            if (isNeeded(tx, entry)) {
                retained.add(entry);
            } else {
                tx.delete(CHANGES, entry.id());
            }
        }
        if (retained.size() > MAX_RETAINED) {
            deleteIf(tx, retained, each -> !isNeeded(tx, each));
        }
        while (retained.size() > MAX_RETAINED) {
            tx.delete(CHANGES, retained.removeFirst().id());
        }
    }

    private static void deleteIf(Tx tx, List<HealthChange> retained, Predicate<HealthChange> condition) {
        for (HealthChange entry : retained.stream().filter(condition).toList()) {
            tx.delete(CHANGES, entry.id());
            retained.remove(entry);
        }
    }

    private static boolean supersedes(HealthChange newer, HealthChange older) {
        return newer.checkId().equals(older.checkId()) && subject(newer).equals(subject(older));
    }

    private static String subject(HealthChange entry) {
        boolean isOfNode = entry.checkId().equals(HealthCheck.SERF_HEALTH);
        return Keys.fold(isOfNode ? entry.node() : entry.serviceName());
    }

    private static boolean isNeeded(Tx tx, HealthChange entry) {
        return switch (entry.checkId()) {
            case HealthChange.SERVICE_STATE -> isNeededState(tx, entry);
            case HealthChange.INSTANCE -> entry.to().isEmpty() && isNeededRemoval(tx, entry);
            case HealthCheck.SERF_HEALTH -> entry.to().isEmpty() && hasReport(tx, entry.node());
            default -> false;
        };
    }

    private static boolean isNeededState(Tx tx, HealthChange entry) {
        SortedMap<String, HealthChange> states = HealthHistoryTable.states(tx, entry.serviceName());
        return states.lastKey().equals(entry.id()) && (isProblem(entry) || isClosed(entry));
    }

    /** Returns whether the removal of an instance may be the start of a current problem. */
    private static boolean isNeededRemoval(Tx tx, HealthChange removal) {
        if (!CatalogTable.instancesOf(tx, removal.serviceName()).isEmpty()) {
            return false;
        }
        var states = HealthHistoryTable.states(tx, removal.serviceName());
        HealthChange latest = states.isEmpty() ? null : states.get(states.lastKey());
        if (removal.code() != Code.REMOVED_WITH_NODE) {
            return latest != null && isProblem(latest);
        }
        return latest == null || !isClosed(latest) || latest.id().compareTo(removal.id()) < 0;
    }

    /** Returns whether an HAProxy has a report, whose meaning depends on its node's removal. */
    private static boolean hasReport(Tx tx, String node) {
        return !KvTable.list(tx, HaproxyReport.KV_PREFIX + node + "/").isEmpty();
    }

    private static boolean isProblem(HealthChange state) {
        return !state.to().isEmpty() && !state.to().equals(HealthSummary.State.HEALTHY.jsonValue());
    }

    private static boolean isClosed(HealthChange state) {
        return state.code() == Code.DISMISSED || state.code() == Code.EXPIRED;
    }
}
