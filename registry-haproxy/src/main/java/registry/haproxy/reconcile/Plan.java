package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.ServerWeights;
import registry.haproxy.catalog.ServerWeights.Health;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.CheckType;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.reload.ConfigWriter;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.CheckPolicy.Admission;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.HeldSelectors;
import registry.haproxy.render.RouteMaps;
import registry.haproxy.render.SlotLayout;
import registry.haproxy.render.Structure;
import registry.haproxy.render.Structure.Backend;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;
import registry.haproxy.runtime.Worker;

/**
 * The decisions of one pass. A plan is a pure function of the constructor's arguments: it performs
 * no I/O and reads no clock.
 */
public final class Plan {
    private final ConfigRenderer renderer;
    private final Observation seen;

    private final Map<String, View> views = new HashMap<>();
    private final List<View> services = new ArrayList<>();
    private final List<SlotPlan> slotPlans = new ArrayList<>();
    private final List<SlotPlan> reservePlans = new ArrayList<>();
    private final Map<String, Integer> slotCounts = new HashMap<>();
    private final Map<String, Map<Integer, DesiredServer>> placements = new HashMap<>();
    private final List<String> problems = new ArrayList<>();
    private @Nullable String reloadReason;

    private final Structure structure;
    private final ReloadState reload;

    /** The structure of the last known worker, or null if either is unknown. */
    private final @Nullable Structure loaded;

    /**
     * Computes a plan.
     *
     * @param desired the configured services, the removed ones that HAProxy still has, and the
     *     {@link HeldSelectors}
     * @param hasWaited whether the wait for the registry's first responses has timed out. Until
     *     then, an unknown service postpones a reload, because its instances determine its slots.
     */
    Plan(
            ConfigRenderer renderer,
            List<View> desired,
            boolean hasWaited,
            Observation seen,
            ReloadState state,
            long now) {
        this.renderer = renderer;
        this.seen = seen;
        Set<String> configured = new HashSet<>();
        renderer.config().services().forEach(service -> configured.add(service.key()));
        desired.forEach(view -> views.put(view.service().key(), view));
        Worker known = seen.lastKnown();
        this.loaded =
                state.known()
                        .filter(each -> known != null && each.version() == known.version())
                        .findFirst()
                        .orElse(null);
        boolean isReady = true;
        for (View view : desired) {
            String key = view.service().key();
            boolean isConfigured = configured.contains(key);
            // Instances that were saved before the user's configuration was loaded may be old.
            boolean isKnown = seen.isTakeover() ? view.lastResponseAt() != null : view.isKnown();
            if (isConfigured && !isKnown) {
                boolean wouldInterrupt =
                        hasWaited && (seen.isTakeover() || takesOverRequests(view));
                isReady &= hasWaited && !wouldInterrupt;
                if (wouldInterrupt) {
                    problems.add(
                            key
                                    + ": the reload is postponed until the query for this backend succeeds");
                }
            }
            planService(viewIn(loaded, view), isConfigured, state);
        }
        this.structure = renderer.structure(slotCounts);
        RouteMaps routes = structure.routes();
        if (renderer.config().awaitsServiceList()
                && (seen.isTakeover()
                        || !state.known().map(Structure::routes).allMatch(routes::containsAll))) {
            isReady = false;
            problems.add("the reload is postponed until an agent has listed the services");
        }
        this.reload = state.next(isReady ? structure : null, seen, now);
        desired.forEach(this::placeForNextLoad);
    }

    /** Returns the view that the backend of a service follows in a structure. */
    private View viewIn(@Nullable Structure in, View view) {
        String key = view.service().key();
        View held = in == null ? null : views.get(HeldSelectors.watchKey(in, key));
        return held == null ? view : held.withKey(key);
    }

    /** Returns whether an edit may give a backend requests for which other servers run now. */
    private boolean takesOverRequests(View view) {
        if (loaded == null || seen.worker() == null) {
            return false;
        }
        ServiceConfig service = view.service();
        Backend backend = loaded.backends().get(service.key());
        if (backend != null) {
            // The backend still has the servers of its old selector.
            return views.containsKey(HeldSelectors.watchKey(loaded, service.key()))
                    || (!backend.service().selector().equals(service.selector())
                            && !loaded.routes().equals(RouteMaps.of(renderer.config())));
        }
        List<String> entryPoints = service.entryPoints();
        return renderer.config().frontends().stream()
                        .anyMatch(frontend -> service.key().equals(frontend.defaultService()))
                || loaded.services().stream()
                        .anyMatch(old -> !Collections.disjoint(old.entryPoints(), entryPoints));
    }

    /** Lists other instances in the file if a reload will change the selector of a backend. */
    private void placeForNextLoad(View view) {
        View next = viewIn(reload.onDisk(), view);
        ServiceConfig service = next.service();
        if (!service.equals(viewIn(loaded, view).service())) {
            // A new writer enters service through WriterHandover, after the reload.
            List<DesiredServer> instances =
                    service.balancing().singleWriter() ? List.of() : next.instances();
            var weights =
                    ServerWeights.assign(instances, service.balancing().split(), health(List.of()));
            placements.put(service.key(), SlotLayout.fill(Map.of(), weights.served()));
        }
    }

    /** Returns the plan that a controller would make if it started now. */
    public static Plan dryRun(
            ControllerConfig config, DesiredState desired, @Nullable Worker worker) {
        var seen =
                new Observation(
                        worker,
                        null,
                        false,
                        false,
                        null,
                        new ConfigWriter.Written(0, null, null),
                        null);
        var state = new ReloadState(config.haproxy().installation().config(), null, 0);
        return new Plan(
                new ConfigRenderer(config), desired.views(config.services()), true, seen, state, 0);
    }

    private void planService(View view, boolean isConfigured, ReloadState state) {
        ServiceConfig service = view.service();
        String key = service.key();
        Worker known = seen.lastKnown();
        List<Slot> slots = known == null ? List.of() : known.slots(key);
        var weights =
                ServerWeights.assign(view.instances(), service.balancing().split(), health(slots));
        Backend backend = backend(state.running(), key);
        if (backend == null && isConfigured) {
            backend = renderer.backend(service, slots.size());
        }
        boolean isFull = false;
        if (!view.isKnown()) {
            Map<Integer, DesiredServer> unchanged = new TreeMap<>();
            slots.stream()
                    .filter(slot -> slot.isInService() && !slot.isUnused())
                    .forEach(slot -> unchanged.put(slot.id(), slot.toDesiredServer()));
            placements.put(key, unchanged);
        } else if (known == null || backend == null || slots.isEmpty()) {
            placements.put(key, SlotLayout.fill(Map.of(), weights.served()));
        } else {
            isFull = planSlots(view, backend, known, weights);
        }
        if (isConfigured) {
            services.add(view.withInstances(weights.served()));
            Backend planned = backend(state.target(), key);
            int before = planned == null ? 0 : planned.slots();
            View next = Objects.requireNonNull(views.get(key));
            int instances = next.instances().size();
            slotCounts.put(
                    key, SlotLayout.count(next.service(), instances, before, slots.size(), isFull));
        }
    }

    private static @Nullable Backend backend(@Nullable Structure structure, String key) {
        return structure == null ? null : structure.backends().get(key);
    }

    private static Function<Endpoint, Health> health(List<Slot> slots) {
        Map<Endpoint, Health> health = new HashMap<>();
        slots.stream()
                .filter(Slot::isInService)
                .forEach(slot -> health.put(slot.endpoint(), slot.health()));
        return endpoint -> health.getOrDefault(endpoint, Health.ABSENT);
    }

    /** Plans the slots of an existing backend, and returns whether it needs more of them. */
    private boolean planSlots(
            View view, Backend backend, Worker worker, ServerWeights.Result weights) {
        ServiceConfig service = view.service();
        String key = service.key();
        List<Slot> slots = worker.slots(key);
        Predicate<Slot> isConnected = worker.connected()::contains;
        Admission admission = backend.check().admission();
        List<Slot> usable =
                backend.reusesSlots()
                        ? slots
                        : SlotPlan.withoutRetired(slots, weights.served(), isConnected);
        SlotPlan plan =
                SlotPlan.of(
                        service, admission, weights.served(), view.expired(), usable, isConnected);
        slotPlans.add(plan);
        // Leave a new writer out of the file. Otherwise, a reload could put it into service before
        // WriterHandover has closed the connections to the old writer.
        boolean hidesWriter =
                seen.worker() != null
                        && (WriterHandover.isPending(plan)
                                || (service.balancing().singleWriter()
                                        && !plan.unplaced().isEmpty()));
        placements.put(
                key, hidesWriter ? Map.of() : SlotLayout.fill(plan.placed(), plan.unplaced()));

        List<Slot> reserve =
                worker.allServers().getOrDefault(key, List.of()).stream()
                        .filter(Slot::isReserve)
                        .toList();
        List<DesiredServer> standIn = weights.withheld().stream().limit(1).toList();
        Admission checked = admission == Admission.IMMEDIATE ? admission : Admission.AFTER_CHECK;
        reservePlans.add(SlotPlan.of(service, checked, standIn, Set.of(), reserve, isConnected));

        if (plan.unplaced().isEmpty() || plan.isMakingRoom()) {
            return false;
        }
        long needed = slots.stream().filter(Slot::isInService).count() + plan.unplaced().size();
        if (!backend.reusesSlots() && needed <= slots.size()) {
            reloadReason =
                    key
                            + ": no unused server slots remain; with \"http-reuse never\", "
                            + "HAProxy older than 3.2 must reload to reassign a slot";
            return false;
        }
        if (slots.size() >= Structure.MAX_SLOTS) {
            problems.add(
                    "%s: no free server slots for %d instances; a backend can have at most %d slots"
                            .formatted(key, plan.unplaced().size(), Structure.MAX_SLOTS));
        }
        return true;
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
     * Returns the changes that mark a server as down if it failed its health check in the previous
     * worker but is up in the new one. The workers disagree if the check fails while HAProxy is
     * already loading the new configuration, because the state file does not contain that failure.
     */
    private List<SlotChange> missedFailures(Worker worker) {
        List<SlotChange> changes = new ArrayList<>();
        Worker previous = seen.previous();
        Structure running = reload.running();
        if (previous == null || previous.pid() == worker.pid() || running == null) {
            return changes;
        }
        running.backends()
                .forEach((key, backend) -> {
                    Function<Endpoint, Health> before = health(previous.slots(key));
                    worker.slots(key).stream()
                            .filter(slot -> backend.service().check().type() != CheckType.NONE)
                            .filter(slot ->
                                    slot.isUp() && before.apply(slot.endpoint()) == Health.FAILED)
                            .forEach(slot -> changes.add(SlotChange.markDown(key, slot)));
                });
        return changes;
    }

    /** Returns the plans of the backends that are changing their writer. */
    public List<SlotPlan> handovers() {
        return slotPlans.stream().filter(WriterHandover::isPending).toList();
    }

    /**
     * Returns the handovers that no reload can undo, because {@code haproxy.cfg} no longer lists
     * the old writer. A file that cannot be written does not count, because a full disk must not
     * leave the service without a writer.
     */
    List<SlotPlan> safeHandovers() {
        ConfigWriter.Written written = seen.written();
        SlotLayout layout = written.layout();
        Predicate<SlotPlan> isSafe =
                plan ->
                        written.failure() != null
                                || reload.onDisk() == null
                                || (layout != null && layout.of(plan.service().key()).isEmpty());
        return reload.isLoading() ? List.of() : handovers().stream().filter(isSafe).toList();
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
                layout(),
                checkStates(onDisk),
                seen.worker() == null ? seen.written().version() : seen.loadedVersion());
    }

    /** Returns the last known servers by backend. A renamed service keeps its check results. */
    private Map<String, List<Slot>> checkStates(Structure onDisk) {
        Worker worker = seen.lastKnown();
        Map<String, List<Slot>> states =
                new HashMap<>(worker == null ? Map.of() : worker.allServers());
        Structure running = reload.running();
        if (worker != null && running != null && running.version() != onDisk.version()) {
            running.backends()
                    .forEach((oldKey, old) -> {
                        if (!onDisk.backends().containsKey(oldKey)) {
                            onDisk.backends().values().stream()
                                    .map(Backend::service)
                                    .filter(service ->
                                            service.service().equals(old.service().service()))
                                    .forEach(service ->
                                            states.putIfAbsent(
                                                    service.key(), worker.slots(oldKey)));
                        }
                    });
        }
        return states;
    }

    public SlotLayout layout() {
        return new SlotLayout(placements);
    }

    /** Returns the structure that HAProxy should run. */
    public Structure target() {
        return Objects.requireNonNullElse(reload.target(), structure);
    }

    ReloadState reload() {
        return reload;
    }

    /** Returns why HAProxy must reload although its structure is unchanged, or null. */
    @Nullable String reloadReason() {
        return reloadReason;
    }

    public boolean needsReload() {
        return reloadReason != null || seen.loadedVersion() != target().version();
    }

    /** Returns whether the servers in HAProxy are the desired ones. */
    boolean isConverged() {
        return seen.worker() != null && slotPlans.stream().allMatch(SlotPlan::isEmpty);
    }

    /** Returns the configured services, each with the instances that HAProxy should have. */
    List<View> services() {
        return services;
    }

    List<String> problems() {
        return problems;
    }
}
