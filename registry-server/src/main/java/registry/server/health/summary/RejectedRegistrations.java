package registry.server.health.summary;

import static registry.api.HealthSummary.State.DEGRADED;
import static registry.api.HealthSummary.State.HEALTHY;

import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.api.ErrorTexts;
import registry.api.HealthSummary.Advice;
import registry.api.HealthSummary.Kind;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.ServiceState;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;
import registry.server.catalog.CatalogTable;
import registry.server.state.Keys;
import registry.server.state.State;

/** The registrations that the servers reject, as agents report them through gossip. */
final class RejectedRegistrations {
    static final RejectedRegistrations NONE = new RejectedRegistrations(List.of());

    /** The length at which agents truncate an instance ID in gossip. */
    private static final int MAX_ID_LENGTH = 200;

    /** A rejected instance or, if the ID and the service are empty, a rejected node. */
    private record Rejection(Peer member, String instanceId, String service, String reason) {}

    private final List<Rejection> rejections;

    private RejectedRegistrations(List<Rejection> rejections) {
        this.rejections = rejections;
    }

    /**
     * Returns the rejections whose node and service the caller may read.
     *
     * @param catalog the unfiltered state. In the caller's view, an unreadable instance would look unregistered, and
     *     would be authorized by its ID.
     */
    static RejectedRegistrations of(List<Peer> members, State catalog, Authorizer caller) {
        List<Rejection> readable = new ArrayList<>();
        for (Peer member : MemberFindings.present(members)) {
            member.metadata().forEach((key, reason) -> {
                if (key.startsWith(MembershipView.REJECTED_SERVICE_PREFIX)
                        && caller.allows(Permission.read(Resource.NODE, member.name()))) {
                    String id = key.substring(MembershipView.REJECTED_SERVICE_PREFIX.length());
                    String service = id.isEmpty() ? "" : serviceName(catalog, member.name(), id);
                    if (id.isEmpty() || caller.allows(Permission.read(Resource.SERVICE, service))) {
                        readable.add(new Rejection(member, id, service, reason));
                    }
                }
            });
        }
        return new RejectedRegistrations(readable);
    }

    /** Returns the service of an instance, or its ID if the instance is not in the catalog. */
    private static String serviceName(State catalog, String node, String id) {
        return Optional.ofNullable(CatalogTable.instance(catalog, node, id))
                .or(() -> CatalogTable.instancesOn(catalog, node).stream()
                        .filter(each ->
                                id.length() == MAX_ID_LENGTH && each.id().startsWith(id))
                        .findFirst())
                // Gossip has the ID in lowercase, but ACL rules are case-sensitive.
                .or(() -> CatalogTable.instancesOf(catalog, id).stream().findFirst())
                .map(instance -> instance.service().service())
                .orElse(id);
    }

    /** Returns one problem for each instance ID and reason. */
    List<Problem> problems() {
        Map<List<String>, List<Rejection>> groups = rejections.stream()
                .collect(Collectors.groupingBy(
                        each -> List.of(each.instanceId(), each.reason()), LinkedHashMap::new, Collectors.toList()));
        return groups.values().stream().map(RejectedRegistrations::problem).toList();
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
        String id = "registration_failed:" + instanceId;
        return Problem.of(Kind.REGISTRATION_FAILED, DEGRADED, "", title, reason)
                .withId("%s:%08x".formatted(id, reason.hashCode()))
                .withAdvice(advice(reason))
                .withServices(services)
                .withNodes(nodes)
                .withSymptoms(List.of(Symptom.risk(Subject.SERVICE, "", id)));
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
                states.compute(Keys.fold(each.service()), (_, state) -> degrade(each.service(), state));
            }
        }
        return states.values();
    }

    private static ServiceState degrade(String service, @Nullable ServiceState state) {
        if (state != null && state.state() != HEALTHY) {
            return state;
        }
        return new ServiceState(
                service,
                DEGRADED,
                /* title= */ HealthMessages.describeState(List.of(service), DEGRADED),
                /* detail= */ "a registration was rejected, so the catalog is out of date",
                /* since= */ null,
                state == null ? 0 : state.healthy(),
                state == null ? 0 : state.instances(),
                /* causes= */ List.of(),
                state == null ? List.of() : state.backends());
    }
}
