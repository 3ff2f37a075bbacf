package registry.api;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonValue;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import registry.api.json.LowercaseEnums;

/**
 * The response of {@code GET /v1/health/summary}: the overall health of the cluster and its current problems. When it
 * is read, an enum value that only a newer version knows becomes {@code OTHER} or {@code UNKNOWN}.
 *
 * @param state the state of the most severe problem. If there is no problem, the state is {@code HEALTHY}, or
 *     {@code UNKNOWN} if ACLs hid some of the data.
 * @param message a short headline for the most severe problems, or for the overall state if there is no problem
 * @param leader whether the cluster has a reachable leader. Without a leader, the other fields may be stale.
 * @param complete whether the caller's token was allowed to read all of the data
 * @param services the number of services that were evaluated
 * @param totals the number of instances, nodes and servers, or null if the agent could not reach a server
 * @param problems one problem for each cause, most severe first
 * @param serviceStates the services that are not healthy, most severe first. The service in the request's
 *     {@code ?service} parameter is included even if it is healthy.
 * @param serverStates the Raft servers that the caller may read, sorted by name
 */
public record HealthSummary(
        State state,
        String message,
        boolean leader,
        boolean complete,
        int services,
        @Nullable Totals totals,
        List<Problem> problems,
        List<ServiceState> serviceStates,
        List<ServerState> serverStates) {
    public HealthSummary {
        state = Objects.requireNonNullElse(state, State.UNKNOWN);
    }

    /** Returns the summary of a cluster about which only this problem is known. */
    public static HealthSummary withoutLeader(Problem problem) {
        return new HealthSummary(
                problem.state(),
                problem.title(),
                /* leader= */ false,
                /* complete= */ true,
                /* services= */ 0,
                /* totals= */ null,
                List.of(problem),
                /* serviceStates= */ List.of(),
                /* serverStates= */ List.of());
    }

    /** Returns the entry of a service in {@link #serviceStates}. The name is case-insensitive. */
    public Optional<ServiceState> serviceState(String name) {
        return serviceStates.stream()
                .filter(each -> each.name().equalsIgnoreCase(name))
                .findFirst();
    }

    public HealthSummary withServerStates(List<ServerState> servers) {
        return new HealthSummary(state, message, leader, complete, services, totals, problems, serviceStates, servers);
    }

    /**
     * The state of one server. Unlike the catalog, it stays current without a leader.
     *
     * @param problem why this voter is unavailable, or an empty string
     * @param lastSnapshot the time of its last successful scheduled snapshot, or null if none is known
     */
    public record ServerState(
            String name,
            boolean leader,
            String problem,
            @Nullable Instant lastSnapshot,
            boolean snapshotsFailing) {}

    /**
     * The number of service instances, nodes and servers in the cluster. Instances and nodes are counted only if the
     * caller's token can read them.
     *
     * @param instances the total number of instances of all services that the summary covers
     * @param passingInstances the number of instances whose checks are all passing and not flapping
     * @param servers the number of Raft voters
     * @param healthyServers the number of voters that are available
     * @param failureTolerance how many more servers can fail without the cluster losing quorum, or 0 if there is no
     *     leader
     * @param loadBalancers the number of HAProxy instances whose status is being reported
     */
    public record Totals(
            int instances,
            int passingInstances,
            int nodes,
            int servers,
            int healthyServers,
            int failureTolerance,
            int loadBalancers) {}

    /** A health state. The constants are ordered from most to least severe. */
    public enum State {
        DOWN,
        FLAPPING,
        DEGRADED,
        MAINTENANCE,
        /** No problem is visible to the caller, but ACLs hid some of the data. */
        UNKNOWN,
        HEALTHY;

        public boolean isWorseThan(State other) {
            return compareTo(other) < 0;
        }

        @JsonCreator
        public static State of(String value) {
            return LowercaseEnums.parse(value, UNKNOWN);
        }

        @JsonValue
        public String jsonValue() {
            return LowercaseEnums.format(this);
        }
    }

    /** The kind of component that a problem affects. */
    public enum Subject {
        SERVERS,
        SERVICE,
        HAPROXY,
        NODE,
        /** An HAProxy backend. The summary has it only in symptoms, for a service in another datacenter. */
        BACKEND,
        OTHER;

        @JsonCreator
        public static Subject of(String value) {
            return LowercaseEnums.parse(value, OTHER);
        }

        @JsonValue
        public String jsonValue() {
            return LowercaseEnums.format(this);
        }
    }

    /** The kinds of problems. {@code docs/reference/health-summary.md} describes each kind. */
    public enum Kind {
        NO_LEADER(Subject.SERVERS),
        SERVER_UNAVAILABLE(Subject.SERVERS),
        SERVER_WAITING(Subject.SERVERS),
        REPEATED_ELECTIONS(Subject.SERVERS),
        FOREIGN_SERVERS(Subject.SERVERS),
        FOREIGN_CLIENTS(Subject.SERVERS),
        CERTIFICATE_EXPIRY(Subject.SERVERS),
        ACL_REPLICATION(Subject.SERVERS),
        ACL_MISMATCH(Subject.SERVERS),
        HEAP_USAGE(Subject.SERVERS),
        CHECKS_FAILING(Subject.SERVICE),
        REQUESTS_FAILING(Subject.SERVICE),
        INSTANCES_UNREACHABLE(Subject.SERVICE),
        NO_INSTANCES(Subject.SERVICE),
        REGISTRATION_FAILED(Subject.SERVICE),
        NODE_UNREACHABLE(Subject.NODE),
        NODE_LEFT(Subject.NODE),
        NODE_MAINTENANCE(Subject.NODE),
        NODE_CHECK(Subject.NODE),
        AGENT_WARNING(Subject.NODE),
        HAPROXY_STOPPED(Subject.HAPROXY),
        HAPROXY_NOT_REPORTING(Subject.HAPROXY),
        HAPROXY_ERROR(Subject.HAPROXY),
        HAPROXY_NO_INSTANCE(Subject.HAPROXY),
        HAPROXY_FAILED_OVER(Subject.HAPROXY),
        HAPROXY_CERTIFICATE(Subject.HAPROXY),
        HAPROXY_CHECK_FAILING(Subject.HAPROXY),
        HAPROXY_OUT_OF_SYNC(Subject.HAPROXY),
        OTHER(Subject.OTHER);

        private final Subject subject;

        Kind(Subject subject) {
            this.subject = subject;
        }

        public Subject subject() {
            return subject;
        }

        /** Returns whether the problem is about something that an operator may have retired. */
        public boolean isDismissible() {
            return switch (this) {
                case NO_INSTANCES, NODE_LEFT, HAPROXY_STOPPED, HAPROXY_NOT_REPORTING -> true;
                default -> false;
            };
        }

        @JsonCreator
        public static Kind of(String value) {
            return LowercaseEnums.parse(value, OTHER);
        }

        @JsonValue
        public String jsonValue() {
            return LowercaseEnums.format(this);
        }
    }

    /**
     * One cause of failures, together with the services that it affects.
     *
     * @param id unique in the summary, and unchanged while the problem lasts
     * @param name the name of the affected service or node, or an empty string if there is no single one. For HAProxy,
     *     this is the node on which it runs.
     * @param title a short phrase that names the affected component
     * @param detail the explanation that follows the title, or an empty string
     * @param since when the problem started, or null if unknown
     * @param services the names of the affected services
     * @param nodes the names of the nodes that the problem involves, including those that its texts abbreviate
     * @param causes the failing checks, as in {@link ServiceState#causes}
     * @param symptoms the outages and risks of the problem. Empty for planned work, such as maintenance.
     */
    public record Problem(
            String id,
            Kind kind,
            Subject subject,
            String name,
            State state,
            String title,
            String detail,
            List<Advice> advice,
            @Nullable Instant since,
            boolean dismissible,
            List<String> services,
            List<String> nodes,
            List<Cause> causes,
            List<Symptom> symptoms) {
        public Problem {
            kind = Objects.requireNonNullElse(kind, Kind.OTHER);
            subject = Objects.requireNonNullElse(subject, Subject.OTHER);
            state = Objects.requireNonNullElse(state, State.UNKNOWN);
        }

        /**
         * Returns a risk without advice, start time, services or causes. Its ID consists of the subject and the name,
         * or is the kind if the name is empty.
         */
        public static Problem of(Kind kind, State state, String name, String title, String detail) {
            String id = name.isEmpty() ? kind.jsonValue() : kind.subject().jsonValue() + ":" + name;
            return new Problem(
                            id,
                            kind,
                            kind.subject(),
                            name,
                            state,
                            title,
                            detail,
                            /* advice= */ List.of(),
                            /* since= */ null,
                            kind.isDismissible(),
                            /* services= */ List.of(),
                            /* nodes= */ name.isEmpty() || kind.subject() == Subject.SERVICE
                                    ? List.of()
                                    : List.of(name),
                            /* causes= */ List.of(),
                            /* symptoms= */ List.of())
                    .withId(id);
        }

        /** Returns a copy with another ID, whose only symptom is a risk with that ID. */
        public Problem withId(String id) {
            return copy(id, advice, since, services, nodes, causes, List.of(Symptom.risk(subject, name, id)));
        }

        public Problem withAdvice(List<Advice> advice) {
            return copy(id, advice, since, services, nodes, causes, symptoms);
        }

        public Problem withSince(@Nullable Instant since) {
            return copy(id, advice, since, services, nodes, causes, symptoms);
        }

        public Problem withServices(List<String> services) {
            return copy(id, advice, since, services, nodes, causes, symptoms);
        }

        /** Returns a copy that involves the given nodes, sorted and without duplicates. */
        public Problem withNodes(Collection<String> nodes) {
            return copy(id, advice, since, services, List.copyOf(new TreeSet<>(nodes)), causes, symptoms);
        }

        public Problem withCauses(List<Cause> causes) {
            return copy(id, advice, since, services, nodes, causes, symptoms);
        }

        public Problem withSymptoms(List<Symptom> symptoms) {
            return copy(id, advice, since, services, nodes, causes, symptoms);
        }

        private Problem copy(
                String id,
                List<Advice> advice,
                @Nullable Instant since,
                List<String> services,
                List<String> nodes,
                List<Cause> causes,
                List<Symptom> symptoms) {
            return new Problem(
                    id,
                    kind,
                    subject,
                    name,
                    state,
                    title,
                    detail,
                    advice,
                    since,
                    dismissible,
                    services,
                    nodes,
                    causes,
                    symptoms);
        }

        /** Returns the title and the detail as one line. */
        public String describe() {
            return detail.isEmpty() ? title : title + ": " + detail;
        }
    }

    /**
     * One outage or risk. It stays equal for as long as it lasts, even if it moves to another problem.
     *
     * @param name the service or node, as in {@link Problem#name}
     * @param part distinguishes the symptoms of one component, such as the instances of a service. For the outage of an
     *     HAProxy backend, it is the backend's key.
     * @param outage whether clients are affected
     */
    public record Symptom(Subject subject, String name, String part, boolean outage, Timing timing) {
        public Symptom {
            subject = Objects.requireNonNullElse(subject, Subject.OTHER);
            timing = Objects.requireNonNullElse(timing, Timing.CONTINUOUS);
        }

        public static Symptom outage(Subject subject, String name) {
            return new Symptom(subject, name, "", true, Timing.CONTINUOUS);
        }

        public static Symptom risk(Subject subject, String name, String part) {
            return new Symptom(subject, name, part, false, Timing.CONTINUOUS);
        }

        /** Returns the risk that a service's requests fail in a backend of the HAProxy on a node. */
        public static Symptom failedRequests(String service, String key, String node) {
            return new Symptom(Subject.SERVICE, service, key + "@" + node, false, Timing.EXPIRING);
        }

        /** Converts a result of {@link #failedRequests} to a symptom of its backend. */
        public Symptom toBackend() {
            String[] keyAndNode = part.split("@", 2);
            return new Symptom(Subject.BACKEND, keyAndNode[1], keyAndNode[0], outage, timing);
        }

        public Symptom withTiming(Timing timing) {
            return new Symptom(subject, name, part, outage, timing);
        }
    }

    /** When a symptom is present in the summary. */
    public enum Timing {
        /** For as long as the failure lasts. */
        CONTINUOUS,
        /** During each failed attempt to start a service, but not between the attempts. */
        INTERMITTENT,
        /** While recent requests have failed. Failures also expire, so its end is no recovery. */
        EXPIRING;

        @JsonCreator
        public static Timing of(String value) {
            return LowercaseEnums.parse(value, CONTINUOUS);
        }

        @JsonValue
        public String jsonValue() {
            return LowercaseEnums.format(this);
        }
    }

    /**
     * A suggested step.
     *
     * @param text a sentence without final punctuation
     * @param command the shell command for the step, or an empty string
     */
    public record Advice(String text, String command) {}

    /**
     * The health of one service, as its clients experience it.
     *
     * @param since when the service entered this state, or null if that is unknown or the service is healthy
     * @param healthy the number of instances whose checks are all passing and not flapping
     * @param causes the failing checks, at most {@link #MAX_CAUSES}. Warnings come after all other checks. Within each
     *     group, checks that affect more instances come first. The critical checks of instances in maintenance are
     *     included.
     * @param backends the keys of the HAProxy backends through which clients reach the service
     */
    public record ServiceState(
            String name,
            State state,
            String title,
            String detail,
            @Nullable Instant since,
            int healthy,
            int instances,
            List<Cause> causes,
            List<String> backends) {
        public static final int MAX_CAUSES = 5;

        public ServiceState {
            state = Objects.requireNonNullElse(state, State.UNKNOWN);
        }
    }

    /**
     * A failing or flapping check that causes a problem.
     *
     * @param since when the check entered its current status or the node became unreachable, or null if unknown
     * @param output the first line of the check's output, or the reason for maintenance. If the check is flapping and
     *     currently passing, this is the output of its last failure.
     * @param changes how many times a flapping check changed its status in the last minute, or 0 if the check is not
     *     flapping
     * @param instances the IDs of the service instances that this check affects. The list is empty if the problem does
     *     not concern a service.
     */
    public record Cause(
            String node,
            String checkId,
            String name,
            String status,
            @Nullable Instant since,
            String output,
            int changes,
            List<String> instances) {}
}
