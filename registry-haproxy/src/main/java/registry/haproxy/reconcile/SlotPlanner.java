package registry.haproxy.reconcile;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.function.Predicate;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.render.CheckPolicy.Admission;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;

/**
 * The computation of one {@link SlotPlan}. An instance of this class is used once.
 *
 * <ol>
 *   <li>Find the slot that each desired instance already has.
 *   <li>Choose the {@link Succession}.
 *   <li>Update each of these slots, and take every other slot one step toward being idle: out of
 *       service first, and then without connections.
 *   <li>Give the idle slots to the instances that have none, and free the rest.
 *   <li>Order the removals after the additions if the backend would otherwise be briefly empty.
 * </ol>
 */
final class SlotPlanner {
    // After a slot is taken out of service, it keeps its address for this long, unless another
    // instance needs the slot. If a flapping instance returns within that time, restoring it takes
    // one command instead of four.
    private static final long LINGER_SECONDS = 2;

    /** The transition from the current servers of the backend to the desired ones. */
    private enum Succession {
        /** A usable server stays, so the backend can wait for the others. */
        OVERLAPPING,
        /**
         * No usable server stays. New servers enter service unchecked, and waiting ones are marked
         * up.
         */
        SKIP_FIRST_CHECK,
        /**
         * The usable servers are no longer desired, but keep serving until a successor has been
         * checked.
         */
        KEEP_UNTIL_CHECKED,
        /** No usable server stays, and the successors enter service in the usual way. */
        REPLACING
    }

    private final ServiceConfig service;
    private final Admission admission;
    private final Set<Endpoint> expired;
    private final List<Slot> slots;
    private final Predicate<Slot> isConnected;

    private final Map<Endpoint, DesiredServer> desired = new LinkedHashMap<>();

    /** The slot that each desired endpoint already has, if it has one. */
    private final Map<Endpoint, Slot> existing = new HashMap<>();

    private final List<Slot> idle = new ArrayList<>();
    private final List<SlotChange> removals = new ArrayList<>();
    private final List<SlotChange> additions = new ArrayList<>();
    private final List<SlotChange> cleanups = new ArrayList<>();
    private final Map<Integer, DesiredServer> placed = new HashMap<>();
    private final List<DesiredServer> unplaced = new ArrayList<>();

    /** Creates a planner. {@link SlotPlan#of} describes the parameters. */
    SlotPlanner(
            ServiceConfig service,
            Admission admission,
            Set<Endpoint> expired,
            List<Slot> slots,
            Predicate<Slot> isConnected) {
        this.service = service;
        this.admission = admission;
        this.expired = expired;
        this.slots = slots;
        this.isConnected = isConnected;
    }

    SlotPlan plan(List<DesiredServer> instances) {
        instances.forEach(instance -> desired.put(instance.endpoint(), instance));
        findExistingSlots();
        Succession succession = chooseSuccession();
        slots.forEach(slot -> planSlot(slot, succession));
        assignIdleSlots(succession);
        if (mustAddBeforeRemoving(succession)) {
            additions.addAll(removals);
            removals.clear();
        }
        return new SlotPlan(service, removals, additions, cleanups, placed, unplaced);
    }

    /** If several slots have the same endpoint, one that is in service is preferred. */
    private void findExistingSlots() {
        for (Slot slot : slots) {
            if (desired.containsKey(slot.endpoint())) {
                existing.merge(
                        slot.endpoint(),
                        slot,
                        (first, other) ->
                                first.isInService() || !other.isInService() ? first : other);
            }
        }
    }

    private Succession chooseSuccession() {
        if (slots.stream().anyMatch(this::remainsUsable)) {
            return Succession.OVERLAPPING;
        }
        if (slots.stream().noneMatch(SlotPlanner::isUsable)) {
            return Succession.REPLACING;
        }
        if (admission == Admission.AFTER_CHECK_UNLESS_ALONE) {
            return Succession.SKIP_FIRST_CHECK;
        }
        if (admission == Admission.IMMEDIATE || service.retention().onEmpty().isZero()) {
            return Succession.REPLACING;
        }
        // The first check of a successor can be a whole interval away.
        return desired.values().stream().anyMatch(this::willBeChecked)
                ? Succession.KEEP_UNTIL_CHECKED
                : Succession.REPLACING;
    }

    private void planSlot(Slot slot, Succession succession) {
        DesiredServer instance = desired.get(slot.endpoint());
        if (instance != null && slot.equals(existing.get(slot.endpoint()))) {
            update(slot, instance, succession);
        } else if (succession == Succession.KEEP_UNTIL_CHECKED && isUsable(slot)) {
            placed.put(slot.id(), slot.toDesiredServer());
        } else if (slot.isInService()) {
            takeOutOfService(slot);
        } else if (!slot.isUnused() && isConnected.test(slot)) {
            closeConnectionsIfDue(slot);
        } else {
            idle.add(slot);
        }
    }

    private void update(Slot slot, DesiredServer instance, Succession succession) {
        boolean isRemoval = slot.isInService() && !instance.takesRequests();
        place(slot, instance, succession).ifPresent((isRemoval ? removals : additions)::add);
        if (succession == Succession.SKIP_FIRST_CHECK
                && slot.isAwaitingCheck()
                && !instance.draining()) {
            additions.add(SlotChange.markUp(service.key(), slot));
        }
    }

    /** Assigns a slot to an instance, and returns the change that HAProxy needs for that. */
    private Optional<SlotChange> place(Slot slot, DesiredServer instance, Succession succession) {
        placed.put(slot.id(), instance);
        boolean waitsForCheck = admission.waitsForCheck(succession == Succession.OVERLAPPING);
        return SlotChange.serve(service.key(), slot, instance, waitsForCheck);
    }

    private void takeOutOfService(Slot slot) {
        removals.add(SlotChange.disable(service.key(), slot));
        if (service.balancing().singleWriter()) {
            removals.add(SlotChange.shutdown(service.key(), slot));
        }
    }

    private void closeConnectionsIfDue(Slot slot) {
        long drainSeconds = Math.max(LINGER_SECONDS, service.retention().drain().toSeconds());
        if (service.balancing().singleWriter()) {
            removals.add(SlotChange.shutdown(service.key(), slot));
        } else if (slot.sinceChange() > drainSeconds || expired.contains(slot.endpoint())) {
            cleanups.add(SlotChange.shutdown(service.key(), slot));
        }
    }

    private void assignIdleSlots(Succession succession) {
        // Prefer unused slots. Next, prefer the slots that have been idle longest, because their
        // instances are least likely to return. Break ties in favor of a slot without a failed
        // check, because a slot keeps the check status of its previous address.
        idle.sort(
                Comparator.comparingLong((Slot slot) ->
                                slot.isUnused() ? Long.MIN_VALUE : -slot.sinceChange())
                        .thenComparing(Slot::hasFailedCheck));
        Queue<Slot> free = new ArrayDeque<>(idle);
        for (DesiredServer instance : desired.values()) {
            if (existing.containsKey(instance.endpoint())) {
                continue;
            }
            Slot slot = free.poll();
            if (slot == null) {
                unplaced.add(instance);
            } else {
                place(slot, instance, succession).ifPresent(additions::add);
            }
        }
        free.stream()
                .filter(slot -> slot.sinceChange() >= LINGER_SECONDS && !slot.isUnused())
                .forEach(slot -> cleanups.add(SlotChange.free(service.key(), slot)));
    }

    private boolean mustAddBeforeRemoving(Succession succession) {
        if (succession == Succession.OVERLAPPING || additions.isEmpty()) {
            return false;
        }
        // Two writers must never overlap, and an unplaced instance needs the slot of an old server.
        return !service.balancing().singleWriter() && unplaced.isEmpty();
    }

    private boolean remainsUsable(Slot slot) {
        DesiredServer instance = desired.get(slot.endpoint());
        return isUsable(slot) && instance != null && instance.takesRequests();
    }

    private boolean willBeChecked(DesiredServer instance) {
        if (!instance.takesRequests()) {
            return false;
        }
        Slot slot = existing.get(instance.endpoint());
        return slot == null
                ? slots.stream().anyMatch(Slot::isUnused)
                : !slot.isInService() || slot.isAwaitingCheck();
    }

    private static boolean isUsable(Slot slot) {
        return slot.isInService() && slot.isUp() && !slot.isDraining() && slot.weight() > 0;
    }
}
