package registry.haproxy.catalog;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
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
import registry.api.json.Json;
import registry.haproxy.config.ControllerConfig.ServiceConfig;
import registry.haproxy.config.LogSanitizer;

/**
 * The last known instances of one service, and the rules that decide which of them HAProxy serves.
 *
 * <p>Healthy instances are always served. An instance in maintenance is served as draining until
 * the service's {@code drain} time has passed. When a response has neither kind, the previous
 * instances are kept for up to the {@code on_empty} time:
 *
 * <ol>
 *   <li>An instance that is still registered but failing is kept.
 *   <li>If the index has gone backward, the registry has probably lost data, so instances that are
 *       missing from the response are kept too.
 *   <li>Otherwise, a response without any matching instance means that the instances were
 *       deregistered. They are kept only for a short grace period.
 *   <li>An instance that no longer matches the selectors, or whose address now belongs to another
 *       service, is dropped immediately.
 * </ol>
 *
 * <p>Not thread-safe.
 */
final class CachedService {
    /**
     * How long the last instances are still served after they are deregistered. Instances that
     * disappear within this period are treated as having disappeared together, because a mass
     * deregistration usually spans several responses.
     */
    private static final Duration TOGETHER = Duration.ofSeconds(2);

    /**
     * The index recorded when the registry has gone back to an older state that has no instances.
     * It is the largest unsigned value, so later empty responses are not mistaken for
     * deregistrations either.
     */
    private static final long LOST = -1;

    /**
     * The query and the settings that produced these instances, used to detect a configuration
     * change.
     */
    final String question;

    /** The configuration that last used this entry; null until it is first used. */
    @Nullable ServiceConfig service;

    /** The last address of each host name, which is used until a lookup succeeds. */
    Map<String, InetAddress> resolved = Map.of();

    private final boolean restored;
    private List<DesiredServer> lastGood = List.of();
    private final Map<Endpoint, Instant> drainingSince = new HashMap<>();
    private final Map<Endpoint, Left> recent = new LinkedHashMap<>();
    private List<SkippedInstance> skipped = List.of();
    private Set<Endpoint> critical = Set.of();
    private @Nullable Instant emptySince;
    private @Nullable Instant goneSince;
    private long index;
    private @Nullable Instant lastResponseAt;
    private @Nullable String error;

    private record Left(DesiredServer member, Instant at) {}

    CachedService(String question, boolean restored) {
        this.question = question;
        this.restored = restored;
    }

    /** Applies a response from the registry, and returns whether it is the first since startup. */
    boolean answered(HealthResponse answer, long newIndex, Instant now) {
        boolean isFirst = lastResponseAt == null;
        if (emptySince == null) {
            lastGood.forEach(member -> recent.put(member.endpoint(), new Left(member, now)));
        } else if (isGone(now)) {
            lastGood = List.of();
        }
        recent.values()
                .removeIf(left ->
                        left.at().plus(TOGETHER).isBefore(now)
                                && !answer.failing().contains(left.member().endpoint()));
        lastResponseAt = now;
        error = null;
        skipped = answer.skipped();
        critical = answer.critical();
        // A lower index means that the registry was restored from a snapshot or replaced.
        boolean isLost = Long.compareUnsigned(newIndex, index) < 0;
        index = isLost && answer.members().isEmpty() ? LOST : newIndex;
        if (!answer.members().isEmpty()) {
            answer.members().forEach(member -> recent.remove(member.endpoint()));
            lastGood = answer.members();
            emptySince = null;
            goneSince = null;
            return isFirst;
        }
        if (emptySince == null) {
            emptySince = now;
            lastGood = recent.values().stream().map(Left::member).toList();
        }
        if (isLost || !answer.failing().isEmpty()) {
            goneSince = null;
        } else if (goneSince == null) {
            goneSince = now;
        }
        keep(endpoint ->
                answer.failing().contains(endpoint)
                        || (isLost || goneSince != null) && !answer.others().contains(endpoint));
        return isFirst;
    }

    /** Keeps only the matching instances, and returns whether any were removed. */
    private boolean keep(Predicate<Endpoint> kept) {
        int before = lastGood.size();
        lastGood = lastGood.stream().filter(member -> kept.test(member.endpoint())).toList();
        return lastGood.size() < before;
    }

    /**
     * If this service has no healthy instance, drops the addresses that now belong to {@code
     * other}. Returns whether any were dropped.
     */
    boolean yieldTo(CachedService other) {
        return emptySince != null
                && !lastGood.isEmpty()
                && other.emptySince == null
                && !name().equals(other.name())
                && keep(endpoint ->
                        other.lastGood.stream()
                                .noneMatch(member -> member.endpoint().equals(endpoint)));
    }

    private String name() {
        return service == null ? question : service.service();
    }

    /** Returns whether the last instances were deregistered and the grace period has passed. */
    private boolean isGone(Instant now) {
        return goneSince != null && goneSince.plus(TOGETHER).isBefore(now);
    }

    void failed(String why) {
        error = why;
    }

    boolean isCritical(Endpoint endpoint) {
        return critical.contains(endpoint);
    }

    boolean isKnown() {
        return lastResponseAt != null || restored;
    }

    boolean isAsked() {
        return lastResponseAt != null || error != null;
    }

    /** Returns the last known instances, including those that have finished draining. */
    List<DesiredServer> lastGood() {
        return lastGood;
    }

    /**
     * Returns the instances to serve, without those whose drain time has passed. Returns an empty
     * optional if the instances are not known yet.
     */
    Optional<List<DesiredServer>> members(ServiceConfig service, Instant now) {
        if (!isKnown()) {
            return Optional.empty();
        }
        if (emptySince != null && !now.isBefore(emptySince.plus(service.onEmpty()))
                || isGone(now)) {
            return Optional.of(List.of());
        }
        List<DesiredServer> members = new ArrayList<>();
        Set<Endpoint> draining = new HashSet<>();
        for (DesiredServer member : lastGood) {
            if (!member.draining()) {
                members.add(member);
                continue;
            }
            draining.add(member.endpoint());
            drainingSince.putIfAbsent(member.endpoint(), now);
            if (!isExpired(member.endpoint(), service, now)) {
                members.add(member);
            }
        }
        drainingSince.keySet().retainAll(draining);
        return Optional.of(List.copyOf(members));
    }

    /** Returns the addresses of the instances whose drain time has passed. */
    Set<Endpoint> expired(ServiceConfig service, Instant now) {
        return drainingSince.keySet().stream()
                .filter(endpoint -> isExpired(endpoint, service, now))
                .collect(Collectors.toUnmodifiableSet());
    }

    private boolean isExpired(Endpoint endpoint, ServiceConfig service, Instant now) {
        Instant since = drainingSince.get(endpoint);
        return since != null && !now.isBefore(since.plus(service.drain()));
    }

    DesiredState.View view(List<DesiredServer> members) {
        boolean stale = !members.isEmpty() && (emptySince != null || lastResponseAt == null);
        String why =
                error == null && stale && index == LOST
                        ? "the registry's index went backward and it lists no instances; it may "
                                + "have lost data"
                        : error;
        return new DesiredState.View(members, skipped, lastResponseAt, why, stale);
    }

    /** Returns the state to persist, in the format that {@link #fromJson} reads. */
    JsonNode saved() {
        ObjectNode root =
                Json.mapper().createObjectNode().put("question", question).put("index", index);
        if (emptySince != null) {
            root.put("emptySince", emptySince.toEpochMilli());
        }
        resolved.forEach((host, address) ->
                root.withObjectProperty("resolved").put(host, address.getHostAddress()));
        ArrayNode members = root.putArray("members");
        for (DesiredServer member : goneSince == null ? lastGood : List.<DesiredServer>of()) {
            ObjectNode row =
                    members.addObject()
                            .put("address", member.endpoint().addressText())
                            .put("port", member.endpoint().port())
                            .put("weight", member.weight())
                            .put("draining", member.draining())
                            .put("name", member.name())
                            .put("subset", member.subset());
            Instant since = drainingSince.get(member.endpoint());
            if (since != null) {
                row.put("drainingSince", since.toEpochMilli());
            }
        }
        return root;
    }

    static CachedService restored(JsonNode root) {
        var known = new CachedService(root.path("question").asText(), true);
        List<DesiredServer> members = new ArrayList<>();
        for (JsonNode row : root.path("members")) {
            int port = row.path("port").asInt();
            var address = Endpoint.parseAddress(row.path("address").asText());
            if (address.isPresent() && port >= 1 && port <= 65535) {
                var endpoint = new Endpoint(address.get(), port);
                if (row.has("drainingSince")) {
                    known.drainingSince.put(
                            endpoint, Instant.ofEpochMilli(row.path("drainingSince").asLong()));
                }
                members.add(
                        new DesiredServer(
                                endpoint,
                                Math.max(0, row.path("weight").asInt(1)),
                                row.path("draining").asBoolean(),
                                LogSanitizer.of(row.path("name").asText()),
                                row.path("subset").asInt()));
            }
        }
        known.lastGood = List.copyOf(members);
        Map<String, InetAddress> resolved = new HashMap<>();
        for (Map.Entry<String, JsonNode> host : root.path("resolved").properties()) {
            Endpoint.parseAddress(host.getValue().asText())
                    .ifPresent(address -> resolved.put(host.getKey(), address));
        }
        known.resolved = resolved;
        known.index = root.path("index").asLong();
        if (root.has("emptySince")) {
            known.emptySince = Instant.ofEpochMilli(root.path("emptySince").asLong());
        }
        return known;
    }
}
