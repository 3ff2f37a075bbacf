package registry.agent.local;

import java.util.Collection;
import registry.api.HealthCheck;

/** The statuses of a check, from the best to the worst. */
enum Severity {
    PASSING,
    WARNING,
    CRITICAL;

    static Severity of(HealthCheck check) {
        return switch (check.status()) {
            case HealthCheck.PASSING -> PASSING;
            case HealthCheck.WARNING -> WARNING;
            default -> CRITICAL;
        };
    }

    /** Returns the worst status among the checks, or {@link #PASSING} if there are none. */
    static Severity worst(Collection<HealthCheck> checks) {
        return checks.stream().map(Severity::of).max(Severity::compareTo).orElse(PASSING);
    }

    boolean isWorseThan(Severity other) {
        return compareTo(other) > 0;
    }
}
