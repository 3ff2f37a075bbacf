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
    private static final int LEAST = 8;

    /** The maximum number of servers in a backend. */
    static final int MOST = 4096;

    private final DesiredState desired;
    private final Map<String, Integer> counts = new HashMap<>();

    public SlotLayout(DesiredState desired) {
        this.desired = desired;
    }

    /**
     * Adopts the slot counts of the running HAProxy if they are larger, because shrinking a backend
     * would cause a needless reload.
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
     * Increases the number of slots, unless an earlier increase has not been loaded yet. Returns
     * false if the backend is already at the maximum.
     */
    boolean grow(ServiceConfig service, int present) {
        if (present >= MOST) {
            return false;
        }
        if (present >= count(service)) {
            int count = Math.max(present * 2, members(service) * 2);
            counts.put(service.key(), Math.min(MOST, count));
        }
        return true;
    }

    /**
     * Returns the number of slots. It never decreases, because that would need a reload. HAProxy
     * reserves a file descriptor for the check of each slot, even an unused one.
     */
    int count(ServiceConfig service) {
        Integer known = counts.get(service.key());
        if (known != null) {
            return Math.max(known, service.slots());
        }
        int members = members(service);
        int least = service.slots() > 0 ? service.slots() : Math.max(LEAST, members * 2);
        int count = Math.min(MOST, Math.max(least, members));
        // Do not store a count that was chosen while no instances were known.
        if (members > 0) {
            counts.put(service.key(), count);
        }
        return count;
    }

    private int members(ServiceConfig service) {
        return desired.members(service).map(List::size).orElse(0);
    }

    public Map<String, Integer> counts(List<ServiceConfig> services) {
        Map<String, Integer> all = new LinkedHashMap<>();
        // Dynamic servers are added and removed without a reload, so their number is not part of
        // the structure.
        services.forEach(service -> all.put(service.key(), service.dynamic() ? 0 : count(service)));
        return all;
    }

    /**
     * Assigns the instances of each service to slots. An instance that is in service keeps the slot
     * that it has in the running HAProxy, and the others get free slots.
     */
    public Map<String, List<Optional<DesiredServer>>> places(
            List<ServiceConfig> services, Map<String, List<Slot>> actual) {
        Map<String, List<Optional<DesiredServer>>> all = new LinkedHashMap<>();
        services.forEach(service ->
                all.put(
                        service.key(),
                        places(service, actual.getOrDefault(service.key(), List.of()))));
        return all;
    }

    private List<Optional<DesiredServer>> places(ServiceConfig service, List<Slot> slots) {
        Optional<List<DesiredServer>> members = desired.members(service);
        if (service.dynamic()) {
            Stream<DesiredServer> present =
                    slots.stream().filter(Slot::isInService).map(Slot::asMember);
            return members.map(List::stream).orElse(present).map(Optional::of).toList();
        }
        int count = count(service);
        List<Optional<DesiredServer>> places =
                new ArrayList<>(Collections.nCopies(count, Optional.empty()));
        Map<Endpoint, DesiredServer> left = new LinkedHashMap<>();
        members.orElse(List.of()).forEach(member -> left.put(member.endpoint(), member));
        for (Slot slot : slots) {
            int at = slot.id() - 1;
            if (at >= count || !slot.isInService() || slot.isUnused()) {
                continue;
            }
            // If the service's instances are not known yet, keep the server as HAProxy has it.
            DesiredServer member =
                    members.isPresent() ? left.remove(slot.endpoint()) : slot.asMember();
            places.set(at, Optional.ofNullable(member));
        }
        if (service.singleWriter() && !slots.isEmpty()) {
            // A reload must not put a new writer into service before WriterHandover does.
            left.clear();
        }
        int at = 0;
        for (DesiredServer member : left.values()) {
            while (at < count && places.get(at).isPresent()) {
                at++;
            }
            if (at == count) {
                break;
            }
            places.set(at, Optional.of(member));
        }
        return List.copyOf(places);
    }
}
