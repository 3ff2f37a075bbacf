package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.DesiredState;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.Slot;

/**
 * The number of server slots in each backend, and the assignment of instances to slots in the
 * configuration file. Confined to the reconciler thread.
 */
public final class SlotLayout {
    private static final int MIN_SLOTS = 8;

    /**
     * The maximum number of instance slots in a backend. Backup and forwarding servers do not count
     * toward this limit.
     */
    static final int MAX_SLOTS = 4096;

    private final DesiredState desired;
    private final Map<String, Integer> counts = new HashMap<>();

    public SlotLayout(DesiredState desired) {
        this.desired = desired;
    }

    /**
     * Raises the slot count of each service that uses server slots to at least the number of slots
     * in the running HAProxy. Shrinking a backend would cause a needless reload.
     */
    public void observe(List<ServiceConfig> services, Map<String, List<Slot>> actual) {
        for (ServiceConfig service : services) {
            List<Slot> slots = actual.get(service.key());
            if (slots != null && !service.dynamic()) {
                counts.merge(service.key(), slots.size(), Math::max);
            }
        }
    }

    /**
     * Increases the number of slots in a service's backend. Does nothing if HAProxy has not loaded
     * an earlier increase yet. Returns false if the backend is already at the maximum.
     */
    boolean grow(ServiceConfig service, int current) {
        if (current >= MAX_SLOTS) {
            return false;
        }
        if (current >= count(service)) {
            int count = Math.max(current * 2, instanceCount(service) * 2);
            counts.put(service.key(), Math.min(MAX_SLOTS, count));
        }
        return true;
    }

    /**
     * Returns the number of slots of a service. A backend is not shrunk when it loses instances,
     * because that would need a reload. The initial number is kept small, because HAProxy reserves
     * a file descriptor for the check of each slot, even an unused one.
     */
    int count(ServiceConfig service) {
        Integer known = counts.get(service.key());
        if (known != null) {
            return Math.max(known, service.slots());
        }
        int instanceCount = instanceCount(service);
        int minimum =
                service.slots() > 0 ? service.slots() : Math.max(MIN_SLOTS, instanceCount * 2);
        int count = Math.min(MAX_SLOTS, Math.max(minimum, instanceCount));
        // Do not store the slot count of a service without instances, so that the count is computed
        // again when the first instances appear.
        if (instanceCount > 0) {
            counts.put(service.key(), count);
        }
        return count;
    }

    private int instanceCount(ServiceConfig service) {
        return desired.instances(service).map(List::size).orElse(0);
    }

    public Map<String, Integer> counts(List<ServiceConfig> services) {
        Map<String, Integer> all = new LinkedHashMap<>();
        // Use a count of 0 for a service with dynamic servers. Those servers are added and removed
        // without a reload, so their number must not affect the configuration version.
        services.forEach(service -> all.put(service.key(), service.dynamic() ? 0 : count(service)));
        return all;
    }

    /**
     * Assigns the instances of each service to slots. An instance that the running HAProxy already
     * serves keeps its slot. New instances get free slots, except in an existing single-writer
     * backend, where they stay unassigned. A service with dynamic servers has no fixed slots, so
     * its instances are simply listed.
     */
    public Map<String, List<Optional<DesiredServer>>> assign(
            List<ServiceConfig> services, Map<String, List<Slot>> actual) {
        Map<String, List<Optional<DesiredServer>>> all = new LinkedHashMap<>();
        services.forEach(service ->
                all.put(
                        service.key(),
                        assign(service, actual.getOrDefault(service.key(), List.of()))));
        return all;
    }

    private List<Optional<DesiredServer>> assign(ServiceConfig service, List<Slot> slots) {
        Optional<List<DesiredServer>> instances = desired.instances(service);
        if (service.dynamic()) {
            Stream<DesiredServer> current =
                    slots.stream().filter(Slot::isInService).map(Slot::toDesiredServer);
            return instances.map(List::stream).orElse(current).map(Optional::of).toList();
        }
        int count = count(service);
        List<Optional<DesiredServer>> assignments =
                new ArrayList<>(Collections.nCopies(count, Optional.empty()));
        Map<Endpoint, DesiredServer> unassigned = new LinkedHashMap<>();
        instances
                .orElse(List.of())
                .forEach(instance -> unassigned.put(instance.endpoint(), instance));
        for (Slot slot : slots) {
            int index = slot.id() - 1;
            if (index >= count || !slot.isInService() || slot.isUnused()) {
                continue;
            }
            // If the service's instances are not known yet, keep the address, weight and drain
            // state that the server has in the running HAProxy.
            DesiredServer instance =
                    instances.isPresent()
                            ? unassigned.remove(slot.endpoint())
                            : slot.toDesiredServer();
            assignments.set(index, Optional.ofNullable(instance));
        }
        if (service.singleWriter() && !slots.isEmpty()) {
            // Leave the new writer out of the file. Otherwise, a reload could put it into service
            // before WriterHandover has closed the connections to the old writer.
            unassigned.clear();
        }
        int index = 0;
        for (DesiredServer instance : unassigned.values()) {
            while (index < count && assignments.get(index).isPresent()) {
                index++;
            }
            if (index == count) {
                break;
            }
            assignments.set(index, Optional.of(instance));
        }
        return List.copyOf(assignments);
    }
}
