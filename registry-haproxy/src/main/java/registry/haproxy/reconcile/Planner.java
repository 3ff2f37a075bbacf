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
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.ServerWeights;
import registry.haproxy.catalog.ServerWeights.Health;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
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
import registry.haproxy.runtime.Worker;

/**
 * The computation of one {@link Plan}. It performs no I/O and reads no clock. An instance of this class is used once.
 *
 * <ol>
 *   <li>For each backend, plan the changes to its servers, which HAProxy applies without a reload.
 *   <li>For each configured service, count the slots that its backend needs.
 *   <li>Render the wanted {@link Structure} from the configuration and these counts.
 *   <li>Unless a missing response postpones the reload, pass that structure to {@link ReloadState}, which reloads
 *       HAProxy if it runs a different one.
 * </ol>
 *
 * <p>A new structure becomes the {@linkplain ReloadState#target target}, is then put {@linkplain ReloadState#onDisk on
 * disk}, and is finally {@linkplain ReloadState#running running}. Between reloads, the three are equal. A change in the
 * catalog needs a reload only if a backend runs out of slots.
 */
final class Planner {
    /** The instances to list in the file: those that have a slot, by number, and the others. */
    private record Listing(Map<Integer, DesiredServer> placed, List<DesiredServer> unplaced) {}

    private final ConfigRenderer renderer;
    private final Observation seen;
    private final ReloadState state;
    private final SlotHistory history;

    /**
     * The structure of the last known worker, or null if either is unknown. It is the running structure, except in the
     * pass that first sees the worker of a reload.
     */
    private final @Nullable Structure loaded;

    private final Map<String, View> views = new HashMap<>();
    private final List<View> services = new ArrayList<>();
    private final List<SlotPlan> slotPlans = new ArrayList<>();
    private final List<SlotPlan> reservePlans = new ArrayList<>();
    private final Map<String, Integer> slotCounts = new HashMap<>();
    private final Map<String, Listing> listings = new HashMap<>();
    private final List<String> problems = new ArrayList<>();

    /** The keys of the backends that have more instances than slots. */
    private final Set<String> full = new HashSet<>();

    private @Nullable String reloadReason;
    private boolean isReloadPostponed;

    /**
     * Creates a planner.
     *
     * @param state the state of the reload after the previous pass
     */
    Planner(ConfigRenderer renderer, Observation seen, ReloadState state, SlotHistory history) {
        this.history = history;
        this.renderer = renderer;
        this.seen = seen;
        this.state = state;
        this.loaded = structureOf(seen.lastKnown(), state);
    }

    private static @Nullable Structure structureOf(@Nullable Worker worker, ReloadState state) {
        return state.known()
                .filter(each -> worker != null && each.version() == worker.version())
                .findFirst()
                .orElse(null);
    }

    /**
     * Computes the plan.
     *
     * @param desired the configured services, the removed ones that HAProxy still has, and the {@link HeldSelectors}
     * @param hasWaited whether the wait for the registry's first responses has timed out. Until then, an unknown
     *     service postpones a reload, because its instances determine its slots.
     */
    Plan plan(List<View> desired, boolean hasWaited, long now) {
        Set<String> configured = new HashSet<>();
        renderer.config().services().forEach(service -> configured.add(service.key()));
        desired.forEach(view -> views.put(view.service().key(), view));
        for (View view : desired) {
            if (configured.contains(view.service().key())) {
                postponeReloadIfUnknown(view, hasWaited);
                planConfigured(view);
            } else {
                planServers(viewIn(loaded, view), backend(state.running(), view));
            }
        }

        Structure wanted = renderer.structure(slotCounts);
        postponeReloadUntilListed(wanted);
        ReloadState reload = state.next(isReloadPostponed ? null : wanted, seen, now);
        desired.forEach(view -> placeForNextLoad(view, reload.onDisk()));
        return new Plan(
                seen,
                services,
                slotPlans,
                reservePlans,
                layout(reload.onDisk()),
                Objects.requireNonNullElse(reload.target(), wanted),
                reload,
                reloadReason,
                isReloadPostponed,
                problems);
    }

    private void planConfigured(View view) {
        ServiceConfig service = view.service();
        String key = service.key();
        View followed = viewIn(loaded, view);
        int slots = slots(key).size();
        Backend backend = backend(state.running(), view);
        if (backend == null) {
            backend = renderer.backend(followed.service(), slots);
        }
        services.add(followed.withInstances(planServers(followed, backend)));

        Backend planned = backend(state.target(), view);
        int plannedSlots = planned == null ? 0 : planned.slots();
        int instances = view.instances().size();
        slotCounts.put(key, SlotLayout.count(service, instances, plannedSlots, slots, full.contains(key)));
    }

    /**
     * Plans the servers of a backend, both in HAProxy and in the file. Returns the instances that the backend should
     * have, with their weights.
     */
    private List<DesiredServer> planServers(View view, @Nullable Backend backend) {
        ServiceConfig service = view.service();
        String key = service.key();
        List<Slot> slots = slots(key);
        var weights = ServerWeights.assign(view.instances(), service.balancing().split(), Plan.health(slots));
        Worker worker = seen.lastKnown();
        if (!view.isKnown()) {
            list(key, inService(slots), List.of());
        } else if (worker == null || backend == null || slots.isEmpty()) {
            // HAProxy does not have the backend yet, so only the file lists its servers.
            list(key, Map.of(), weights.served());
        } else {
            SlotPlan plan = planSlots(view, backend, worker, weights.served());
            slotPlans.add(plan);
            listServers(plan);
            reservePlans.add(planReserve(service, backend, worker, weights.withheld()));
            makeRoomForUnplaced(plan, backend, slots);
        }
        return weights.served();
    }

    private SlotPlan planSlots(View view, Backend backend, Worker worker, List<DesiredServer> instances) {
        List<Slot> slots = worker.slots(view.service().key());
        Predicate<Slot> isConnected = worker.connected()::contains;
        List<Slot> usable = backend.reusesSlots() ? slots : SlotPlan.withoutRetired(slots, instances, isConnected);
        Admission admission = backend.check().admission();
        var pool = new SlotPlan.Pool(usable, isConnected, history, maxKept(backend, slots.size()), view.barred());
        return SlotPlan.of(view.service(), admission, instances, view.expired(), pool);
    }

    /**
     * Returns {@link SlotPlan.Pool#maxKept}. Half of the slots are released, because reusing one is faster than a
     * reload, and the only way forward if reloads fail.
     */
    private int maxKept(Backend backend, int slots) {
        boolean canReload = state.isLoading() || (seen.processes() != null && state.rejection() == null);
        return backend.reusesSlots() ? Math.max(canReload ? 1 : 0, slots / 2) : slots;
    }

    private SlotPlan planReserve(ServiceConfig service, Backend backend, Worker worker, List<DesiredServer> withheld) {
        List<Slot> reserve = worker.allServers().getOrDefault(service.key(), List.of()).stream()
                .filter(Slot::isReserve)
                .toList();
        List<DesiredServer> standIn = withheld.stream().limit(1).toList();
        Admission admission = backend.check().admission();
        Admission checked = admission == Admission.IMMEDIATE ? admission : Admission.AFTER_CHECK;
        var pool = new SlotPlan.Pool(reserve, worker.connected()::contains, history, 0, Set.of());
        return SlotPlan.of(service, checked, standIn, Set.of(), pool);
    }

    /**
     * Lists the servers of a plan in the file. A new writer is left out. Otherwise, a reload could put it into service
     * before {@link WriterHandover} has closed the connections to the old one.
     */
    private void listServers(SlotPlan plan) {
        boolean hasNewWriter = WriterHandover.isPending(plan)
                || (plan.service().balancing().singleWriter()
                        && !plan.unplaced().isEmpty());
        if (hasNewWriter && seen.worker() != null) {
            list(plan.service().key(), Map.of(), List.of());
        } else {
            list(plan.service().key(), plan.placed(), plan.unplaced());
        }
    }

    private void list(String key, Map<Integer, DesiredServer> placed, List<DesiredServer> others) {
        listings.put(key, new Listing(placed, others));
    }

    /** Returns the servers of the file, in which the unplaced instances have slots too. */
    private SlotLayout layout(@Nullable Structure onDisk) {
        Map<String, Map<Integer, DesiredServer>> backends = new HashMap<>();
        listings.forEach((key, listing) -> {
            Map<Integer, DesiredServer> servers = new TreeMap<>(listing.placed());
            Backend backend = onDisk == null ? null : onDisk.backends().get(key);
            int slots = Math.max(
                    backend == null ? 0 : backend.slots(),
                    servers.size() + listing.unplaced().size());
            List<Integer> vacant = IntStream.rangeClosed(1, slots)
                    .boxed()
                    .filter(number -> !servers.containsKey(number))
                    .toList();
            servers.putAll(history.assign(key, listing.unplaced(), vacant));
            backends.put(key, servers);
        });
        return new SlotLayout(backends);
    }

    /** Requests a reload or more slots if that is the only way to place all instances. */
    private void makeRoomForUnplaced(SlotPlan plan, Backend backend, List<Slot> slots) {
        if (plan.unplaced().isEmpty() || plan.isMakingRoom()) {
            return;
        }
        String key = plan.service().key();
        long needed = slots.stream().filter(Slot::isInService).count()
                + plan.unplaced().size();
        if (!backend.reusesSlots() && needed <= slots.size()) {
            reloadReason = key
                    + ": no unused server slots remain; with \"http-reuse never\", "
                    + "HAProxy older than 3.2 must reload to reassign a slot";
            return;
        }
        if (slots.size() >= Structure.MAX_SLOTS) {
            problems.add("%s: no free server slots for %d instances; a backend can have at most %d slots"
                    .formatted(key, plan.unplaced().size(), Structure.MAX_SLOTS));
        }
        full.add(key);
    }

    private void postponeReloadIfUnknown(View view, boolean hasWaited) {
        // Instances that were saved before the user's configuration was loaded may be old.
        boolean isKnown = seen.isTakeover() ? view.lastResponseAt() != null : view.isKnown();
        if (isKnown) {
            return;
        }
        if (!hasWaited) {
            isReloadPostponed = true;
        } else if (!isUnusableBackupDatacenter(view) && (seen.isTakeover() || takesOverRequests(view))) {
            postponeReload(
                    view.service().key() + ": the reload is postponed until the query for this backend succeeds");
        }
    }

    /** Returns whether a backup datacenter has no server up, in which case a reload loses nothing by emptying it. */
    private boolean isUnusableBackupDatacenter(View view) {
        String key = view.service().key();
        Worker worker = seen.lastKnown();
        return renderer.config().isBackupDatacenter(key)
                && (seen.isTakeover()
                        || worker == null
                        || worker.allServers().getOrDefault(key, List.of()).stream()
                                .noneMatch(slot -> slot.isInService() && slot.isUp()));
    }

    /** Returns whether an edit may give a backend requests for which the last known worker has other servers. */
    private boolean takesOverRequests(View view) {
        Worker worker = seen.lastKnown();
        if (loaded == null || worker == null) {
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
        // HAProxy may have the backend as a section with the user's own servers.
        return worker.allServers().containsKey(service.key())
                || renderer.config().frontends().stream()
                        .anyMatch(frontend -> service.key().equals(frontend.defaultService()))
                || loaded.services().stream().anyMatch(old -> !Collections.disjoint(old.entryPoints(), entryPoints));
    }

    /** Protects the routes of published services that the controller does not know yet. */
    private void postponeReloadUntilListed(Structure wanted) {
        if (!renderer.config().awaitsServiceList()) {
            return;
        }
        if (seen.isTakeover() || !state.known().map(Structure::routes).allMatch(wanted.routes()::containsAll)) {
            postponeReload("the reload is postponed until an agent has listed the services");
        }
    }

    private void postponeReload(String problem) {
        isReloadPostponed = true;
        problems.add(problem);
    }

    /** Lists other instances in the file if a reload will change the selector of a backend. */
    private void placeForNextLoad(View view, @Nullable Structure onDisk) {
        View next = viewIn(onDisk, view);
        ServiceConfig service = next.service();
        if (service.equals(viewIn(loaded, view).service())) {
            return;
        }
        // A new writer enters service through WriterHandover, after the reload.
        List<DesiredServer> instances = service.balancing().singleWriter() ? List.of() : next.instances();
        var weights = ServerWeights.assign(instances, service.balancing().split(), _ -> Health.ABSENT);
        list(service.key(), Map.of(), weights.served());
    }

    /** Returns the view that the backend of a service follows in a structure. */
    private View viewIn(@Nullable Structure in, View view) {
        String key = view.service().key();
        View held = in == null ? null : views.get(HeldSelectors.watchKey(in, key));
        return held == null ? view : held.withKey(key);
    }

    /** Returns a backend's slots. A section that the user wrote has none, even if its servers have such names. */
    private List<Slot> slots(String key) {
        Worker worker = seen.lastKnown();
        if (worker == null || worker.version() == 0) {
            return List.of();
        }
        return loaded == null || loaded.backends().containsKey(key) ? worker.slots(key) : List.of();
    }

    private static Map<Integer, DesiredServer> inService(List<Slot> slots) {
        Map<Integer, DesiredServer> servers = new TreeMap<>();
        slots.stream()
                .filter(slot -> slot.isInService() && !slot.isUnused())
                .forEach(slot -> servers.put(slot.id(), slot.toDesiredServer()));
        return servers;
    }

    private static @Nullable Backend backend(@Nullable Structure structure, View view) {
        return structure == null
                ? null
                : structure.backends().get(view.service().key());
    }
}
