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
 * What HAProxy should serve: the last good answer for each service, under its policy. It is stored
 * on disk, so that a companion that starts without the registry continues where the last one ended.
 * Safe for any thread.
 */
public final class DesiredState {
    private static final Logger LOG = LoggerFactory.getLogger(DesiredState.class);

    private final Path file;
    private final Clock clock;

    @GuardedBy("this")
    private final Map<String, CachedService> services = new LinkedHashMap<>();

    /**
     * The outside view of one service.
     *
     * @param lastResponseAt null while no agent has answered since the start
     * @param error why the last question failed; null when it did not
     * @param stale whether members are served that the registry no longer lists
     */
    public record View(
            List<DesiredServer> members,
            List<SkippedInstance> skipped,
            @Nullable Instant lastResponseAt,
            @Nullable String error,
            boolean stale) {}

    /** As the companion with this input has it, or had it last. */
    public static DesiredState of(ControllerConfig config) {
        return new DesiredState(config.dataDir().resolve("last-good.json"), Clock.systemUTC());
    }

    /** Begins with what {@code file} remembers, if it does. */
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
                services.put(service.getKey(), CachedService.restored(service.getValue()));
            }
        } catch (IOException e) {
            LOG.warn(
                    "{} cannot be read, starting without the last good answers: {}",
                    file,
                    e.toString());
        }
    }

    /**
     * Returns the keys of the services of which other instances should be served now. The answer to
     * an interrupted thread is not used: another watch may have a newer one already.
     *
     * @param index of the answer
     */
    public synchronized Set<String> answered(
            ServiceConfig service, HealthResponse answer, long index) {
        Set<String> changed = new LinkedHashSet<>();
        if (Thread.currentThread().isInterrupted()) {
            return changed;
        }
        Optional<List<DesiredServer>> before = members(service);
        boolean isFirst = asked(service).answered(answer, index, clock.instant());
        // Clients of a service without instances must not reach another at an old address.
        services.forEach((key, empty) -> {
            for (CachedService other : services.values()) {
                if (empty.yieldTo(other)) {
                    changed.add(key);
                }
            }
        });
        if (isFirst || !members(service).equals(before)) {
            changed.add(service.key());
        }
        return changed;
    }

    /** Forgets all other services. */
    synchronized void follow(List<ServiceConfig> followed) {
        services.keySet().retainAll(followed.stream().map(ServiceConfig::key).toList());
    }

    synchronized void failed(ServiceConfig service, URI agent, String why) {
        if (!Thread.currentThread().isInterrupted()) {
            asked(service).failed(agent + ": " + why);
        }
    }

    /**
     * The members to serve. Empty while nothing is known, which does not mean that there are none.
     */
    public synchronized Optional<List<DesiredServer>> members(ServiceConfig service) {
        return members(service, _ -> true);
    }

    /**
     * Returns the members to serve, like {@link #members(ServiceConfig)}, with weights that keep
     * the percentages of a split although HAProxy cannot use some instances.
     *
     * @param isUp whether HAProxy can send requests to an address now
     */
    public synchronized Optional<List<DesiredServer>> members(
            ServiceConfig service, Predicate<Endpoint> isUp) {
        return known(service)
                .members(service, clock.instant())
                .map(members -> ServerWeights.assign(members, service.split(), isUp));
    }

    /** Returns the last addresses of the service's host names, even if its selectors changed. */
    synchronized Map<String, InetAddress> resolved(String serviceKey) {
        CachedService known = services.get(serviceKey);
        return known == null ? Map.of() : known.resolved;
    }

    /** Stores the addresses of the service's host names, unless the thread is interrupted. */
    synchronized void setResolved(ServiceConfig service, Map<String, InetAddress> addresses) {
        if (!Thread.currentThread().isInterrupted()) {
            asked(service).resolved = addresses;
        }
    }

    /** Instances in the answer whose drain time has passed. */
    public synchronized Set<Endpoint> expired(ServiceConfig service) {
        return known(service).expired(service, clock.instant());
    }

    /** Returns whether the last response of the registry reported the instance as critical. */
    public synchronized boolean isCritical(ServiceConfig service, Endpoint endpoint) {
        return known(service).isCritical(endpoint);
    }

    /** All instances of the service that were listed last, drained or not. */
    public synchronized List<DesiredServer> known(String serviceKey) {
        CachedService known = services.get(serviceKey);
        return known == null ? List.of() : known.lastGood();
    }

    public synchronized boolean isKnown(ServiceConfig service) {
        return known(service).isKnown();
    }

    /** Whether an agent has been asked since the start, with or without success. */
    public synchronized boolean isAsked(ServiceConfig service) {
        return known(service).isAsked();
    }

    /** The services that something is known of, the first one first. */
    public synchronized List<String> keys() {
        return List.copyOf(services.keySet());
    }

    public synchronized View view(ServiceConfig service) {
        return known(service).view(members(service).orElse(List.of()));
    }

    /** Writes the last good answers if they have changed. */
    public void save() throws IOException {
        // The lock is not held during the fsync, which would delay changes.
        AtomicFile.write(file, Json.write(saved()));
    }

    private synchronized JsonNode saved() {
        ObjectNode root = Json.mapper().createObjectNode();
        services.forEach((key, known) -> {
            if (known.isKnown()) {
                root.set(key, known.saved());
            }
        });
        return root;
    }

    /** What is known of the service, kept from now on in the place of another with its key. */
    @GuardedBy("this")
    private CachedService asked(ServiceConfig service) {
        CachedService known = known(service);
        services.put(service.key(), known);
        return known;
    }

    /**
     * The stored answer to another read with the same key is not used. It stays, for {@code
     * service} may be of an input that was replaced meanwhile.
     */
    @GuardedBy("this")
    private CachedService known(ServiceConfig service) {
        CachedService known = services.get(service.key());
        if (known != null && known.service == service) {
            return known;
        }
        String question = CatalogWatches.path(service);
        if (!service.meta().isEmpty()) {
            question += " " + service.meta();
        }
        if (service.port() != null) {
            question += " port=" + service.port();
        }
        if (service.portFromMeta() != null) {
            question += " port_from_meta=" + service.portFromMeta();
        }
        if (service.hostnames()) {
            question += " hostnames";
        }
        if (!service.split().isEmpty()) {
            question += " split=" + service.split().stream().map(Subset::selectors).toList();
        }
        if (known == null || !known.question.equals(question)) {
            known = new CachedService(question, false);
        }
        known.service = service;
        return known;
    }
}
