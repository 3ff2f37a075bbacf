package registry.haproxy.reconcile;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import registry.haproxy.config.ControllerConfig.Route;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.PublishRule;

/** The routes that are in use, and the host names that entries in {@code services} reserve. */
final class RouteOwners {
    /** A host name or a {@linkplain Route#keys route key} on one frontend. */
    private record Location(String frontend, String value) {}

    private final Map<Location, ServiceConfig> configured = new HashMap<>();
    private final Map<Location, List<ServiceConfig>> configuredHosts = new HashMap<>();
    private final Map<Location, ServiceConfig> published = new HashMap<>();

    RouteOwners(List<ServiceConfig> entries) {
        for (ServiceConfig entry : entries) {
            for (Route route : entry.routes()) {
                route.keys().forEach(key -> configured.put(new Location(route.frontend(), key), entry));
                for (String host : route.hosts()) {
                    var location = new Location(route.frontend(), host.toLowerCase(Locale.ROOT));
                    configuredHosts
                            .computeIfAbsent(location, _ -> new ArrayList<>())
                            .add(entry);
                }
            }
        }
    }

    void addPublished(ServiceConfig service) {
        published.put(locationOf(service.routes().getFirst()), service);
    }

    /** Returns whether an entry for the same service has the route that the rule would create. */
    boolean isOverridden(PublishRule rule, String service) {
        ServiceConfig entry = configured.get(locationOf(rule.route(service)));
        return entry != null && entry.service().equals(service);
    }

    /**
     * Returns the backend that keeps a rule from publishing a service, or null if there is none. Such a backend has the
     * same route, or is the entry of another service whose host name the service would obtain through its own name.
     */
    @Nullable
    ServiceConfig conflicting(PublishRule rule, String service) {
        Route route = rule.route(service);
        Location location = locationOf(route);
        ServiceConfig owner = configured.getOrDefault(location, published.get(location));
        if (owner != null || !rule.hasHostPerService()) {
            return owner;
        }
        List<ServiceConfig> entries = configuredHosts.getOrDefault(
                new Location(route.frontend(), route.hosts().getFirst()), List.of());
        boolean isOwnHost = entries.stream().anyMatch(entry -> entry.service().equals(service));
        return entries.isEmpty() || isOwnHost ? null : entries.getFirst();
    }

    private static Location locationOf(Route published) {
        return new Location(published.frontend(), published.keys().getFirst());
    }
}
