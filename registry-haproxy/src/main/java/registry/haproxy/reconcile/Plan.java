package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.DesiredState.Availability;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.ServerWeights.Health;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.reload.ConfigWriter;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.SlotLayout;
import registry.haproxy.render.Structure;
import registry.haproxy.render.Structure.Backend;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Worker;

/**
 * The decisions of one pass, which {@link Planner} has made.
 *
 * @param seen the state of HAProxy on which the decisions are based
 * @param services the services of the {@linkplain Configurations.Renderers#current current} configuration, each with
 *     the instances that HAProxy should have
 * @param slotPlans the changes to the servers of each backend that HAProxy has
 * @param reservePlans the changes to the reserve slots of those backends
 * @param layout the servers to list in {@code haproxy.cfg}
 * @param target the structure that HAProxy should run
 * @param edit the state of the edit after this pass
 * @param reload the state of the reload after this pass
 * @param reloadReason why HAProxy must reload although its structure is unchanged, or null
 * @param hasEdit whether the configuration file had not been accepted when the pass started
 */
public record Plan(
        Observation seen,
        List<View> services,
        List<SlotPlan> slotPlans,
        List<SlotPlan> reservePlans,
        SlotLayout layout,
        Structure target,
        EditState edit,
        ReloadState reload,
        @Nullable String reloadReason,
        boolean hasEdit,
        List<String> problems) {
    /** Returns the plan that a controller would make if it started now. */
    public static Plan dryRun(ControllerConfig config, DesiredState desired, @Nullable Worker worker) {
        var seen = new Observation(
                worker, null, false, false, null, new ConfigWriter.Written(0, null, null), null, null, false);
        var state = new ReloadState(config.haproxy().installation().config(), null, null, 0);
        var configs = new Configurations.Renderers(new ConfigRenderer(config), null, true);
        var file = new PublishedServices(config, List.of(), desired);
        var edit = EditState.start(new Configurations.Reading(0, file, null, List.of(), null), null, false, 0);
        Availability usable = usable(worker);
        return new Planner(configs, each -> desired.views(each, usable), seen, edit, state, new SlotHistory()).plan(0);
    }

    /** Returns the servers to which a worker can send requests. */
    static Availability usable(@Nullable Worker worker) {
        if (worker == null) {
            return Availability.NONE;
        }
        return new Availability(
                key -> worker.slots(key).stream()
                        .filter(Slot::isUsable)
                        .map(Slot::endpoint)
                        .collect(Collectors.toSet()),
                // The server that leads to a backup has the backup's name.
                service -> worker.allServers().getOrDefault(service.key(), List.of()).stream()
                        .anyMatch(server ->
                                server.name().equals(service.failover().backup()) && server.isUp()));
    }

    /** Returns the result of HAProxy's own check for each endpoint. */
    static Function<Endpoint, Health> health(List<Slot> slots) {
        Map<Endpoint, Health> health = new HashMap<>();
        slots.stream().filter(Slot::isInService).forEach(slot -> health.put(slot.endpoint(), slot.health()));
        return endpoint -> health.getOrDefault(endpoint, Health.ABSENT);
    }

    /** Returns the changes to apply now, in order. They do not include new writers. */
    public List<SlotChange> changes() {
        Worker worker = seen.worker();
        if (worker == null) {
            return List.of();
        }
        List<SlotChange> changes = missedFailures(worker);
        changes.addAll(SlotPlan.changes(WriterHandover.withoutNewWriters(slotPlans)));
        changes.addAll(SlotPlan.changes(reservePlans));
        Structure running = reload.running();
        if (running != null) {
            changes.addAll(running.routes().changes(worker));
        }
        return changes;
    }

    /**
     * Returns the changes that mark a server as down if it failed its health check in the previous worker but is up in
     * the new one. The workers disagree if the check fails while HAProxy is already loading the new configuration,
     * because the state file does not contain that failure.
     */
    private List<SlotChange> missedFailures(Worker worker) {
        List<SlotChange> changes = new ArrayList<>();
        Worker previous = seen.previous();
        Structure running = reload.running();
        if (previous == null || previous.pid() == worker.pid() || running == null) {
            return changes;
        }
        running.backends().forEach((key, backend) -> {
            Function<Endpoint, Health> before = health(previous.slots(key));
            worker.slots(key).stream()
                    .filter(slot -> backend.service().check().type() != CheckType.NONE)
                    .filter(slot -> slot.isUp() && before.apply(slot.endpoint()) == Health.FAILED)
                    .forEach(slot -> changes.add(SlotChange.markDown(key, slot)));
        });
        return changes;
    }

    /** Returns the plans of the backends that are changing their writer. */
    public List<SlotPlan> handovers() {
        return slotPlans.stream().filter(WriterHandover::isPending).toList();
    }

    /**
     * Returns the handovers that no reload can undo, because {@code haproxy.cfg} no longer lists the old writer. A file
     * that cannot be written does not count, because a full disk must not leave the service without a writer.
     */
    List<SlotPlan> safeHandovers() {
        ConfigWriter.Written written = seen.written();
        SlotLayout listed = written.layout();
        Predicate<SlotPlan> isSafe = plan -> written.failure() != null
                || reload.onDisk() == null
                || (listed != null && listed.of(plan.service().key()).isEmpty());
        return reload.isLoading()
                ? List.of()
                : handovers().stream().filter(isSafe).toList();
    }

    /** Returns the contents of the files, or null if they must stay as they are. */
    ConfigWriter.@Nullable Contents files() {
        Structure onDisk = reload.onDisk();
        if (onDisk == null) {
            return null;
        }
        // The file is then the only record of the servers.
        boolean isUnknown = seen.lastKnown() == null && !services.stream().allMatch(View::isKnown);
        if (isUnknown && seen.written().version() == onDisk.version()) {
            return null;
        }
        return new ConfigWriter.Contents(
                onDisk,
                reload.running(),
                layout,
                checkStates(onDisk),
                seen.worker() == null ? seen.written().version() : seen.loadedVersion());
    }

    /** Returns the last known servers by backend. A renamed service keeps its check results. */
    private Map<String, List<Slot>> checkStates(Structure onDisk) {
        Worker worker = seen.lastKnown();
        Map<String, List<Slot>> states = new HashMap<>(worker == null ? Map.of() : worker.allServers());
        // A reload must not undo an admission, so these servers count as new.
        for (SlotPlan plan : slotPlans) {
            if (!plan.admitted().isEmpty()) {
                states.computeIfPresent(
                        plan.service().key(),
                        (_, slots) -> slots.stream()
                                .filter(slot -> !plan.admitted().contains(slot))
                                .toList());
            }
        }
        Structure running = reload.running();
        if (worker != null && running != null && running.version() != onDisk.version()) {
            running.backends().forEach((oldKey, old) -> {
                if (!onDisk.backends().containsKey(oldKey)) {
                    onDisk.backends().values().stream()
                            .map(Backend::service)
                            .filter(service ->
                                    service.service().equals(old.service().service()))
                            .forEach(service -> states.putIfAbsent(service.key(), worker.slots(oldKey)));
                }
            });
        }
        return states;
    }

    /** Returns whether a server gets no requests only because HAProxy still has weight 0 for it. */
    boolean hasStarvedServer() {
        Worker worker = seen.worker();
        return worker != null
                && slotPlans.stream()
                        .anyMatch(plan -> worker.slots(plan.service().key()).stream()
                                .filter(slot -> slot.isUp() && slot.weight() == 0 && !slot.hasAgent())
                                .map(slot -> plan.placed().get(slot.id()))
                                .anyMatch(instance -> instance != null && instance.takesRequests()));
    }

    public boolean needsReload() {
        return reloadReason != null || seen.loadedVersion() != target.version();
    }

    /** Returns whether an accepted edit is complete: HAProxy sends the traffic where the written files say. */
    boolean isServed() {
        Worker worker = seen.worker();
        Structure running = reload.running();
        Structure onDisk = reload.onDisk();
        return edit.phase() == EditState.Phase.ACCEPTED
                && !hasEdit
                && worker != null
                && seen.written().layout() != null
                && onDisk != null
                && onDisk.version() == seen.written().version()
                && reload.isSettled()
                && running != null
                && running.hasSameSource(target)
                && running.hasSameText(target)
                && changes().isEmpty()
                && handovers().isEmpty()
                && slotPlans.stream().noneMatch(plan -> plan.isBridging() || awaitsSubset(plan, worker));
    }

    /** Returns whether a backend, or a subset of its split, has no server up only because a first check is pending. */
    private static boolean awaitsSubset(SlotPlan plan, Worker worker) {
        Function<Endpoint, Health> health = health(worker.slots(plan.service().key()));
        // A server without a check of its own is down only because of the server that it tracks.
        boolean isChecked = plan.service().check().type() != CheckType.NONE;
        Set<Health> unhealthy = isChecked ? Set.of(Health.FAILED) : Set.of(Health.FAILED, Health.PENDING);
        Map<Integer, Set<Health>> subsets = new HashMap<>();
        Stream.concat(plan.placed().values().stream(), plan.unplaced().stream())
                .filter(each -> each.takesRequests() && !unhealthy.contains(health.apply(each.endpoint())))
                .forEach(each -> subsets.computeIfAbsent(each.subset(), _ -> new HashSet<>())
                        .add(health.apply(each.endpoint())));
        return subsets.values().stream().anyMatch(states -> !states.contains(Health.UP));
    }

    /** Returns whether HAProxy runs the latest configuration with the desired servers. */
    boolean isConverged() {
        return seen.worker() != null
                && !hasEdit
                && !needsReload()
                && slotPlans.stream().allMatch(SlotPlan::isEmpty);
    }
}
