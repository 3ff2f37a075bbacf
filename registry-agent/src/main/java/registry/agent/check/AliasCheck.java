package registry.agent.check;

import java.util.List;
import java.util.function.Predicate;
import registry.api.HealthCheck;

/**
 * Computes the result of an alias check. An alias check mirrors the worst status among the checks
 * of another service or node.
 */
public final class AliasCheck {
    private AliasCheck() {}

    /**
     * Computes the result of an alias check from the checks of the target node. Node-level checks
     * are included even if the alias refers to a service.
     *
     * @param service the ID of the aliased service, or an empty string to alias the node
     * @param exists whether the aliased service is registered on the node
     * @param isReadable a predicate that is true if the alias check's token may read a check. The
     *     result includes the name and output of a failing check only if the check is readable.
     */
    public static CheckResult evaluate(
            String node,
            String service,
            List<HealthCheck> checks,
            boolean exists,
            Predicate<HealthCheck> isReadable) {
        if (!service.isEmpty() && !exists) {
            return CheckResult.critical(
                    "Service " + service + " could not be found on node " + node);
        }
        String output = "No checks found.";
        HealthCheck worst = null;
        for (HealthCheck check : checks) {
            if (!affects(check, service)) {
                continue;
            }
            output = "All checks passing.";
            if (severity(check) > (worst == null ? 0 : severity(worst))) {
                worst = check;
            }
        }
        if (worst == null) {
            return CheckResult.passing(output);
        }
        return new CheckResult(
                worst.status(),
                isReadable.test(worst)
                        ? "Aliased check \"" + worst.name() + "\" failing: " + worst.output()
                        : "Aliased check failing. Details are hidden because the alias check's token has no permission to read the failing check.");
    }

    /** Returns whether a check belongs to the service with this ID or to the node. */
    static boolean affects(HealthCheck check, String service) {
        return check.serviceId().isEmpty() || check.serviceId().equalsIgnoreCase(service);
    }

    private static int severity(HealthCheck check) {
        return switch (check.status()) {
            case HealthCheck.PASSING -> 0;
            case HealthCheck.WARNING -> 1;
            default -> 2;
        };
    }
}
