package registry.server.health.summary;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthCheck;
import registry.api.HealthSummary.Finding;
import registry.api.HealthSummary.State;
import registry.api.HealthSummary.Subject;
import registry.api.KvPair;
import registry.api.json.Json;
import registry.server.health.summary.HealthMessages.Fault;
import registry.server.state.Keys;

/**
 * The last status report that a registry-haproxy process published in the KV store. All components
 * except {@code reporting} are fields of the report.
 *
 * @param reporting whether the process still holds the lock on its report's key
 */
record HaproxyReport(
        boolean reporting,
        String node,
        @Nullable Instant reportedAt,
        boolean inSync,
        @Nullable String problem,
        @Nullable Instant problemSince,
        boolean serving,
        Map<String, Instant> expiringCertificates,
        List<HaproxyBackend> services) {
    /**
     * The maximum time for which a registry-haproxy process that has stopped reporting is listed as
     * a problem, measured from its last report.
     */
    private static final Duration MAX_REPORT_AGE = Duration.ofDays(1);

    /** How long HAProxy may be out of sync with the catalog before a problem is reported. */
    private static final Duration SYNC_GRACE_PERIOD = Duration.ofSeconds(10);

    /**
     * How long registry-haproxy has to resume reporting after its agent restarts. After that, the
     * missing report counts as a problem.
     */
    private static final Duration RESTART_GRACE_PERIOD = Duration.ofSeconds(30);

    /** The interval at which registry-haproxy republishes an unchanged report. */
    private static final Duration REPORT_INTERVAL = Duration.ofMinutes(1);

    private static final JsonMapper MAPPER =
            Json.mapper()
                    .rebuild()
                    .propertyNamingStrategy(PropertyNamingStrategies.LOWER_CAMEL_CASE)
                    .build();

    /** Parses a KV entry. Returns an empty stream if the value is not a report. */
    static Stream<HaproxyReport> of(KvPair pair) {
        try {
            byte[] value = pair.value() == null ? new byte[0] : pair.value();
            if (Json.tree(value) instanceof ObjectNode json && json.hasNonNull("node")) {
                json.put("reporting", pair.session() != null);
                return Stream.of(MAPPER.treeToValue(json, HaproxyReport.class));
            }
        } catch (UncheckedIOException | JsonProcessingException notAReport) {
            // Other clients may also write keys under the prefix, so ignore values that are not
            // reports.
        }
        return Stream.of();
    }

    /** Returns the backends whose instances are in this datacenter. */
    Stream<HaproxyBackend> localBackends() {
        return services.stream().filter(backend -> backend.datacenter().isEmpty());
    }

    /**
     * Returns the problem to report when a registry-haproxy process has stopped reporting. The
     * result is empty if the last report is too old, or if the process may still be reconnecting.
     *
     * @param serfHealth the serfHealth check of the node, or null if the node has left
     * @param hostUnreachable whether the whole host, and not only its agent, is unreachable
     */
    Optional<Finding> findProblemWithoutReports(
            @Nullable HealthCheck serfHealth, boolean hostUnreachable, Instant now) {
        if (reportedAt == null || reportedAt.isBefore(now.minus(MAX_REPORT_AGE))) {
            return Optional.empty();
        }
        if (hostUnreachable) {
            Instant since = serfHealth == null ? reportedAt : serfHealth.since();
            return problemOf(State.DOWN, Fault.HOST_UNREACHABLE, List.of(), since);
        }
        if (!isServing()) {
            return reportedProblem();
        }
        Instant restarted =
                serfHealth == null ? reportedAt.plus(REPORT_INTERVAL) : serfHealth.since();
        return restarted != null && restarted.isAfter(now.minus(RESTART_GRACE_PERIOD))
                ? Optional.empty()
                : problemOf(State.DEGRADED, Fault.NOT_REPORTING, List.of(), reportedAt);
    }

    private boolean isServing() {
        return problem == null || serving;
    }

    private Optional<Finding> reportedProblem() {
        State state = isServing() ? State.DEGRADED : State.DOWN;
        return problemOf(
                state, Fault.REPORTED_PROBLEM, List.of(String.valueOf(problem)), problemSince);
    }

    private Optional<Finding> problemOf(
            State state, Fault type, Collection<String> details, @Nullable Instant since) {
        String message = HealthMessages.haproxy(node, type, details);
        return Optional.of(Finding.of(state, Subject.HAPROXY, node, message, since));
    }

    private Optional<Finding> backendProblem(
            State state, Fault type, List<HaproxyBackend> backends, List<String> details) {
        List<String> affected = backends.stream().map(HaproxyBackend::service).distinct().toList();
        return problemOf(state, type, details, null).map(found -> found.withServices(affected));
    }

    /**
     * Returns the most important problem in this report, or empty if there is none. Call this
     * method only if the registry-haproxy process is still publishing reports.
     *
     * @param serviceHealth the health of each service, by lowercase name
     */
    Optional<Finding> findProblem(Map<String, Finding> serviceHealth, Instant now) {
        State unavailableState = State.DEGRADED;
        List<HaproxyBackend> unavailable = new ArrayList<>();
        List<String> unavailableDetails = new ArrayList<>();
        List<HaproxyBackend> differing = new ArrayList<>();
        for (HaproxyBackend backend : services) {
            boolean isLocal = backend.datacenter().isEmpty();
            Finding service = isLocal ? serviceHealth.get(Keys.fold(backend.service())) : null;
            if (service != null && service.state() == State.DOWN || !backend.backup().isEmpty()) {
                // Skip the backend: its service is already reported as down, or HAProxy has failed
                // over to a backup.
                continue;
            }
            if (backend.up() == 0 && !backend.stale()) {
                unavailable.add(backend);
                unavailableDetails.add(
                        HealthMessages.unavailableBackend(backend, service != null || !isLocal));
                if (service != null
                        || backend.failedPercent() >= HaproxyBackend.DOWN_FAILURE_PERCENT) {
                    unavailableState = State.DOWN;
                }
            } else if (backend.stale() || !backend.differences().isEmpty()) {
                differing.add(backend);
            }
        }
        Map<String, Instant> expired = new LinkedHashMap<>(expiringCertificates);
        expired.values().removeIf(expiry -> !expiry.isBefore(now));
        if (!isServing()) {
            return reportedProblem();
        } else if (!expired.isEmpty()) {
            return problemOf(State.DOWN, Fault.CERTIFICATE_EXPIRED, expired.keySet(), null);
        } else if (!unavailable.isEmpty()) {
            return backendProblem(
                    unavailableState, Fault.NO_INSTANCE, unavailable, unavailableDetails);
        } else if (problem != null) {
            return reportedProblem();
        } else if (!differing.isEmpty()) {
            List<String> names = differing.stream().map(HealthMessages::backendName).toList();
            return backendProblem(State.DEGRADED, Fault.BACKENDS_DIFFER, differing, names);
        } else if (!expiringCertificates.isEmpty()) {
            return problemOf(
                    State.DEGRADED,
                    Fault.CERTIFICATE_EXPIRING,
                    expiringCertificates.keySet(),
                    null);
        }
        return inSync || reportedAt == null || !reportedAt.isBefore(now.minus(SYNC_GRACE_PERIOD))
                ? Optional.empty()
                : problemOf(State.DEGRADED, Fault.OUT_OF_SYNC, List.of(), reportedAt);
    }
}
