package registry.haproxy.reconcile;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Selection;
import registry.haproxy.config.ControllerConfig.Failover;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.ControllerConfig.Subset;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.Structure;
import registry.haproxy.render.Structure.Backend;

/**
 * An edit of the configuration that has not been accepted, and the rules for when it can be. Until then, it changes no
 * server, route or file. It is accepted once its new queries have been answered, and either it needs no reload or
 * HAProxy has loaded it.
 *
 * @param isListed whether the services of its publish rules are known
 * @param ruleError why HAProxy would reject the services of a publish rule, or null
 * @param hasWaited whether the registry has had enough time to respond
 */
record Candidate(
        ConfigRenderer renderer, boolean isListed, @Nullable String ruleError, boolean hasWaited) {
    /**
     * An obstacle to trying an edit.
     *
     * @param reason the problem to report, or null while a response is still expected
     */
    record Obstacle(@Nullable String reason) {}

    /**
     * Returns the reason why the edit cannot be tried yet, or null if it can be.
     *
     * @param views the views of the edit's services
     */
    @Nullable
    Obstacle obstacle(List<View> views, Observation seen, ReloadState state) {
        if (ruleError != null) {
            return new Obstacle("the edit is not applied: " + ruleError);
        }
        Structure running = seen.isTakeover() ? null : state.running();
        boolean isFirstStart = running == null
                && !seen.isTakeover()
                && seen.lastKnown() == null
                && (seen.written().version() == 0 || state.onDisk() != null);
        if (isFirstStart && hasWaited) {
            return null;
        }
        if (!isListed) {
            return new Obstacle(
                    hasWaited ? "the new configuration waits until an agent has listed the services" : null);
        }
        // Instances that were saved before the user's configuration was loaded may be old.
        List<View> missing = unanswered(
                views,
                view -> seen.isTakeover()
                        ? view.lastResponseAt() != null
                        : view.isKnown() || (running != null && isRunning(view.service(), running)));
        if (missing.isEmpty()) {
            return null;
        }
        return new Obstacle(missing.stream()
                .filter(view -> hasWaited && view.error() != null)
                .findFirst()
                .map(view -> "%s: the new configuration waits until the query for this backend succeeds: %s"
                        .formatted(view.service().key(), view.error()))
                .orElse(null));
    }

    /**
     * Returns the views that must be answered before their backends can be loaded. An unreachable backup datacenter
     * does not count while its service has instances.
     */
    static List<View> unanswered(List<View> views, Predicate<View> isAnswered) {
        Set<String> dispensable = new HashSet<>();
        for (View view : views) {
            Failover failover = view.service().failover();
            String standby = failover.standby();
            if (standby != null
                    && !standby.equals(failover.backup())
                    && !view.instances().isEmpty()) {
                dispensable.add(standby);
            }
        }
        return views.stream()
                .filter(isAnswered.negate())
                .filter(view -> view.error() == null
                        || !dispensable.contains(view.service().key()))
                .toList();
    }

    static boolean isRunning(ServiceConfig service, Structure running) {
        ServiceConfig old = running.service(service.key());
        return old != null && Selection.isSame(old, service);
    }

    /**
     * Returns the running structure with an edit applied, or null if the edit needs a reload. HAProxy can change its
     * servers or its routes at run time, but not both at the same moment.
     *
     * @param accepted the structure of the accepted configuration, which may itself be waiting for a reload
     * @param views the views of the edit's services
     */
    static @Nullable Structure withoutReload(
            Structure running, @Nullable Structure accepted, Structure edit, List<View> views) {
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
        if (edit.hasSameText(running)) {
            boolean changesRoutes = !edit.routes().equals(running.routes());
            return changesInstances && changesRoutes ? null : running.withSettingsOf(edit, edit.routes());
        }
        return accepted != null && edit.hasSameText(accepted) && edit.routes().equals(accepted.routes())
                ? running.withSettingsOf(edit, running.routes())
                : null;
    }

    /** Returns whether each subset of the {@code split}, and then the remainder, gets any traffic. */
    private static List<Boolean> usedSubsets(ServiceConfig service) {
        List<Subset> split = service.balancing().split();
        int total = split.stream().mapToInt(Subset::percent).sum();
        return Stream.concat(split.stream().map(subset -> subset.percent() > 0), Stream.of(total < 100))
                .toList();
    }
}
