package registry.haproxy.status;

import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport.Applied;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.Worker;

/**
 * The state of the {@code Reconciler} after a pass, for status reporting.
 *
 * @param desiredVersion the version that HAProxy should run, or 0 if no pass has succeeded
 * @param applied how far HAProxy has followed the catalog, by backend
 * @param transitionalServices see {@link registry.api.HaproxyReport#transitionalServices}
 * @param worker the worker at the start of the pass, or null if none responded
 * @param reloads the number of reloads since startup
 * @param isLoading whether a reload is in progress
 * @param changes the number of changes made through the runtime API since startup
 * @param outage why HAProxy counts as down, or null if it does not
 * @param limitProblem why a limit of the served configuration would hinder a failover, or null
 */
public record PassResult(
        ConfigRenderer renderer,
        long desiredVersion,
        List<View> services,
        Map<String, Applied> applied,
        List<String> transitionalServices,
        @Nullable Worker worker,
        boolean isInSync,
        long reloads,
        boolean isLoading,
        long changes,
        @Nullable String outage,
        List<String> problems,
        @Nullable String limitProblem,
        EditVerdict verdict) {
    List<Slot> slots(String backend) {
        return worker == null ? List.of() : worker.slots(backend);
    }
}
