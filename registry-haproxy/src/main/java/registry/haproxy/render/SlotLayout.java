package registry.haproxy.render;

import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.render.Structure.Backend;

/**
 * The assignment of instances to server slots in {@code haproxy.cfg}.
 *
 * @param backends the instances of each backend, by slot number in ascending order
 */
public record SlotLayout(Map<String, Map<Integer, DesiredServer>> backends) {
    static final SlotLayout EMPTY = new SlotLayout(Map.of());

    private static final int MIN_SLOTS = 8;

    public Map<Integer, DesiredServer> of(String backend) {
        return backends.getOrDefault(backend, Map.of());
    }

    /** Visits the instances that fit into the slots of a backend. */
    void forEach(Backend backend, BiConsumer<Integer, DesiredServer> action) {
        of(backend.service().key()).forEach((number, instance) -> {
            if (number <= backend.slots()) {
                action.accept(number, instance);
            }
        });
    }

    /**
     * Returns the number of slots for a service. A backend never shrinks, because that would need a reload. It starts
     * small, because HAProxy reserves a file descriptor for each slot.
     *
     * @param planned the number that the previous pass chose, or 0
     * @param running the number in the running HAProxy, or 0
     * @param isFull whether an instance is waiting for a slot in the running HAProxy
     */
    public static int count(ServiceConfig service, int instances, int planned, int running, boolean isFull) {
        int count = Math.max(Math.max(planned, running), service.servers().slots());
        if (count == 0 || (isFull && count == running)) {
            count = Math.max(count == 0 ? MIN_SLOTS : 2 * count, 2 * instances);
        } else if (running == 0 && instances > count) {
            count = service.servers().slots() > 0 ? instances : 2 * instances;
        }
        return Math.min(count, Structure.MAX_SLOTS);
    }

    /**
     * Returns the weight of a backend's free slots, which is the most common one among its instances. With a static
     * load-balancing algorithm, any other weight needs a reload.
     */
    int placeholderWeight(String backend) {
        Map<Integer, Integer> counts = new TreeMap<>();
        of(backend).values().forEach(instance -> counts.merge(instance.weight(), 1, Integer::sum));
        counts.remove(0);
        return counts.entrySet().stream()
                .max(Map.Entry.comparingByValue())
                .map(Map.Entry::getKey)
                .orElse(1);
    }
}
