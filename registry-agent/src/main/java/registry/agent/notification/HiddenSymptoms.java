package registry.agent.notification;

import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;

/**
 * The rules by which a failure hides a symptom. The summary lists only the worst cause and omits what it cannot
 * observe, so the absence of a hidden symptom is no recovery.
 *
 * <ul>
 *   <li>An unavailable server hides the risks of the servers as a group, such as its full heap.
 *   <li>An unreachable node hides its other symptoms.
 *   <li>A node's problem hides the failures of the instances on that node.
 *   <li>An HAProxy that is not serving or not reporting hides its other problems.
 *   <li>The outage of a backend hides its risk.
 * </ul>
 *
 * <p>The outage of a service is never hidden. It moves to the problem that explains it.
 */
final class HiddenSymptoms {
    private HiddenSymptoms() {}

    /** Returns whether the summary hides a symptom of the incident with the given ID. */
    static boolean isHidden(Symptom symptom, String incidentId, HealthSummary summary) {
        if (symptom.subject() == Subject.SERVICE && symptom.outage()) {
            return false;
        }
        HealthSummary.Totals totals = summary.totals();
        if (symptom.subject() == Subject.SERVERS) {
            return !symptom.outage() && totals != null && totals.healthyServers() < totals.servers();
        }
        return summary.problems().stream()
                .anyMatch(problem ->
                        problem.symptoms().stream().anyMatch(worse -> hides(problem, worse, symptom, incidentId)));
    }

    private static boolean hides(Problem problem, Symptom worse, Symptom symptom, String incidentId) {
        boolean isOnSameNode =
                symptom.subject() != Subject.SERVICE && symptom.name().equals(worse.name());
        return switch (worse.subject()) {
            case NODE ->
                isOnSameNode
                        ? worse.part().equals(HealthCheck.SERF_HEALTH)
                        : symptom.part().startsWith(worse.name() + "/")
                                && problem.services().stream().anyMatch(symptom.name()::equalsIgnoreCase);
            case HAPROXY -> {
                // The IDs of an HAProxy's other problems start with this one.
                String outageId = Subject.HAPROXY.jsonValue() + ":" + worse.name();
                yield worse.part().equals(outageId) && (incidentId + ":").startsWith(outageId + ":");
            }
            case BACKEND -> worse.outage() && isOnSameNode && symptom.part().equals(worse.part());
            default -> false;
        };
    }
}
