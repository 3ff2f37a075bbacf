package registry.haproxy.reconcile;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.Slot;
import registry.haproxy.runtime.SlotChange;

/**
 * The changes that make the servers of one backend match the desired instances.
 *
 * @param removals the changes that take servers out of load balancing. They are applied first. To keep a usable server
 *     in the backend, the plan may put these changes at the end of {@code additions} instead.
 * @param additions the changes that add or update servers
 * @param cleanups the changes that close remaining connections and free slots; applied last
 * @param placed the instance that each slot has after the changes, by slot number
 * @param unplaced the instances for which there is no free slot
 * @param admitted the slots that the changes bring up without a check
 * @param isMakingRoom whether instances are waiting for a slot, and a later pass may find one free
 * @param isBridging whether departing servers stay in service until their successors can serve
 */
public record SlotPlan(
        ServiceConfig service,
        List<SlotChange> removals,
        List<SlotChange> additions,
        List<SlotChange> cleanups,
        Map<Integer, DesiredServer> placed,
        List<DesiredServer> unplaced,
        Set<Slot> admitted,
        boolean isMakingRoom,
        boolean isBridging) {
    /**
     * The slots that a plan can use.
     *
     * @param slots the servers as HAProxy currently reports them
     * @param isConnected tests whether a server still has connections. It is called only for servers that are out of
     *     service.
     * @param maxKept the number of departing servers that may stay in service while their successors wait for a slot or
     *     a weight
     * @param barred the addresses of the departing servers that must not stay
     */
    record Pool(
            List<Slot> slots, Predicate<Slot> isConnected, SlotHistory history, int maxKept, Set<Endpoint> barred) {}

    /**
     * Returns the slots that are not retired. A slot is retired if it is out of service, has no connections, and still
     * has the address of an instance that is no longer desired. Some backends cannot reuse slots. Omitting their
     * retired slots keeps the plan from freeing or reassigning them.
     */
    static List<Slot> withoutRetired(List<Slot> slots, List<DesiredServer> instances, Predicate<Slot> isConnected) {
        Set<Endpoint> desiredEndpoints =
                instances.stream().map(DesiredServer::endpoint).collect(Collectors.toSet());
        return slots.stream()
                .filter(slot -> slot.isInService()
                        || slot.isUnused()
                        || desiredEndpoints.contains(slot.endpoint())
                        || isConnected.test(slot))
                .toList();
    }

    boolean isEmpty() {
        return removals.isEmpty() && additions.isEmpty() && cleanups.isEmpty() && unplaced.isEmpty();
    }

    SlotPlan withoutAdditions() {
        return new SlotPlan(
                service, removals, List.of(), cleanups, placed, unplaced, Set.of(), isMakingRoom, isBridging);
    }

    /**
     * Returns the changes of all plans in the order to apply them: removals, additions, and then cleanups. Removals
     * come first, because a server that fails requests is worse than one that is missing.
     */
    public static List<SlotChange> changes(List<SlotPlan> plans) {
        return Stream.<Function<SlotPlan, List<SlotChange>>>of(
                        SlotPlan::removals, SlotPlan::additions, SlotPlan::cleanups)
                .flatMap(part -> plans.stream().map(part).flatMap(List::stream))
                .toList();
    }
}
