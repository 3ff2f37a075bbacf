package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.DOWN;
import static registry.api.HealthSummary.State.FLAPPING;
import static registry.api.HealthSummary.State.HEALTHY;
import static registry.api.HealthSummary.State.MAINTENANCE;
import static registry.api.HealthSummary.State.UNKNOWN;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Cause;
import registry.api.HealthSummary.Finding;
import registry.api.HealthSummary.Subject;
import registry.server.catalog.CatalogTable;
import registry.server.catalog.HealthHistoryTable;
import registry.server.catalog.Instance;
import registry.server.health.summary.Servers.Absent;
import registry.server.kv.KvTable;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * Computes the health summary of one snapshot of the state, from the point of view of the clients
 * of the services. The snapshot contains only the rows that the caller's token can read.
 *
 * <ol>
 *   <li>Each instance takes the condition of its worst check, including the checks of its node.
 *   <li>A service is down if no instance is usable. Otherwise, it is flapping if an instance is
 *       flapping. It is in maintenance if maintenance is its only problem. Any other critical or
 *       warning check makes it degraded.
 *   <li>HAProxy's reports adjust the result. If HAProxy has failed over to a backup, the service
 *       counts as degraded instead of down. Failing requests make a service degraded or down even
 *       if its checks are passing.
 *   <li>The problems of the servers, HAProxy and the nodes are added, and the list is sorted by
 *       severity.
 * </ol>
 */
final class HealthEvaluator {
    /** The KV prefix under which registry-haproxy publishes its status reports. */
    static final String HAPROXY_REPORT_PREFIX = "registry-haproxy/";

    /** A check with more status changes than this within {@link #FLAP_WINDOW} is flapping. */
    private static final int MAX_STABLE_CHANGES = 4;

    private static final Duration FLAP_WINDOW = Duration.ofMinutes(1);

    /**
     * The name of the service under which the servers are registered. This service is evaluated
     * only if the request names it, because {@link Servers} already covers the servers' health.
     */
    private static final String CONSUL_SERVICE = "consul";

    private final State state;
    private final Servers servers;
    private final Set<String> unreachableHosts;
    private final Instant now;
    private final String requestedService;

    /**
     * The recent status changes of each flapping check, newest first. Registrations and
     * deregistrations are not counted, so that replacing a host or restoring a snapshot does not
     * look like flapping.
     */
    private final Map<String, List<HealthChange>> flappingChanges;

    private final List<HaproxyReport> haproxyReports;

    /** The backend with the highest failure rate for each service, by service name. */
    private final Map<String, FailingRequests> failingRequests = new HashMap<>();

    private final Map<String, Finding> services = new TreeMap<>();

    /**
     * For each node, the names of the services that have an unhealthy instance because of one of
     * the node's own checks.
     */
    private final Map<String, TreeSet<String>> affectedServices = new HashMap<>();

    /**
     * The past failures of checks. This field is initialized on first use, because it is not needed
     * while all services are healthy.
     */
    private @Nullable FailureHistory failureHistory;

    /**
     * Creates an evaluator and evaluates each service.
     *
     * @param unreachableHosts the names of the failed members whose entire host is unreachable.
     *     Members whose agent has stopped on a running host are not included.
     * @param requestedService a service to include even if it is healthy, or an empty string
     */
    HealthEvaluator(
            State state,
            Servers servers,
            Set<String> unreachableHosts,
            Instant now,
            String requestedService) {
        this.state = state;
        this.requestedService = requestedService;
        this.servers = servers;
        this.unreachableHosts = unreachableHosts;
        this.now = now;
        this.flappingChanges =
                state.table(HealthHistoryTable.CHANGES).rows().descendingMap().values().stream()
                        .takeWhile(change -> change.time().isAfter(now.minus(FLAP_WINDOW)))
                        .filter(change -> !change.checkId().isEmpty())
                        .filter(change -> !change.from().isEmpty() && !change.to().isEmpty())
                        .collect(Collectors.groupingBy(c -> Keys.join(c.node(), c.checkId())));
        flappingChanges.values().removeIf(each -> each.size() <= MAX_STABLE_CHANGES);
        this.haproxyReports =
                KvTable.list(state, HAPROXY_REPORT_PREFIX).stream()
                        .flatMap(HaproxyReport::of)
                        .toList();
        for (HaproxyReport each : haproxyReports) {
            each.localBackends()
                    .filter(backend -> each.reporting() && backend.failedPercent() > 0)
                    .forEach(backend ->
                            failingRequests.merge(
                                    backend.service(),
                                    new FailingRequests(
                                            each.node(),
                                            backend.failedPercent(),
                                            backend.failingServers()),
                                    (one, other) -> one.percent() < other.percent() ? other : one));
        }
        state.table(CatalogTable.INSTANCES)
                .groups(CatalogTable.BY_NAME)
                .forEach((name, instances) -> {
                    if (!name.equals(CONSUL_SERVICE)
                            || requestedService.equalsIgnoreCase(CONSUL_SERVICE)) {
                        services.put(name, evaluateService(instances.values()));
                    }
                });
    }

    /**
     * Returns the health summary.
     *
     * @param otherProblems problems from other sources, such as gossip and ACL replication
     */
    HealthSummary evaluate(List<Finding> otherProblems) {
        List<Finding> problems = new ArrayList<>(otherProblems);
        if (!servers.hasLeader() || !servers.unavailable().isEmpty()) {
            problems.add(serversProblem());
        }
        services.values().stream()
                .filter(each ->
                        each.state() != HEALTHY || each.name().equalsIgnoreCase(requestedService))
                .forEach(problems::add);
        for (HaproxyReport each : haproxyReports) {
            HealthCheck serfHealth =
                    CatalogTable.check(state, each.node(), HealthCheck.SERF_HEALTH);
            (each.reporting()
                            ? each.findProblem(services, now)
                            : each.findProblemWithoutReports(
                                    serfHealth, unreachableHosts.contains(each.node()), now))
                    .ifPresent(problems::add);
        }
        state.table(CatalogTable.NODES)
                .rows()
                .forEach((key, node) -> nodeProblem(key, node.node()).ifPresent(problems::add));
        problems.sort(
                Comparator.comparing(Finding::state)
                        .thenComparing(Finding::kind)
                        .thenComparingDouble(this::healthyFraction));
        boolean complete = !state.hasHidden();
        HealthSummary.State worst = problems.isEmpty() ? HEALTHY : problems.getFirst().state();
        return new HealthSummary(
                worst == HEALTHY && !complete ? UNKNOWN : worst,
                HealthMessages.headline(problems, complete, services.size()),
                servers.hasLeader(),
                complete,
                services.size(),
                totals(),
                problems);
    }

    private HealthSummary.Totals totals() {
        int healthyServers = Math.max(0, servers.voters() - servers.unavailable().size());
        int quorum = servers.voters() / 2 + 1;
        return new HealthSummary.Totals(
                services.values().stream().mapToInt(Finding::instances).sum(),
                services.values().stream().mapToInt(Finding::healthy).sum(),
                state.table(CatalogTable.NODES).rows().size(),
                servers.voters(),
                healthyServers,
                servers.hasLeader() ? Math.max(0, healthyServers - quorum) : 0);
    }

    /**
     * Returns the fraction of a service's instances that are healthy, or 0 if HAProxy reports
     * failing requests for the service.
     */
    private double healthyFraction(Finding problem) {
        return failingRequests.containsKey(problem.name())
                ? 0
                : (double) problem.healthy() / Math.max(1, problem.instances());
    }

    private Finding serversProblem() {
        Instant since =
                servers.unavailable().values().stream()
                        .map(Absent::since)
                        .filter(time -> time.isAfter(Instant.EPOCH))
                        .max(Comparator.naturalOrder())
                        .orElse(null);
        List<Cause> causes =
                (servers.hasLeader() ? servers.unavailable().keySet() : Set.<String>of())
                        .stream()
                                .map(name ->
                                        CatalogTable.check(state, name, HealthCheck.SERF_HEALTH))
                                .filter(check ->
                                        check != null && condition(check) != CheckSeverity.NONE)
                                .map(check -> cause(check, List.of()))
                                .toList();
        HealthSummary.State health = servers.hasLeader() ? DEGRADED : DOWN;
        String message = HealthMessages.servers(servers);
        return new Finding(
                health, Subject.SERVERS, "", message, since, 0, 0, false, causes, List.of());
    }

    private CheckSeverity condition(HealthCheck check) {
        boolean critical = check.status().equals(HealthCheck.CRITICAL);
        if (critical && check.checkId().equals(HealthCheck.SERF_HEALTH)) {
            return CheckSeverity.UNREACHABLE;
        } else if (critical && check.isMaintenance()) {
            return CheckSeverity.MAINTENANCE;
        } else if (!flappingChangesOf(check).isEmpty()) {
            return critical ? CheckSeverity.FLAPPING_CRITICAL : CheckSeverity.FLAPPING;
        } else if (critical) {
            return CheckSeverity.CRITICAL;
        }
        return check.status().equals(HealthCheck.PASSING)
                ? CheckSeverity.NONE
                : CheckSeverity.WARNING;
    }

    private List<HealthChange> flappingChangesOf(HealthCheck check) {
        return flappingChanges.isEmpty()
                ? List.of()
                : flappingChanges.getOrDefault(Keys.join(check.node(), check.checkId()), List.of());
    }

    /**
     * Returns the most severe check, or the first one if several are equally severe. Returns null
     * if all checks are passing and none is flapping.
     */
    private @Nullable HealthCheck worstCheck(Collection<HealthCheck> checks) {
        return checks.stream()
                .filter(check -> condition(check) != CheckSeverity.NONE)
                .max(Comparator.comparing(this::condition))
                .orElse(null);
    }

    private Finding evaluateService(Collection<Instance> instances) {
        String name = instances.iterator().next().service().service();
        Map<HealthCheck, List<String>> causes = new HashMap<>();
        List<CheckSeverity> conditions = new ArrayList<>();
        Map<Instance, List<HealthCheck>> checksByInstance = new IdentityHashMap<>();
        for (Instance instance : instances) {
            // A failing node check often explains the other failures. List node checks first, so
            // that they are preferred over service checks of the same severity.
            var checks = new ArrayList<>(CatalogTable.nodeChecks(state, instance.node()));
            checks.addAll(CatalogTable.instanceChecks(state, instance));
            checksByInstance.put(instance, checks);
            HealthCheck worst = worstCheck(checks);
            conditions.add(worst == null ? CheckSeverity.NONE : condition(worst));
            if (worst != null) {
                HealthCheck cause = originalCause(worst, checks);
                causes.computeIfAbsent(cause, _ -> new ArrayList<>()).add(instance.service().id());
                if (cause.serviceId().isEmpty()) {
                    affectedServices
                            .computeIfAbsent(instance.node(), _ -> new TreeSet<>())
                            .add(name);
                }
            }
        }
        int healthy = Collections.frequency(conditions, CheckSeverity.NONE);
        HealthSummary.State health = serviceState(conditions);
        Set<String> backups = health == DOWN ? backups(name) : Set.of();
        if (!backups.isEmpty()) {
            health = DEGRADED;
        }
        FailingRequests failed = health == DOWN ? null : failingRequests.get(name);
        if (failed != null) {
            health = failed.percent() < HaproxyBackend.DOWN_FAILURE_PERCENT ? DEGRADED : DOWN;
        }
        String message =
                failed == null
                        ? HealthMessages.service(name, health, conditions, backups)
                        : HealthMessages.failingRequests(name, health, failed);
        Instant since = problemStart(health, checksByInstance);
        int total = conditions.size();
        // If only node checks are failing, suppress the service's problem, because each of those
        // nodes is reported separately. Never suppress it if the service is down, has failed over
        // to a backup, or has failing requests.
        boolean suppressed =
                failed == null
                        && backups.isEmpty()
                        && health != DOWN
                        && health != HEALTHY
                        && causes.keySet().stream().allMatch(each -> each.serviceId().isEmpty());
        return new Finding(
                health,
                Subject.SERVICE,
                name,
                message,
                since,
                healthy,
                total,
                suppressed,
                topCauses(causes),
                List.of());
    }

    /**
     * Returns the check that explains why an instance is not healthy. This is normally its worst
     * check. If a service check was already critical before the node became unreachable, that check
     * is returned instead.
     */
    private HealthCheck originalCause(HealthCheck worst, List<HealthCheck> checks) {
        Instant nodeFailure = worst.since();
        if (condition(worst) != CheckSeverity.UNREACHABLE || nodeFailure == null) {
            return worst;
        }
        return checks.stream()
                .filter(check ->
                        !check.serviceId().isEmpty() && condition(check) == CheckSeverity.CRITICAL)
                .filter(check -> check.since() != null && check.since().isBefore(nodeFailure))
                .findFirst()
                .orElse(worst);
    }

    /**
     * Returns when a service's problem started, or null if that is unknown. For a service that is
     * down, this is when its last instance became unusable. For any other service, this is when its
     * first instance became unhealthy. As long as an instance keeps failing, the failure or
     * recovery of its individual checks does not change the result.
     */
    private @Nullable Instant problemStart(
            HealthSummary.State health, Map<Instance, List<HealthCheck>> checksByInstance) {
        Stream<Instant> failures =
                checksByInstance.entrySet().stream()
                        .flatMap(each ->
                                firstFailure(each.getKey(), each.getValue(), health).stream());
        return (health == DOWN
                        ? failures.max(Instant::compareTo)
                        : failures.min(Instant::compareTo))
                .orElse(null);
    }

    private Optional<Instant> firstFailure(
            Instance instance, List<HealthCheck> checks, HealthSummary.State health) {
        CheckSeverity tolerated = health == DOWN ? CheckSeverity.FLAPPING : CheckSeverity.NONE;
        Set<String> failingStatuses =
                health == DOWN
                        ? Set.of(HealthCheck.CRITICAL)
                        : Set.of(HealthCheck.CRITICAL, HealthCheck.WARNING);
        return checks.stream()
                .filter(check -> condition(check).isWorseThan(tolerated))
                .map(HealthCheck::since)
                .filter(Objects::nonNull)
                .min(Instant::compareTo)
                .map(since -> failureHistory().firstFailure(instance, since, failingStatuses));
    }

    private FailureHistory failureHistory() {
        if (failureHistory == null) {
            failureHistory =
                    new FailureHistory(state.table(HealthHistoryTable.CHANGES).rows().values());
        }
        return failureHistory;
    }

    private static HealthSummary.State serviceState(List<CheckSeverity> instances) {
        if (Collections.min(instances).isWorseThan(CheckSeverity.FLAPPING)) {
            return DOWN;
        } else if (instances.stream().anyMatch(CheckSeverity::isFlapping)) {
            return FLAPPING;
        } else if (Collections.max(instances) == CheckSeverity.NONE) {
            return HEALTHY;
        }
        return instances.stream()
                        .allMatch(each ->
                                each == CheckSeverity.NONE || each == CheckSeverity.MAINTENANCE)
                ? MAINTENANCE
                : DEGRADED;
    }

    /**
     * Returns the backup datacenters or services to which HAProxy has failed over for a local
     * service. The result is empty unless every reported backend of the service has failed over.
     */
    private Set<String> backups(String service) {
        Set<String> backups =
                haproxyReports.stream()
                        .filter(HaproxyReport::reporting)
                        .flatMap(HaproxyReport::localBackends)
                        .filter(each -> each.service().equals(service))
                        .map(HaproxyBackend::backup)
                        .collect(Collectors.toCollection(TreeSet::new));
        return backups.contains("") ? Set.of() : backups;
    }

    private List<Cause> topCauses(Map<HealthCheck, List<String>> instances) {
        return instances.entrySet().stream()
                .sorted(
                        Comparator.comparing((Map.Entry<HealthCheck, List<String>> each) ->
                                        condition(each.getKey()).isWorseThan(CheckSeverity.WARNING))
                                .thenComparing(each -> each.getValue().size())
                                .thenComparing(each -> String.valueOf(each.getKey().since()))
                                .reversed())
                .limit(Finding.MAX_CAUSES)
                .map(each -> cause(each.getKey(), each.getValue()))
                .toList();
    }

    private Cause cause(HealthCheck check, List<String> instances) {
        List<HealthChange> flaps = flappingChangesOf(check);
        String output = check.isMaintenance() ? check.notes() : check.output();
        if (!flaps.isEmpty() && check.status().equals(HealthCheck.PASSING)) {
            output =
                    flaps.stream()
                            .filter(change -> !change.to().equals(HealthCheck.PASSING))
                            .map(HealthChange::output)
                            .findFirst()
                            .orElse("");
        }
        return new Cause(
                check.node(),
                check.checkId(),
                check.name(),
                check.status(),
                check.since(),
                HealthChange.firstLine(output),
                flaps.size(),
                instances,
                remediation(check));
    }

    /**
     * Returns the suggested action for a check. If the check's node is unreachable, returns the
     * suggested action for the node instead.
     */
    private String remediation(HealthCheck check) {
        HealthCheck serfHealth = CatalogTable.check(state, check.node(), HealthCheck.SERF_HEALTH);
        return HealthMessages.remediation(
                serfHealth != null && condition(serfHealth) == CheckSeverity.UNREACHABLE
                        ? serfHealth
                        : check);
    }

    private boolean isDown(String service) {
        Finding evaluated = services.get(Keys.fold(service));
        return evaluated != null && evaluated.state() == DOWN;
    }

    /**
     * Returns the problem to report for a node, or empty if all node-level checks are passing and
     * none is flapping. The message lists the affected services.
     */
    private Optional<Finding> nodeProblem(String key, String name) {
        HealthCheck worst = worstCheck(CatalogTable.nodeChecks(state, key));
        if (worst == null) {
            return Optional.empty();
        }
        CheckSeverity condition = condition(worst);
        Set<String> affected = affectedServices.getOrDefault(key, new TreeSet<>());
        List<String> down = affected.stream().filter(this::isDown).toList();
        List<String> reduced =
                new ArrayList<>(condition == CheckSeverity.WARNING ? Set.of() : affected);
        reduced.removeAll(down);
        Cause cause = cause(worst, List.of());
        return Optional.of(
                new Finding(
                        !down.isEmpty() ? DOWN : worst.isMaintenance() ? MAINTENANCE : DEGRADED,
                        Subject.NODE,
                        name,
                        HealthMessages.node(name, condition, cause, down, reduced),
                        worst.since(),
                        0,
                        0,
                        // Suppress this problem if the node is an unavailable server and no
                        // service is affected. In that case, serversProblem() already reports the
                        // node.
                        affected.isEmpty() && servers.unavailable().containsKey(name),
                        List.of(cause),
                        List.of()));
    }
}
