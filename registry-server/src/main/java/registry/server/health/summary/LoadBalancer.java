package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.DOWN;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.KvPair;

/**
 * An HAProxy instance: its last report and its current status.
 *
 * @param pair the KV entry that holds the report
 * @param since when it entered this status, or null if unknown
 */
record LoadBalancer(KvPair pair, HaproxyReport report, Status status, @Nullable Instant since) {
    enum Status {
        /** The report is current. */
        REPORTING,
        /** registry-haproxy or its agent has just been restarted, and a report is expected soon. */
        RESUMING,
        /** Reports have stopped. HAProxy may still be serving, with its last configuration. */
        SILENT,
        /** HAProxy has been stopped, or its host is gone. */
        STOPPED
    }

    /** How long HAProxy may be out of sync with the catalog before a problem is reported. */
    private static final Duration SYNC_GRACE_PERIOD = Duration.ofSeconds(10);

    private static final List<Advice> CHECK_LOG =
            List.of(new Advice("Check the log on that node", "journalctl -u registry-haproxy"));

    String node() {
        return report.node();
    }

    /** Returns whether HAProxy is known to be running and able to serve requests. */
    boolean isServing() {
        return status == Status.RESUMING || status == Status.REPORTING && report.wasServing();
    }

    /** Returns the problem of an HAProxy that is not {@linkplain #isServing serving}. */
    Problem outage() {
        if (status == Status.SILENT) {
            return problem(
                            Kind.HAPROXY_NOT_REPORTING,
                            DEGRADED,
                            "may be down or out of date",
                            report.stopped()
                                    ? "registry-haproxy was stopped"
                                    : "registry-haproxy has stopped reporting")
                    .withAdvice(CHECK_LOG)
                    .withSince(since);
        }
        if (status == Status.STOPPED) {
            String detail = report.wasServing() ? "" : Objects.toString(report.problem(), "");
            return problem(Kind.HAPROXY_STOPPED, DOWN, "has stopped", detail)
                    .withAdvice(
                            List.of(
                                    new Advice(
                                            "To start it, run on " + node(),
                                            "systemctl start haproxy registry-haproxy")))
                    .withSince(since);
        }
        return reportedError(DOWN, "");
    }

    /** Names the instances that HAProxy lacks, for example because more slots require a reload. */
    private Problem errorWhileServing() {
        Set<String> instances = new TreeSet<>();
        Set<String> services = new TreeSet<>();
        for (HaproxyBackend backend : report.services()) {
            for (HaproxyBackend.Difference difference : backend.differences()) {
                if (difference.state().equals("missing")) {
                    instances.add(difference.server());
                    services.add(backend.service());
                }
            }
        }
        // A report lists a limited number of differences, so the count is a lower bound.
        String effect =
                instances.isEmpty()
                        ? ""
                        : "no traffic reaches at least %s (%s): "
                                .formatted(
                                        HealthMessages.count(instances.size(), "instance"),
                                        HealthMessages.joinNames(instances));
        return reportedError(DEGRADED, effect).withServices(List.copyOf(services));
    }

    private Problem reportedError(HealthSummary.State state, String effect) {
        return problem(Kind.HAPROXY_ERROR, state, "has a problem", effect + report.problem())
                .withAdvice(CHECK_LOG)
                .withSince(report.problemSince());
    }

    /**
     * Returns the most important problem in a current report, or empty if there is none.
     *
     * @param isExplained whether another problem already covers the differences of a local backend
     */
    Optional<Problem> findProblem(Predicate<HaproxyBackend> isExplained, Instant now) {
        List<HaproxyBackend> unavailable = new ArrayList<>();
        List<HaproxyBackend> failing = new ArrayList<>();
        List<HaproxyBackend> differing = new ArrayList<>();
        for (HaproxyBackend backend : report.services()) {
            if (!backend.isLocal() && backend.isUnavailable()) {
                unavailable.add(backend);
            } else if (!backend.isLocal() && backend.failedPercent() > 0) {
                failing.add(backend);
            } else if ((backend.stale() || !backend.differences().isEmpty())
                    && (backend.isLocal()
                            ? !isExplained.test(backend)
                            : backend.backup().isEmpty())) {
                differing.add(backend);
            }
        }
        Map<String, Instant> expired = new LinkedHashMap<>(report.expiringCertificates());
        expired.values().removeIf(expiry -> !expiry.isBefore(now));
        Instant reportedAt = report.reportedAt();
        if (!expired.isEmpty()) {
            return Optional.of(
                    problem(
                            Kind.HAPROXY_CERTIFICATE,
                            DOWN,
                            "has an expired certificate",
                            HealthMessages.joinNames(expired.keySet())));
        } else if (!failing.isEmpty() && (unavailable.isEmpty() || severity(failing) == DOWN)) {
            return Optional.of(
                    backendProblem(
                            Kind.HAPROXY_ERROR,
                            severity(failing),
                            "has backends with failing requests",
                            failing));
        } else if (!unavailable.isEmpty()) {
            return Optional.of(
                    backendProblem(
                            Kind.HAPROXY_NO_INSTANCE,
                            severity(unavailable),
                            "has backends without an available instance",
                            unavailable));
        } else if (report.problem() != null) {
            return Optional.of(errorWhileServing());
        } else if (!differing.isEmpty()) {
            return Optional.of(
                    backendProblem(
                            Kind.HAPROXY_OUT_OF_SYNC,
                            DEGRADED,
                            "has backends that differ from the catalog",
                            differing));
        } else if (!report.expiringCertificates().isEmpty()) {
            return Optional.of(
                    problem(
                            Kind.HAPROXY_CERTIFICATE,
                            DEGRADED,
                            "has a certificate that expires soon",
                            HealthMessages.joinNames(report.expiringCertificates().keySet())));
        } else if (!report.inSync()
                && reportedAt != null
                && reportedAt.isBefore(now.minus(SYNC_GRACE_PERIOD))) {
            return Optional.of(
                    problem(
                                    Kind.HAPROXY_OUT_OF_SYNC,
                                    DEGRADED,
                                    "is out of sync",
                                    "recent changes have not been applied")
                            .withAdvice(CHECK_LOG)
                            .withSince(reportedAt));
        }
        return Optional.empty();
    }

    private static HealthSummary.State severity(List<HaproxyBackend> backends) {
        return backends.stream().anyMatch(LoadBalancer::affectsClients) ? DOWN : DEGRADED;
    }

    private static boolean affectsClients(HaproxyBackend backend) {
        return backend.hasRequestOutage()
                || backend.isUnavailable() && backend.routed() && !backend.published();
    }

    /**
     * Returns the symptoms of the last report. They do not depend on the problem that {@link
     * #findProblem} selects, so one failure cannot hide another.
     */
    List<Symptom> symptoms(Instant now) {
        List<Symptom> symptoms = new ArrayList<>();
        String error = report.problem();
        // An error about a backend without a server, such as a missing writer, repeats its outage.
        if (error != null
                && report.services().stream()
                        .noneMatch(each ->
                                each.isUnavailable() && error.startsWith(each.key() + ": "))) {
            symptoms.add(symptom("error", false));
        } else if (error == null && !report.inSync()) {
            symptoms.add(symptom("sync", false));
        }
        report.expiringCertificates()
                .forEach((file, expiry) -> symptoms.add(symptom(file, expiry.isBefore(now))));
        for (HaproxyBackend backend : report.services()) {
            if (!backend.isLocal() && affectsClients(backend)) {
                symptoms.add(symptom(backend.displayName(), true));
            } else if (!backend.isLocal()
                    && (backend.hasRequestRisk()
                            || backend.isUnavailable() && !backend.published())) {
                symptoms.add(symptom(backend.displayName(), false));
            }
            backend.differences().stream()
                    .filter(each -> each.state().equals("skipped"))
                    .forEach(each -> symptoms.add(symptom(each.server(), false)));
        }
        return symptoms;
    }

    Symptom symptom(String part, boolean isOutage) {
        return new Symptom(Subject.HAPROXY, node(), part, isOutage);
    }

    private Problem backendProblem(
            Kind kind, HealthSummary.State state, String predicate, List<HaproxyBackend> backends) {
        List<String> details =
                backends.stream()
                        .map(each -> each.displayName() + HealthMessages.firstDifference(each))
                        .toList();
        return problem(kind, state, predicate, HealthMessages.joinNames(details))
                .withServices(backends.stream().map(HaproxyBackend::service).distinct().toList());
    }

    private Problem problem(Kind kind, HealthSummary.State state, String predicate, String detail) {
        return Problem.of(kind, state, node(), "HAProxy on " + node() + " " + predicate, detail);
    }
}
