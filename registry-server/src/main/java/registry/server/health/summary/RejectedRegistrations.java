package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.HEALTHY;

import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.ErrorTexts;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.ServiceEntry;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;
import registry.server.catalog.CatalogTable;
import registry.server.members.AgentNodeEndpoint;
import registry.server.state.Keys;
import registry.server.state.State;

/** The registrations that the servers reject, as agents report them through gossip. */
public final class RejectedRegistrations {
    static final RejectedRegistrations NONE = new RejectedRegistrations(List.of(), List.of(), true);

    /** The length at which agents truncate an instance ID in gossip. */
    private static final int MAX_ID_LENGTH = 200;

    /** A rejected instance or, if the ID and the service are empty, a rejected node. */
    private record Rejection(Peer member, String instanceId, String service, String reason) {}

    private final List<Rejection> rejections;

    /** The problems of the members that may have more rejections than they can report. */
    private final List<Problem> unreported;

    private final boolean isComplete;

    private RejectedRegistrations(List<Rejection> rejections, List<Problem> unreported, boolean isComplete) {
        this.rejections = rejections;
        this.unreported = unreported;
        this.isComplete = isComplete;
    }

    /**
     * Returns the rejections whose node and service the caller may read.
     *
     * @param catalog the unfiltered state. In the caller's view, an unreadable instance would look unregistered, and
     *     would be authorized by its ID.
     */
    static RejectedRegistrations of(List<Peer> members, State catalog, Authorizer caller) {
        List<Rejection> readable = new ArrayList<>();
        List<Problem> unreported = new ArrayList<>();
        int total = 0;
        for (Peer member : MemberFindings.present(members)) {
            Map<String, String> reasons = reasonsById(member);
            total += reasons.size();
            if (!reasons.isEmpty() && caller.allows(Permission.read(Resource.NODE, member.name()))) {
                reasons.forEach((id, reason) -> readableName(catalog, member.name(), id, caller)
                        .ifPresent(service -> readable.add(new Rejection(member, id, service, reason))));
                unreported(member, reasons.keySet(), catalog, caller).ifPresent(unreported::add);
            }
        }
        return new RejectedRegistrations(readable, unreported, readable.size() == total);
    }

    /** Returns false if a rejection is hidden from the caller. */
    boolean isComplete() {
        return isComplete;
    }

    /** Returns a problem for the other services of a live member that cannot report another rejection. */
    private static Optional<Problem> unreported(Peer member, Set<String> ids, State catalog, Authorizer caller) {
        long reported = ids.stream().filter(id -> !id.isEmpty()).count();
        if (reported < MembershipView.MAX_REPORTS || member.state() != MembershipView.State.ALIVE) {
            return Optional.empty();
        }
        String node = member.name();
        List<String> services = CatalogTable.instancesOn(catalog, node).stream()
                .filter(instance -> !ids.contains(instance.id()))
                .map(instance -> instance.service().service())
                .filter(service -> caller.allows(Permission.read(Resource.SERVICE, service)))
                .distinct()
                .toList();
        if (services.isEmpty()) {
            return Optional.empty();
        }
        String title = "The catalog may be out of date for " + describe("service", services) + " on " + node;
        return Optional.of(Problem.of(Kind.REGISTRATION_FAILED, DEGRADED, "", title, "")
                .withId("registration_unconfirmed:" + node)
                .withAdvice(List.of(HealthMessages.systemdAdvice(
                        "Look for rejected registrations in the agent's log on " + node,
                        HealthMessages.SHOW_AGENT_LOG)))
                .withServices(services)
                .withNodes(List.of(node))
                // The reported rejections already cause a notification.
                .withSymptoms(List.of()));
    }

    private static Map<String, String> reasonsById(Peer member) {
        Map<String, String> reasons = new TreeMap<>();
        member.metadata().forEach((key, reason) -> {
            if (key.startsWith(MembershipView.REJECTED_SERVICE_PREFIX)) {
                // Gossip truncates a reason, so its force-leave command could name another node.
                reasons.put(
                        key.substring(MembershipView.REJECTED_SERVICE_PREFIX.length()),
                        ErrorTexts.reportsReservedName(reason)
                                ? AgentNodeEndpoint.readmissionAdvice(member.name())
                                : reason);
            }
        });
        return reasons;
    }

    /**
     * Returns the service of an instance, or its ID if the instance is not in the catalog. Returns empty if the caller
     * may not see it.
     */
    private static Optional<String> readableName(State catalog, String node, String id, Authorizer caller) {
        if (id.isEmpty()) {
            return Optional.of("");
        }
        return serviceName(catalog, node, id)
                // An unknown instance, such as billing-1, could belong to a service that a rule hides.
                .or(() -> caller.rules().hidesSome(Resource.SERVICE) ? Optional.empty() : Optional.of(id))
                .filter(name -> caller.allows(Permission.read(Resource.SERVICE, name)));
    }

    private static Optional<String> serviceName(State catalog, String node, String id) {
        return Optional.ofNullable(CatalogTable.instance(catalog, node, id))
                .or(() -> CatalogTable.instancesOn(catalog, node).stream()
                        .filter(each ->
                                id.length() == MAX_ID_LENGTH && each.id().startsWith(id))
                        .findFirst())
                // Gossip has the ID in lowercase, but ACL rules are case-sensitive.
                .or(() -> CatalogTable.instancesOf(catalog, id).stream().findFirst())
                .map(instance -> instance.service().service());
    }

    /** Returns one problem for each instance ID and reason, followed by those for unreported rejections. */
    List<Problem> problems() {
        Map<List<String>, List<Rejection>> groups = rejections.stream()
                .collect(Collectors.groupingBy(
                        each -> List.of(each.instanceId(), each.reason()), LinkedHashMap::new, Collectors.toList()));
        return Stream.concat(groups.values().stream().map(RejectedRegistrations::problem), unreported.stream())
                .toList();
    }

    private static Problem problem(List<Rejection> group) {
        String instanceId = group.getFirst().instanceId();
        String reason = group.getFirst().reason();
        List<String> nodes = group.stream().map(each -> each.member().name()).toList();
        List<String> services = instanceId.isEmpty()
                ? List.of()
                : group.stream().map(Rejection::service).distinct().toList();
        String title = "Failed to register "
                + (services.isEmpty()
                        ? describe("node", nodes)
                        : describe("service", services) + " on " + HealthMessages.joinNames(nodes))
                + (services.stream().allMatch(instanceId::equalsIgnoreCase) ? "" : " (instance " + instanceId + ")");
        // The symptom omits the reason and the service's name, because both can change without a recovery.
        Symptom symptom = symptom(instanceId);
        return Problem.of(Kind.REGISTRATION_FAILED, DEGRADED, "", title, reason)
                .withId("%s:%08x".formatted(symptom.part(), reason.hashCode()))
                .withAdvice(advice(reason))
                .withServices(services)
                .withNodes(nodes)
                .withSymptoms(List.of(symptom));
    }

    private static Symptom symptom(String instanceId) {
        return Symptom.risk(Subject.SERVICE, "", "registration_failed:" + instanceId);
    }

    /**
     * Returns whether a summary reports that the servers reject an instance, or that its agent has too many rejections
     * to name them all.
     */
    public static boolean mayBeOutdated(ServiceEntry entry, HealthSummary summary) {
        String id = Keys.fold(entry.service().id());
        Symptom rejection = symptom(id.substring(0, Math.min(id.length(), MAX_ID_LENGTH)));
        return summary.problems().stream()
                .filter(problem -> problem.kind() == Kind.REGISTRATION_FAILED)
                .filter(problem ->
                        problem.nodes().stream().anyMatch(entry.node().node()::equalsIgnoreCase))
                .map(Problem::symptoms)
                // Only the problem for unreported rejections has no symptoms.
                .anyMatch(symptoms -> symptoms.isEmpty() || symptoms.contains(rejection));
    }

    private static String describe(String noun, List<String> names) {
        return noun + (names.size() == 1 ? " " : "s ") + HealthMessages.joinNames(names);
    }

    private static List<Advice> advice(String reason) {
        String text = "If you replaced the host, stop the old one before force-leave, "
                + "and again if it returns. To see the address of the rejected host";
        return ErrorTexts.reportsReservedName(reason) ? List.of(new Advice(text, "registry members")) : List.of();
    }

    /**
     * Returns the states to report. A healthy or missing service becomes degraded if a live member reports its
     * rejection. The states that {@link StateRecorder} stores are not affected.
     */
    Collection<ServiceState> applyTo(Collection<ServiceEvaluator.Service> services) {
        Map<String, ServiceState> states = new TreeMap<>();
        services.forEach(each -> states.put(Keys.fold(each.health().name()), each.health()));
        for (Rejection each : rejections) {
            if (!each.service().isEmpty() && each.member().state() == MembershipView.State.ALIVE) {
                states.compute(
                        Keys.fold(each.service()),
                        (_, state) -> degrade(
                                each.service(), state, "a registration was rejected, so the catalog is out of date"));
            }
        }
        for (Problem problem : unreported) {
            for (String service : problem.services()) {
                states.computeIfPresent(
                        Keys.fold(service), (_, state) -> degrade(service, state, "the catalog may be out of date"));
            }
        }
        return states.values();
    }

    private static ServiceState degrade(String service, @Nullable ServiceState state, String detail) {
        if (state != null && state.state() != HEALTHY) {
            return state;
        }
        return new ServiceState(
                service,
                DEGRADED,
                /* title= */ HealthMessages.describeState(List.of(service), DEGRADED),
                detail,
                /* since= */ null,
                state == null ? 0 : state.healthy(),
                state == null ? 0 : state.instances(),
                /* causes= */ List.of(),
                state == null ? List.of() : state.backends());
    }
}
