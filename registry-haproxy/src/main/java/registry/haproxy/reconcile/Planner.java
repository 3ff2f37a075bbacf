package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.Selection;
import registry.haproxy.catalog.ServerWeights;
import registry.haproxy.config.ConfigSource;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.ControllerConfig.Subset;
import registry.haproxy.reconcile.Configurations.Renderers;
import registry.haproxy.reload.Observation;
import registry.haproxy.reload.ReloadState;
import registry.haproxy.render.CheckPolicy.Admission;
import registry.haproxy.render.ConfigRenderer;
import registry.haproxy.render.SlotLayout;
import registry.haproxy.render.Structure;
import registry.haproxy.render.Structure.Backend;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.Worker;

/**
 * The computation of one {@link Plan}. It performs no I/O and reads no clock. An instance of this class is used once.
 *
 * <ol>
 *   <li>For each backend that HAProxy has, plan the changes to its servers, which need no reload. A backend follows
 *       only the service of the structure that its worker has loaded.
 *   <li>Render the {@link Structure} of the accepted configuration, with the slots that each backend needs.
 *   <li>Do the same for an {@link Edit}, unless it has been refused.
 *   <li>Pass both to {@link EditState}, which chooses the structure that {@link ReloadState} brings into HAProxy.
 *   <li>List the servers of the structure that is on disk.
 * </ol>
 *
 * <p>A new structure becomes the {@linkplain ReloadState#target target}, is then put {@linkplain ReloadState#onDisk on
 * disk}, and is finally {@linkplain ReloadState#running running}. Between reloads, the three are equal. A change in the
 * catalog needs a reload only if a backend runs out of slots.
 */
final class Planner {
    /** The instances to list in the file: those that have a slot, by number, and the others. */
    private record Listing(Map<Integer, DesiredServer> placed, List<DesiredServer> unplaced) {}

    private final Renderers configs;
    private final Function<List<ServiceConfig>, List<View>> lookup;
    private final Observation seen;
    private final EditState editState;
    private final ReloadState state;
    private final SlotHistory history;

    /**
     * The structure of the last known worker, or null if either is unknown. It is the running structure, except in the
     * pass that first sees the worker of a reload.
     */
    private final @Nullable Structure loaded;

    /** The results of {@link #lookup}. Between edits, all configurations and structures have the same services. */
    private final List<Map.Entry<List<ServiceConfig>, List<View>>> lookups = new ArrayList<>();

    /** The services that HAProxy's backends follow, by key, each with the instances that it should have. */
    private final Map<String, View> followed = new HashMap<>();

    private final List<SlotPlan> slotPlans = new ArrayList<>();
    private final List<SlotPlan> reservePlans = new ArrayList<>();
    private final Map<String, Listing> listings = new HashMap<>();
    private final List<String> problems = new ArrayList<>();

    /** The keys of the backends that have more instances than slots. */
    private final Set<String> full = new HashSet<>();

    private @Nullable String reloadReason;

    /**
     * Creates a planner.
     *
     * @param lookup returns the views of the services of one configuration
     * @param state the state of the reload after the previous pass
     */
    Planner(
            Renderers configs,
            Function<List<ServiceConfig>, List<View>> lookup,
            Observation seen,
            EditState editState,
            ReloadState state,
            SlotHistory history) {
        this.history = history;
        this.configs = configs;
        this.lookup = lookup;
        this.seen = seen;
        this.editState = editState;
        this.state = state;
        this.loaded = state.structureOf(seen.lastKnown());
    }

    Plan plan(long now) {
        ConfigRenderer current = configs.current();
        for (View view : views(loaded == null ? current.config().services() : loaded.services())) {
            String key = view.service().key();
            Backend backend = loaded == null
                    ? current.backend(view.service(), slots(key).size())
                    : Objects.requireNonNull(loaded.backends().get(key));
            followed.put(key, view.withInstances(planServers(view, backend)));
        }

        Structure accepted = configs.accepted() == null ? null : structure(configs.accepted());
        ConfigRenderer file = editState.isRefused() ? null : configs.edit();
        Edit edit = file == null
                ? null
                : new Edit(structure(file), views(file.config().services()), configs.isListed());
        EditState.Step step = editState.next(accepted, edit, seen, state, now);
        ReloadState reload = step.reload();

        List<View> services = views(current.config().services()).stream()
                .map(view -> followed.getOrDefault(view.service().key(), view))
                .toList();
        Structure target = reload.target();
        return new Plan(
                seen,
                services,
                slotPlans,
                reservePlans,
                layout(reload.onDisk()),
                target == null ? structure(current) : target,
                step.edit(),
                reload,
                reloadReason,
                configs.edit() != null,
                problems);
    }

    private List<View> views(List<ServiceConfig> services) {
        for (var earlier : lookups) {
            if (earlier.getKey().equals(services)) {
                return earlier.getValue();
            }
        }
        lookups.add(Map.entry(services, lookup.apply(services)));
        return lookups.getLast().getValue();
    }

    /** Renders a configuration with the slots that each backend needs. */
    private Structure structure(ConfigRenderer renderer) {
        var source = ConfigSource.of(renderer.config());
        // The slots of a refused edit must not pass to another configuration.
        Structure target = state.target();
        Map<String, Backend> planned = target != null && source.equals(target.source()) ? target.backends() : Map.of();
        Map<String, Integer> counts = new HashMap<>();
        for (View view : views(renderer.config().services())) {
            ServiceConfig service = view.service();
            String key = service.key();
            Backend backend = planned.get(key);
            View old = followed.get(key);
            int slots = slots(key).size();
            int instances = view.instances().size();
            boolean isFollowed = old != null && Selection.isSame(old.service(), service);
            boolean isFull = isFollowed ? full.contains(key) : instances > slots;
            counts.put(
                    key,
                    SlotLayout.count(
                            service, instances, backend == null ? 0 : backend.slots(), slots, isFull && slots > 0));
        }
        return renderer.structure(counts).withSource(source);
    }

    /**
     * Plans the servers of a backend, both in HAProxy and in the file. Returns the instances that the backend should
     * have, with their weights.
     */
    private List<DesiredServer> planServers(View view, Backend backend) {
        ServiceConfig service = view.service();
        String key = service.key();
        List<Slot> slots = slots(key);
        var weights = weigh(service, view.instances(), slots);
        Worker worker = seen.lastKnown();
        if (!view.isKnown()) {
            listings.put(key, new Listing(inService(slots), List.of()));
        } else if (worker == null || slots.isEmpty()) {
            // HAProxy does not have the backend yet, so only the file lists its servers.
            listings.put(key, new Listing(Map.of(), weights.served()));
        } else {
            SlotPlan plan = planSlots(view, backend, worker, weights.served());
            slotPlans.add(plan);
            listings.put(key, plannedListing(plan));
            planReserve(service, backend, worker, weights.withheld());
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
        return new SlotPlanner(view.service(), admission, view.expired(), pool).plan(instances);
    }

    /**
     * Returns {@link SlotPlan.Pool#maxKept}. Half of the slots are released, because reusing one is faster than a
     * reload, and the only way forward if reloads fail.
     */
    private int maxKept(Backend backend, int slots) {
        boolean canReload = state.isLoading() || (seen.processes() != null && state.rejection() == null);
        return backend.reusesSlots() ? Math.max(canReload ? 1 : 0, slots / 2) : slots;
    }

    private void planReserve(ServiceConfig service, Backend backend, Worker worker, List<DesiredServer> withheld) {
        List<Slot> reserve = Slot.filter(worker.allServers().getOrDefault(service.key(), List.of()), Slot::isReserve);
        if (reserve.isEmpty()) {
            return;
        }
        List<DesiredServer> standIn = withheld.stream().limit(1).toList();
        Admission admission = backend.check().admission();
        Admission checked = admission == Admission.IMMEDIATE ? admission : Admission.AFTER_CHECK;
        var pool = new SlotPlan.Pool(reserve, worker.connected()::contains, history, 0, Set.of());
        reservePlans.add(new SlotPlanner(service, checked, Set.of(), pool).plan(standIn));
    }

    /**
     * Returns the servers of a plan for the file. A new writer is left out. Otherwise, a reload could put it into
     * service before {@link WriterHandover} has closed the connections to the old one.
     */
    private Listing plannedListing(SlotPlan plan) {
        boolean hasNewWriter = WriterHandover.isPending(plan)
                || (plan.service().balancing().singleWriter()
                        && !plan.unplaced().isEmpty());
        return hasNewWriter && seen.worker() != null
                ? new Listing(Map.of(), List.of())
                : new Listing(plan.placed(), plan.unplaced());
    }

    /** Returns the servers of the file, in which the unplaced instances have slots too. */
    private SlotLayout layout(@Nullable Structure onDisk) {
        Map<String, Map<Integer, DesiredServer>> backends = new HashMap<>();
        for (View view : views(onDisk == null ? configs.current().config().services() : onDisk.services())) {
            String key = view.service().key();
            Listing listing = listing(view);
            Map<Integer, DesiredServer> servers = new TreeMap<>(listing.placed());
            backends.put(key, servers);
            if (listing.unplaced().isEmpty()) {
                continue;
            }
            Backend backend = onDisk == null ? null : onDisk.backends().get(key);
            int slots = Math.max(
                    backend == null ? 0 : backend.slots(),
                    servers.size() + listing.unplaced().size());
            List<Integer> vacant = IntStream.rangeClosed(1, slots)
                    .boxed()
                    .filter(number -> !servers.containsKey(number))
                    .toList();
            servers.putAll(history.assign(key, listing.unplaced(), vacant));
        }
        return new SlotLayout(backends);
    }

    /** Returns the instances to list for a service of the file, whose settings HAProxy may not have loaded yet. */
    private Listing listing(View view) {
        ServiceConfig service = view.service();
        View old = followed.get(service.key());
        Listing current = listings.get(service.key());
        if (old != null && current != null && Selection.isSame(old.service(), service)) {
            boolean hasSameWeights =
                    old.service().balancing().split().equals(service.balancing().split());
            if (!view.isKnown() || (hasSameWeights && old.service().retention().equals(service.retention()))) {
                return current;
            }
        }
        List<Slot> slots = slots(service.key());
        List<DesiredServer> instances = view.isKnown() ? view.instances() : List.of();
        if (service.balancing().singleWriter() && current != null && seen.worker() != null && !slots.isEmpty()) {
            // A new writer enters service through WriterHandover, after the reload.
            List<Endpoint> serving = current.placed().values().stream()
                    .map(DesiredServer::endpoint)
                    .toList();
            instances = instances.stream()
                    .filter(instance -> serving.equals(List.of(instance.endpoint())))
                    .toList();
        }
        return new Listing(Map.of(), weigh(service, instances, slots).served());
    }

    private static ServerWeights.Result weigh(ServiceConfig service, List<DesiredServer> instances, List<Slot> slots) {
        // Only a split depends on the check results.
        List<Subset> split = service.balancing().split();
        return ServerWeights.assign(instances, split, Plan.health(split.isEmpty() ? List.of() : slots));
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

    /** Returns a backend's slots. A section that the user wrote has none, even if its servers have such names. */
    private List<Slot> slots(String key) {
        Worker worker = seen.lastKnown();
        if (worker == null || worker.version() == 0) {
            return List.of();
        }
        return loaded == null || loaded.backends().containsKey(key) ? worker.slots(key) : List.of();
    }

    private static Map<Integer, DesiredServer> inService(List<Slot> slots) {
        return slots.stream()
                .filter(slot -> slot.isInService() && !slot.isUnused())
                .collect(Collectors.toMap(Slot::id, Slot::toDesiredServer));
    }
}
