package registry.server.health.summary;

import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import registry.api.CheckStatus;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.server.catalog.Instance;
import registry.server.state.Keys;

/**
 * The past periods in which checks were not passing, derived from the health history. A check stores only the time at
 * which it entered its current status. The instance may have been failing before that time because of another check,
 * which has since recovered or been removed. The periods reveal such earlier failures.
 *
 * <p>A period is known only if the history contains both its start and its end.
 */
final class FailureHistory {
    private record Period(CheckStatus status, Instant start, Instant end) {}

    /**
     * The periods in which a check was not passing, grouped by the {@link #ownerKey} of the check's instance or node.
     */
    private final Map<String, List<Period>> periods = new HashMap<>();

    /**
     * Finds the periods in which checks were not passing. A period that has not ended yet is omitted. The changes must
     * be ordered from oldest to newest.
     */
    FailureHistory(Collection<HealthChange> changes) {
        Map<String, Map<String, HealthChange>> lastChangesByOwner = new HashMap<>();
        for (HealthChange change : changes) {
            String owner = ownerKey(change.node(), change.serviceId());
            if (removesInstanceOrNode(change)) {
                // Forget the checks of the removed instance or node. These checks were removed as
                // well, but the history does not record their removal separately.
                lastChangesByOwner.remove(owner);
            } else if (!change.checkId().equals(HealthChange.INSTANCE)) {
                HealthChange previous = lastChangesByOwner
                        .computeIfAbsent(owner, _ -> new HashMap<>())
                        .put(Keys.fold(change.checkId()), change);
                if (previous != null
                        && previous.to().equals(change.from())
                        && !previous.to().isEmpty()
                        && !previous.to().equals(HealthCheck.PASSING)) {
                    periods.computeIfAbsent(owner, _ -> new ArrayList<>())
                            .add(new Period(CheckStatus.countedAs(previous.to()), previous.time(), change.time()));
                }
            }
        }
    }

    /**
     * Returns the time since which an instance has been failing without interruption.
     *
     * @param failingSince when the earliest of the instance's current failures started
     * @param tolerated the worst status that does not count as a failure
     */
    Instant firstFailure(Instance instance, Instant failingSince, CheckStatus tolerated) {
        List<Period> latestFirst = Stream.of(ownerKey(instance.node(), instance.id()), ownerKey(instance.node(), ""))
                .flatMap(owner -> periods.getOrDefault(owner, List.of()).stream())
                .filter(period -> period.status().isWorseThan(tolerated))
                .sorted(Comparator.comparing(Period::end).reversed())
                .toList();
        Instant start = failingSince;
        for (Period period : latestFirst) {
            if (period.start().isBefore(start) && !period.end().isBefore(start)) {
                start = period.start();
            }
        }
        return start;
    }

    private static boolean removesInstanceOrNode(HealthChange change) {
        return change.to().isEmpty()
                && (change.checkId().equals(HealthChange.INSTANCE)
                        || change.checkId().equals(HealthCheck.SERF_HEALTH));
    }

    /** Returns the key of an instance, or of the node if {@code serviceId} is empty. */
    private static String ownerKey(String node, String serviceId) {
        return Keys.join(Keys.fold(node), Keys.fold(serviceId));
    }
}
