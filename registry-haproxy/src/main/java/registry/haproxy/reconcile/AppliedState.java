package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import registry.api.HaproxyReport.Applied;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState.View;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.SkippedInstance;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.Worker;

/**
 * The computation of each backend's {@link Applied}, on which {@code registry maint -haproxy} relies. It compares the
 * instances of a pass with the worker before that pass, so a change counts only when HAProxy has shown it.
 *
 * @param reservePlans see {@link Plan#reservePlans}
 * @param oldWorkers the addresses that old workers may still use, by backend
 * @param usesDrainingServers tests whether a backend's server may be in use for as long as it drains
 */
record AppliedState(
        Worker worker,
        List<SlotPlan> reservePlans,
        Map<String, Set<Endpoint>> oldWorkers,
        Predicate<String> usesDrainingServers) {
    private static final int MAX_NAMES = 20;

    /** Returns the state of each backend, by key. */
    Map<String, Applied> of(List<View> services) {
        Map<String, Applied> applied = new HashMap<>();
        for (View view : services) {
            applied.put(view.service().key(), new Applied(view.index(), bounded(busy(view)), bounded(pending(view))));
        }
        return applied;
    }

    private Set<String> busy(View view) {
        String key = view.service().key();
        Map<Endpoint, DesiredServer> desired = new HashMap<>();
        view.instances().forEach(instance -> desired.put(instance.endpoint(), instance));
        for (SlotPlan plan : reservePlans) {
            if (plan.service().key().equals(key)) {
                plan.placed().values().forEach(instance -> desired.put(instance.endpoint(), instance));
            }
        }
        Set<String> busy = new TreeSet<>();
        Set<String> inUse = new HashSet<>();
        for (Endpoint address : addressesInUse(key)) {
            DesiredServer instance = desired.get(address);
            String name = instance == null ? Applied.ANY : instance.name();
            inUse.add(name);
            // A kept instance may be in maintenance, if a filter hides such instances.
            if (instance == null || instance.draining() || view.stale()) {
                busy.add(name);
            }
        }
        for (SkippedInstance skipped : view.skipped()) {
            if (skipped.servedAs().filter(inUse::contains).isPresent()) {
                busy.add(skipped.name());
            }
        }
        return busy;
    }

    /** Returns the addresses that have a connection or can get one. */
    private List<Endpoint> addressesInUse(String key) {
        List<Endpoint> addresses = new ArrayList<>();
        for (Slot slot : worker.allServers().getOrDefault(key, List.of())) {
            if (slot.isManaged() && !slot.isUnused() && (isOpen(key, slot) || worker.isConnected(slot))) {
                addresses.add(slot.endpoint());
            }
        }
        addresses.addAll(oldWorkers.getOrDefault(key, Set.of()));
        return addresses;
    }

    private boolean isOpen(String key, Slot slot) {
        return slot.isInService() && (!slot.isDraining() || slot.isAgentEnabled() || usesDrainingServers.test(key));
    }

    private Set<String> pending(View view) {
        Set<Endpoint> usable = new HashSet<>();
        for (Slot slot : worker.slots(view.service().key())) {
            if (slot.isUsable()) {
                usable.add(slot.endpoint());
            }
        }
        Set<String> pending = new TreeSet<>();
        for (DesiredServer instance : view.instances()) {
            if (instance.takesRequests() && !usable.contains(instance.endpoint())) {
                pending.add(instance.name());
            }
        }
        return pending;
    }

    static List<String> bounded(Collection<String> names) {
        return names.size() > MAX_NAMES || names.contains(Applied.ANY) ? List.of(Applied.ANY) : List.copyOf(names);
    }
}
