package registry.server.health.summary;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.CheckStatus;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.server.health.HealthHistory;
import registry.server.state.Keys;
import registry.server.state.State;

/** The entries of the health history that the summary needs, collected in one pass. */
final class HistoryIndex {
    /** A check with more status changes than this within the {@link FlapWindow} is flapping. */
    private static final int MAX_STABLE_CHANGES = 4;

    private final Map<String, List<HealthChange>> flappingChanges = new HashMap<>();
    private final List<HealthChange> elections = new ArrayList<>();

    // The latest entry of each type, by the lowercase name of the service or node.
    private final Map<String, HealthChange> states = new TreeMap<>();
    private final Map<String, HealthChange> registrations = new HashMap<>();
    private final Map<String, HealthChange> memberships = new HashMap<>();
    private final Map<String, HealthChange> presentStates = new HashMap<>();
    private final Map<String, HealthChange> losses = new HashMap<>();
    private final Map<String, HealthChange> usables = new HashMap<>();

    // The time of the latest change of an instance or check, by the lowercase name of its service or node.
    private final Map<String, Instant> serviceChangeTimes = new HashMap<>();
    private final Map<String, Instant> nodeChangeTimes = new HashMap<>();

    HistoryIndex(State state, Predicate<HealthChange> isInFlapWindow) {
        for (HealthChange change : HealthHistory.of(state)) {
            switch (change.checkId()) {
                case HealthChange.INSTANCE -> addRegistration(change);
                case HealthChange.SERVICE_STATE -> addState(change);
                case HealthChange.LEADER_ELECTION -> elections.add(change);
                default -> addCheckChange(change, isInFlapWindow);
            }
            if (!change.checkId().equals(HealthChange.SERVICE_STATE)
                    && !change.from().isEmpty()
                    && CheckStatus.countedAs(change.from()) != CheckStatus.CRITICAL) {
                losses.put(Keys.fold(change.serviceName()), change);
            }
        }
        flappingChanges.values().removeIf(each -> each.size() <= MAX_STABLE_CHANGES);
    }

    /**
     * Returns whether an entry's timestamp is less than {@code maxAge} away from now. The timestamp may come from a
     * clock that is slightly ahead. One that is far ahead must not keep the entry recent until that time.
     */
    static boolean isWithin(HealthChange change, Duration maxAge, Instant now) {
        return change.time().isAfter(now.minus(maxAge)) && change.time().isBefore(now.plus(maxAge));
    }

    private void addRegistration(HealthChange change) {
        String service = Keys.fold(change.serviceName());
        registrations.put(service, change);
        serviceChangeTimes.put(service, change.time());
        if (change.to().isEmpty() && change.code() == null) {
            usables.put(service, change);
        }
    }

    private void addState(HealthChange change) {
        String service = Keys.fold(change.serviceName());
        states.put(service, change);
        if (!change.to().isEmpty()) {
            presentStates.put(service, change);
            if (!change.to().equals(HealthSummary.State.DOWN.jsonValue())) {
                usables.put(service, change);
            }
        }
    }

    private void addCheckChange(HealthChange change, Predicate<HealthChange> isInFlapWindow) {
        if (change.serviceId().isEmpty()) {
            nodeChangeTimes.put(Keys.fold(change.node()), change.time());
        } else {
            serviceChangeTimes.put(Keys.fold(change.serviceName()), change.time());
        }
        if (change.checkId().equals(HealthCheck.SERF_HEALTH)) {
            memberships.put(Keys.fold(change.node()), change);
        }
        // Registrations and deregistrations are not counted, so that replacing a host or restoring
        // a snapshot does not look like flapping.
        if (isInFlapWindow.test(change)
                && !change.from().isEmpty()
                && !change.to().isEmpty()) {
            flappingChanges
                    .computeIfAbsent(Keys.join(change.node(), change.checkId()), _ -> new ArrayList<>())
                    .add(change);
        }
    }

    /** Returns the recent changes of a flapping check, newest first, or else an empty list. */
    List<HealthChange> flappingChanges(HealthCheck check) {
        return flappingChanges.isEmpty()
                ? List.of()
                : flappingChanges
                        .getOrDefault(Keys.join(check.node(), check.checkId()), List.of())
                        .reversed();
    }

    @Nullable
    Instant lastChangeOfService(String service) {
        return serviceChangeTimes.get(Keys.fold(service));
    }

    @Nullable
    Instant lastChangeOfNode(String node) {
        return nodeChangeTimes.get(Keys.fold(node));
    }

    /** Returns the leader elections, oldest first. */
    List<HealthChange> elections() {
        return elections;
    }

    /** Returns the latest recorded state of each service that has one. */
    Collection<HealthChange> states() {
        return states.values();
    }

    @Nullable
    HealthChange state(String service) {
        return states.get(Keys.fold(service));
    }

    /** Returns the latest recorded state, ignoring entries that only say that the service is gone. */
    @Nullable
    HealthChange presentState(String service) {
        return presentStates.get(Keys.fold(service));
    }

    /** Returns the latest removal of an instance, or change of a check that was not critical. */
    @Nullable
    HealthChange lastLoss(String service) {
        return losses.get(Keys.fold(service));
    }

    /** Returns the latest entry that shows that the service had a usable instance. */
    @Nullable
    HealthChange lastUsable(String service) {
        return usables.get(Keys.fold(service));
    }

    /** Returns the latest registration or deregistration of each service. */
    Collection<HealthChange> registrations() {
        return registrations.values();
    }

    @Nullable
    HealthChange registration(String service) {
        return registrations.get(Keys.fold(service));
    }

    /** Returns the entry for the removal of an agent's node, or null if it has joined since. */
    @Nullable
    HealthChange removalOf(String node) {
        HealthChange latest = memberships.get(Keys.fold(node));
        return latest != null && latest.to().isEmpty() ? latest : null;
    }
}
