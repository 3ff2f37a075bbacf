package registry.server.health.summary;

import java.time.Instant;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.common.identity.FailureTimeouts;

/**
 * The inputs of the health summary that do not come from the caller's view of the state.
 *
 * @param unreachableHosts the names of the failed members whose entire host is unreachable. Members whose agent has
 *     stopped on a running host are not included.
 * @param lastRenewal returns when a session was last renewed, or {@code now} if that is unknown
 * @param mayReportAbsence whether a service in which the caller sees no instances really has none, and the caller may
 *     know that
 */
record Observations(
        Instant now,
        Servers servers,
        Set<String> unreachableHosts,
        Function<String, Instant> lastRenewal,
        Predicate<String> mayReportAbsence,
        FailureTimeouts timeouts,
        Predicate<HealthChange> isInFlapWindow) {
    /** Estimates when a failed node became unreachable. */
    @Nullable
    Instant unreachableSince(HealthCheck serfHealth) {
        Instant detected = serfHealth.since();
        return detected == null || detected.isBefore(Instant.EPOCH)
                ? detected
                : detected.minus(timeouts.toleratedPause());
    }
}
