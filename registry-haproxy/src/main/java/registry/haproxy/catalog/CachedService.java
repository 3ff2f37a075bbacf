package registry.haproxy.catalog;

import static java.util.Objects.requireNonNullElse;
import static java.util.function.Predicate.not;

import java.net.InetAddress;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.AnyDatacenter;
import registry.haproxy.config.ControllerConfig.Retention;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;

/**
 * The last known instances of one service, and the decision which of them HAProxy serves. It implements "Kept
 * instances" in {@code docs/reference/haproxy.md}. Not thread-safe.
 */
final class CachedService {
    /** The time within which checks that fail one after another count as failing together. */
    private static final Duration FAILURE_WINDOW = Duration.ofMinutes(1);

    /**
     * The time after which two instances with one address count as one process. It exceeds the time that even a slow
     * check needs to notice a dead process.
     */
    private static final Duration SHARED_ADDRESS_PERIOD = Duration.ofHours(1);

    /**
     * The time within which registrations and deregistrations count as one change. A change of several instances
     * usually spans several responses.
     */
    private static final Duration REGISTRATION_GRACE_PERIOD = Duration.ofSeconds(2);

    /**
     * The value of {@code index} after the registry has probably lost data. It is set when a response has no healthy
     * instance and its index is lower than the previous one.
     *
     * <p>Indexes are compared as unsigned numbers, so this value is higher than any real index. Each later empty
     * response therefore also counts as data loss and is not mistaken for a deregistration.
     */
    private static final long DATA_LOST_INDEX = -1;

    /** The time for which queries may fail without a problem, as during an agent's restart. */
    private static final Duration QUERY_GRACE_PERIOD = Duration.ofSeconds(10);

    /**
     * A fingerprint of the health query and the service settings that produced these instances. This entry is not used
     * for a service whose current configuration has a different fingerprint.
     */
    final String query;

    /** The service for which this entry was created, or null if it was restored and has not been looked up yet. */
    @Nullable
    ServiceConfig service;

    /** Whether HAProxy runs the service, as opposed to an edit that is not accepted yet. */
    boolean isRunning;

    /**
     * The last resolved addresses of each host name. After a restart, these addresses are used until a DNS lookup
     * succeeds.
     */
    Map<String, HostAddresses> resolved = Map.of();

    /** The time of the first failed query since the last successful one, or null. */
    private @Nullable Instant queryFailingSince;

    private final boolean restored;
    private Map<Endpoint, KnownInstance> known = new LinkedHashMap<>();
    private List<SkippedInstance> skipped = List.of();
    private List<String> excluded = List.of();
    private Set<String> unresolved = Set.of();
    private Set<Endpoint> critical = Set.of();

    /** The time since which no instance has been healthy, or null if one is. */
    private @Nullable Instant emptySince;

    /** Whether the last response had any instance, even a failing or draining one. */
    private boolean isRegistered = true;

    private long index;
    private @Nullable Instant lastResponseAt;
    private @Nullable String error;

    /** An instance that is or was healthy or draining. */
    private static final class KnownInstance {
        final Instant knownSince;
        DesiredServer server;

        @Nullable
        Instant drainingSince;

        /** The time at which it stopped being healthy or draining, or null if it still is. */
        @Nullable
        Instant leftAt;

        /** The time since which the responses have not listed it at all. */
        @Nullable
        Instant missingSince;

        /** Whether it has been {@linkplain HealthResponse#critical critical} since it was last healthy or draining. */
        boolean hasFailed;

        KnownInstance(DesiredServer server, Instant knownSince) {
            this.server = server;
            this.knownSince = knownSince;
        }

        KnownInstance copy() {
            var copy = new KnownInstance(server, knownSince);
            copy.drainingSince = drainingSince;
            copy.leftAt = leftAt;
            copy.missingSince = missingSince;
            copy.hasFailed = hasFailed;
            return copy;
        }

        void onListed(DesiredServer listed, Instant now) {
            server = listed;
            drainingSince = listed.draining() ? requireNonNullElse(drainingSince, now) : null;
            leftAt = null;
            missingSince = null;
            hasFailed = false;
        }

        void onLeft(boolean isFailing, boolean isCritical, Instant now) {
            leftAt = requireNonNullElse(leftAt, now);
            missingSince = isFailing ? null : requireNonNullElse(missingSince, now);
            hasFailed |= isCritical;
        }

        boolean hasDrained(ServiceConfig config, Instant now) {
            return drainingSince != null
                    && !now.isBefore(drainingSince.plus(config.retention().drain()));
        }

        /**
         * Returns whether another service's instance with the same address has replaced this one, as opposed to being a
         * second name of the same process.
         */
        boolean isReplacedBy(@Nullable KnownInstance other) {
            if (leftAt == null || other == null || other.leftAt != null) {
                return false;
            }
            // A check notices a dead process late, so its successor can appear before the failure.
            return !other.knownSince.isBefore(leftAt)
                    || (other.knownSince.isAfter(leftAt.minus(SHARED_ADDRESS_PERIOD))
                            && other.knownSince.isAfter(knownSince.plus(REGISTRATION_GRACE_PERIOD)));
        }
    }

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

    /** Returns an entry that has this one's history, but is not known until it gets its own response. */
    CachedService copy() {
        var copy = new CachedService(query, false);
        known.forEach((endpoint, instance) -> copy.known.put(endpoint, instance.copy()));
        copy.emptySince = emptySince;
        copy.isRegistered = isRegistered;
        copy.index = index;
        return copy;
    }

    /** Returns a value to compare before and after a response, to detect a possible change of the desired state. */
    List<Object> summary(Instant now) {
        return List.of(lastKnown(now), critical, emptySince == null);
    }

    /**
     * Updates the instances from a health response. Returns whether this is the service's first response. Instances
     * that were restored from disk do not count as a response.
     */
    boolean applyResponse(HealthResponse response, long newIndex, Instant now) {
        boolean isFirst = lastResponseAt == null;
        lastResponseAt = now;
        error = null;
        skipped = response.skipped();
        excluded = response.excluded();
        unresolved = response.unresolved();
        critical = response.critical();

        known.values().removeIf(instance -> isDeregistered(instance, now));
        Map<Endpoint, KnownInstance> updated = new LinkedHashMap<>();
        for (DesiredServer server : response.instances()) {
            var instance = known.getOrDefault(server.endpoint(), new KnownInstance(server, now));
            instance.onListed(server, now);
            updated.put(server.endpoint(), instance);
        }
        known.forEach((endpoint, instance) -> {
            boolean isFailing = response.failing().contains(endpoint);
            if (!updated.containsKey(endpoint)
                    && (isFailing || !response.unselected().contains(endpoint))) {
                instance.onLeft(isFailing, critical.contains(endpoint), now);
                updated.put(endpoint, instance);
            }
        });
        known = updated;

        // A lower index means that the registry was restored from a snapshot or replaced.
        // ServiceWatch has ruled out that it is caused by a missing permission.
        boolean indexWentBackward = Long.compareUnsigned(newIndex, index) < 0 && !isOtherDatacenter(newIndex);
        index = indexWentBackward && !response.hasHealthy() ? DATA_LOST_INDEX : newIndex;
        emptySince = response.hasHealthy() ? null : requireNonNullElse(emptySince, now);
        isRegistered = !response.instances().isEmpty() || !response.failing().isEmpty();
        return isFirst;
    }

    private boolean isAnyDatacenter() {
        return service != null && AnyDatacenter.NAME.equals(service.selector().datacenter());
    }

    /** Returns whether an index is from another datacenter, and thus unrelated to the last one. */
    private boolean isOtherDatacenter(long newIndex) {
        return isAnyDatacenter()
                && index != DATA_LOST_INDEX
                && AnyDatacenter.code(index) != AnyDatacenter.code(newIndex);
    }

    /** Returns whether the service has {@code datacenter: any} and has not failed over. */
    boolean isLocalWithFailover() {
        return isAnyDatacenter() && isKnown() && (index == DATA_LOST_INDEX || AnyDatacenter.code(index) == 0);
    }

    /**
     * Forgets the instances whose address a service with another name has taken, and returns whether there were any.
     */
    boolean dropAddressesTakenBy(CachedService other) {
        return !name().equals(other.name())
                && known.values()
                        .removeIf(each ->
                                each.leftAt != null && each.isReplacedBy(other.known.get(each.server.endpoint())));
    }

    /** Forgets an instance unless it is healthy or draining, and returns whether it did. */
    boolean forgetIfKept(Endpoint endpoint) {
        KnownInstance instance = known.get(endpoint);
        return instance != null && instance.leftAt != null && known.remove(endpoint, instance);
    }

    private String name() {
        return service == null ? query : service.service();
    }

    private boolean isMissingWithoutDataLoss(KnownInstance instance) {
        return instance.missingSince != null && index != DATA_LOST_INDEX;
    }

    private boolean isDeregistered(KnownInstance instance, Instant now) {
        return isMissingWithoutDataLoss(instance)
                && now.minus(REGISTRATION_GRACE_PERIOD).isAfter(instance.missingSince);
    }

    void recordFailure(String reason, Instant now) {
        error = reason;
        queryFailingSince = requireNonNullElse(queryFailingSince, now);
    }

    void recordSuccess() {
        queryFailingSince = null;
    }

    /** Returns the healthy instances that take requests. */
    Stream<Endpoint> healthy() {
        return known.values().stream()
                .filter(instance -> instance.leftAt == null && instance.server.takesRequests())
                .map(instance -> instance.server.endpoint());
    }

    /** Returns the healthy and draining instances, without the former addresses of host names. */
    Stream<DesiredServer> current() {
        return known.values().stream()
                .filter(instance -> instance.leftAt == null && !instance.server.isFormerAddress())
                .map(instance -> instance.server);
    }

    /** Returns whether the kept instances give way to a backup. After a loss of data, they are probably healthy. */
    boolean yieldsToBackup(ServiceConfig config) {
        return emptySince != null && config.retention().dropsCritical() && index != DATA_LOST_INDEX;
    }

    boolean isKnown() {
        return lastResponseAt != null || restored;
    }

    /**
     * Returns the healthy and draining instances and, if none is healthy, the instances that {@code on_empty: keep}
     * keeps.
     */
    private Stream<KnownInstance> candidates(Instant now) {
        return known.values().stream().filter(instance -> instance.leftAt == null || isLastResort(instance, now));
    }

    private boolean isLastResort(KnownInstance instance, Instant now) {
        return emptySince != null
                && !emptySince.minus(FAILURE_WINDOW).isAfter(instance.leftAt)
                && !isDeregistered(instance, now)
                && !(isRegistered && isMissingWithoutDataLoss(instance));
    }

    /** Returns the instances to serve if the service's settings did not limit them. */
    List<DesiredServer> lastKnown(Instant now) {
        return candidates(now).map(instance -> instance.server).toList();
    }

    /** Returns the candidates that {@code on_empty} allows, even if their drain time has passed. */
    private Stream<KnownInstance> allowed(ServiceConfig config, Instant now) {
        Retention retention = config.retention();
        boolean keeps = emptySince != null
                && retention.onEmpty().isPositive()
                && now.isBefore(emptySince.plus(retention.onEmpty()));
        boolean dropsCritical = retention.dropsCritical();
        return candidates(now)
                .filter(instance -> instance.leftAt == null || (keeps && !(instance.hasFailed && dropsCritical)));
    }

    /**
     * Returns the instances to serve.
     *
     * @param yields whether the kept instances give way to a backup. They are drained instead of removed, so that
     *     HAProxy still notices if one of them dies.
     */
    DesiredState.View view(ServiceConfig config, boolean yields, Instant now) {
        List<DesiredServer> instances = new ArrayList<>();
        Set<Endpoint> drained = new HashSet<>();
        boolean stale = false;
        for (KnownInstance instance : allowed(config, now).toList()) {
            if (instance.hasDrained(config, now)) {
                drained.add(instance.server.endpoint());
            } else {
                instances.add(yields ? instance.server.asDraining() : instance.server);
                stale |= instance.leftAt != null || lastResponseAt == null;
            }
        }
        String reason = error == null && stale && index == DATA_LOST_INDEX
                ? "the registry may have lost data: the query returned no healthy "
                        + "instances, and X-Consul-Index went backward"
                : error;
        return new DesiredState.View(
                config,
                isKnown(),
                List.copyOf(instances),
                Set.copyOf(drained),
                config.retention().dropsCritical() ? critical : Set.of(),
                skipped,
                excluded,
                unresolved,
                lastResponseAt,
                reason,
                queryFailingSince == null || now.isBefore(queryFailingSince.plus(QUERY_GRACE_PERIOD))
                        ? null
                        : queryFailingSince,
                stale,
                raftIndex());
    }

    private long raftIndex() {
        if (lastResponseAt == null || index == DATA_LOST_INDEX) {
            return 0;
        }
        if (isAnyDatacenter()) {
            return isLocalWithFailover() ? AnyDatacenter.raftIndex(index) : 0;
        }
        return index;
    }

    /** Returns the instances that the service's settings allow. */
    Saved save(ServiceConfig config, Instant now) {
        return save(allowed(config, now), resolved);
    }

    /** Returns the instances that only another value of {@code on_empty} would keep. */
    Saved saveDropped(ServiceConfig config, Instant now) {
        Set<KnownInstance> allowed = allowed(config, now).collect(Collectors.toSet());
        return save(candidates(now).filter(not(allowed::contains)), Map.of());
    }

    private Saved save(Stream<KnownInstance> selected, Map<String, HostAddresses> hosts) {
        Map<String, List<String>> addresses = new HashMap<>();
        hosts.forEach((host, known) -> addresses.put(
                host, known.current().stream().map(InetAddress::getHostAddress).toList()));
        List<SavedInstance> instances = selected.filter(instance -> !isMissingWithoutDataLoss(instance))
                .filter(instance -> instance.leftAt == null || !instance.server.draining())
                .map(CachedService::save)
                .toList();
        return new Saved(query, index, emptySince, addresses, instances);
    }

    private static SavedInstance save(KnownInstance instance) {
        DesiredServer server = instance.server;
        return new SavedInstance(
                server.name(),
                server.endpoint().addressText(),
                server.endpoint().port(),
                server.weight(),
                server.subset(),
                server.draining(),
                instance.drainingSince);
    }

    /** Restores the result of {@link #saveDropped}. Its instances count as critical. */
    void restoreDropped(Saved dropped) {
        restore(dropped).known.forEach((endpoint, instance) -> {
            instance.hasFailed = true;
            known.putIfAbsent(endpoint, instance);
        });
    }

    /** Restores a service, without any instance that has an invalid address or port. */
    static CachedService restore(Saved saved) {
        var cached = new CachedService(saved.query(), true);
        for (SavedInstance row : saved.instances()) {
            var address = Endpoint.parseAddress(row.address());
            if (address.isPresent() && row.port() >= 1 && row.port() <= 65535) {
                var endpoint = new Endpoint(address.get(), row.port());
                var server = new DesiredServer(
                        endpoint, Math.max(0, row.weight()), row.draining(), LogSanitizer.of(row.name()), row.subset());
                var instance = new KnownInstance(server, Instant.EPOCH);
                instance.drainingSince = row.drainingSince();
                instance.leftAt = row.draining() ? null : saved.emptySince();
                cached.known.put(endpoint, instance);
            }
        }
        Map<String, HostAddresses> resolved = new HashMap<>();
        saved.resolved().forEach((host, texts) -> {
            List<InetAddress> addresses = texts.stream()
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
