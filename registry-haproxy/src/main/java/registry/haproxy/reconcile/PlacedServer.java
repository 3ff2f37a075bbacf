package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.runtime.Slot;

/**
 * A {@code server} line of the generated configuration.
 *
 * @param instance the instance, or empty for an unused slot
 */
record PlacedServer(String name, int id, Optional<DesiredServer> instance) {
    /**
     * Returns the {@code server} lines of a backend, each with its name and ID. A service with
     * dynamic servers has no lines for unused slots.
     *
     * @param slots the instance in each slot, as returned by {@link SlotLayout#assign}
     */
    static List<PlacedServer> of(ServiceConfig service, List<Optional<DesiredServer>> slots) {
        List<PlacedServer> servers = new ArrayList<>();
        Set<String> names = new HashSet<>();
        for (int number = 1; number <= slots.size(); number++) {
            Optional<DesiredServer> instance = slots.get(number - 1);
            if (!service.dynamic()) {
                servers.add(new PlacedServer("srv" + number, number, instance));
            } else if (instance.isPresent()) {
                String name = Slot.name(instance.get(), names);
                servers.add(new PlacedServer(name, Slot.DYNAMIC_ID_BASE + number, instance));
            }
        }
        return servers;
    }
}
