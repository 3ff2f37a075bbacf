package registry.haproxy.catalog;

import java.net.InetAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.AnyDatacenter;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;

/**
 * The last known instances of one service, and the rules that decide which of them HAProxy serves.
 *
 * <p>Healthy instances are always served. An instance in maintenance is served as draining until
 * the service's {@code drain} time has passed.
 *
 * <p>If a response contains no healthy or draining instance, the previous instances may stay in
 * service for up to the {@code on_empty} time. The following rules decide which of them are kept:
 *
 * <ol>
 *   <li>An instance that is still registered but failing is kept.
 *   <li>If the response's index is lower than the previous one, the registry has probably lost
 *       data. Instances that are missing from the response are then kept too.
 *   <li>If the index has not gone backward and the response has no failing instance either, the
 *       instances were deregistered. They are kept only for a short grace period.
 *   <li>An instance is dropped immediately if it no longer matches the service's selectors, or if
 *       another service now uses its address.
 * </ol>
 *
 * <p>This class is not thread-safe.
 */
final class CachedService {
    /**
     * How long the last instances of a service are still served after they are deregistered.
     *
     * <p>This period also defines the last instances: they are the instances that were seen within
     * this period before the service became empty. They are collected from several responses,
     * because a mass deregistration usually spans more than one.
     */
    private static final Duration DEREGISTRATION_GRACE_PERIOD = Duration.ofSeconds(2);

    /**
     * The value of {@code index} after the registry has probably lost data. It is set when a
     * response has no healthy or draining instance and its index is lower than the previous one.
     *
     * <p>Indexes are compared as unsigned numbers, so this value is higher than any real index.
     * Each later empty response therefore also counts as data loss and is not mistaken for a
     * deregistration.
     */
    private static final long DATA_LOST_INDEX = -1;

    /**
     * A fingerprint of the health query and the service settings that produced these instances.
     * This entry is not used for a service whose current configuration has a different fingerprint.
     */
    final String query;

    /**
     * The service configuration that {@code DesiredState} most recently used to look up this entry,
     * or null before the first lookup.
     */
    @Nullable ServiceConfig service;

    /**
     * The last resolved addresses of each host name. After a restart, these addresses are used
     * until a DNS lookup succeeds.
     */
    Map<String, HostAddresses> resolved = Map.of();

    private final boolean restored;
    private List<DesiredServer> lastGood = List.of();
    private final Map<Endpoint, Instant> drainingSince = new HashMap<>();
    private final Map<Endpoint, RecentInstance> recent = new LinkedHashMap<>();
    private List<SkippedInstance> skipped = List.of();
    private Set<String> unresolved = Set.of();
    private @Nullable Instant emptySince;
    private @Nullable Instant deregisteredSince;
    private long index;
    private @Nullable Instant lastResponseAt;
    private @Nullable String error;

    private record RecentInstance(DesiredServer instance, Instant lastSeenAt) {}

    /** The persisted form of a service. */
    record Saved(
            String query,
            long index,
            @Nullable Instant emptySince,
            Map<String, List<String>> resolved,
            List<SavedInstance> instances) {
        Saved {
            resolved = Map.copyOf(resolved);
            instances = List.copyOf(instances);
        }
    }

    record SavedInstance(
            String name,
            String address,
            int port,
            int weight,
            int subset,
            boolean draining,
            @Nullable Instant drainingSince) {}

    CachedService(String query, boolean restored) {
        this.query = query;
        this.restored = restored;
    }

    /**
     * Updates the instances from a health response. Returns whether this is the service's first
     * response. Instances that were restored from disk do not count as a response.
     */
    boolean applyResponse(HealthResponse response, long newIndex, Instant now) {
        boolean isFirst = lastResponseAt == null;
        if (emptySince == null) {
            lastGood.forEach(
                    instance -> recent.put(instance.endpoint(), new RecentInstance(instance, now)));
        } else if (isDeregistered(now)) {
            lastGood = List.of();
        }
        recent.values()
                .removeIf(entry ->
                        entry.lastSeenAt().plus(DEREGISTRATION_GRACE_PERIOD).isBefore(now)
                                && !response.failing().contains(entry.instance().endpoint()));
        lastResponseAt = now;
        error = null;
        skipped = response.skipped();
        unresolved = response.unresolved();
        // A lower index means that the registry was restored from a snapshot or replaced.
        boolean indexWentBackward =
                Long.compareUnsigned(newIndex, index) < 0 && !isOtherDatacenter(newIndex);
        index = indexWentBackward && response.instances().isEmpty() ? DATA_LOST_INDEX : newIndex;
        if (!response.instances().isEmpty()) {
            response.instances().forEach(instance -> recent.remove(instance.endpoint()));
            lastGood = response.instances();
            emptySince = null;
            deregisteredSince = null;
            return isFirst;
        }
        if (emptySince == null) {
            emptySince = now;
            lastGood = recent.values().stream().map(RecentInstance::instance).toList();
        }
        if (indexWentBackward || !response.failing().isEmpty()) {
            deregisteredSince = null;
        } else if (deregisteredSince == null) {
            deregisteredSince = now;
        }
        retain(endpoint ->
                response.failing().contains(endpoint)
                        || ((indexWentBackward || deregisteredSince != null)
                                && !response.unselected().contains(endpoint)));
        return isFirst;
    }

    /** Returns whether an index is from another datacenter, and thus unrelated to the last one. */
    private boolean isOtherDatacenter(long newIndex) {
        return service != null
                && AnyDatacenter.NAME.equals(service.selector().datacenter())
                && index != DATA_LOST_INDEX
                && AnyDatacenter.code(index) != AnyDatacenter.code(newIndex);
    }

    /**
     * Keeps only the instances whose address satisfies {@code kept}, and returns whether any
     * instance was removed.
     */
    private boolean retain(Predicate<Endpoint> kept) {
        int before = lastGood.size();
        lastGood = lastGood.stream().filter(instance -> kept.test(instance.endpoint())).toList();
        return lastGood.size() < before;
    }

    /**
     * Drops the last known instances whose addresses are now used by the service {@code other}, and
     * returns whether any were dropped. Instances are dropped only if all of these conditions hold:
     *
     * <ul>
     *   <li>This service has no healthy or draining instance.
     *   <li>{@code other} has at least one healthy or draining instance.
     *   <li>The two services have different names in the catalog.
     * </ul>
     */
    boolean dropAddressesUsedBy(CachedService other) {
        return emptySince != null
                && !lastGood.isEmpty()
                && other.emptySince == null
                && !name().equals(other.name())
                && retain(endpoint ->
                        other.lastGood.stream()
                                .noneMatch(instance -> instance.endpoint().equals(endpoint)));
    }

    private String name() {
        return service == null ? query : service.service();
    }

    /**
     * Returns whether all instances of the service have been deregistered for longer than {@link
     * #DEREGISTRATION_GRACE_PERIOD}.
     */
    private boolean isDeregistered(Instant now) {
        return deregisteredSince != null
                && deregisteredSince.plus(DEREGISTRATION_GRACE_PERIOD).isBefore(now);
    }

    void recordFailure(String reason) {
        error = reason;
    }

    boolean isKnown() {
        return lastResponseAt != null || restored;
    }

    /**
     * Returns the last known instances. Unlike {@link #instances}, this method does not filter out
     * expired instances. An instance expires when the drain time, the {@code on_empty} time or the
     * deregistration grace period has passed.
     */
    List<DesiredServer> lastGood() {
        return lastGood;
    }

    /**
     * Returns the instances to serve, or an empty optional if they are not known yet. Instances
     * whose drain time has passed are excluded. The list is empty once the service has had no
     * healthy or draining instance for the time that {@code on_empty} allows. It is also empty if
     * the last instances were deregistered and {@link #DEREGISTRATION_GRACE_PERIOD} has passed.
     */
    Optional<List<DesiredServer>> instances(ServiceConfig service, Instant now) {
        if (!isKnown()) {
            return Optional.empty();
        }
        if ((emptySince != null && !now.isBefore(emptySince.plus(service.retention().onEmpty())))
                || isDeregistered(now)) {
            return Optional.of(List.of());
        }
        List<DesiredServer> instances = new ArrayList<>();
        Set<Endpoint> draining = new HashSet<>();
        for (DesiredServer instance : lastGood) {
            if (!instance.draining()) {
                instances.add(instance);
                continue;
            }
            draining.add(instance.endpoint());
            drainingSince.putIfAbsent(instance.endpoint(), now);
            if (!isExpired(instance.endpoint(), service, now)) {
                instances.add(instance);
            }
        }
        drainingSince.keySet().retainAll(draining);
        return Optional.of(List.copyOf(instances));
    }

    /** Returns the addresses of the instances whose drain time has passed. */
    private Set<Endpoint> expired(ServiceConfig service, Instant now) {
        return drainingSince.keySet().stream()
                .filter(endpoint -> isExpired(endpoint, service, now))
                .collect(Collectors.toUnmodifiableSet());
    }

    private boolean isExpired(Endpoint endpoint, ServiceConfig service, Instant now) {
        Instant since = drainingSince.get(endpoint);
        return since != null && !now.isBefore(since.plus(service.retention().drain()));
    }

    DesiredState.View view(ServiceConfig config, Instant now) {
        List<DesiredServer> instances = instances(config, now).orElse(List.of());
        boolean stale = !instances.isEmpty() && (emptySince != null || lastResponseAt == null);
        String reason =
                error == null && stale && index == DATA_LOST_INDEX
                        ? "the registry may have lost data: the query returned no healthy "
                                + "instances, and X-Consul-Index went backward"
                        : error;
        return new DesiredState.View(
                config,
                isKnown(),
                instances,
                expired(config, now),
                skipped,
                unresolved,
                lastResponseAt,
                reason,
                stale);
    }

    Saved save() {
        Map<String, List<String>> addresses = new HashMap<>();
        resolved.forEach((host, known) ->
                addresses.put(
                        host, known.current().stream().map(InetAddress::getHostAddress).toList()));
        List<SavedInstance> instances =
                deregisteredSince == null ? lastGood.stream().map(this::save).toList() : List.of();
        return new Saved(query, index, emptySince, addresses, instances);
    }

    private SavedInstance save(DesiredServer instance) {
        return new SavedInstance(
                instance.name(),
                instance.endpoint().addressText(),
                instance.endpoint().port(),
                instance.weight(),
                instance.subset(),
                instance.draining(),
                drainingSince.get(instance.endpoint()));
    }

    /** Restores a service, without any instance that has an invalid address or port. */
    static CachedService restore(Saved saved) {
        var cached = new CachedService(saved.query(), true);
        List<DesiredServer> instances = new ArrayList<>();
        for (SavedInstance row : saved.instances()) {
            var address = Endpoint.parseAddress(row.address());
            if (address.isPresent() && row.port() >= 1 && row.port() <= 65535) {
                var endpoint = new Endpoint(address.get(), row.port());
                if (row.drainingSince() != null) {
                    cached.drainingSince.put(endpoint, row.drainingSince());
                }
                instances.add(
                        new DesiredServer(
                                endpoint,
                                Math.max(0, row.weight()),
                                row.draining(),
                                LogSanitizer.of(row.name()),
                                row.subset()));
            }
        }
        cached.lastGood = List.copyOf(instances);
        Map<String, HostAddresses> resolved = new HashMap<>();
        saved.resolved()
                .forEach((host, texts) -> {
                    List<InetAddress> addresses =
                            texts.stream()
                                    .flatMap(text -> Endpoint.parseAddress(text).stream())
                                    .toList();
                    resolved.put(host, HostAddresses.of(addresses));
                });
        cached.resolved = resolved;
        cached.index = saved.index();
        cached.emptySince = saved.emptySince();
        return cached;
    }
}
