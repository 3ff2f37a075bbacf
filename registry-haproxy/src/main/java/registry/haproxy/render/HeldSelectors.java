package registry.haproxy.render;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.Collectors;
import registry.haproxy.config.ControllerConfig.Route;
import registry.haproxy.config.ControllerConfig.ServiceConfig;

/**
 * Finds the backends that must keep their selector until HAProxy has loaded a new configuration.
 *
 * <p>A new selector normally applies immediately. If the edit also takes requests away from the backend, the old routes
 * would send them to the new instances. If it changes how HAProxy talks to the instances, the old settings might not
 * work with the new ones. In both cases the backend keeps following its old selector, and a reload applies the whole
 * edit at once.
 */
public final class HeldSelectors {
    private final List<ServiceConfig> before;
    private final Map<String, ServiceConfig> after;

    private HeldSelectors(Structure structure, Collection<ServiceConfig> services) {
        this.before = structure.services();
        this.after = services.stream().collect(Collectors.toMap(ServiceConfig::key, Function.identity()));
    }

    /** Returns the services of a structure that the new {@code services} must not replace in it. */
    public static List<ServiceConfig> of(Structure structure, Collection<ServiceConfig> services) {
        var edit = new HeldSelectors(structure, services);
        return edit.before.stream()
                .filter(edit::changesSelector)
                .filter(old -> edit.losesRequests(old) || edit.changesProtocol(old))
                .toList();
    }

    /**
     * Returns the key under which a held selector is watched. It differs from the backend's key, under which the new
     * selector is watched.
     */
    public static String watchKey(Structure structure, String key) {
        return key + "@" + structure.version();
    }

    private boolean changesSelector(ServiceConfig old) {
        ServiceConfig next = after.get(old.key());
        return next != null
                && !(next.selector().equals(old.selector()) && next.addressing().equals(old.addressing()));
    }

    private boolean losesRequests(ServiceConfig old) {
        ServiceConfig next = after.get(old.key());
        return next == null
                || !next.entryPoints().containsAll(old.entryPoints())
                || old.routes().stream().anyMatch(route -> isNewlyShadowed(old.key(), route))
                || before.stream()
                        .filter(primary -> old.key().equals(primary.failover().standby()))
                        .anyMatch(primary -> losesRequests(primary) || changesBackup(primary));
    }

    private boolean changesProtocol(ServiceConfig old) {
        ServiceConfig next = Objects.requireNonNull(after.get(old.key()));
        return next.mode() != old.mode()
                || !Objects.equals(next.servers().tls(), old.servers().tls())
                || !next.servers().options().equals(old.servers().options())
                || !next.backend().equals(old.backend())
                || next.check().type() != old.check().type()
                || !next.check().http().equals(old.check().http());
    }

    private boolean changesBackup(ServiceConfig old) {
        return !Objects.requireNonNull(after.get(old.key())).failover().equals(old.failover());
    }

    /** Returns whether a new route of another backend takes some of the requests of a route. */
    private boolean isNewlyShadowed(String backend, Route route) {
        List<String> oldKeys = keys(before, backend, route.frontend());
        List<String> ownKeys = route.keys();
        return keys(after.values(), backend, route.frontend()).stream()
                .filter(key -> ownKeys.stream().anyMatch(own -> RouteMaps.shadows(key, own)))
                .anyMatch(key -> !oldKeys.contains(key));
    }

    private static List<String> keys(Collection<ServiceConfig> services, String excludedBackend, String frontend) {
        return services.stream()
                .filter(service -> !service.key().equals(excludedBackend))
                .flatMap(service -> service.routes().stream())
                .filter(route -> route.frontend().equals(frontend))
                .flatMap(route -> route.keys().stream())
                .toList();
    }
}
