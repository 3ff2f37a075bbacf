package registry.haproxy.catalog;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.ControllerConfig.Subset;

/**
 * The instances that HAProxy should serve, derived from the last successful response for each
 * service. The state is persisted, so that the controller can restart while the registry is
 * unavailable. Thread-safe.
 */
public final class DesiredState {
    private static final Logger LOG = LoggerFactory.getLogger(DesiredState.class);

    private final Path file;
    private final Clock clock;

    @GuardedBy("this")
    private final Map<String, CachedService> services = new LinkedHashMap<>();

    /**
     * A snapshot of one service for status reporting.
     *
     * @param lastResponseAt the time of the last response, or null if there has been none since
     *     startup
     * @param error the error of the last query, or a warning that the registry may have lost data.
     *     Null if neither applies.
     * @param stale whether {@code instances} holds the last known instances instead of current
     *     ones. This happens if the registry reports no healthy instance, or if it has not
     *     responded since startup.
     */
    public record View(
            List<DesiredServer> instances,
            List<SkippedInstance> skipped,
            @Nullable Instant lastResponseAt,
            @Nullable String error,
            boolean stale) {}

    /** Returns the desired state that is persisted in the configured data directory. */
    public static DesiredState of(ControllerConfig config) {
        return new DesiredState(config.dataDir().resolve("last-good.json"), Clock.systemUTC());
    }

    /**
     * Creates a desired state and loads {@code file}. The state starts empty if the file is missing
     * or unreadable.
     */
    public DesiredState(Path file, Clock clock) {
        this.file = file;
        this.clock = clock;
        restore();
    }

    @GuardedBy("this")
    private void restore() {
        if (!Files.exists(file)) {
            return;
        }
        try {
            JsonNode saved = Json.mapper().readTree(Files.readAllBytes(file));
            for (Map.Entry<String, JsonNode> service : saved.properties()) {
                services.put(service.getKey(), CachedService.fromJson(service.getValue()));
            }
        } catch (IOException e) {
            LOG.warn(
                    "failed to read cached instances, starting without them: path={} error=\"{}\"",
                    file,
                    e.toString());
        }
    }

    /**
     * Applies a health response, and returns the keys of the services whose instances have changed.
     * A service's first response always counts as a change. The response is ignored if the calling
     * thread is interrupted. An interrupt means that the watch was stopped, and a new watch may
     * already have applied a newer response.
     *
     * @param index the {@code X-Consul-Index} of the response, unsigned
     */
    public synchronized Set<String> applyResponse(
            ServiceConfig service, HealthResponse response, long index) {
        Set<String> changed = new LinkedHashSet<>();
        if (Thread.currentThread().isInterrupted()) {
            return changed;
        }
        Optional<List<DesiredServer>> before = instances(service);
        boolean isFirst = entryForUpdate(service).applyResponse(response, index, clock.instant());
        // A service without healthy instances keeps its last known addresses. Drop those that
        // another service now uses, so that clients do not reach the wrong service.
        services.forEach((key, candidate) -> {
            for (CachedService other : services.values()) {
                if (candidate.dropAddressesUsedBy(other)) {
                    changed.add(key);
                }
            }
        });
        if (isFirst || !instances(service).equals(before)) {
            changed.add(service.key());
        }
        return changed;
    }

    /** Removes all services other than the given ones. */
    synchronized void retainServices(List<ServiceConfig> retained) {
        services.keySet().retainAll(retained.stream().map(ServiceConfig::key).toList());
    }

    synchronized void recordFailure(ServiceConfig service, URI agent, String reason) {
        if (!Thread.currentThread().isInterrupted()) {
            entryForUpdate(service).recordFailure(agent + ": " + reason);
        }
    }

    /**
     * Returns the instances to serve, with HAProxy weights. Returns an empty optional if the
     * instances are not known yet, and an empty list if there are none.
     */
    public synchronized Optional<List<DesiredServer>> instances(ServiceConfig service) {
        return instances(service, _ -> true);
    }

    /**
     * Returns the instances to serve, like {@link #instances(ServiceConfig)}, but takes into
     * account which instances are down in HAProxy. The weights are chosen so that each subset of a
     * {@code split} still receives its configured percentage, as long as one of its instances is
     * up.
     *
     * @param isUp whether HAProxy can currently send requests to an address
     */
    public synchronized Optional<List<DesiredServer>> instances(
            ServiceConfig service, Predicate<Endpoint> isUp) {
        return entryFor(service)
                .instances(service, clock.instant())
                .map(instances -> ServerWeights.assign(instances, service.split(), isUp));
    }

    /**
     * Returns the last resolved address of each of the service's host names. The addresses are
     * returned even if the service's selectors have changed since they were stored.
     */
    synchronized Map<String, InetAddress> resolved(String serviceKey) {
        CachedService cached = services.get(serviceKey);
        return cached == null ? Map.of() : cached.resolved;
    }

    /**
     * Stores the resolved addresses of the service's host names. Does nothing if the calling thread
     * is interrupted, because an interrupt means that the watch was stopped.
     */
    synchronized void setResolved(ServiceConfig service, Map<String, InetAddress> addresses) {
        if (!Thread.currentThread().isInterrupted()) {
            entryForUpdate(service).resolved = addresses;
        }
    }

    /** Returns the addresses of the draining instances whose drain time has passed. */
    public synchronized Set<Endpoint> expired(ServiceConfig service) {
        return entryFor(service).expired(service, clock.instant());
    }

    /**
     * Returns whether the registry's last response reported the instance as critical. Maintenance
     * checks do not count. The result is always false for a {@code single_writer} service.
     */
    public synchronized boolean isCritical(ServiceConfig service, Endpoint endpoint) {
        return entryFor(service).isCritical(endpoint);
    }

    /**
     * Returns the last known instances of the service, including those that have finished draining.
     * Returns an empty list for an unknown service.
     */
    public synchronized List<DesiredServer> lastKnownInstances(String serviceKey) {
        CachedService cached = services.get(serviceKey);
        return cached == null ? List.of() : cached.lastGood();
    }

    public synchronized boolean isKnown(ServiceConfig service) {
        return entryFor(service).isKnown();
    }

    /**
     * Returns whether at least one query for the service has completed since startup, successfully
     * or not. Changing the service's selectors resets the result to false.
     */
    public synchronized boolean wasQueried(ServiceConfig service) {
        return entryFor(service).wasQueried();
    }

    /** Returns the keys of the cached services, in the order in which they were added. */
    public synchronized List<String> keys() {
        return List.copyOf(services.keySet());
    }

    public synchronized View view(ServiceConfig service) {
        return entryFor(service).view(instances(service).orElse(List.of()));
    }

    /** Persists the last known instances if they have changed. Blocks until the file is fsynced. */
    public void save() throws IOException {
        // This method is not synchronized, because holding the lock during the fsync would delay
        // updates from the registry. The lock is held only while toJson() takes a snapshot.
        AtomicFile.write(file, Json.write(toJson()));
    }

    private synchronized JsonNode toJson() {
        ObjectNode root = Json.mapper().createObjectNode();
        services.forEach((key, cached) -> {
            if (cached.isKnown()) {
                root.set(key, cached.toJson());
            }
        });
        return root;
    }

    /**
     * Returns the cache entry for the service, creating and storing one if there is none. If the
     * stored entry was created for a different query, it is replaced with an empty entry.
     */
    @GuardedBy("this")
    private CachedService entryForUpdate(ServiceConfig service) {
        CachedService cached = entryFor(service);
        services.put(service.key(), cached);
        return cached;
    }

    /**
     * Returns the cache entry for the service. If there is no entry, or the entry was created for a
     * different query, this method returns a new, empty entry. The new entry does not replace the
     * stored one, because the caller may be using an outdated configuration.
     */
    @GuardedBy("this")
    private CachedService entryFor(ServiceConfig service) {
        CachedService cached = services.get(service.key());
        if (cached != null && cached.service == service) {
            return cached;
        }
        String query = CatalogWatches.path(service);
        if (!service.meta().isEmpty()) {
            query += " " + service.meta();
        }
        if (service.port() != null) {
            query += " port=" + service.port();
        }
        if (service.portFromMeta() != null) {
            query += " port_from_meta=" + service.portFromMeta();
        }
        if (service.hostnames()) {
            query += " hostnames";
        }
        if (!service.split().isEmpty()) {
            query += " split=" + service.split().stream().map(Subset::selectors).toList();
        }
        if (cached == null || !cached.query.equals(query)) {
            cached = new CachedService(query, false);
        }
        cached.service = service;
        return cached;
    }
}
