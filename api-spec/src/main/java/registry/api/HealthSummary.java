package registry.api;

import com.fasterxml.jackson.annotation.JsonValue;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * The response of {@code GET /v1/health/summary}: the overall health of the cluster and its current
 * problems.
 *
 * @param state the state of the most severe problem. If there is no problem, the state is {@code
 *     HEALTHY}, or {@code UNKNOWN} if ACLs hid some of the data.
 * @param message a one-line description of the most severe problem, or of the overall state if
 *     there is no problem
 * @param leader whether the cluster has a reachable leader. Without a leader, the other fields may
 *     be stale.
 * @param complete whether the caller's token was allowed to read all of the data
 * @param services the number of services that were evaluated
 * @param totals the number of instances, nodes and servers, or null if the agent could not reach a
 *     server
 * @param problems the problems, most severe first. If the request has a {@code service} parameter,
 *     the list includes that service even if the service is healthy.
 */
public record HealthSummary(
        State state,
        String message,
        boolean leader,
        boolean complete,
        int services,
        @Nullable Totals totals,
        List<Finding> problems) {
    /**
     * The number of service instances, nodes and servers in the cluster. Instances and nodes are
     * counted only if the caller's token can read them.
     *
     * @param instances the total number of instances of all services that the summary covers
     * @param passingInstances the number of instances whose checks are all passing and not flapping
     * @param servers the number of Raft voters
     * @param healthyServers the number of voters that are available
     * @param failureTolerance how many more servers can fail without the cluster losing quorum, or
     *     0 if there is no leader
     */
    public record Totals(
            int instances,
            int passingInstances,
            int nodes,
            int servers,
            int healthyServers,
            int failureTolerance) {}

    /** A health state. The constants are ordered from most to least severe. */
    public enum State {
        DOWN,
        FLAPPING,
        DEGRADED,
        MAINTENANCE,
        /** No problem is visible to the caller, but ACLs hid some of the data. */
        UNKNOWN,
        HEALTHY;

        @JsonValue
        public String jsonValue() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /** The kind of component that a problem affects. */
    public enum Subject {
        SERVERS,
        SERVICE,
        HAPROXY,
        NODE;

        @JsonValue
        public String jsonValue() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /**
     * A problem with the servers, a service, a node or an HAProxy instance.
     *
     * @param name the name of the affected service or node. For HAProxy, this is the node on which
     *     it runs. The name is empty if the problem is about the servers or about failed service
     *     registrations.
     * @param message a description that includes the name of the affected component
     * @param since when the problem started, or null if unknown
     * @param healthy the number of instances whose checks are all passing and not flapping, or 0 if
     *     the problem is not about the health of a service
     * @param instances the total number of instances, or 0 if the problem is not about the health
     *     of a service
     * @param suppressed whether another problem already explains this one. For example, an
     *     unreachable node explains why a service on that node is degraded.
     * @param causes the checks that cause the problem, at most {@link #MAX_CAUSES}. Warnings come
     *     after all other checks. Within each group, checks that affect more instances come first.
     * @param services the services whose backends are affected by an HAProxy problem. The list is
     *     empty if the problem affects HAProxy as a whole, and for other kinds of problems.
     */
    public record Finding(
            State state,
            Subject kind,
            String name,
            String message,
            @Nullable Instant since,
            int healthy,
            int instances,
            boolean suppressed,
            List<Cause> causes,
            List<String> services) {
        public static final int MAX_CAUSES = 5;

        /** Returns a copy that uses {@code defaultSince} if the start time is unknown. */
        public Finding withDefaultSince(@Nullable Instant defaultSince) {
            Instant time = since == null ? defaultSince : since;
            return new Finding(
                    state,
                    kind,
                    name,
                    message,
                    time,
                    healthy,
                    instances,
                    suppressed,
                    causes,
                    services);
        }

        /** Returns a problem without instance counts or causes. */
        public static Finding of(
                State state, Subject kind, String name, String message, @Nullable Instant since) {
            return new Finding(
                    state, kind, name, message, since, 0, 0, false, List.of(), List.of());
        }

        public Finding withServices(List<String> affected) {
            return new Finding(
                    state,
                    kind,
                    name,
                    message,
                    since,
                    healthy,
                    instances,
                    suppressed,
                    causes,
                    affected);
        }
    }

    /**
     * A failing or flapping check that causes a problem.
     *
     * @param since when the check entered its current status, or null if unknown
     * @param output the first line of the check's output, or the reason for maintenance. If the
     *     check is flapping and currently passing, this is the output of its last failure.
     * @param changes how many times a flapping check changed its status in the last minute, or 0 if
     *     the check is not flapping
     * @param instances the IDs of the service instances that this check affects. The list is empty
     *     if the problem does not concern a service.
     * @param remediation a suggested fix that includes the command to run, or an empty string if
     *     there is no suggestion
     */
    public record Cause(
            String node,
            String checkId,
            String name,
            String status,
            @Nullable Instant since,
            String output,
            int changes,
            List<String> instances,
            String remediation) {}
}
