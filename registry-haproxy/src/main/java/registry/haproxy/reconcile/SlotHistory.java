package registry.haproxy.reconcile;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
import java.util.function.Function;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.Worker;

/**
 * The past of each slot, which HAProxy does not report. HAProxy attaches state to a server, and a slot is one server
 * for many successive instances. This record makes that state follow the instance:
 *
 * <ul>
 *   <li>Stick tables and hashes refer to a server's name, ID or position. {@link #assign} therefore gives a returning
 *       instance its former slot.
 *   <li>A server keeps its last check result during maintenance and after an address change. {@link #observe} hides
 *       that result from the rest of the controller.
 * </ul>
 *
 * <p>The record survives reloads, but not a restart of the controller. Only the {@link Reconciler} modifies it. Not
 * thread-safe.
 */
final class SlotHistory {
    /** The allowance for a check that starts late. */
    private static final Duration CHECK_MARGIN = Duration.ofSeconds(1);

    private static final class Entry {
        /** The last address other than the placeholder, if the slot has had one. */
        Endpoint endpoint = Endpoint.UNUSED;

        /** The number of the last observation in which the slot served, or 0 if it never did. */
        long lastUse;

        boolean isOccupied;
        int checkStatus = Slot.UNCHECKED;

        /** Whether no check is known to have decided the state of the current occupant. */
        boolean isCheckPending;

        /** The time by which HAProxy must have started to check the current occupant. */
        long checkDueAt;

        /** Whether the current occupant has been up, so that only its own failure takes it down. */
        boolean wasUp;
    }

    private final Map<String, Map<Integer, Entry>> backends = new HashMap<>();
    private long observations;
    private long pid;

    /**
     * Records a snapshot, and returns it without the check results that predate their instances.
     *
     * @param checkInterval returns the longest time between two checks of a backend's server
     */
    Worker observe(Worker worker, Function<String, Duration> checkInterval, long now) {
        observations++;
        backends.keySet().retainAll(worker.servers().keySet());
        boolean isNewWorker = worker.pid() != pid;
        pid = worker.pid();
        return worker.withSlots((backend, slot) -> {
            Entry entry = entry(backend, slot);
            if (isNewWorker) {
                // A state file contains only the results of the instances that it lists.
                entry.checkStatus = Slot.UNCHECKED;
            }
            boolean isOccupied = slot.isInService() && !slot.isUnused();
            boolean isReassigned = !slot.isUnused() && !slot.endpoint().equals(entry.endpoint);
            if (!isOccupied || isNewWorker) {
                entry.wasUp = false;
            }
            if (isOccupied && (isReassigned || !entry.isOccupied)) {
                entry.isCheckPending = true;
                entry.checkDueAt =
                        now + checkInterval.apply(backend).plus(CHECK_MARGIN).toNanos();
            }
            if (isOccupied || isReassigned) {
                entry.endpoint = slot.endpoint();
                entry.lastUse = observations;
            }
            entry.isOccupied = isOccupied;
            entry.isCheckPending &= isOccupied && !hasOwnResult(entry, slot, now);
            entry.checkStatus = slot.checkStatus();
            entry.wasUp |= isOccupied && slot.isUp();
            if (!entry.isCheckPending) {
                return slot;
            }
            // A server that is down again is not waiting. Its agent may have reported the failure.
            return slot.withCheckStatus(entry.wasUp && !slot.isUp() ? Slot.UNCHECKED : Slot.CHECK_PENDING);
        });
    }

    private static boolean hasOwnResult(Entry entry, Slot slot, long now) {
        if (now - entry.checkDueAt >= 0 && !slot.isBeingChecked()) {
            return true;
        }
        boolean hasChanged = slot.checkStatus() != entry.checkStatus;
        if (slot.isUp()) {
            return hasChanged || (!entry.wasUp && slot.hasPassedCheck());
        }
        return (hasChanged && slot.hasFailedCheck()) || (entry.wasUp && !slot.hasAgent());
    }

    /**
     * Records the admissions of a plan that has been applied. A server can fail its check before the next observation
     * sees it up, and must not be admitted again.
     */
    void recordAdmissions(SlotPlan plan) {
        plan.admitted().forEach(slot -> entry(plan.service().key(), slot).wasUp = true);
    }

    private Entry entry(String backend, Slot slot) {
        return backends.computeIfAbsent(backend, _ -> new HashMap<>()).computeIfAbsent(slot.id(), _ -> new Entry());
    }

    /**
     * Chooses slots for as many instances as possible, and returns the instances by slot number. Returning instances
     * get their former slots. The others get never-used slots, and then the longest vacant ones, whose instances are
     * the least likely to return.
     */
    Map<Integer, DesiredServer> assign(String backend, List<DesiredServer> instances, Collection<Integer> vacant) {
        if (instances.isEmpty()) {
            return Map.of();
        }
        Map<Integer, Entry> entries = backends.getOrDefault(backend, Map.of());
        var neverUsed = new Entry();
        SequencedSet<Integer> free = new LinkedHashSet<>();
        Map<Endpoint, Integer> formerSlots = new HashMap<>();
        vacant.stream()
                .sorted(Comparator.comparingLong(id -> entries.getOrDefault(id, neverUsed).lastUse))
                .forEachOrdered(id -> {
                    free.add(id);
                    formerSlots.put(entries.getOrDefault(id, neverUsed).endpoint, id);
                });
        Map<Integer, DesiredServer> assigned = new LinkedHashMap<>();
        List<DesiredServer> others = new ArrayList<>();
        for (DesiredServer instance : instances) {
            Integer former = formerSlots.get(instance.endpoint());
            if (former == null) {
                others.add(instance);
            } else {
                free.remove(former);
                assigned.put(former, instance);
            }
        }
        for (DesiredServer instance : others) {
            if (!free.isEmpty()) {
                assigned.put(free.removeFirst(), instance);
            }
        }
        return assigned;
    }
}
