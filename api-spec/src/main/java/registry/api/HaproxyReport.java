package registry.api;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonValue;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.json.Json;
import registry.api.json.LowercaseEnums;
import registry.api.json.Strings;
import tools.jackson.databind.PropertyNamingStrategies.LowerCamelCaseStrategy;
import tools.jackson.databind.annotation.JsonNaming;

/**
 * The status report of registry-haproxy, which it writes to {@code status.json} and publishes in the KV store.
 * {@code docs/reference/haproxy.md} describes the fields.
 *
 * @param node the node of the controller. Like {@code reportedAt}, it is set only in the KV store.
 * @param stopped whether this is the final report of a process that stopped normally
 * @param processesGone whether it is proven that no process of HAProxy is left. An HAProxy that is merely not
 *     {@code serving} may be frozen, at its connection limit, or finishing its connections.
 * @param problemBackend the key of the backend whose lack of a server is the {@code problem}
 * @param transitionalServices the services whose backend is being added, or was removed and may still have connections.
 *     {@link Applied#ANY} stands for any service.
 * @param omittedServices the number of backends that did not fit in the KV store
 */
@JsonNaming(LowerCamelCaseStrategy.class)
public record HaproxyReport(
        @JsonInclude(JsonInclude.Include.NON_EMPTY) String node,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Instant reportedAt,
        @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean stopped,
        long pid,
        boolean inSync,
        boolean serving,
        @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean processesGone,
        @Nullable String problem,
        @Nullable Instant problemSince,
        @Nullable String problemBackend,
        @Nullable String lastError,
        @Nullable Instant lastErrorAt,
        long errors,
        long changes,
        long desiredVersion,
        long loadedVersion,
        long reloads,
        @Nullable Instant lastReloadAt,
        @Nullable String statsPage,
        List<String> unpublishedServices,
        Map<String, Instant> expiringCertificates,
        List<Backend> services,
        @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> transitionalServices,
        @JsonInclude(JsonInclude.Include.NON_DEFAULT) int omittedServices) {
    /** The KV prefix of the reports. The node and the data directory follow it. */
    public static final String KV_PREFIX = "registry-haproxy/";

    private static final int MAX_INSTANCE_NAME_LENGTH = 80;

    /** Returns the name under which a report lists an instance. */
    public static String instanceName(String node, String serviceId) {
        return Strings.escape(node + "/" + serviceId, MAX_INSTANCE_NAME_LENGTH);
    }

    /** Returns the report in a KV entry, or empty if another client has written something else. */
    static Optional<HaproxyReport> of(KvPair pair) {
        try {
            return Optional.ofNullable(pair.value())
                    .map(value -> Json.read(value, HaproxyReport.class))
                    .filter(report -> !report.node().isEmpty());
        } catch (UncheckedIOException notAReport) {
            return Optional.empty();
        }
    }

    /** Returns whether HAProxy was serving requests at the time of this report. */
    public boolean wasServing() {
        return serving || (problem == null && !stopped);
    }

    public boolean isTransitional(String service) {
        return Applied.lists(transitionalServices, service);
    }

    /** Returns a copy for the KV store. */
    public HaproxyReport publishedBy(String node, @Nullable Instant reportedAt) {
        return with(r -> {
            r.node = node;
            r.reportedAt = reportedAt;
        });
    }

    /** Returns a copy that is the final report of its process. */
    public HaproxyReport asFinal(boolean keepsServing) {
        return with(r -> {
            r.stopped = true;
            r.serving = serving && keepsServing;
        });
    }

    public HaproxyReport withServices(List<Backend> services) {
        return with(r -> r.services = services);
    }

    /** Creates a report by applying {@code initializer} to a builder with default values. */
    public static HaproxyReport of(Consumer<Builder> initializer) {
        var builder = new Builder();
        initializer.accept(builder);
        return builder.build();
    }

    /** Returns a copy of this report after applying {@code changes} to its fields. */
    public HaproxyReport with(Consumer<Builder> changes) {
        var builder = new Builder(this);
        changes.accept(builder);
        return builder.build();
    }

    /** The mutable fields of a report that is being built. */
    public static final class Builder {
        public String node = "";
        public @Nullable Instant reportedAt;
        public boolean stopped;
        public long pid;
        public boolean inSync;
        public boolean serving;
        public boolean processesGone;
        public @Nullable String problem;
        public @Nullable Instant problemSince;
        public @Nullable String problemBackend;
        public @Nullable String lastError;
        public @Nullable Instant lastErrorAt;
        public long errors;
        public long changes;
        public long desiredVersion;
        public long loadedVersion;
        public long reloads;
        public @Nullable Instant lastReloadAt;
        public @Nullable String statsPage;
        public List<String> unpublishedServices = List.of();
        public Map<String, Instant> expiringCertificates = Map.of();
        public List<Backend> services = List.of();
        public List<String> transitionalServices = List.of();
        public int omittedServices;

        private Builder() {}

        private Builder(HaproxyReport report) {
            node = report.node;
            reportedAt = report.reportedAt;
            stopped = report.stopped;
            pid = report.pid;
            inSync = report.inSync;
            serving = report.serving;
            processesGone = report.processesGone;
            problem = report.problem;
            problemSince = report.problemSince;
            problemBackend = report.problemBackend;
            lastError = report.lastError;
            lastErrorAt = report.lastErrorAt;
            errors = report.errors;
            changes = report.changes;
            desiredVersion = report.desiredVersion;
            loadedVersion = report.loadedVersion;
            reloads = report.reloads;
            lastReloadAt = report.lastReloadAt;
            statsPage = report.statsPage;
            unpublishedServices = report.unpublishedServices;
            expiringCertificates = report.expiringCertificates;
            services = report.services;
            transitionalServices = report.transitionalServices;
            omittedServices = report.omittedServices;
        }

        private HaproxyReport build() {
            return new HaproxyReport(
                    node,
                    reportedAt,
                    stopped,
                    pid,
                    inSync,
                    serving,
                    processesGone,
                    problem,
                    problemSince,
                    problemBackend,
                    lastError,
                    lastErrorAt,
                    errors,
                    changes,
                    desiredVersion,
                    loadedVersion,
                    reloads,
                    lastReloadAt,
                    statsPage,
                    unpublishedServices,
                    expiringCertificates,
                    services,
                    transitionalServices,
                    omittedServices);
        }
    }

    /**
     * One backend of HAProxy.
     *
     * @param datacenter the datacenter of the service, or null for the local one
     * @param awaitsReload whether HAProxy is running a configuration without this backend
     * @param backup the service or datacenter to which HAProxy has failed over, or null
     * @param error the error of the last catalog query, or null if it succeeded
     * @param queryFailingSince when the queries started to fail, or null unless they have been failing for ten seconds
     * @param succeeding whether there is evidence that clients are served: the latest requests have succeeded, or the
     *     servers were replaced after failures. It is false after a restart, and stays false when failures merely
     *     expire.
     * @param excluded the instances that the backend selects, but that are unhealthy, in maintenance, or standbys of a
     *     single writer. Each has the form {@code NODE/ID}.
     * @param applied {@link Applied#NONE} if a stored report lacks the field
     */
    @JsonNaming(LowerCamelCaseStrategy.class)
    public record Backend(
            String key,
            String service,
            @Nullable String datacenter,
            int instances,
            int up,
            int down,
            int drained,
            int skipped,
            boolean stale,
            @Nullable Instant lastResponseAt,
            @Nullable String error,
            @Nullable Instant queryFailingSince,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> unresolvedHosts,
            boolean published,
            boolean routed,
            boolean awaitsReload,
            @Nullable String backup,
            int failedPercent,
            Impact failureImpact,
            String failureCause,
            @Nullable Instant failingSince,
            boolean succeeding,
            List<String> failingServers,
            List<Difference> differences,
            List<Server> servers,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> excluded,
            List<Route> routes,
            Applied applied) {
        public Backend {
            applied = Objects.requireNonNullElse(applied, Applied.NONE);
            failureImpact = Objects.requireNonNullElse(failureImpact, Impact.NONE);
        }

        @JsonIgnore
        public boolean isLocal() {
            return datacenter == null || datacenter.isEmpty();
        }

        public boolean hasFailedOver() {
            return backup != null && !backup.isEmpty();
        }

        /** Returns whether HAProxy has no server for the backend's requests, not even a backup. */
        @JsonIgnore
        public boolean isUnavailable() {
            return up == 0 && (!stale || !downServers().isEmpty()) && !hasFailedOver();
        }

        public boolean hasRequestOutage() {
            return failureImpact == Impact.OUTAGE;
        }

        public boolean hasRequestRisk() {
            return failureImpact != Impact.NONE;
        }

        /** Returns the instances that fail HAProxy's own check, each as {@code NODE/ID}. */
        public List<String> downServers() {
            return differences.stream()
                    .filter(each -> each.state() == ServerState.DOWN)
                    .map(Difference::server)
                    .toList();
        }

        /** Returns the name for messages, such as "web" or "web in dc2". */
        public String displayName() {
            return service + (isLocal() ? "" : " in " + datacenter);
        }

        public Backend withoutLastResponse() {
            return copy(/* lastResponseAt= */ null, applied);
        }

        public Backend withApplied(Applied applied) {
            return copy(lastResponseAt, applied);
        }

        private Backend copy(@Nullable Instant lastResponseAt, Applied applied) {
            return new Backend(
                    key,
                    service,
                    datacenter,
                    instances,
                    up,
                    down,
                    drained,
                    skipped,
                    stale,
                    lastResponseAt,
                    error,
                    queryFailingSince,
                    unresolvedHosts,
                    published,
                    routed,
                    awaitsReload,
                    backup,
                    failedPercent,
                    failureImpact,
                    failureCause,
                    failingSince,
                    succeeding,
                    failingServers,
                    differences,
                    servers,
                    excluded,
                    routes,
                    applied);
        }

        /** Creates a backend by applying {@code initializer} to a builder with default values. */
        public static Backend of(Consumer<Builder> initializer) {
            var builder = new Builder();
            initializer.accept(builder);
            return builder.build();
        }

        /** The mutable fields of a backend that is being built. */
        public static final class Builder {
            public String key = "";
            public String service = "";
            public @Nullable String datacenter;
            public int instances;
            public int up;
            public int down;
            public int drained;
            public int skipped;
            public boolean stale;
            public @Nullable Instant lastResponseAt;
            public @Nullable String error;
            public @Nullable Instant queryFailingSince;
            public List<String> unresolvedHosts = List.of();
            public boolean published;
            public boolean routed;
            public boolean awaitsReload;
            public @Nullable String backup;
            public int failedPercent;
            public Impact failureImpact = Impact.NONE;
            public String failureCause = "";
            public @Nullable Instant failingSince;
            public boolean succeeding;
            public List<String> failingServers = List.of();
            public List<Difference> differences = List.of();
            public List<Server> servers = List.of();
            public List<String> excluded = List.of();
            public List<Route> routes = List.of();
            public Applied applied = Applied.NONE;

            private Builder() {}

            private Backend build() {
                return new Backend(
                        key,
                        service,
                        datacenter,
                        instances,
                        up,
                        down,
                        drained,
                        skipped,
                        stale,
                        lastResponseAt,
                        error,
                        queryFailingSince,
                        unresolvedHosts,
                        published,
                        routed,
                        awaitsReload,
                        backup,
                        failedPercent,
                        failureImpact,
                        failureCause,
                        failingSince,
                        succeeding,
                        failingServers,
                        differences,
                        servers,
                        excluded,
                        routes,
                        applied);
            }
        }
    }

    /**
     * How far HAProxy has followed the catalog for one backend. Each list holds {@linkplain #instanceName names}, or
     * {@link #ANY}.
     *
     * @param index the index of the health query to which the lists refer, or 0 if there is none
     * @param busy the instances that should get no traffic, but have a connection or can still get one
     * @param pending the instances that should get traffic, but are not up
     */
    @JsonNaming(LowerCamelCaseStrategy.class)
    public record Applied(
            long index,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> busy,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> pending) {
        public static final Applied NONE = new Applied(0, List.of(), List.of());

        /** Stands for every instance, if a server's instance is unknown or a list would be too long. */
        public static final String ANY = "*";

        public boolean isBusy(String instance) {
            return lists(busy, instance);
        }

        public boolean isPending(String instance) {
            return lists(pending, instance);
        }

        private static boolean lists(List<String> names, String instance) {
            return names.stream().anyMatch(name -> name.equals(ANY) || name.equalsIgnoreCase(instance));
        }

        public Applied withoutIndex() {
            return new Applied(0, busy, pending);
        }
    }

    /** The effect of failed requests on clients, from least to most severe. */
    public enum Impact {
        NONE,
        RISK,
        OUTAGE;

        /** Parses an impact. One that only a newer version knows counts as a risk. */
        @JsonCreator
        public static Impact of(String value) {
            return LowercaseEnums.parse(value, RISK);
        }

        @JsonValue
        public String jsonValue() {
            return LowercaseEnums.format(this);
        }
    }

    /** The state of an instance in HAProxy. */
    public enum ServerState {
        UP,
        DRAINED,
        /** The instance fails HAProxy's own check. */
        DOWN,
        /** The instance is not in HAProxy yet. */
        MISSING,
        /** The server is in HAProxy, but no longer in the catalog. */
        EXTRA,
        /** The instance has no usable address. */
        SKIPPED,
        /** A state that only a newer version knows. */
        OTHER;

        @JsonCreator
        public static ServerState of(String value) {
            return LowercaseEnums.parse(value, OTHER);
        }

        @JsonValue
        public String jsonValue() {
            return LowercaseEnums.format(this);
        }
    }

    /**
     * A server whose state in HAProxy differs from the catalog.
     *
     * @param server the instance as {@code NODE/ID}, or the name of an extra server
     * @param reason the explanation for people, which may be empty
     * @param unreachable whether HAProxy's check could not open a connection
     */
    @JsonNaming(LowerCamelCaseStrategy.class)
    public record Difference(String server, String address, ServerState state, String reason, boolean unreachable) {
        public Difference {
            state = Objects.requireNonNullElse(state, ServerState.OTHER);
        }
    }

    /** The HAProxy server of an instance. */
    @JsonNaming(LowerCamelCaseStrategy.class)
    public record Server(String name, String instance, String address, ServerState state, int weight) {
        public Server {
            state = Objects.requireNonNullElse(state, ServerState.OTHER);
        }
    }

    /** A frontend that sends requests to a backend. Without hosts and paths, it is the default. */
    @JsonNaming(LowerCamelCaseStrategy.class)
    public record Route(
            String frontend,
            List<String> bind,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> hosts,
            @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> paths) {}
}
