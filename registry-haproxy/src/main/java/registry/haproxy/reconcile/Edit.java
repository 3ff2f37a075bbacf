package registry.haproxy.reconcile;

import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Selection;
import registry.haproxy.catalog.ServerWeights;
import registry.haproxy.config.ControllerConfig.Failover;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.Structure;
import registry.haproxy.render.Structure.Backend;

/**
 * A configuration that has not been accepted, as one pass sees it. {@link EditState} decides what happens to it.
 *
 * @param views the views of its services
 * @param isListed whether the services of its publish rules are known
 */
record Edit(Structure structure, List<View> views, boolean isListed) {
    /** A response for which an edit waits, and whether its query has failed so far. */
    record Wait(String condition, boolean hasFailed) {}

    /** Returns the response that the edit still needs, or null if it can be tried. */
    @Nullable
    Wait pendingQuery(Observation seen, ReloadState reload) {
        Structure running = seen.isTakeover() ? null : reload.running();
        boolean isFirstStart = running == null
                && !seen.isTakeover()
                && seen.lastKnown() == null
                && (seen.written().version() == 0 || reload.onDisk() != null);
        if (isFirstStart) {
            return null;
        } else if (!isListed) {
            return new Wait("an agent has listed the services", true);
        }
        Predicate<ServiceConfig> isRunning = service -> {
            ServiceConfig old = running == null ? null : running.service(service.key());
            return old != null && Selection.isSame(old, service);
        };
        // Instances that were saved before the user's configuration was loaded may be old.
        Predicate<View> isAnswered = view ->
                seen.isTakeover() ? view.lastResponseAt() != null : view.isKnown() || isRunning.test(view.service());
        return unanswered(views, isAnswered).stream()
                .map(view -> new Wait(
                        "the query for the backend %s succeeds: %s"
                                .formatted(view.service().key(), Objects.toString(view.error(), "no response")),
                        view.error() != null))
                .max(Comparator.comparing(Wait::hasFailed))
                .orElse(null);
    }

    /**
     * Returns the views that must be answered before their backends can be loaded. An unreachable backup datacenter
     * does not count while its service has instances.
     */
    static List<View> unanswered(List<View> views, Predicate<View> isAnswered) {
        Set<String> dispensable = views.stream()
                .filter(view -> !view.instances().isEmpty())
                .map(view -> view.service().failover())
                .filter(failover -> !Objects.equals(failover.standby(), failover.backup()))
                .map(Failover::standby)
                .collect(Collectors.toSet());
        return views.stream()
                .filter(isAnswered.negate())
                .filter(view -> view.error() == null
                        || !dispensable.contains(view.service().key()))
                .toList();
    }

    /**
     * Returns the running structure with the edit applied, or null if the edit needs a reload. HAProxy can change its
     * servers or its routes at run time, but not both at the same moment.
     *
     * @param accepted the structure of the accepted configuration, which may itself be waiting for a reload
     */
    @Nullable
    Structure withoutReload(@Nullable Structure accepted, Observation seen, ReloadState reload) {
        Structure running = reload.running();
        if (running == null
                || reload.isLoading()
                || (seen.worker() != null && seen.loadedVersion() != running.version())) {
            return null;
        }
        boolean changesInstances = false;
        for (View view : views) {
            ServiceConfig service = view.service();
            Backend backend = running.backends().get(service.key());
            if (backend == null) {
                continue;
            }
            boolean isNewQuery = !Selection.isSame(backend.service(), service);
            if (service.servers().slots() > backend.slots()
                    || (isNewQuery && (!view.isKnown() || view.instances().size() > backend.slots()))) {
                return null;
            }
            changesInstances |= isNewQuery || !usedSubsets(backend.service()).equals(usedSubsets(service));
        }
        if (structure.hasSameText(running)) {
            boolean changesRoutes = !structure.routes().equals(running.routes());
            return changesInstances && changesRoutes ? null : running.withSettingsOf(structure, structure.routes());
        }
        return accepted != null
                        && structure.hasSameText(accepted)
                        && structure.routes().equals(accepted.routes())
                ? running.withSettingsOf(structure, running.routes())
                : null;
    }

    /** Returns whether the remainder, and each subset of the {@code split}, gets any traffic. */
    private static List<Boolean> usedSubsets(ServiceConfig service) {
        double[] percentages = ServerWeights.percentages(service.balancing().split());
        return Arrays.stream(percentages).mapToObj(percent -> percent > 0).toList();
    }
}
