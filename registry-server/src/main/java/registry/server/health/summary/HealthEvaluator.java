package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.DOWN;
import static registry.api.HealthSummary.State.FLAPPING;
import static registry.api.HealthSummary.State.HEALTHY;
import static registry.api.HealthSummary.State.MAINTENANCE;
import static registry.api.HealthSummary.State.UNKNOWN;

import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.HaproxyReport;
import registry.api.HaproxyReport.Backend;
import registry.api.HaproxyReport.Difference;
import registry.api.HealthChange;
import registry.api.HealthCheck;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.server.catalog.CatalogTable;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * Computes the health summary of one snapshot of the state. The snapshot contains only the rows that the caller's token
 * can read.
 *
 * <ol>
 *   <li>{@link ServiceEvaluator} determines the state of each service.
 *   <li>Each cause becomes one problem. A failed or departed node explains the services and the HAProxy that ran on it.
 *       A stopped HAProxy explains the services that only it served. A service has a problem of its own only if these
 *       do not explain its state.
 *   <li>The problems of the servers are added, and the list is sorted by severity.
 * </ol>
 */
final class HealthEvaluator {
    /**
     * The name of the service under which the servers are registered. This service is evaluated only if the request
     * names it, because {@link Servers} already covers the servers' health.
     */
    private static final String CONSUL_SERVICE = "consul";

    private final State state;
    private final Observations observed;
    private final Servers servers;
    private final String requestedService;
    private final HistoryIndex history;
    private final CheckEvaluator checks;
    private final LoadBalancers balancers;
    private final ServiceEvaluator serviceEvaluator;

    /** The services that have instances or whose absence is a problem, by lowercase name. */
    private final Map<String, ServiceEvaluator.Service> services = new TreeMap<>();

    /**
     * Creates an evaluator and evaluates each service.
     *
     * @param requestedService a service to include even if it is healthy, or an empty string
     */
    HealthEvaluator(State state, Observations observed, String requestedService) {
        this.state = state;
        this.observed = observed;
        this.servers = observed.servers();
        this.requestedService = requestedService;
        this.history = new HistoryIndex(state, observed.isInFlapWindow());
        this.checks = new CheckEvaluator(state, history, observed.now());
        this.balancers = new LoadBalancers(state, history, observed);
        this.serviceEvaluator = new ServiceEvaluator(state, history, balancers, observed.now());
        var registered = state.table(CatalogTable.INSTANCES).groups(CatalogTable.BY_NAME);
        registered.forEach((key, instances) -> {
            if (!key.equals(CONSUL_SERVICE) || requestedService.equalsIgnoreCase(CONSUL_SERVICE)) {
                services.put(key, serviceEvaluator.evaluate(checks.evaluate(instances.values())));
            }
        });
        Set<String> known = new HashSet<>(balancers.routedServices());
        history.registrations().forEach(change -> known.add(Keys.fold(change.serviceName())));
        for (String key : known) {
            ServiceEvaluator.Service absent = registered.containsKey(key) || key.equals(CONSUL_SERVICE)
                    ? null
                    : serviceEvaluator.evaluateAbsent(key);
            if (absent != null
                    && observed.mayReportAbsence().test(absent.health().name())) {
                services.put(key, absent);
            }
        }
    }

    Servers servers() {
        return servers;
    }

    HistoryIndex history() {
        return history;
    }

    LoadBalancers balancers() {
        return balancers;
    }

    Map<String, ServiceEvaluator.Service> services() {
        return services;
    }

    /**
     * Returns the time of the latest known event that can have worsened a service's state, or the epoch if there is
     * none.
     */
    Instant lastEvent(ServiceEvaluator.Service service) {
        String name = service.health().name();
        List<@Nullable Instant> times = new ArrayList<>();
        times.add(history.lastChangeOfService(name));
        for (CheckEvaluator.Failure failure : service.failures()) {
            times.add(failure.check().since());
            times.add(history.lastChangeOfNode(failure.check().node()));
        }
        for (LoadBalancers.Route route : balancers.routesTo(name)) {
            times.add(route.balancer().since());
            times.add(route.backend().failingSince());
        }
        return times.stream().filter(Objects::nonNull).max(Instant::compareTo).orElse(Instant.EPOCH);
    }

    boolean hasExpired(String service) {
        return serviceEvaluator.hasExpired(service);
    }

    /**
     * Returns the health summary.
     *
     * @param otherProblems problems from other sources, such as gossip and ACL replication
     */
    HealthSummary evaluate(List<Problem> otherProblems, RejectedRegistrations rejections) {
        List<Problem> problems = new ArrayList<>(otherProblems);
        problems.addAll(rejections.problems());
        Map<String, NodeImpact> impacts = impactsOnServices();
        balancers.skippedReports().ifPresent(problems::add);
        for (LoadBalancer balancer : balancers.all()) {
            if (balancer.status() != LoadBalancer.Status.STOPPED) {
                balancer.certificateProblem(observed.now()).ifPresent(problems::add);
            }
            if (!balancer.isServing()) {
                addOutage(balancer, problems, impacts);
            } else if (balancer.status() == LoadBalancer.Status.REPORTING) {
                addReportedProblems(balancer, problems, impacts);
            }
        }
        state.table(CatalogTable.NODES).rows().values().forEach(node -> getOrAddImpact(node.node(), impacts));
        // Report the unavailable servers together, unless each of them has a problem of its own.
        boolean hasServersProblem = !servers.hasLeader()
                || servers.unavailable().keySet().stream()
                        .anyMatch(name -> !checks.isUnreachable(name)
                                || getOrAddImpact(name, impacts).isEmpty());
        if (hasServersProblem) {
            problems.add(ServerProblems.availability(servers));
        }
        ServerProblems.repeatedElections(history.elections(), observed.now()).ifPresent(problems::add);
        impacts.values()
                .forEach(impact -> nodeProblem(impact, hasServersProblem).ifPresent(problems::add));
        services.values().forEach(service -> ownProblem(service).ifPresent(problems::add));
        return summarize(problems, rejections);
    }

    /** Adds the outage of a load balancer to its node's impact if the node is gone, and otherwise to the problems. */
    private void addOutage(LoadBalancer balancer, List<Problem> problems, Map<String, NodeImpact> impacts) {
        Problem problem = outageOf(balancer);
        boolean isNodeGone = checks.isUnreachable(balancer.node()) || history.removalOf(balancer.node()) != null;
        if (!isNodeGone || balancer.status() == LoadBalancer.Status.REPORTING) {
            problems.add(problem);
            return;
        }
        NodeImpact impact = getOrAddImpact(balancer.node(), impacts);
        impact.haproxy.add(problem);
        impact.symptoms.addAll(problem.symptoms());
        problem.services().stream()
                .map(name -> services.get(Keys.fold(name)))
                .filter(Objects::nonNull)
                .forEach(service -> impact.add(service.health()));
    }

    private void addReportedProblems(LoadBalancer balancer, List<Problem> problems, Map<String, NodeImpact> impacts) {
        balancer.findProblems(this::isExplained, observed.now())
                .forEach(each -> problems.add(withInstanceRisks(each, balancer)));
        balancer.failoverProblem(this::isFailoverReported).ifPresent(problems::add);
        balancer.failedOver()
                .forEach(backend -> nodesCausingFailover(backend)
                        .forEach(node -> getOrAddImpact(node, impacts).addFailover(balancer, backend)));
    }

    /** Adjusts and sorts the problems in place, and returns the summary that lists them. */
    private HealthSummary summarize(List<Problem> problems, RejectedRegistrations rejections) {
        problems.replaceAll(this::withoutPlannedRisks);
        var unreachable = new UnreachableNodes(problems);
        problems.replaceAll(unreachable::backdate);
        if (!servers.hasLeader()) {
            problems.replaceAll(LeaderlessAdvice::filter);
        }
        problems.sort(Comparator.comparing(Problem::state)
                .thenComparing(Problem::subject)
                .thenComparingDouble(this::healthyFraction));
        // Several registry-haproxy processes on one node share an ID. Keep the most severe problem.
        Set<String> ids = new HashSet<>();
        problems.removeIf(problem -> !ids.add(problem.id()));

        List<ServiceState> states = rejections.applyTo(services.values()).stream()
                .filter(each -> each.state() != HEALTHY || each.name().equalsIgnoreCase(requestedService))
                .map(unreachable::backdate)
                .sorted(Comparator.comparing(ServiceState::state))
                .toList();
        boolean complete = !state.hasHidden() && rejections.isComplete();
        HealthSummary.State worst =
                problems.isEmpty() ? HEALTHY : problems.getFirst().state();
        return new HealthSummary(
                worst == HEALTHY && !complete ? UNKNOWN : worst,
                HealthMessages.headline(problems, states, complete, services.size()),
                servers.hasLeader(),
                complete,
                services.size(),
                totals(),
                problems,
                states,
                List.of());
    }

    /** Removes the risks of nodes that are in maintenance, except for failed voters. */
    private Problem withoutPlannedRisks(Problem problem) {
        return problem.withSymptoms(problem.symptoms().stream()
                .filter(each -> each.outage()
                        || each.subject() == Subject.SERVICE
                        || !checks.isInMaintenance(each.name())
                        || servers.unavailable().containsKey(each.name()))
                .distinct()
                .toList());
    }

    private HealthSummary.Totals totals() {
        int healthyServers = Math.max(0, servers.available());
        return new HealthSummary.Totals(
                services.values().stream()
                        .mapToInt(each -> each.health().instances())
                        .sum(),
                services.values().stream()
                        .mapToInt(each -> each.health().healthy())
                        .sum(),
                state.table(CatalogTable.NODES).rows().size(),
                servers.voters(),
                healthyServers,
                servers.hasLeader() ? Math.max(0, healthyServers - servers.quorum()) : 0,
                (int) balancers.all().stream()
                        .filter(each -> each.status() == LoadBalancer.Status.REPORTING)
                        .count());
    }

    /** Returns the fraction of healthy instances for a problem with checks, and otherwise 0. */
    private double healthyFraction(Problem problem) {
        ServiceEvaluator.Service service = services.get(Keys.fold(problem.name()));
        return service == null || problem.kind() != Kind.CHECKS_FAILING
                ? 0
                : (double) service.health().healthy() / service.health().instances();
    }

    private Optional<Problem> ownProblem(ServiceEvaluator.Service service) {
        Kind kind = service.kind();
        if (kind == null) {
            return Optional.empty();
        }
        ServiceState health = kind == Kind.CHECKS_FAILING ? service.byChecks() : service.health();
        // An unreachable node has its own advice.
        List<Advice> advice = service.failures().stream()
                .filter(each ->
                        !each.isOfNode() && !checks.isUnreachable(each.check().node()))
                .filter(each -> !each.masksCriticalCheck())
                .findFirst()
                .map(each -> HealthMessages.advice(each.check()))
                .orElse(List.of());
        if (kind == Kind.INSTANCES_UNREACHABLE && cannotConnectTo(health.name())) {
            advice = List.of(LoadBalancer.CHECK_REACHABILITY);
        }
        return Optional.of(Problem.of(kind, health.state(), health.name(), health.title(), health.detail())
                .withAdvice(advice)
                .withSince(health.since())
                .withServices(List.of(health.name()))
                .withNodes(service.nodes())
                .withCauses(health.causes())
                .withSymptoms(service.symptoms()));
    }

    private boolean cannotConnectTo(String service) {
        return balancers.routesTo(service).stream()
                .filter(LoadBalancers.Route::isInEffect)
                .flatMap(route -> route.backend().differences().stream())
                .anyMatch(Difference::unreachable);
    }

    /** Returns the problem of an HAProxy that is not serving. */
    private Problem outageOf(LoadBalancer balancer) {
        List<Backend> unserved = balancers.unservedBackends(balancer);
        Problem problem = balancer.outage();
        List<Symptom> symptoms = new ArrayList<>(problem.symptoms());
        if (balancer.status() == LoadBalancer.Status.SILENT) {
            symptoms.addAll(balancer.lastSymptoms());
        } else {
            for (Backend backend : unserved) {
                String key = Keys.fold(backend.service());
                if (!backend.isLocal()) {
                    symptoms.add(balancer.symptom(backend, backend.routed()));
                } else if (services.containsKey(key) && !balancers.hasRouteInEffect(key)) {
                    symptoms.add(Symptom.outage(Subject.SERVICE, key));
                }
            }
        }
        return problem.withSymptoms(symptoms)
                .withServices(unserved.stream()
                        .filter(Backend::isLocal)
                        .map(Backend::service)
                        .distinct()
                        .toList());
    }

    /** Adds the instances that only HAProxy finds down, unless their service has a problem. */
    private Problem withInstanceRisks(Problem problem, LoadBalancer balancer) {
        if (problem.kind() != Kind.HAPROXY_CHECK_FAILING) {
            return problem;
        }
        List<Symptom> symptoms = new ArrayList<>();
        for (Backend backend : balancer.report().services()) {
            ServiceEvaluator.Service service = services.get(Keys.fold(backend.service()));
            if (backend.isLocal() && service != null && service.kind() == null) {
                service.symptoms().stream()
                        .filter(each -> backend.downServers().contains(each.part()))
                        .forEach(symptoms::add);
            }
        }
        return problem.withSymptoms(symptoms);
    }

    private boolean isExplained(Backend backend) {
        ServiceEvaluator.Service service = services.get(Keys.fold(backend.service()));
        return service == null
                || service.kind() != null
                || (service.health().state() != HEALTHY && service.unhealthy().containsAll(backend.downServers()));
    }

    /** Returns whether a backend's service has no healthy instance, and a problem that sends a notification. */
    private boolean isFailoverReported(Backend backend) {
        ServiceEvaluator.Service service = services.get(Keys.fold(backend.service()));
        return service == null
                || !nodesCausingFailover(backend).isEmpty()
                || (service.kind() != null
                        && service.health().healthy() == 0
                        && !service.symptoms().isEmpty());
    }

    /** Returns the nodes whose problems alone have left a backend without a usable instance. */
    private List<String> nodesCausingFailover(Backend backend) {
        ServiceEvaluator.Service service = services.get(Keys.fold(backend.service()));
        if (!backend.isLocal()
                || service == null
                || (service.kind() != null && service.health().healthy() == 0)) {
            return List.of();
        }
        if (!service.departedNode().isEmpty()) {
            return List.of(service.departedNode());
        }
        // A warning excludes a node's instances only from a backend that requires passing checks.
        List<String> failedNodes = service.failures().stream()
                .filter(each -> each.isOfNode()
                        && (each.check().isCritical()
                                || backend.excluded().stream()
                                        .anyMatch(instance ->
                                                passesOwnChecksOn(each.check().node(), instance))))
                .map(each -> each.check().node())
                .toList();
        if (service.health().healthy() == 0
                && failedNodes.size() == service.failures().size()) {
            return failedNodes;
        }
        // The backend may select only some of the service's instances.
        List<String> selected = Stream.concat(
                        backend.excluded().stream(), backend.servers().stream().map(HaproxyReport.Server::instance))
                .toList();
        boolean haveAllFailed =
                selected.stream().allMatch(instance -> failedNodes.stream().anyMatch(node -> isOn(node, instance)));
        return failedNodes.stream()
                .filter(node -> haveAllFailed && selected.stream().anyMatch(instance -> isOn(node, instance)))
                .toList();
    }

    /** Returns whether an instance is on a node, and has neither a failure nor a maintenance of its own. */
    private boolean passesOwnChecksOn(String node, String reportedInstance) {
        return isOn(node, reportedInstance)
                && CatalogTable.checksOn(state, node).stream()
                        .filter(check -> !check.isPassing())
                        .map(check -> HaproxyReport.instanceName(node, check.serviceId()))
                        .noneMatch(reportedInstance::equalsIgnoreCase);
    }

    private static boolean isOn(String node, String reportedInstance) {
        return reportedInstance.startsWith(HaproxyReport.instanceName(node, ""));
    }

    /** The services and HAProxy problems that one failed or departed node explains. */
    private static final class NodeImpact {
        final String node;
        final Map<String, ServiceState> services = new TreeMap<>();
        final List<Problem> haproxy = new ArrayList<>();
        final Set<String> failovers = new TreeSet<>();
        final List<Symptom> symptoms = new ArrayList<>();

        NodeImpact(String node) {
            this.node = node;
        }

        void add(ServiceState service) {
            services.put(service.name(), service);
        }

        void add(ServiceEvaluator.Service service) {
            add(service.byChecks());
            boolean hasDeparted = !service.departedNode().isEmpty();
            service.symptoms().stream()
                    .filter(each ->
                            hasDeparted || (each.outage() && service.byChecks().state() == DOWN))
                    .forEach(symptoms::add);
        }

        void addFailover(LoadBalancer balancer, Backend backend) {
            failovers.add(LoadBalancer.describeFailover(backend));
            symptoms.add(balancer.failoverSymptom(backend));
        }

        boolean isEmpty() {
            return services.isEmpty() && haproxy.isEmpty();
        }
    }

    private static NodeImpact getOrAddImpact(String node, Map<String, NodeImpact> impacts) {
        return impacts.computeIfAbsent(Keys.fold(node), _ -> new NodeImpact(node));
    }

    private Map<String, NodeImpact> impactsOnServices() {
        Map<String, NodeImpact> impacts = new TreeMap<>();
        for (ServiceEvaluator.Service service : services.values()) {
            if (!service.departedNode().isEmpty()) {
                getOrAddImpact(service.departedNode(), impacts).add(service);
            }
            service.failures().stream()
                    .filter(CheckEvaluator.Failure::isOfNode)
                    .forEach(failure ->
                            getOrAddImpact(failure.check().node(), impacts).add(service));
        }
        return impacts;
    }

    private Optional<Problem> nodeProblem(NodeImpact impact, boolean hasServersProblem) {
        HealthCheck worst = checks.worstCheck(CatalogTable.nodeChecks(state, Keys.fold(impact.node)));
        boolean isUnavailableServer = servers.unavailable().containsKey(impact.node);
        if (impact.isEmpty() && (worst == null || isUnavailableServer)) {
            return Optional.empty();
        }
        CheckSeverity condition = worst == null ? CheckSeverity.NONE : checks.condition(worst);
        List<HealthSummary.State> states = new ArrayList<>();
        states.add(condition == CheckSeverity.MAINTENANCE ? MAINTENANCE : DEGRADED);
        impact.services.values().stream()
                .map(ServiceState::state)
                .filter(each -> each == DOWN || (each == FLAPPING && condition.isFlapping()))
                .forEach(states::add);
        List<String> effects = HealthMessages.effects(condition, impact.services.values());
        if (!impact.failovers.isEmpty()) {
            states.add(DEGRADED);
            effects.add(HealthMessages.joinNames(impact.failovers));
        }
        for (Problem haproxy : impact.haproxy) {
            states.add(haproxy.state());
            effects.add(haproxy.title());
        }
        if (isUnavailableServer && !hasServersProblem) {
            effects.add(ServerProblems.tolerance(servers));
        }
        HealthSummary.State health = Collections.min(states);
        String detail = String.join("; ", effects);
        Problem problem =
                worst == null ? departure(impact, health, detail) : checkProblem(impact.node, worst, health, detail);
        if (worst != null && condition != CheckSeverity.MAINTENANCE) {
            impact.symptoms.add(Symptom.risk(Subject.NODE, impact.node, worst.checkId()));
        }
        return Optional.of(problem.withSymptoms(impact.symptoms).withServices(List.copyOf(impact.services.keySet())));
    }

    private Problem checkProblem(String node, HealthCheck worst, HealthSummary.State health, String detail) {
        CheckSeverity condition = checks.condition(worst);
        List<HealthCheck> masked = checks.maskedBy(worst, CatalogTable.checksOn(state, node));
        return Problem.of(kindOf(condition), health, node, HealthMessages.node(worst, condition), detail)
                .withAdvice(masked.isEmpty() ? HealthMessages.advice(worst) : List.of())
                .withSince(condition == CheckSeverity.UNREACHABLE ? observed.unreachableSince(worst) : worst.since())
                .withCauses(Stream.concat(Stream.of(worst), masked.stream())
                        .limit(ServiceState.MAX_CAUSES)
                        .map(check -> checks.cause(
                                check, check.serviceId().isEmpty() ? List.of() : List.of(check.serviceId())))
                        .toList());
    }

    private Problem departure(NodeImpact impact, HealthSummary.State health, String detail) {
        // The history records the removal of an external node only through its instances.
        Instant since = Stream.concat(
                        Stream.of(history.removalOf(impact.node)),
                        impact.services.keySet().stream().map(history::registration))
                .filter(Objects::nonNull)
                .filter(each -> each.to().isEmpty() && each.node().equalsIgnoreCase(impact.node))
                .map(HealthChange::time)
                .max(Instant::compareTo)
                .orElse(null);
        return Problem.of(Kind.NODE_LEFT, health, impact.node, "Node " + impact.node + " has left the cluster", detail)
                .withAdvice(
                        List.of(new Advice("Start " + impact.node + " again, or run its services on another node", "")))
                .withSince(since);
    }

    private static Kind kindOf(CheckSeverity condition) {
        return switch (condition) {
            case UNREACHABLE -> Kind.NODE_UNREACHABLE;
            case MAINTENANCE -> Kind.NODE_MAINTENANCE;
            default -> Kind.NODE_CHECK;
        };
    }
}
