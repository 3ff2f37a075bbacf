package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.DOWN;
import static registry.api.HealthSummary.State.HEALTHY;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthChange;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.ServiceState;
import registry.server.catalog.CatalogTable;
import registry.server.state.State;

/**
 * Determines the state of a service as its clients experience it. The first rule that applies gives
 * the state and its explanation:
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
    /** How long a service or an HAProxy that has disappeared is reported as a problem. */
    static final Duration DISAPPEARANCE_TTL = Duration.ofDays(1);

    // The reasons that the history gives when a disappearance stops being a problem.
    static final String DISMISSED = "dismissed";
    static final String EXPIRED = "expired";

    /**
     * The maximum age of a deregistration that counts as the start of a new problem. If it is
     * older, the problem started later, when an HAProxy was configured to route to the service.
     */
    private static final Duration MAX_DEREGISTRATION_AGE = Duration.ofMinutes(1);

    /**
     * An evaluated service.
     *
     * @param byChecks the state that the service would have if its load balancers had no problem
     * @param kind the kind of the service's own problem, or null if it is healthy or the problems
     *     of nodes and load balancers explain its state
     * @param reason the explanation for the history. It names no nodes, because a token can read
     *     the entry without having access to each node.
     * @param departedNode the node with which the last instance left, or an empty string
     */
    record Service(
            ServiceState health,
            ServiceState byChecks,
            @Nullable Kind kind,
            String reason,
            List<CheckEvaluator.Failure> failures,
            String departedNode) {}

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
                routes.stream().filter(LoadBalancers.Route::isCurrent).toList();
        Verdict byChecks = byChecks(checks, current);
        Verdict byHaproxy = byChecks.state() == DOWN ? null : byHaproxy(routes, current);
        Verdict verdict =
                byHaproxy == null
                                || byHaproxy.kind() == null
                                        && !byHaproxy.state().isWorseThan(byChecks.state())
                        ? byChecks
                        : byHaproxy;
        return new Service(
                describe(checks, verdict),
                describe(checks, byChecks),
                verdict.kind() != null ? verdict.kind() : byChecks.kind(),
                verdict.reason(),
                checks.failures(),
                "");
    }

    private ServiceState describe(CheckEvaluator.Result checks, Verdict verdict) {
        return new ServiceState(
                checks.name(),
                verdict.state(),
                HealthMessages.describeState(List.of(checks.name()), verdict.state()),
                verdict.detail(),
                verdict.state() == HEALTHY
                        ? null
                        : earliest(verdict.since(), recordedSince(checks.name(), verdict.state())),
                Collections.frequency(checks.conditions(), CheckSeverity.NONE),
                checks.conditions().size(),
                checks.failures().stream()
                        .limit(ServiceState.MAX_CAUSES)
                        .map(CheckEvaluator.Failure::cause)
                        .toList());
    }

    private static Verdict byChecks(
            CheckEvaluator.Result checks, List<LoadBalancers.Route> current) {
        Set<String> backups = checks.state() == DOWN ? backups(current) : Set.of();
        String reason =
                HealthMessages.instanceCounts(checks.conditions())
                        + HealthMessages.failover(backups);
        Kind kind =
                checks.failures().stream().allMatch(CheckEvaluator.Failure::isOfNode)
                        ? null
                        : Kind.CHECKS_FAILING;
        return new Verdict(
                backups.isEmpty() ? checks.state() : DEGRADED,
                kind,
                reason,
                reason,
                checks.since());
    }

    /** Returns null if the load balancers have no problem with the service. */
    private static @Nullable Verdict byHaproxy(
            List<LoadBalancers.Route> routes, List<LoadBalancers.Route> current) {
        if (!routes.isEmpty() && routes.stream().noneMatch(route -> route.balancer().isServing())) {
            boolean mayBeServing =
                    routes.stream()
                            .anyMatch(route ->
                                    route.balancer().status() == LoadBalancer.Status.SILENT);
            String reason =
                    mayBeServing
                            ? "its HAProxy may be down or out of date"
                            : "no HAProxy is serving it";
            return new Verdict(
                    mayBeServing ? DEGRADED : DOWN, null, reason, reason, lastStop(routes));
        }
        for (LoadBalancers.Route route : current) {
            if (route.backend().isUnavailable() && !isUnusedSubset(route, current)) {
                String detail =
                        "HAProxy on %s has no available instance%s"
                                .formatted(
                                        route.balancer().node(),
                                        HealthMessages.firstDifference(route.backend()));
                return new Verdict(
                        DOWN,
                        Kind.INSTANCES_UNREACHABLE,
                        "HAProxy has no available instance",
                        detail,
                        route.backend().failingSince());
            }
        }
        return current.stream()
                .filter(route -> route.backend().failedPercent() > 0)
                .max(Comparator.comparingInt(route -> route.backend().failedPercent()))
                .map(route ->
                        new Verdict(
                                route.backend().failedPercent()
                                                >= HaproxyBackend.DOWN_FAILURE_PERCENT
                                        ? DOWN
                                        : DEGRADED,
                                Kind.REQUESTS_FAILING,
                                HealthMessages.failureRate(route.backend()) + " are failing",
                                HealthMessages.failingRequests(
                                        route.balancer().node(), route.backend()),
                                route.backend().failingSince()))
                .orElse(null);
    }

    /**
     * Returns whether a backend selects no instance while another backend of the same HAProxy
     * serves the service. Such a backend is a problem only when requests to it fail.
     */
    private static boolean isUnusedSubset(
            LoadBalancers.Route route, List<LoadBalancers.Route> current) {
        return route.backend().differences().isEmpty()
                && current.stream()
                        .filter(other -> other.balancer().node().equals(route.balancer().node()))
                        .anyMatch(other -> other.backend().up() > 0);
    }

    /**
     * Evaluates a service without instances. Returns null if their absence is not a problem: the
     * last instance was deregistered and no HAProxy routes to the service, or the problem has been
     * dismissed or has expired.
     */
    @Nullable Service evaluateAbsent(String key) {
        HealthChange removal = history.registration(key);
        boolean leftWithNode =
                removal != null && removal.output().equals(HealthChange.REMOVED_WITH_NODE);
        List<LoadBalancers.Route> routes =
                balancers.routesTo(key).stream()
                        .filter(route -> route.balancer().status() != LoadBalancer.Status.STOPPED)
                        .toList();
        if (isClosed(key)
                || hasExpired(key)
                || routes.isEmpty() && !(leftWithNode && isWithin(removal, DISAPPEARANCE_TTL))) {
            return null;
        }
        String name =
                removal != null ? removal.serviceName() : routes.getFirst().backend().service();
        Set<String> backups =
                backups(routes.stream().filter(LoadBalancers.Route::isCurrent).toList());
        HealthSummary.State health = backups.isEmpty() ? DOWN : DEGRADED;
        String reason = "no instances are registered" + HealthMessages.failover(backups);
        String node = removal != null && leftWithNode ? removal.node() : "";
        String detail =
                node.isEmpty()
                        ? "no instances are registered, but HAProxy on %s routes to it"
                                .formatted(routes.getFirst().balancer().node())
                        : "its last instance was removed with node " + node;
        boolean startedWithRemoval =
                isWithin(removal, leftWithNode ? DISAPPEARANCE_TTL : MAX_DEREGISTRATION_AGE);
        Instant since =
                earliest(
                        removal != null && startedWithRemoval ? removal.time() : null,
                        recordedSince(name, health));
        String departedNode = CatalogTable.node(state, node) == null ? node : "";
        var absent =
                new ServiceState(
                        name,
                        health,
                        HealthMessages.describeState(List.of(name), health),
                        detail + HealthMessages.failover(backups),
                        since,
                        0,
                        0,
                        List.of());
        return new Service(
                absent,
                absent,
                departedNode.isEmpty() ? Kind.NO_INSTANCES : null,
                reason,
                List.of(),
                departedNode);
    }

    /** Returns whether the history says that the current disappearance was dismissed or expired. */
    private boolean isClosed(String service) {
        HealthChange recorded = history.state(service);
        HealthChange removal = history.registration(service);
        return recorded != null
                && recorded.to().isEmpty()
                && (recorded.output().equals(DISMISSED) || recorded.output().equals(EXPIRED))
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
        return change != null && change.time().isAfter(now.minus(maxAge));
    }

    private @Nullable Instant recordedSince(String service, HealthSummary.State health) {
        HealthChange recorded = history.state(service);
        return recorded != null && recorded.to().equals(health.jsonValue())
                ? recorded.time()
                : null;
    }

    /** Returns when the last of the load balancers stopped serving, or null if that is unknown. */
    private static @Nullable Instant lastStop(List<LoadBalancers.Route> routes) {
        List<@Nullable Instant> times = new ArrayList<>();
        routes.forEach(route -> times.add(route.balancer().since()));
        return times.contains(null)
                ? null
                : times.stream().filter(Objects::nonNull).max(Instant::compareTo).orElse(null);
    }

    /**
     * Returns the backup datacenters or services to which HAProxy has failed over. The result is
     * empty unless every backend has failed over.
     */
    private static Set<String> backups(List<LoadBalancers.Route> routes) {
        Set<String> backups =
                routes.stream()
                        .map(route -> route.backend().backup())
                        .collect(Collectors.toCollection(TreeSet::new));
        return backups.contains("") ? Set.of() : backups;
    }

    /** Returns the earliest of the times that are not null, or null if there is none. */
    static @Nullable Instant earliest(@Nullable Instant... times) {
        return Stream.of(times).filter(Objects::nonNull).min(Instant::compareTo).orElse(null);
    }
}
