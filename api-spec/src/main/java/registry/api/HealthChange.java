package registry.api;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonValue;
import java.time.Instant;
import org.jspecify.annotations.Nullable;
import registry.api.json.LowercaseEnums;
import registry.api.json.Strings;

/**
 * An entry of the health history. Each entry records one of these events:
 *
 * <ul>
 *   <li>A check changed its status, or was added or removed. For the {@code serfHealth} check, this means that the node
 *       joined, failed, recovered or was removed.
 *   <li>A service instance was registered or deregistered. See {@link #INSTANCE}.
 *   <li>A server was elected leader.
 *   <li>A period without a leader started or ended. See {@link #CLUSTER_LEADER}.
 *   <li>The state of a service in the health summary changed. See {@link #SERVICE_STATE}.
 * </ul>
 *
 * @param id a unique ID. IDs sort in the order in which the entries were recorded.
 * @param time when the change happened. A check result that an agent reports uses that agent's clock. Other events use
 *     the leader's clock.
 * @param from the previous status, or an empty string if the check or instance is new
 * @param to the new status, or an empty string if the check or instance was removed
 * @param output the first line of the check's output, the reason for maintenance, or the Raft term of an election
 * @param code the reason in a form on which decisions can depend, or null
 */
public record HealthChange(
        String id,
        Instant time,
        String node,
        String checkId,
        String name,
        String serviceId,
        String serviceName,
        String from,
        String to,
        String output,
        @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable Code code) {
    /** The reasons for a removal of an instance or a change of a service's state. */
    public enum Code {
        /** The instance was removed together with its node. */
        REMOVED_WITH_NODE,
        /** The instance was deregistered while one of its own checks was critical. */
        REMOVED_WHILE_CRITICAL,
        /** The service is down, but has not served yet. */
        NEVER_PASSED,
        /** An operator has dismissed the disappearance of the service. */
        DISMISSED,
        /** The disappearance of the service is too old to be reported. */
        EXPIRED,
        /** A code that only a newer version knows. */
        OTHER;

        @JsonCreator
        public static Code of(String value) {
            return LowercaseEnums.parse(value, OTHER);
        }

        @JsonValue
        public String jsonValue() {
            return LowercaseEnums.format(this);
        }
    }

    /** The {@code checkId} of an entry that records the registration or deregistration of a service instance. */
    public static final String INSTANCE = "";

    /** The {@code checkId} of an entry that records the election of {@code node} as Raft leader. */
    public static final String LEADER_ELECTION = "_leader_election";

    /**
     * The {@code checkId} of the two entries that enclose a period without a leader. The first changes to critical and
     * the second to passing. Both are recorded when the period ends.
     */
    public static final String CLUSTER_LEADER = "_cluster_leader";

    /**
     * The {@code checkId} of an entry that records a change of a service's {@link HealthSummary.State}. The state is an
     * empty string if the service has no instances and that is not a problem. A service that has always been healthy
     * has no such entries.
     */
    public static final String SERVICE_STATE = "_service_state";

    /** The error for an attempt to register a check with a reserved ID. */
    public static final String RESERVED_ID_ERROR =
            "Check ID is reserved for the health history: use an ID other than \""
                    + CLUSTER_LEADER
                    + "\", \""
                    + LEADER_ELECTION
                    + "\" and \""
                    + SERVICE_STATE
                    + "\"";

    private static final int MAX_OUTPUT_LENGTH = 256;

    /** Returns whether the check ID is reserved and cannot be registered. The comparison is case-insensitive. */
    public static boolean isReservedId(String checkId) {
        return checkId.equalsIgnoreCase(CLUSTER_LEADER)
                || checkId.equalsIgnoreCase(LEADER_ELECTION)
                || checkId.equalsIgnoreCase(SERVICE_STATE);
    }

    /** Returns the part of a check's output that the history keeps: the first line, truncated to 256 characters. */
    public static String firstLine(String output) {
        String line = output.lines().findFirst().orElse("");
        return Strings.truncate(line, MAX_OUTPUT_LENGTH);
    }
}
