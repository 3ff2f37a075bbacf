package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.DOWN;
import static registry.api.HealthSummary.State.HEALTHY;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport.Backend;
import registry.api.HealthChange;
import registry.api.HealthChange.Code;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.HealthSummary.Timing;
import registry.server.catalog.CatalogTable;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * Determines the state of a service as its clients experience it. The first rule that applies gives the state and its
 * explanation:
 *
 * <ol>
 *   <li>The service has no usable instance, and HAProxy has not failed over to a backup.
 *   <li>Every HAProxy that routed to the service has stopped.
 *   <li>An HAProxy can use none of the instances, although the checks pass.
 *   <li>Requests fail in an HAProxy.
 *   <li>Some checks fail.
 *   <li>No HAProxy that routes to the service is reporting.
 * </ol>
 */
final class ServiceEvaluator {
    /** The time for which a service or HAProxy that has disappeared is a problem. */
    static final Duration DISAPPEARANCE_TTL = Duration.ofDays(1);

    /**
     * The maximum age of a deregistration that counts as the start of a new problem. If it is older, the problem
     * started later, when an HAProxy was configured to route to the service.
     */
    private static final Duration MAX_DEREGISTRATION_AGE = Duration.ofMinutes(1);

    /** The reason that the history gives for a {@linkplain #isNew new} service that is down. */
    private static final String NEVER_PASSED = "no instance has passed yet";

    /** A service that returns after a longer absence, such as a nightly job, is new again. */
    private static final Duration MAX_REDEPLOYMENT_GAP = Duration.ofMinutes(5);

    /**
     * An evaluated service.
     *
     * @param byChecks the state that the service would have if its load balancers had no problem
     * @param kind the kind of the service's own problem, or null if it is healthy or the problems of nodes and load
     *     balancers explain its state
     * @param reason the explanation for the history. It names no nodes, because a token can read the entry without
     *     having access to each node.
     * @param code the code for the history, or null
     * @param nodes the nodes that the service's own problem involves
     * @param departedNode the node with which the last instance left, or an empty string
     * @param unhealthy see {@link CheckEvaluator.Result#unhealthy}
     */
    record Service(
            ServiceState health,
            ServiceState byChecks,
            @Nullable Kind kind,
            String reason,
            @Nullable Code code,
            List<CheckEvaluator.Failure> failures,
            List<String> nodes,
            String departedNode,
            Set<String> unhealthy,
            List<Symptom> symptoms) {}

    private record Verdict(
            HealthSummary.State state,
            @Nullable Kind kind,
            String reason,
            String detail,
            @Nullable Instant since) {}

    private final State state;
    private final HistoryIndex history;
    private final LoadBalancers balancers;
    private final Instant now;

    ServiceEvaluator(State state, HistoryIndex history, LoadBalancers balancers, Instant now) {
        this.state = state;
        this.history = history;
        this.balancers = balancers;
        this.now = now;
    }

    /** Evaluates a service that has instances. */
    Service evaluate(CheckEvaluator.Result checks) {
        List<LoadBalancers.Route> routes = balancers.routesTo(checks.name());
        List<LoadBalancers.Route> current =
                routes.stream().filter(LoadBalancers.Route::isInEffect).toList();
        Verdict byChecks = byChecks(checks, current);
        Verdict verdict = withHaproxy(byChecks, routes, current);
        boolean isDownByChecks = byChecks.state() == DOWN;
        boolean isNew = isDownByChecks && hasNeverPassed(checks);

        List<Symptom> symptoms;
        if (isNew) {
            symptoms = symptomsOfNewService(checks, current);
        } else if (isDownByChecks) {
            symptoms = symptomsOfFailedService(checks, current);
        } else {
            symptoms = symptomsOfUsableService(checks, verdict, current);
        }
        if (isDownByChecks && !checks.failed().isEmpty()) {
            failedAttempt(checks.name()).ifPresent(symptoms::add);
        }
        return new Service(
                /* health= */ describe(checks, verdict),
                describe(checks, byChecks),
                verdict.kind() != null ? verdict.kind() : byChecks.kind(),
                isNew ? NEVER_PASSED : verdict.reason(),
                isNew ? Code.NEVER_PASSED : null,
                checks.failures(),
                involvedNodes(checks, verdict, current),
                /* departedNode= */ "",
                checks.unhealthy(),
                symptoms);
    }

    private static List<String> involvedNodes(
            CheckEvaluator.Result checks, Verdict verdict, List<LoadBalancers.Route> current) {
        List<String> nodes = new ArrayList<>();
        checks.failures().forEach(failure -> nodes.add(failure.check().node()));
        if (verdict.kind() == Kind.INSTANCES_UNREACHABLE || verdict.kind() == Kind.REQUESTS_FAILING) {
            for (LoadBalancers.Route route : unavailable(current)) {
                nodes.addAll(route.balancer().involvedNodes(List.of(route.backend()), _ -> true));
            }
            for (LoadBalancers.Route route : failing(current)) {
                nodes.addAll(route.balancer().involvedNodes(route.backend().failingServers().stream()));
            }
        }
        return nodes;
    }

    /** Returns the verdict of the load balancers if it takes precedence over that of the checks. */
    private static Verdict withHaproxy(
            Verdict byChecks, List<LoadBalancers.Route> routes, List<LoadBalancers.Route> current) {
        if (byChecks.state() == DOWN) {
            return byChecks;
        }
        Verdict byHaproxy = byHaproxy(routes, current);
        if (byHaproxy == null) {
            return byChecks;
        }
        if (byHaproxy.kind() != null) {
            return byHaproxy;
        }
        // The load balancers themselves have stopped or are not reporting.
        return byHaproxy.state().isWorseThan(byChecks.state()) ? byHaproxy : byChecks;
    }

    private boolean hasNeverPassed(CheckEvaluator.Result checks) {
        boolean mayBeNew = checks.hasOnlyCriticalInstances() && history.registration(checks.name()) != null;
        return isNew(checks.name(), mayBeNew);
    }

    /** A new service has no clients to lose, so its failed checks are a risk but no outage. */
    private List<Symptom> symptomsOfNewService(CheckEvaluator.Result checks, List<LoadBalancers.Route> current) {
        String name = checks.name();
        Set<String> failed = new TreeSet<>();
        // A brief job can reuse its ID and stay new, because its state is never recorded.
        if (!isWithin(history.lastUsable(name), MAX_REDEPLOYMENT_GAP)) {
            failed.addAll(checks.failed());
        }
        if (!checks.failed().isEmpty()) {
            failed.add(failureId(name));
        }
        return symptoms(name, false, List.of(), risks(failed, checks, current), current);
    }

    private static List<Symptom> symptomsOfFailedService(
            CheckEvaluator.Result checks, List<LoadBalancers.Route> current) {
        Set<String> risks = risks(checks.failed(), checks, current);
        return symptoms(checks.name(), true, affectedByOutage(checks, current), risks, current);
    }

    private static List<Symptom> symptomsOfUsableService(
            CheckEvaluator.Result checks, Verdict verdict, List<LoadBalancers.Route> current) {
        // If all of its load balancers have stopped, their problems have the outage instead.
        boolean isOutage = verdict.kind() == Kind.INSTANCES_UNREACHABLE;
        Set<String> risks = risks(checks.failed(), checks, current);
        return symptoms(checks.name(), isOutage, unavailable(current), risks, current);
    }

    /** Returns the given failures, and the servers that only HAProxy's checks find down. */
    private static Set<String> risks(
            Collection<String> failed, CheckEvaluator.Result checks, List<LoadBalancers.Route> current) {
        Set<String> risks = new TreeSet<>(failed);
        // An unmonitored HAProxy is a risk of its own, and its servers may be long gone.
        current.stream()
                .filter(route -> route.balancer().isServing())
                .flatMap(route -> route.backend().downServers().stream())
                .filter(server -> !checks.unhealthy().contains(server))
                .forEach(risks::add);
        return risks;
    }

    /**
     * Returns a risk that stays equal across instance IDs until the service is usable again. It waits for the history
     * to record a failure, because only then is a recovery recorded.
     */
    private Optional<Symptom> failedAttempt(String service) {
        HealthChange recorded = history.state(service);
        boolean isFailureRecorded =
                recorded != null && (recorded.to().isEmpty() || recorded.to().equals(DOWN.jsonValue()));
        if (!isFailureRecorded) {
            return Optional.empty();
        }
        return Optional.of(Symptom.risk(Subject.SERVICE, Keys.fold(service), failureId(service))
                .withTiming(Timing.INTERMITTENT));
    }

    /** Returns a {@link Symptom#part} that changes whenever the service has been usable. */
    private String failureId(String service) {
        HealthChange usable = history.lastUsable(service);
        return usable == null ? "start" : usable.id();
    }

    /** Returns the backends with failed requests, ignoring outdated reports. */
    private static List<LoadBalancers.Route> failing(List<LoadBalancers.Route> routes) {
        return routes.stream()
                .filter(route -> route.balancer().isServing() && route.backend().failedPercent() > 0)
                .toList();
    }

    /** Returns the backends that have no server for their clients. */
    private static List<LoadBalancers.Route> unavailable(List<LoadBalancers.Route> current) {
        return current.stream()
                .filter(route -> route.backend().isUnavailable() && !isUnused(route, current))
                .toList();
    }

    /**
     * Returns the backends of a service that has no usable instance. They count as unavailable before HAProxy or a
     * client notices, so that one failure does not send a second message.
     *
     * <p>A backend without instances may never have had any. It is left out if the service has others, because a slow
     * check would add it after they have been reported. Gossip is fast enough for that not to happen when a node fails.
     */
    private static List<LoadBalancers.Route> affectedByOutage(
            CheckEvaluator.Result checks, List<LoadBalancers.Route> current) {
        boolean includesEmpty =
                current.stream().map(route -> route.backend().key()).distinct().count() == 1
                        || checks.failures().stream().anyMatch(CheckEvaluator.Failure::isOfNode);
        return current.stream()
                .filter(route -> includesEmpty || route.backend().instances() > 0 || !isUnused(route, current))
                .toList();
    }

    /**
     * Returns the symptoms of a service. Each backend has an outage of its own, so that one cannot hide another. It
     * does not identify the load balancer, so a second one adds no outage.
     */
    private static List<Symptom> symptoms(
            String service,
            boolean isOutage,
            List<LoadBalancers.Route> unavailable,
            Collection<String> risks,
            List<LoadBalancers.Route> current) {
        String name = Keys.fold(service);
        List<Symptom> symptoms = new ArrayList<>();
        List<LoadBalancers.Route> failing = failing(current);
        List<LoadBalancers.Route> down = failing.stream()
                .filter(route -> route.backend().hasRequestOutage())
                .toList();
        if (isOutage || !down.isEmpty()) {
            symptoms.add(Symptom.outage(Subject.SERVICE, name));
        }
        Stream.concat(unavailable.stream().filter(route -> !route.backend().hasFailedOver()), down.stream())
                .map(route -> route.backend().key())
                .distinct()
                .sorted()
                .forEach(key -> symptoms.add(new Symptom(Subject.SERVICE, name, key, true, Timing.CONTINUOUS)));
        for (LoadBalancers.Route route : failing) {
            if (route.backend().hasRequestRisk()) {
                String key = route.backend().key();
                symptoms.add(Symptom.failedRequests(name, key, route.balancer().node()));
            }
        }
        risks.forEach(part -> symptoms.add(Symptom.risk(Subject.SERVICE, name, part)));
        return symptoms;
    }

    /**
     * Returns whether a service without a usable instance has not served yet, so that it has no clients to lose. The
     * history keeps the result for as long as the service is down.
     *
     * @param mayBeNew false if the service's current instances or their removal show that it has served
     */
    private boolean isNew(String service, boolean mayBeNew) {
        HealthChange present = history.presentState(service);
        if (present != null && present.code() == Code.NEVER_PASSED) {
            return true;
        }
        HealthChange loss = history.lastLoss(service);
        HealthChange registration = history.registration(service);
        boolean hasFailedSinceRegistration =
                loss != null && registration != null && loss.id().compareTo(registration.id()) > 0;
        return mayBeNew
                && recordedSince(service, DOWN) == null
                && !hasFailedSinceRegistration
                && !isWithin(loss, MAX_REDEPLOYMENT_GAP);
    }

    private ServiceState describe(CheckEvaluator.Result checks, Verdict verdict) {
        return new ServiceState(
                checks.name(),
                verdict.state(),
                /* title= */ HealthMessages.describeState(List.of(checks.name()), verdict.state()),
                verdict.detail(),
                verdict.state() == HEALTHY
                        ? null
                        : earliest(verdict.since(), recordedSince(checks.name(), verdict.state())),
                /* healthy= */ Collections.frequency(checks.conditions(), CheckSeverity.NONE),
                /* instances= */ checks.conditions().size(),
                checks.causes(),
                balancers.backendKeys(checks.name()));
    }

    private static Verdict byChecks(CheckEvaluator.Result checks, List<LoadBalancers.Route> current) {
        Set<String> backups = checks.state() == DOWN ? backups(current) : Set.of();
        String reason = HealthMessages.instanceCounts(checks.conditions()) + HealthMessages.failover(backups);
        Kind kind = checks.failures().stream().allMatch(CheckEvaluator.Failure::isOfNode) ? null : Kind.CHECKS_FAILING;
        return new Verdict(backups.isEmpty() ? checks.state() : DEGRADED, kind, reason, reason, checks.since());
    }

    /** Returns null if the load balancers have no problem with the service. */
    private static @Nullable Verdict byHaproxy(List<LoadBalancers.Route> routes, List<LoadBalancers.Route> current) {
        List<LoadBalancers.Route> unavailable = unavailable(current);
        List<LoadBalancers.Route> failing = failing(current).stream()
                .sorted(Comparator.comparing(
                                (LoadBalancers.Route route) -> route.backend().hasRequestOutage())
                        .thenComparingInt(route -> route.backend().failedPercent())
                        .reversed())
                .toList();
        Map<String, String> details = new LinkedHashMap<>();
        for (LoadBalancers.Route route : unavailable) {
            details.putIfAbsent(
                    route.backend().key(),
                    HealthMessages.noInstance(route.balancer().node(), route.backend()));
        }
        for (LoadBalancers.Route route : failing) {
            if (details.isEmpty() || route.backend().hasRequestOutage()) {
                details.putIfAbsent(
                        route.backend().key(),
                        HealthMessages.failingRequests(route.balancer().node(), route.backend()));
            }
        }
        String detail = String.join("; ", details.values());
        if (!unavailable.isEmpty()) {
            return new Verdict(
                    DOWN,
                    Kind.INSTANCES_UNREACHABLE,
                    "HAProxy has no available instance",
                    detail,
                    unavailable.getFirst().backend().failingSince());
        }
        if (!failing.isEmpty()) {
            Backend backend = failing.getFirst().backend();
            return new Verdict(
                    backend.hasRequestOutage() ? DOWN : DEGRADED,
                    Kind.REQUESTS_FAILING,
                    HealthMessages.failureRate(backend) + " are failing",
                    detail,
                    backend.failingSince());
        }
        if (routes.isEmpty()
                || routes.stream().anyMatch(route -> route.balancer().isServing())) {
            return null;
        }
        String reason = current.isEmpty() ? "no HAProxy is serving it" : "its HAProxy may be down or out of date";
        return new Verdict(current.isEmpty() ? DOWN : DEGRADED, null, reason, reason, lastStop(routes));
    }

    /**
     * Returns whether a backend without a server is a problem only when requests to it fail. This applies to a backend
     * that HAProxy has not loaded, and to two kinds that select no instance: the leftover of a published service, and a
     * subset without a port or route while another backend serves the service.
     */
    private static boolean isUnused(LoadBalancers.Route route, List<LoadBalancers.Route> current) {
        Backend backend = route.backend();
        if (backend.awaitsReload()) {
            return true;
        }
        if (!backend.differences().isEmpty()) {
            return false;
        }
        boolean isServed = current.stream()
                .filter(other -> other.balancer().node().equals(route.balancer().node()))
                .anyMatch(other -> other.backend().up() > 0);
        return backend.published() || (!backend.routed() && isServed);
    }

    /**
     * Evaluates a service without instances. Returns null if their absence is not a problem: the last instance was
     * deregistered and HAProxy has neither a configured backend nor failing requests for the service, or the problem
     * has been dismissed or has expired.
     */
    @Nullable
    Service evaluateAbsent(String key) {
        if (isClosed(key) || hasExpired(key)) {
            return null;
        }
        HealthChange removal = history.registration(key);
        boolean leftWithNode = removal != null && removal.code() == Code.REMOVED_WITH_NODE;
        List<LoadBalancers.Route> routes = balancers.routesTo(key).stream()
                .filter(route -> route.balancer().status() != LoadBalancer.Status.STOPPED)
                .filter(route -> leftWithNode || expectsInstances(route))
                .toList();
        boolean isRecent = isWithin(removal, leftWithNode ? DISAPPEARANCE_TTL : MAX_DEREGISTRATION_AGE);
        if (routes.isEmpty() && !(leftWithNode && isRecent)) {
            return null;
        }
        if (removal == null) {
            return absentService(routes.getFirst().backend().service(), /* node= */ "", /* removedAt= */ null, routes);
        }
        return absentService(
                removal.serviceName(), leftWithNode ? removal.node() : "", isRecent ? removal.time() : null, routes);
    }

    private static boolean expectsInstances(LoadBalancers.Route route) {
        return !route.backend().published()
                || (route.balancer().isServing() && route.backend().hasRequestOutage());
    }

    /**
     * Describes a service whose absence is a problem.
     *
     * @param node the node with which the last instance was removed, or an empty string
     * @param removedAt when the last instance was removed, or null if the problem did not start then
     */
    private Service absentService(
            String name, String node, @Nullable Instant removedAt, List<LoadBalancers.Route> routes) {
        Set<String> backups =
                backups(routes.stream().filter(LoadBalancers.Route::isInEffect).toList());
        HealthSummary.State health = backups.isEmpty() ? DOWN : DEGRADED;
        String reason = "no instances are registered" + HealthMessages.failover(backups);
        String detail = node.isEmpty()
                ? "no instances are registered, but HAProxy on %s routes to it"
                        .formatted(routes.getFirst().balancer().node())
                : "its last instance was removed with node " + node;
        Instant since = earliest(removedAt, recordedSince(name, health));
        String departedNode = CatalogTable.node(state, node) == null ? node : "";
        var absent = new ServiceState(
                name,
                health,
                /* title= */ HealthMessages.describeState(List.of(name), health),
                detail + HealthMessages.failover(backups),
                since,
                /* healthy= */ 0,
                /* instances= */ 0,
                /* causes= */ List.of(),
                balancers.backendKeys(name));
        boolean isNew = health == DOWN && isNew(name, node.isEmpty());
        boolean isOutage = health == DOWN && !isNew;
        return new Service(
                /* health= */ absent,
                /* byChecks= */ absent,
                departedNode.isEmpty() ? Kind.NO_INSTANCES : null,
                isNew ? NEVER_PASSED : reason,
                isNew ? Code.NEVER_PASSED : null,
                /* failures= */ List.of(),
                /* nodes= */ node.isEmpty()
                        ? routes.stream().map(route -> route.balancer().node()).toList()
                        : List.of(node),
                departedNode,
                /* unhealthy= */ Set.of(),
                symptoms(name, isOutage, isOutage ? routes : List.of(), List.of(failureId(name)), routes));
    }

    /** Returns whether the history says that the current disappearance was dismissed or expired. */
    private boolean isClosed(String service) {
        HealthChange recorded = history.state(service);
        HealthChange removal = history.registration(service);
        return recorded != null
                && recorded.to().isEmpty()
                && (recorded.code() == Code.DISMISSED || recorded.code() == Code.EXPIRED)
                && (removal == null || removal.id().compareTo(recorded.id()) < 0);
    }

    /** Returns whether a service has been reported as absent for {@link #DISAPPEARANCE_TTL}. */
    boolean hasExpired(String service) {
        HealthChange recorded = history.state(service);
        return recorded != null
                && !recorded.to().isEmpty()
                && !recorded.to().equals(HEALTHY.jsonValue())
                && !isWithin(recorded, DISAPPEARANCE_TTL)
                && !isWithin(history.registration(service), DISAPPEARANCE_TTL);
    }

    private boolean isWithin(@Nullable HealthChange change, Duration maxAge) {
        return change != null && HistoryIndex.isWithin(change, maxAge, now);
    }

    private @Nullable Instant recordedSince(String service, HealthSummary.State health) {
        HealthChange recorded = history.state(service);
        return recorded != null && recorded.to().equals(health.jsonValue()) ? recorded.time() : null;
    }

    /** Returns when the last of the load balancers stopped serving, or null if that is unknown. */
    private static @Nullable Instant lastStop(List<LoadBalancers.Route> routes) {
        List<@Nullable Instant> times = new ArrayList<>();
        routes.forEach(route -> times.add(route.balancer().since()));
        return times.contains(null)
                ? null
                : times.stream()
                        .filter(Objects::nonNull)
                        .max(Instant::compareTo)
                        .orElse(null);
    }

    /**
     * Returns the backup datacenters or services to which HAProxy has failed over. The result is empty unless every
     * backend has failed over.
     */
    private static Set<String> backups(List<LoadBalancers.Route> routes) {
        if (!routes.stream().allMatch(route -> route.backend().hasFailedOver())) {
            return Set.of();
        }
        return routes.stream().map(route -> route.backend().backup()).collect(Collectors.toCollection(TreeSet::new));
    }

    /** Returns the earliest of the times that are not null, or null if there is none. */
    static @Nullable Instant earliest(@Nullable Instant... times) {
        return Stream.of(times).filter(Objects::nonNull).min(Instant::compareTo).orElse(null);
    }
}
