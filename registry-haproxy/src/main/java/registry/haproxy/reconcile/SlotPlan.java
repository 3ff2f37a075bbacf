package registry.haproxy.reconcile;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.render.CheckPolicy.Admission;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;

/**
 * The changes that make the servers of one backend match the desired instances.
 *
 * @param removals the changes that take servers out of load balancing. They are applied first. To
 *     keep a usable server in the backend, the plan may put these changes at the end of {@code
 *     additions} instead.
 * @param additions the changes that add or update servers
 * @param cleanups the changes that close remaining connections and free slots; applied last
 * @param placed the instance that each slot has after the changes, by slot number
 * @param unplaced the instances for which there is no free slot
 */
public record SlotPlan(
        ServiceConfig service,
        List<SlotChange> removals,
        List<SlotChange> additions,
        List<SlotChange> cleanups,
        Map<Integer, DesiredServer> placed,
        List<DesiredServer> unplaced) {
    // After a slot is taken out of service, it keeps its address for this long, unless another
    // instance needs the slot. If a flapping instance returns within that time, restoring it takes
    // one command instead of four.
    private static final long LINGER_SECONDS = 2;

    /**
     * Returns the slots that are not retired. A slot is retired if it is out of service, has no
     * connections, and still has the address of an instance that is no longer desired. Some
     * backends cannot reuse slots. Omitting their retired slots keeps the plan from freeing or
     * reassigning them.
     */
    static List<Slot> withoutRetired(
            List<Slot> slots, List<DesiredServer> instances, Predicate<Slot> isConnected) {
        Set<Endpoint> desiredEndpoints =
                instances.stream().map(DesiredServer::endpoint).collect(Collectors.toSet());
        return slots.stream()
                .filter(slot ->
                        slot.isInService()
                                || slot.isUnused()
                                || desiredEndpoints.contains(slot.endpoint())
                                || isConnected.test(slot))
                .toList();
    }

    boolean isEmpty() {
        return removals.isEmpty()
                && additions.isEmpty()
                && cleanups.isEmpty()
                && unplaced.isEmpty();
    }

    /**
     * Returns whether this plan removes servers while instances are waiting for a slot. The next
     * pass may be able to reuse the freed slots.
     */
    boolean isMakingRoom() {
        return !unplaced.isEmpty() && !removals.isEmpty();
    }

    /**
     * Returns the changes of all plans in the order to apply them: removals, additions, and then
     * cleanups. Removals come first, because a server that fails requests is worse than one that is
     * missing.
     */
    public static List<SlotChange> changes(List<SlotPlan> plans) {
        return Stream.<Function<SlotPlan, List<SlotChange>>>of(
                        SlotPlan::removals, SlotPlan::additions, SlotPlan::cleanups)
                .flatMap(part -> plans.stream().map(part).flatMap(List::stream))
                .toList();
    }

    /**
     * Computes the plan for one backend.
     *
     * @param instances the desired instances, with distinct endpoints
     * @param expired the instances whose drain time has passed; their connections are closed
     * @param slots the servers as HAProxy currently reports them
     * @param isConnected tests whether a server still has connections. It is called only for
     *     servers that are out of service.
     */
    static SlotPlan of(
            ServiceConfig service,
            Admission admission,
            List<DesiredServer> instances,
            Set<Endpoint> expired,
            List<Slot> slots,
            Predicate<Slot> isConnected) {
        Map<Endpoint, DesiredServer> desiredByEndpoint = new LinkedHashMap<>();
        instances.forEach(instance -> desiredByEndpoint.put(instance.endpoint(), instance));
        Map<Endpoint, Slot> existingSlots = existingSlots(slots, desiredByEndpoint.keySet());
        var plan =
                new SlotPlan(
                        service,
                        new ArrayList<>(),
                        new ArrayList<>(),
                        new ArrayList<>(),
                        new HashMap<>(),
                        new ArrayList<>());
        boolean hasUsableServer =
                slots.stream().anyMatch(slot -> remainsUsable(slot, desiredByEndpoint));
        boolean waitsForCheck = admission.waitsForCheck(hasUsableServer);
        // When the last usable server leaves, the servers that wait for their first check take
        // over.
        boolean skipsCheck =
                admission == Admission.AFTER_CHECK_UNLESS_ALONE
                        && !hasUsableServer
                        && slots.stream().anyMatch(SlotPlan::isUsable);
        // A server that must pass a check cannot take over yet, and its first check can be a whole
        // interval away. The last usable servers stay until then, unless on_empty is "drop".
        boolean keepsLast =
                admission == Admission.AFTER_CHECK
                        && !hasUsableServer
                        && !service.retention().onEmpty().isZero()
                        && instances.stream()
                                .filter(DesiredServer::takesRequests)
                                .anyMatch(each ->
                                        willBeChecked(existingSlots.get(each.endpoint()), slots));
        List<Slot> idle = new ArrayList<>();
        for (Slot slot : slots) {
            DesiredServer instance = desiredByEndpoint.get(slot.endpoint());
            if (instance != null && slot.equals(existingSlots.get(slot.endpoint()))) {
                plan.placed.put(slot.id(), instance);
                boolean isRemoval = slot.isInService() && !instance.takesRequests();
                SlotChange.serve(service.key(), slot, instance, waitsForCheck)
                        .ifPresent((isRemoval ? plan.removals : plan.additions)::add);
                if (skipsCheck && slot.isAwaitingCheck() && !instance.draining()) {
                    plan.additions.add(SlotChange.markUp(service.key(), slot));
                }
            } else if (keepsLast && isUsable(slot)) {
                plan.placed.put(slot.id(), slot.toDesiredServer());
            } else if (slot.isInService()) {
                plan.removals.add(SlotChange.disable(service.key(), slot));
                if (service.balancing().singleWriter()) {
                    plan.removals.add(SlotChange.shutdown(service.key(), slot));
                }
            } else if (slot.isUnused() || !isConnected.test(slot)) {
                idle.add(slot);
            } else if (service.balancing().singleWriter()) {
                plan.removals.add(SlotChange.shutdown(service.key(), slot));
            } else if (slot.sinceChange()
                            > Math.max(LINGER_SECONDS, service.retention().drain().toSeconds())
                    || expired.contains(slot.endpoint())) {
                plan.cleanups.add(SlotChange.shutdown(service.key(), slot));
            }
        }
        // Prefer unused slots. Next, prefer the slots that have been idle longest, because their
        // instances are least likely to return. Break ties in favor of a slot without a failed
        // check, because a slot keeps the check status of its previous address.
        idle.sort(
                Comparator.comparingLong((Slot slot) ->
                                slot.isUnused() ? Long.MIN_VALUE : -slot.sinceChange())
                        .thenComparing(Slot::hasFailedCheck));
        Queue<Slot> free = new ArrayDeque<>(idle);
        for (DesiredServer instance : desiredByEndpoint.values()) {
            if (existingSlots.containsKey(instance.endpoint())) {
                continue;
            }
            Slot slot = free.poll();
            if (slot == null) {
                plan.unplaced.add(instance);
            } else {
                plan.placed.put(slot.id(), instance);
                SlotChange.serve(service.key(), slot, instance, waitsForCheck)
                        .ifPresent(plan.additions::add);
            }
        }
        free.stream()
                .filter(slot -> slot.sinceChange() >= LINGER_SECONDS && !slot.isUnused())
                .forEach(slot -> plan.cleanups.add(SlotChange.free(service.key(), slot)));
        if (!plan.additions.isEmpty()
                && !service.balancing().singleWriter()
                && plan.unplaced.isEmpty()
                && !hasUsableServer) {
            // No current server remains usable. Remove the old servers only after adding the new
            // ones, so that the backend is not empty in between.
            plan.additions.addAll(plan.removals);
            plan.removals.clear();
        }
        return plan;
    }

    private static boolean remainsUsable(
            Slot slot, Map<Endpoint, DesiredServer> desiredByEndpoint) {
        DesiredServer instance = desiredByEndpoint.get(slot.endpoint());
        return isUsable(slot) && instance != null && instance.takesRequests();
    }

    private static boolean willBeChecked(@Nullable Slot existing, List<Slot> slots) {
        return existing == null
                ? slots.stream().anyMatch(Slot::isUnused)
                : !existing.isInService() || existing.isAwaitingCheck();
    }

    private static boolean isUsable(Slot slot) {
        return slot.isInService() && slot.isUp() && !slot.isDraining() && slot.weight() > 0;
    }

    /**
     * Returns the slot to keep for each desired endpoint that already has one. A slot that is in
     * service is preferred.
     */
    private static Map<Endpoint, Slot> existingSlots(
            List<Slot> slots, Set<Endpoint> desiredEndpoints) {
        Map<Endpoint, Slot> existingSlots = new HashMap<>();
        for (Slot slot : slots) {
            if (desiredEndpoints.contains(slot.endpoint())) {
                existingSlots.merge(
                        slot.endpoint(),
                        slot,
                        (first, other) ->
                                first.isInService() || !other.isInService() ? first : other);
            }
        }
        return existingSlots;
    }
}
