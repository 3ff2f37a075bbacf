package registry.agent.local;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import registry.api.CheckStatus;
import registry.api.HealthCheck;
import registry.common.task.Clock;

/**
 * The rule for the state in which the checks that one change adds start. A check that would start as critical is
 * {@linkplain HealthCheck#isSilent silent} if its instance or node already existed and had no critical check. Renaming
 * a failing check therefore does not look like a recovery, and a new instance does not look healthy.
 *
 * <p>A check that {@linkplain #completesInstance completes the registration of its instance} starts like a new
 * instance's.
 */
final class AddedChecks {
    private final LocalTables tables;
    private final ChangeSet change;
    private final Set<LocalCheck> added;

    /** The groups that have lost a check that was {@linkplain LocalCheck#isBlocking blocking}. */
    private final Set<String> unblockedGroups = new HashSet<>();

    /** Analyzes a finished change. The caller holds the lock of the tables until {@link #initialize} has returned. */
    AddedChecks(LocalTables tables, ChangeSet change) {
        this.tables = tables;
        this.change = change;
        Map<String, LocalCheck> removed = new TreeMap<>(LocalTables.ID_ORDER);
        change.removed().forEach(old -> removed.putIfAbsent(old.id(), old));
        added = new HashSet<>(change.created());
        for (LocalCheck check : change.created()) {
            LocalCheck old = removed.get(check.id());
            if (check.hasResult() || (old != null && old.group().equals(check.group()))) {
                added.remove(check);
                removed.remove(check.id());
            }
        }
        removed.values().stream().filter(LocalCheck::isBlocking).forEach(old -> unblockedGroups.add(old.group()));
    }

    /**
     * Sets the initial state of the added checks.
     *
     * @param isNodeNew whether the agent is starting for the first time
     */
    void initialize(boolean isNodeNew, Clock clock) {
        Map<String, List<LocalCheck>> byGroup = added.stream()
                .filter(check -> !check.definition.type().isEmpty() && check.status() != CheckStatus.PASSING)
                .collect(Collectors.groupingBy(LocalCheck::group));
        byGroup.forEach((group, checks) -> {
            LocalService service = tables.serviceEntry(group);
            if (service == null ? isNodeNew : (service.isNew || completesInstance(service))) {
                return;
            }
            boolean wasBlocked = unblockedGroups.contains(group) || hasBlockingCheck(group);
            for (LocalCheck check : checks) {
                if (check.status() == CheckStatus.CRITICAL && !wasBlocked) {
                    check.startSilence(clock);
                } else {
                    check.explainInitialStatus();
                }
            }
        });
        change.services().forEach(service -> service.isNew = false);
    }

    /**
     * Returns whether the change registers a check on its own that explicitly starts as critical, or that is the
     * instance's only one besides maintenance. Some clients register a service and its check in two requests.
     */
    private boolean completesInstance(LocalService service) {
        LocalCheck check = change.created().getFirst();
        if (!change.services().isEmpty() || check.source != LocalState.Source.API) {
            return false;
        }
        return CheckStatus.parse(check.definition.status()).equals(Optional.of(CheckStatus.CRITICAL))
                || tables.desiredState(service.group()).checks().stream()
                        .allMatch(each -> each.isMaintenance() || each.checkId().equals(check.id()));
    }

    private boolean hasBlockingCheck(String group) {
        return tables.desiredState(group).checks().stream()
                .map(check -> tables.checkEntry(check.checkId()))
                .anyMatch(check -> check != null && !added.contains(check) && check.isBlocking());
    }
}
