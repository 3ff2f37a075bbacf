package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.DOWN;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Difference;
import registry.api.HaproxyReport.ServerState;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.HealthSummary.Timing;
import registry.api.KvPair;
import registry.common.util.Plurals;
import registry.server.state.Keys;

/**
 * An HAProxy instance: its last report and its current status.
 *
 * @param pair the KV entry that holds the report
 * @param since when it entered this status, or null if unknown
 */
record LoadBalancer(
        KvPair pair,
        HaproxyReport report,
        Status status,
        @Nullable Instant since) {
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
            List.of(HealthMessages.systemdAdvice("Check the log on that node", "journalctl -u registry-haproxy"));

    private static final List<Advice> CHECK_SELECTION =
            List.of(new Advice("Check on that node which instances each backend selects", "registry-haproxy status"));

    static final Advice CHECK_REACHABILITY = new Advice(
            "Check that the instance listens on its registered address, and that no firewall blocks HAProxy", "");

    String node() {
        return report.node();
    }

    /** Returns whether HAProxy is known to be running and able to serve requests. */
    boolean isServing() {
        return status == Status.RESUMING || (status == Status.REPORTING && report.wasServing());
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
                    .withAdvice(List.of(HealthMessages.systemdAdvice(
                            "Start HAProxy and registry-haproxy on " + node(),
                            "systemctl start haproxy registry-haproxy")))
                    .withSince(since);
        }
        return reportedError(DOWN, "");
    }

    /** Names the instances that HAProxy lacks, for example because more slots require a reload. */
    private Problem errorWhileServing() {
        Set<String> instances = new TreeSet<>();
        Set<String> services = new TreeSet<>();
        for (Backend backend : report.services()) {
            for (Difference difference : backend.differences()) {
                if (difference.state() == ServerState.MISSING) {
                    instances.add(difference.server());
                    services.add(backend.service());
                }
            }
        }
        // A report lists a limited number of differences, so the count is a lower bound.
        String effect = instances.isEmpty()
                ? ""
                : "no traffic reaches at least %s (%s): "
                        .formatted(Plurals.count(instances.size(), "instance"), HealthMessages.joinNames(instances));
        return reportedError(DEGRADED, effect)
                .withServices(List.copyOf(services))
                .withNodes(involvedNodes(report.services(), each -> each.state() == ServerState.MISSING));
    }

    private Problem reportedError(HealthSummary.State state, String effect) {
        return problem(Kind.HAPROXY_ERROR, state, "has a problem", effect + report.problem())
                .withAdvice(CHECK_LOG)
                .withSince(report.problemSince());
    }

    /**
     * Returns the problems in a current report, except for the {@link #certificateProblem} and the
     * {@link #failoverProblem}. Each has its own ID and symptoms, so that one failure cannot hide another.
     *
     * @param isExplained whether another problem already covers the differences of a local backend
     */
    List<Problem> findProblems(Predicate<Backend> isExplained, Instant now) {
        List<Backend> unavailable = new ArrayList<>();
        List<Backend> failing = new ArrayList<>();
        List<Backend> others = new ArrayList<>();
        for (Backend backend : report.services()) {
            if (!backend.isLocal() && backend.isUnavailable()) {
                unavailable.add(backend);
            } else if (!backend.isLocal() && backend.failedPercent() > 0) {
                failing.add(backend);
            } else if (backend.isLocal() ? !isExplained.test(backend) : !backend.hasFailedOver()) {
                others.add(backend);
            }
        }
        return Stream.of(
                        remoteProblem(Kind.HAPROXY_ERROR, "requests", "has backends with failing requests", failing),
                        remoteProblem(
                                Kind.HAPROXY_NO_INSTANCE,
                                "backends",
                                "has backends without an available instance",
                                unavailable),
                        syncProblem(others, now),
                        queryProblem(),
                        checkProblem(others),
                        skippedProblem(others))
                .flatMap(Optional::stream)
                .toList();
    }

    /**
     * Returns the problem of the backends whose traffic goes to a backup.
     *
     * @param isReported whether the problem of a service or node already reports the failover of a local backend
     */
    Optional<Problem> failoverProblem(Predicate<Backend> isReported) {
        List<Backend> backends = failedOver()
                .filter(each -> !each.isLocal() || !isReported.test(each))
                .toList();
        if (backends.isEmpty()) {
            return Optional.empty();
        }
        String detail = HealthMessages.joinNames(
                backends.stream().map(LoadBalancer::describeFailover).toList());
        Problem problem = problem(Kind.HAPROXY_FAILED_OVER, DEGRADED, "has failed over to a backup", detail)
                .withAdvice(CHECK_SELECTION)
                .withNodes(List.of(node()))
                .withServices(backends.stream().map(Backend::service).distinct().toList());
        return Optional.of(withTopic(problem, "failover")
                .withSymptoms(backends.stream().map(this::failoverSymptom).toList()));
    }

    static String describeFailover(Backend backend) {
        return backend.displayName() + HealthMessages.inBackend(backend) + " is served by " + backend.backup();
    }

    /** A backend without a generated route can be an idle step in a chain of backups, so it must have had traffic. */
    Stream<Backend> failedOver() {
        return report.services().stream()
                .filter(each -> each.hasFailedOver() && !each.awaitsReload() && (each.routed() || each.succeeding()));
    }

    /** The risk of a local service joins the notification about its failed instances. */
    Symptom failoverSymptom(Backend backend) {
        return backend.isLocal()
                ? Symptom.risk(Subject.SERVICE, Keys.fold(backend.service()), "backup:" + backend.key())
                : symptom(backend, false);
    }

    private Optional<Problem> remoteProblem(Kind kind, String topic, String predicate, List<Backend> backends) {
        return backendProblem(kind, severity(backends), predicate, backends, _ -> true)
                .map(problem -> withTopic(problem, topic).withSymptoms(remoteSymptoms(backends)));
    }

    /** Returns the controller's error, or else the changes that HAProxy has not applied. */
    private Optional<Problem> syncProblem(List<Backend> backends, Instant now) {
        Predicate<Difference> isPending =
                each -> each.state() != ServerState.DOWN && each.state() != ServerState.SKIPPED;
        List<Backend> differing = backends.stream()
                .filter(each -> (each.stale() && each.differences().isEmpty())
                        || each.differences().stream().anyMatch(isPending))
                .toList();
        Optional<Problem> problem = report.problem() != null
                ? Optional.of(errorWhileServing())
                : backendProblem(
                                Kind.HAPROXY_OUT_OF_SYNC,
                                DEGRADED,
                                "has backends that differ from the catalog",
                                differing,
                                isPending)
                        .or(() -> delayedSyncProblem(now));
        return problem.map(each -> each.withSymptoms(syncSymptoms()));
    }

    private Optional<Problem> delayedSyncProblem(Instant now) {
        Instant reportedAt = report.reportedAt();
        if (report.inSync() || reportedAt == null || !reportedAt.isBefore(now.minus(SYNC_GRACE_PERIOD))) {
            return Optional.empty();
        }
        return Optional.of(
                problem(Kind.HAPROXY_OUT_OF_SYNC, DEGRADED, "is out of sync", "recent changes have not been applied")
                        .withAdvice(CHECK_LOG)
                        .withSince(reportedAt));
    }

    /** Returns one problem with one symptom for all failing queries, as they often share a cause. */
    private Optional<Problem> queryProblem() {
        List<Backend> failing = report.services().stream()
                .filter(each -> each.queryFailingSince() != null)
                .sorted(Comparator.comparing(Backend::queryFailingSince))
                .toList();
        if (failing.isEmpty()) {
            return Optional.empty();
        }
        Backend first = failing.getFirst();
        String names = HealthMessages.joinNames(
                failing.stream().map(Backend::displayName).distinct().toList());
        Problem problem = problem(
                Kind.HAPROXY_ERROR, DEGRADED, "receives no updates for " + names, Objects.toString(first.error(), ""));
        return Optional.of(withTopic(problem, "queries")
                .withServices(failing.stream().map(Backend::service).distinct().toList())
                .withAdvice(CHECK_LOG)
                .withSince(first.queryFailingSince()));
    }

    /** Returns the problem of the instances that fail only HAProxy's check, without symptoms. */
    private Optional<Problem> checkProblem(List<Backend> backends) {
        Predicate<Difference> isDown = each -> each.state() == ServerState.DOWN;
        List<Backend> affected = withDifference(backends, isDown);
        boolean isUnreachable =
                !withDifference(affected, Difference::unreachable).isEmpty();
        String predicate = (isUnreachable ? "cannot connect to" : "cannot use") + " instances that pass their checks";
        return backendProblem(Kind.HAPROXY_CHECK_FAILING, DEGRADED, predicate, affected, isDown)
                .map(problem -> withTopic(problem, "checks")
                        .withAdvice(isUnreachable ? List.of(CHECK_REACHABILITY) : List.of())
                        .withSymptoms(List.of()));
    }

    private Optional<Problem> skippedProblem(List<Backend> backends) {
        Predicate<Difference> isSkipped = each -> each.state() == ServerState.SKIPPED;
        List<Backend> affected = withDifference(backends, isSkipped);
        return backendProblem(Kind.HAPROXY_OUT_OF_SYNC, DEGRADED, "has skipped instances", affected, isSkipped)
                .map(problem -> withTopic(problem, "skipped").withSymptoms(skippedSymptoms(affected)));
    }

    /** Returns the problem of the certificates that have expired or will expire soon. */
    Optional<Problem> certificateProblem(Instant now) {
        List<String> expired = new ArrayList<>();
        List<String> expiring = new ArrayList<>();
        List<Symptom> symptoms = new ArrayList<>();
        report.expiringCertificates().forEach((file, expiry) -> {
            (expiry.isBefore(now) ? expired : expiring).add(file);
            symptoms.add(symptom(file, expiry.isBefore(now)));
        });
        if (symptoms.isEmpty()) {
            return Optional.empty();
        }
        String soon = HealthMessages.joinNames(expiring);
        Problem problem = expired.isEmpty()
                ? problem(Kind.HAPROXY_CERTIFICATE, DEGRADED, "has a certificate that expires soon", soon)
                : problem(
                        Kind.HAPROXY_CERTIFICATE,
                        DOWN,
                        "has an expired certificate",
                        HealthMessages.joinNames(expired) + (expiring.isEmpty() ? "" : "; expiring soon: " + soon));
        return Optional.of(withTopic(problem, "certificates").withSymptoms(symptoms));
    }

    private static List<Backend> withDifference(List<Backend> backends, Predicate<Difference> matches) {
        return backends.stream()
                .filter(each -> each.differences().stream().anyMatch(matches))
                .toList();
    }

    private static Problem withTopic(Problem problem, String topic) {
        return problem.withId(problem.id() + ":" + topic);
    }

    private HealthSummary.State severity(List<Backend> backends) {
        return backends.stream().anyMatch(this::affectsClients) ? DOWN : DEGRADED;
    }

    private boolean affectsClients(Backend backend) {
        return (isServing() && backend.hasRequestOutage())
                || (backend.isUnavailable() && backend.routed() && !backend.published());
    }

    /** Returns the symptoms in the last report of a controller that has stopped reporting. */
    List<Symptom> lastSymptoms() {
        return Stream.of(
                        syncSymptoms(),
                        remoteSymptoms(report.services()),
                        skippedSymptoms(report.services()),
                        failedOver().map(this::failoverSymptom).toList())
                .flatMap(List::stream)
                .toList();
    }

    private List<Symptom> syncSymptoms() {
        if (report.problem() == null) {
            return report.inSync() ? List.of() : List.of(symptom("sync", false));
        }
        // An error about a backend without a server, such as a missing writer, repeats its outage.
        boolean repeatsOutage = report.services().stream()
                .anyMatch(each -> each.isUnavailable() && each.key().equals(report.problemBackend()));
        return repeatsOutage ? List.of() : List.of(symptom("error", false));
    }

    private List<Symptom> remoteSymptoms(List<Backend> backends) {
        List<Symptom> symptoms = new ArrayList<>();
        for (Backend backend : backends) {
            if (backend.isLocal()) {
                continue;
            }
            if (affectsClients(backend)) {
                symptoms.add(symptom(backend, true));
            } else if (backend.isUnavailable() && !backend.published()) {
                symptoms.add(symptom(backend, false));
            }
            if (isServing() && backend.hasRequestRisk()) {
                symptoms.add(symptom(backend, false).withTiming(Timing.EXPIRING));
            }
        }
        return symptoms;
    }

    private List<Symptom> skippedSymptoms(List<Backend> backends) {
        return backends.stream()
                .flatMap(backend -> backend.differences().stream())
                .filter(each -> each.state() == ServerState.SKIPPED)
                .map(each -> symptom(each.server(), false))
                .toList();
    }

    Symptom symptom(Backend remote, boolean isOutage) {
        return new Symptom(Subject.BACKEND, node(), remote.key(), isOutage, Timing.CONTINUOUS);
    }

    private Symptom symptom(String part, boolean isOutage) {
        return new Symptom(Subject.HAPROXY, node(), part, isOutage, Timing.CONTINUOUS);
    }

    /** Returns empty if there are no backends. Each is named with its first relevant difference. */
    private Optional<Problem> backendProblem(
            Kind kind,
            HealthSummary.State state,
            String predicate,
            List<Backend> backends,
            Predicate<Difference> isRelevant) {
        if (backends.isEmpty()) {
            return Optional.empty();
        }
        List<String> details = new ArrayList<>();
        for (Backend backend : backends) {
            List<Difference> relevant =
                    backend.differences().stream().filter(isRelevant).toList();
            details.add(backend.displayName() + HealthMessages.firstDifference(relevant));
        }
        return Optional.of(problem(kind, state, predicate, HealthMessages.joinNames(details))
                .withNodes(involvedNodes(backends, isRelevant))
                .withServices(backends.stream().map(Backend::service).distinct().toList()));
    }

    /** Returns this HAProxy's node, and the nodes in this datacenter whose instances have a relevant difference. */
    List<String> involvedNodes(List<Backend> backends, Predicate<Difference> isRelevant) {
        return involvedNodes(backends.stream()
                .filter(Backend::isLocal)
                .flatMap(backend -> backend.differences().stream())
                .filter(isRelevant)
                .map(Difference::server));
    }

    /** Returns this HAProxy's node, and the nodes of the servers whose names have the form {@code NODE/ID}. */
    List<String> involvedNodes(Stream<String> servers) {
        Stream<String> nodes = servers.filter(name -> name.contains("/")).map(name -> name.split("/", 2)[0]);
        return Stream.concat(Stream.of(node()), nodes).toList();
    }

    private Problem problem(Kind kind, HealthSummary.State state, String predicate, String detail) {
        return Problem.of(kind, state, node(), "HAProxy on " + node() + " " + predicate, detail);
    }
}
