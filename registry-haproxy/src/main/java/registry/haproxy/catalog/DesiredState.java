package registry.haproxy.catalog;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.task.Clock;
import registry.haproxy.config.AtomicFile;
import registry.haproxy.config.ControllerConfig;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.ControllerConfig.Subset;
import registry.haproxy.config.Memoized;

/**
 * The instances that HAProxy should serve, derived from the last successful response for each service. The state is
 * persisted, so that the controller can restart while the registry is unavailable. Thread-safe.
 */
public final class DesiredState {
    private static final Logger log = LoggerFactory.getLogger(DesiredState.class);

    /**
     * The suffix of the key under which a service's {@linkplain CachedService#saveDropped dropped instances} are saved,
     * after the service itself. No service has such a key.
     */
    private static final String DROPPED_SUFFIX = " dropped";

    private final Path file;
    private final Clock clock;
    private final Memoized<Saved, byte[]> json = new Memoized<>(Json::write);

    @GuardedBy("this")
    private final Map<Selection, CachedService> services = new LinkedHashMap<>();

    /** The entries of the file that no service has looked up yet, by key. */
    @GuardedBy("this")
    private final Map<String, CachedService> restored = new HashMap<>();

    /** The services that HAProxy runs, or null if all count as running. */
    @GuardedBy("this")
    private @Nullable Map<Selection, ServiceConfig> running;

    /** The contents of the file. */
    private record Saved(List<SavedService> services) {
        Saved {
            services = List.copyOf(services);
        }
    }

    private record SavedService(String key, CachedService.Saved state) {
        SavedService {
            Objects.requireNonNull(key, "Key is missing");
            Objects.requireNonNull(state, "State is missing");
        }
    }

    /**
     * A snapshot of one service.
     *
     * @param isKnown whether there is a response or a cached list. If not, HAProxy keeps its servers.
     * @param instances the instances to serve, with their registered weights
     * @param expired the addresses of the instances in maintenance whose drain time has passed
     * @param barred the addresses of the critical instances, if they must not even bridge the gap to a successor
     * @param excluded see {@link registry.api.HaproxyReport.Backend#excluded}
     * @param unresolved the host names whose last lookup failed
     * @param lastResponseAt the time of the last response, or null if there has been none since startup
     * @param error the error of the last query, or a warning that the registry may have lost data. Null if neither
     *     applies.
     * @param queryFailingSince see {@link registry.api.HaproxyReport.Backend#queryFailingSince}
     * @param stale whether {@code instances} holds the last known instances instead of current ones. This happens if
     *     the registry reports no healthy instance, or if it has not responded since startup.
     * @param index the Raft index of the last response, or 0 if there is none that can be compared with the catalog
     */
    public record View(
            ServiceConfig service,
            boolean isKnown,
            List<DesiredServer> instances,
            Set<Endpoint> expired,
            Set<Endpoint> barred,
            List<SkippedInstance> skipped,
            List<String> excluded,
            Set<String> unresolved,
            @Nullable Instant lastResponseAt,
            @Nullable String error,
            @Nullable Instant queryFailingSince,
            boolean stale,
            long index) {
        public View withInstances(List<DesiredServer> served) {
            return new View(
                    service,
                    isKnown,
                    served,
                    expired,
                    barred,
                    skipped,
                    excluded,
                    unresolved,
                    lastResponseAt,
                    error,
                    queryFailingSince,
                    stale,
                    index);
        }
    }

    /**
     * What HAProxy reports about its backends.
     *
     * @param usable returns the addresses to which HAProxy can send the requests of a backend
     * @param hasOpenLink tests whether HAProxy would pass a service's requests on to its backup
     */
    public record Availability(Function<String, Set<Endpoint>> usable, Predicate<ServiceConfig> hasOpenLink) {
        public static final Availability NONE = new Availability(_ -> Set.of(), _ -> false);
    }

    /** Returns the desired state that is persisted in the configured data directory. */
    public static DesiredState of(ControllerConfig config) {
        return new DesiredState(config.dataDir().resolve("last-good.json"), Clock.SYSTEM);
    }

    /** Creates a desired state and loads {@code file}. The state starts empty if the file is missing or unreadable. */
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
            for (SavedService saved :
                    Json.read(Files.readAllBytes(file), Saved.class).services()) {
                CachedService service = restored.get(saved.key().replace(DROPPED_SUFFIX, ""));
                if (service != null && saved.key().endsWith(DROPPED_SUFFIX)) {
                    service.restoreDropped(saved.state());
                } else {
                    restored.put(saved.key(), CachedService.restore(saved.state()));
                }
            }
        } catch (IOException | UncheckedIOException e) {
            log.warn(
                    "failed to read cached instances, starting without them: path={} error=\"{}\"", file, e.toString());
        }
    }

    /**
     * Applies a health response, and returns the keys of the services whose instances have changed. A service's first
     * response always counts as a change. The response is ignored if the calling thread is interrupted. An interrupt
     * means that the watch was stopped, and a new watch may already have applied a newer response.
     *
     * @param index the {@code X-Consul-Index} of the response, unsigned
     */
    public synchronized Set<String> applyResponse(ServiceConfig service, HealthResponse response, long index) {
        Set<String> changed = new LinkedHashSet<>();
        if (Thread.currentThread().isInterrupted()) {
            return changed;
        }
        Instant now = clock.now();
        CachedService updated = entryFor(service);
        List<Object> before = updated.summary(now);
        boolean isFirst = updated.applyResponse(response, index, now);
        for (var entry : services.entrySet()) {
            if (updated.isRunning && entry.getValue().dropAddressesTakenBy(updated)) {
                changed.add(entry.getKey().key());
            }
            if (entry.getValue().isRunning) {
                updated.dropAddressesTakenBy(entry.getValue());
            }
        }
        if (isFirst || !updated.summary(now).equals(before)) {
            changed.add(service.key());
        }
        return changed;
    }

    /**
     * Records that HAProxy has a server down. If the catalog does not vouch for the instance either, another program
     * may take its address. Unless {@code on_empty} is set, the instance is therefore forgotten until a response lists
     * it as healthy.
     *
     * @return whether the instance was forgotten
     */
    public synchronized boolean recordDown(ServiceConfig service, Endpoint endpoint) {
        if (!service.retention().dropsCritical() || !entryFor(service).forgetIfKept(endpoint)) {
            return false;
        }
        // An edit must not bring the instance back.
        entriesOf(service.key()).forEach(entry -> entry.forgetIfKept(endpoint));
        return true;
    }

    /** Sets the services that HAProxy runs. Only they are saved, and only they can take another service's address. */
    public synchronized void setRunning(List<ServiceConfig> configs) {
        Map<Selection, ServiceConfig> next = new LinkedHashMap<>();
        for (ServiceConfig service : configs) {
            next.put(Selection.of(service), service);
            entryFor(service);
        }
        running = next;
        services.forEach((selection, cached) -> cached.isRunning = next.containsKey(selection));
    }

    /** Removes all services other than the given ones. */
    public synchronized void retainServices(List<ServiceConfig> retained) {
        retained.forEach(this::entryFor);
        restored.clear();
        services.keySet().retainAll(retained.stream().map(Selection::of).collect(Collectors.toSet()));
    }

    synchronized void recordFailure(ServiceConfig service, URI agent, String reason) {
        if (!Thread.currentThread().isInterrupted()) {
            entryFor(service).recordFailure(agent + ": " + reason, clock.now());
        }
    }

    /** Ends a series of failures. An applied response does not, because it may be incomplete. */
    synchronized void recordSuccess(ServiceConfig service) {
        entryFor(service).recordSuccess();
    }

    /**
     * Returns the instances to serve. Returns an empty optional if the instances are not known yet, and an empty list
     * if there are none.
     */
    synchronized Optional<List<DesiredServer>> instances(ServiceConfig service) {
        return Optional.of(view(service)).filter(View::isKnown).map(View::instances);
    }

    /** Returns the last resolved addresses of each of the service's host names. */
    synchronized Map<String, HostAddresses> resolved(ServiceConfig service) {
        return entryFor(service).resolved;
    }

    /**
     * Stores the resolved addresses of the service's host names. Does nothing if the calling thread is interrupted,
     * because an interrupt means that the watch was stopped.
     */
    synchronized void setResolved(ServiceConfig service, Map<String, HostAddresses> addresses) {
        if (!Thread.currentThread().isInterrupted()) {
            entryFor(service).resolved = addresses;
        }
    }

    /**
     * Returns the last known instances of the service, including those that have finished draining. Returns an empty
     * list for an unknown service.
     */
    synchronized List<DesiredServer> lastKnownInstances(ServiceConfig service) {
        return entryFor(service).lastKnown(clock.now());
    }

    /**
     * Returns the healthy and draining instances. Until an edited service has a response of its own, these are the
     * instances of its other versions.
     */
    synchronized List<DesiredServer> currentInstances(ServiceConfig service) {
        CachedService cached = entryFor(service);
        List<CachedService> sources = cached.isKnown() ? List.of(cached) : entriesOf(service.key());
        return sources.stream().flatMap(CachedService::current).toList();
    }

    synchronized boolean isLocalWithFailover(ServiceConfig service) {
        return entryFor(service).isLocalWithFailover();
    }

    /** Returns a snapshot of a service, as if it had no backup. */
    public synchronized View view(ServiceConfig service) {
        return entryFor(service).view(service, /* yields= */ false, clock.now());
    }

    /** Returns a consistent snapshot of several services, as if no backup were up. */
    public List<View> views(List<ServiceConfig> wanted) {
        return views(wanted, Availability.NONE);
    }

    /** Returns a consistent snapshot of several services, which include their backups. */
    public synchronized List<View> views(List<ServiceConfig> wanted, Availability haproxy) {
        Map<String, ServiceConfig> byKey = new HashMap<>();
        wanted.forEach(service -> byKey.put(service.key(), service));
        List<View> views = new ArrayList<>();
        for (ServiceConfig service : wanted) {
            CachedService cached = entryFor(service);
            boolean yields = cached.yieldsToBackup(service) && reachesHealthyBackup(service, byKey, haproxy);
            views.add(cached.view(service, yields, clock.now()));
        }
        return views;
    }

    /** Returns whether the requests that pass a service by would reach an instance that is up and not kept. */
    @GuardedBy("this")
    private boolean reachesHealthyBackup(
            ServiceConfig service, Map<String, ServiceConfig> byKey, Availability haproxy) {
        boolean isOpen = haproxy.hasOpenLink().test(service);
        ServiceConfig backup = byKey.get(service.failover().standby());
        while (backup != null) {
            CachedService cached = entryFor(backup);
            Set<Endpoint> up = haproxy.usable().apply(backup.key());
            if (!up.isEmpty() && !cached.yieldsToBackup(backup)) {
                return isOpen && cached.healthy().anyMatch(up::contains);
            }
            isOpen &= haproxy.hasOpenLink().test(backup);
            backup = byKey.get(backup.failover().standby());
        }
        return false;
    }

    /** Persists the last known instances if they have changed. Blocks until the file is fsynced. */
    public void save() throws IOException {
        // This method is not synchronized, because holding the lock during the fsync would delay
        // updates from the registry. The lock is held only during snapshot().
        AtomicFile.write(file, json.apply(snapshot()));
    }

    private synchronized Saved snapshot() {
        List<SavedService> saved = new ArrayList<>();
        for (var entry : services.entrySet()) {
            CachedService cached = entry.getValue();
            ServiceConfig service = running == null ? cached.service : running.get(entry.getKey());
            if (service != null && cached.isKnown()) {
                Instant now = clock.now();
                saved.add(new SavedService(service.key(), cached.save(service, now)));
                CachedService.Saved dropped = cached.saveDropped(service, now);
                if (!dropped.instances().isEmpty()) {
                    saved.add(new SavedService(service.key() + DROPPED_SUFFIX, dropped));
                }
            }
        }
        return new Saved(saved);
    }

    @GuardedBy("this")
    private List<CachedService> entriesOf(String key) {
        return services.entrySet().stream()
                .filter(entry -> entry.getKey().key().equals(key))
                .map(Map.Entry::getValue)
                .toList();
    }

    @GuardedBy("this")
    private CachedService entryFor(ServiceConfig service) {
        var selection = Selection.of(service);
        CachedService cached = services.get(selection);
        if (cached == null) {
            cached = newEntry(service.key(), query(service));
            cached.service = service;
            cached.isRunning = running == null || running.containsKey(selection);
            services.put(selection, cached);
        }
        return cached;
    }

    /** Returns an entry that continues the history of one with the same key and query, and any resolved addresses. */
    @GuardedBy("this")
    private CachedService newEntry(String key, String query) {
        CachedService saved = restored.get(key);
        if (saved != null && saved.query.equals(query)) {
            restored.remove(key);
            return saved;
        }
        List<CachedService> others = entriesOf(key);
        CachedService entry = others.stream()
                .filter(other -> other.query.equals(query))
                .findFirst()
                .map(CachedService::copy)
                .orElseGet(() -> new CachedService(query, false));
        Stream.concat(others.stream(), Stream.ofNullable(saved))
                .map(other -> other.resolved)
                .filter(resolved -> !resolved.isEmpty())
                .findFirst()
                .ifPresent(resolved -> entry.resolved = resolved);
        return entry;
    }

    /** Returns {@link CachedService#query}. */
    private static String query(ServiceConfig service) {
        String query = CatalogWatches.path(service);
        if (!service.selector().meta().isEmpty()) {
            query += " " + service.selector().meta();
        }
        if (service.addressing().port() != null) {
            query += " port=" + service.addressing().port();
        }
        if (service.addressing().portFromMeta() != null) {
            query += " port_from_meta=" + service.addressing().portFromMeta();
        }
        if (service.addressing().hostnames()) {
            query += " hostnames";
        }
        if (!service.balancing().split().isEmpty()) {
            query += " split="
                    + service.balancing().split().stream()
                            .map(Subset::selectors)
                            .toList();
        }
        return query;
    }
}
