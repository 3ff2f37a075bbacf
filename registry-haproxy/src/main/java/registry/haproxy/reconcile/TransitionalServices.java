package registry.haproxy.reconcile;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport.Applied;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * The computation of {@link registry.api.HaproxyReport#transitionalServices}. Without that list, {@code registry maint
 * -haproxy} would overlook an HAProxy that uses an instance through a backend that its report lacks. Not thread-safe.
 */
final class TransitionalServices {
    private record Backend(
            String key, String service, @Nullable String datacenter) {
        static Backend of(ServiceConfig config) {
            return new Backend(config.key(), config.service(), config.selector().datacenter());
        }
    }

    private final Set<Backend> known = new HashSet<>();
    private final Map<Backend, Long> drainEndsAt = new HashMap<>();

    /**
     * Returns the services of the backends that are not reported, but are about to be loaded or may still be in use.
     *
     * @param target the services that HAProxy should run
     */
    List<String> update(List<ServiceConfig> reported, List<ServiceConfig> target) {
        Set<Backend> current = backends(reported);
        known.addAll(current);
        known.addAll(backends(target));
        return AppliedState.bounded(known.stream()
                .filter(backend -> !current.contains(backend))
                .map(Backend::service)
                .collect(Collectors.toCollection(TreeSet::new)));
    }

    /** Keeps {@link #retain} from forgetting these backends until their drain time has passed. */
    void keepForDrain(List<ServiceConfig> services, long now) {
        for (ServiceConfig service : services) {
            drainEndsAt.put(
                    Backend.of(service), now + service.retention().drain().toNanos());
        }
    }

    /**
     * Forgets the backends that can have no connection.
     *
     * @param inUse the keys of the backends that the current worker has, or that an old worker may still use
     */
    void retain(List<ServiceConfig> reported, Map<String, Applied> applied, Set<String> inUse, long now) {
        drainEndsAt.values().removeIf(end -> now - end >= 0);
        Set<Backend> current = backends(reported);
        known.addAll(current);
        known.removeIf(backend -> {
            Applied successor = applied.get(backend.key());
            // If the key now belongs to another service or datacenter, the former instances are unknown to it.
            boolean isUsed = successor == null ? inUse.contains(backend.key()) : successor.isBusy(Applied.ANY);
            return !isUsed && !current.contains(backend) && !drainEndsAt.containsKey(backend);
        });
        // Only its key is known of a backend that was removed before this process started.
        Set<String> unknown = new HashSet<>(inUse);
        known.forEach(backend -> unknown.remove(backend.key()));
        unknown.forEach(key -> known.add(new Backend(key, Applied.ANY, null)));
    }

    private static Set<Backend> backends(List<ServiceConfig> services) {
        return services.stream().map(Backend::of).collect(Collectors.toSet());
    }
}
