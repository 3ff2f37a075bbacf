package registry.cli.health;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import registry.api.HealthCheck;
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.State;
import registry.api.ServiceEntry;
import registry.common.util.Plurals;

/**
 * Corrects the state of a service for its {@linkplain HealthCheck#isSilent silent} checks. The health summary counts
 * them as passing for five minutes, so that they raise no alarm, but DNS omits their instances.
 */
final class SilentInstances {
    /** Selects the instances that have a silent check. */
    static final String FILTER = "Checks.Output == \"" + HealthCheck.SILENT_OUTPUT + "\"";

    private SilentInstances() {}

    /**
     * Returns the state with the silent checks as causes. It is down if DNS returns no instance.
     *
     * @param instances all instances of the service. If none has a silent check, the state is unchanged.
     */
    static ServiceState apply(ServiceState summary, List<ServiceEntry> instances) {
        List<Cause> silentChecks = silentChecks(instances);
        if (silentChecks.isEmpty()) {
            return summary;
        }
        int passing = (int) instances.stream()
                .filter(each -> each.checks().stream().allMatch(HealthCheck::isPassing))
                .limit(summary.healthy())
                .count();
        String ofAll = " of " + Plurals.count(summary.instances(), "instance") + " passing";
        boolean isNewlyDown = summary.state() != State.DOWN
                && instances.stream().allMatch(each -> each.checks().stream().anyMatch(HealthCheck::isCritical));
        var causes = new ArrayList<>(summary.causes());
        silentChecks.stream()
                .filter(cause -> summary.causes().stream().noneMatch(listed -> isSameCheck(listed, cause)))
                .limit(ServiceState.MAX_CAUSES)
                .forEach(causes::add);
        return new ServiceState(
                summary.name(),
                isNewlyDown ? State.DOWN : summary.state(),
                isNewlyDown ? summary.name() + " is down" : summary.title(),
                summary.detail().replace(summary.healthy() + ofAll, passing + ofAll),
                isNewlyDown ? null : summary.since(),
                passing,
                summary.instances(),
                causes,
                summary.backends());
    }

    private static List<Cause> silentChecks(List<ServiceEntry> instances) {
        Map<HealthCheck, List<String>> affected = new LinkedHashMap<>();
        for (ServiceEntry instance : instances) {
            instance.checks().stream()
                    .filter(HealthCheck::isSilent)
                    .forEach(check -> affected.computeIfAbsent(check, _ -> new ArrayList<>())
                            .add(instance.service().id()));
        }
        var causes = new ArrayList<Cause>();
        affected.forEach((check, ids) -> causes.add(new Cause(
                check.node(),
                check.checkId(),
                check.name(),
                check.status(),
                check.since(),
                check.output(),
                /* changes= */ 0,
                ids)));
        return causes;
    }

    private static boolean isSameCheck(Cause a, Cause b) {
        return a.node().equals(b.node()) && a.checkId().equals(b.checkId());
    }
}
