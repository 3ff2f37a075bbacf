package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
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
 *   <li>Find the slot that each desired instance already has, and let {@link SlotHistory} choose idle slots for the
 *       others.
 *   <li>If no usable server would stay, decide how to bridge the gap. Successors skip their first check if the
 *       {@link Admission} allows it. If none can serve yet, old servers are kept.
 *   <li>Update the assigned slots, and take every other slot one step toward being free: out of service first, then
 *       without connections, and then without an address.
 *   <li>Order the removals after the additions if the backend would otherwise be briefly empty.
 * </ol>
 */
final class SlotPlanner {
    // After a slot is taken out of service, it keeps its address for this long, unless another instance needs the slot.
    // If a flapping instance returns within that time, restoring it takes one command instead of four.
    private static final long LINGER_SECONDS = 2;

    /** The ability of a successor to take requests, from best to worst. */
    private enum Readiness {
        READY,
        /** The first check can be a whole interval away. */
        AWAITS_CHECK,
        AWAITS_SLOT_OR_WEIGHT,
        UNUSABLE
    }

    private final ServiceConfig service;
    private final Admission admission;
    private final Set<Endpoint> expired;
    private final SlotPlan.Pool pool;

    private final Map<Endpoint, DesiredServer> desired = new LinkedHashMap<>();

    /** The current or new slot of each desired endpoint, if it has one. */
    private final Map<Endpoint, Slot> assigned = new HashMap<>();

    private final List<SlotChange> removals = new ArrayList<>();
    private final List<SlotChange> additions = new ArrayList<>();
    private final List<SlotChange> cleanups = new ArrayList<>();
    private final Map<Integer, DesiredServer> placed = new HashMap<>();
    private final List<DesiredServer> unplaced = new ArrayList<>();
    private final Set<Slot> admitted = new HashSet<>();

    /** Creates a planner. The connections of the {@code expired} instances, which have drained, are closed. */
    SlotPlanner(ServiceConfig service, Admission admission, Set<Endpoint> expired, SlotPlan.Pool pool) {
        this.service = service;
        this.admission = admission;
        this.expired = expired;
        this.pool = pool;
    }

    /** Computes the plan for the desired instances, which must have distinct endpoints. */
    SlotPlan plan(List<DesiredServer> instances) {
        instances.forEach(instance -> desired.put(instance.endpoint(), instance));
        findExistingSlots();
        if (!unplaced.isEmpty()) {
            assignIdleSlots();
        }
        List<Slot> usable = Slot.filter(pool.slots(), Slot::isUsable);
        boolean hasOverlap = usable.stream().anyMatch(this::remainsUsable);
        boolean losesLastServer = !hasOverlap && !usable.isEmpty();
        Set<Slot> kept = losesLastServer ? Set.copyOf(serversToKeep(usable)) : Set.of();
        for (Slot slot : pool.slots()) {
            DesiredServer instance = placed.get(slot.id());
            if (kept.contains(slot)) {
                placed.put(slot.id(), slot.toDesiredServer());
            } else if (instance != null) {
                update(slot, instance, admission.waitsForCheck(hasOverlap));
                if (losesLastServer && instance.takesRequests()) {
                    admitIfWaiting(slot);
                }
            } else {
                vacate(slot);
            }
        }
        boolean isMakingRoom = !unplaced.isEmpty() && !removals.isEmpty();
        // Two writers must never overlap.
        if (!hasOverlap && !additions.isEmpty() && !service.balancing().singleWriter()) {
            additions.addAll(removals);
            removals.clear();
        }
        return new SlotPlan(
                service,
                removals,
                additions,
                cleanups,
                placed,
                unplaced,
                admitted,
                isMakingRoom,
                /* isBridging= */ !kept.isEmpty());
    }

    /** If several slots have the same endpoint, one that is in service is preferred. */
    private void findExistingSlots() {
        for (Slot slot : pool.slots()) {
            if (desired.containsKey(slot.endpoint())) {
                assigned.merge(
                        slot.endpoint(),
                        slot,
                        (first, other) -> first.isInService() || !other.isInService() ? first : other);
            }
        }
        for (DesiredServer instance : desired.values()) {
            Slot slot = assigned.get(instance.endpoint());
            if (slot == null) {
                unplaced.add(instance);
            } else {
                placed.put(slot.id(), instance);
            }
        }
    }

    private void assignIdleSlots() {
        List<Slot> idle = pool.slots().stream()
                .filter(slot -> isIdle(slot) && !placed.containsKey(slot.id()))
                .toList();
        placed.putAll(pool.history()
                .assign(service.key(), unplaced, idle.stream().map(Slot::id).toList()));
        for (Slot slot : idle) {
            DesiredServer instance = placed.get(slot.id());
            if (instance != null) {
                assigned.put(instance.endpoint(), slot);
            }
        }
        unplaced.removeIf(instance -> assigned.containsKey(instance.endpoint()));
    }

    /** Returns the departing servers that stay because no successor can serve yet. */
    private List<Slot> serversToKeep(List<Slot> departing) {
        if (service.balancing().singleWriter() || service.retention().onEmpty().isZero()) {
            return List.of();
        }
        Readiness best = desired.values().stream()
                .map(this::readiness)
                .min(Comparator.naturalOrder())
                .orElse(Readiness.UNUSABLE);
        int limit = switch (best) {
            case READY, UNUSABLE -> 0;
            case AWAITS_CHECK -> departing.size();
            case AWAITS_SLOT_OR_WEIGHT -> pool.maxKept();
        };
        return departing.stream()
                .filter(slot -> !getsZeroWeight(slot) && !pool.barred().contains(slot.endpoint()))
                .limit(limit)
                .toList();
    }

    private Readiness readiness(DesiredServer instance) {
        if (!instance.takesRequests()) {
            return Readiness.UNUSABLE;
        }
        Slot slot = assigned.get(instance.endpoint());
        if (slot == null) {
            return Readiness.AWAITS_SLOT_OR_WEIGHT;
        }
        boolean isUnchecked = !slot.isInService() || slot.isAwaitingCheck();
        if (!isUnchecked && (!slot.isUp() || slot.isAgentEnabled())) {
            return Readiness.UNUSABLE;
        }
        if (isUnchecked && admission == Admission.AFTER_CHECK) {
            return Readiness.AWAITS_CHECK;
        }
        // HAProxy may reject every other weight until a reload.
        return slot.weight() == 0 && !slot.hasAgent() ? Readiness.AWAITS_SLOT_OR_WEIGHT : Readiness.READY;
    }

    private void update(Slot slot, DesiredServer instance, boolean waitsForCheck) {
        boolean isRemoval = slot.isInService() && !instance.takesRequests();
        SlotChange.serve(service.key(), slot, instance, waitsForCheck)
                .ifPresent((isRemoval ? removals : additions)::add);
        if (!slot.isInService() && !waitsForCheck) {
            admitted.add(slot);
        }
    }

    private void admitIfWaiting(Slot slot) {
        if (admission == Admission.AFTER_CHECK_UNLESS_ALONE && slot.isAwaitingCheck()) {
            additions.add(SlotChange.admit(service.key(), slot));
            admitted.add(slot);
        }
    }

    private void vacate(Slot slot) {
        if (slot.isInService()) {
            takeOutOfService(slot);
        } else if (isConnected(slot)) {
            closeConnectionsIfDue(slot);
        } else if (isIdle(slot) && !slot.isUnused() && slot.sinceChange() >= LINGER_SECONDS) {
            cleanups.add(SlotChange.free(service.key(), slot));
        }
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

    private boolean isIdle(Slot slot) {
        return !slot.isInService() && !isConnected(slot) && !slot.expectsLateAgentReply();
    }

    private boolean isConnected(Slot slot) {
        return !slot.isUnused() && pool.isConnected().test(slot);
    }

    private boolean remainsUsable(Slot slot) {
        DesiredServer instance = placed.get(slot.id());
        return instance != null && instance.takesRequests();
    }

    private boolean getsZeroWeight(Slot slot) {
        DesiredServer instance = placed.get(slot.id());
        return instance != null && instance.weight() == 0 && !instance.draining();
    }
}
