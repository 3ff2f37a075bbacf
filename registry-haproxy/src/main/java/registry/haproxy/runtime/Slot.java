package registry.haproxy.runtime;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;
import registry.haproxy.catalog.ServerWeights.Health;

/**
 * A server of a backend, as reported by {@code show servers state}.
 *
 * @param backendId the numeric ID of the backend. The name alone is ambiguous, because a frontend may have the same
 *     name.
 * @param id the server ID, which for a regular slot is its number
 * @param admin the {@code srv_admin_state} bit mask
 * @param operational the {@code srv_op_state} value
 * @param sinceChange the seconds since the last state change
 * @param checkStatus the result of the last health check, which does not change during maintenance
 * @param isBeingChecked whether a health check is in progress
 * @param agent the {@code srv_agent_state} bit mask of the server's {@code agent-check}
 */
public record Slot(
        int backendId,
        int id,
        String name,
        Endpoint endpoint,
        int admin,
        int operational,
        int weight,
        long sinceChange,
        int checkStatus,
        boolean isBeingChecked,
        int agent) {
    public static final String RESERVE_NAME = "srv0";

    /** The check status of a server that HAProxy has never checked ({@code HCHK_STATUS_INI}). */
    public static final int UNCHECKED = 1;

    /**
     * The check status that the controller substitutes for HAProxy's while the first checks of an instance are
     * outstanding.
     */
    public static final int CHECK_PENDING = -1;

    // These are bits of srv_admin_state. CMAINT (4) is ignored, because it stays set on a server
    // that was configured as "disabled".
    public static final int FORCED_MAINTENANCE = 0x01;
    public static final int FORCED_DRAIN = 0x08;
    private static final int RESOLUTION_MAINTENANCE = 0x20;
    private static final int INHERITED_DRAIN = 0x10;
    private static final int DRAIN = FORCED_DRAIN | INHERITED_DRAIN;
    // These are bits of srv_agent_state. The first has the same meaning in srv_check_state.
    static final int IN_PROGRESS = 0x01;
    public static final int AGENT_CONFIGURED = 0x02;
    private static final int AGENT_ENABLED = 0x04;

    // These are values of srv_check_status (enum healthcheck_status). L4 is TCP, and L6 is TLS.
    private static final int L4_OK = 6;
    private static final int L4_TIMEOUT = 7;
    private static final int L4_CONNECTION_FAILED = 8;
    private static final int L6_OK = 9;
    private static final int L6_TIMEOUT = 10;
    private static final int L6_INVALID_RESPONSE = 11;
    private static final int L7_TIMEOUT = 12;
    private static final int L7_INVALID_RESPONSE = 13;
    private static final int L7_OK = 15;
    private static final int L7_WRONG_STATUS = 17;
    private static final int EXTERNAL_PROCESS_OK = 20;
    private static final Set<Integer> PASSED = Set.of(L4_OK, L6_OK, L7_OK, EXTERNAL_PROCESS_OK);

    // These are values of srv_op_state.
    public static final int STOPPED = 0;
    private static final int STARTING = 1;
    public static final int RUNNING = 2;

    private static final String NAME_PREFIX = "srv";
    private static final int MAX_NAME_DIGITS = 5;

    /** Returns the servers that meet a condition. A stream would cost more than the test of these short lists. */
    public static List<Slot> filter(List<Slot> slots, Predicate<Slot> condition) {
        List<Slot> matching = new ArrayList<>();
        for (Slot slot : slots) {
            if (condition.test(slot)) {
                matching.add(slot);
            }
        }
        return matching;
    }

    /** Returns the server name of the regular slot with the given number. */
    public static String nameOf(int number) {
        return NAME_PREFIX + number;
    }

    /**
     * Returns whether this is the backup slot of a traffic split. It holds an instance of a subset with 0 percent,
     * which serves from the moment that all others fail until the next pass.
     */
    public boolean isReserve() {
        return name.equals(RESERVE_NAME);
    }

    /** Returns the health of a server that is in service. */
    public Health health() {
        if (isUp()) {
            return Health.UP;
        }
        return isAwaitingCheck() ? Health.PENDING : Health.FAILED;
    }

    public Slot withCheckStatus(int status) {
        return new Slot(
                backendId, id, name, endpoint, admin, operational, weight, sinceChange, status, isBeingChecked, agent);
    }

    public boolean hasFailedCheck() {
        return checkStatus > UNCHECKED && !hasPassedCheck();
    }

    public boolean hasPassedCheck() {
        return PASSED.contains(checkStatus);
    }

    /** Returns whether the server is down only because it has not passed enough checks yet. */
    public boolean isAwaitingCheck() {
        if (!isInService() || isUp()) {
            return false;
        }
        // After the first checks, a passing server that is down has been stopped by its agent.
        return isAgentEnabled()
                ? checkStatus == CHECK_PENDING && (admin & (FORCED_MAINTENANCE | DRAIN)) == 0
                : !hasFailedCheck();
    }

    /** Returns whether the server is in its {@code slowstart} period. */
    public boolean isWarmingUp() {
        return operational == STARTING;
    }

    /**
     * Returns the state of HAProxy's agent check, without the transient flags that a server state file must not
     * contain.
     */
    public int savedAgentState() {
        return agent & (AGENT_CONFIGURED | AGENT_ENABLED);
    }

    /** Returns why the last health check failed, or empty if it passed or has no description. */
    public Optional<String> checkFailureReason() {
        return switch (checkStatus) {
            case L4_TIMEOUT, L7_TIMEOUT -> Optional.of("timed out");
            case L4_CONNECTION_FAILED -> Optional.of("connection failed");
            case L6_TIMEOUT -> Optional.of("TLS handshake timed out");
            case L6_INVALID_RESPONSE -> Optional.of("TLS handshake failed");
            case L7_INVALID_RESPONSE -> Optional.of("invalid response");
            case L7_WRONG_STATUS -> Optional.of("unexpected status code");
            default -> Optional.empty();
        };
    }

    /** Returns whether the last health check failed to open a TCP connection. */
    public boolean isUnreachable() {
        return checkStatus == L4_TIMEOUT || checkStatus == L4_CONNECTION_FAILED;
    }

    /** Returns whether load balancing can select the server. */
    public boolean isUsable() {
        return isInService() && isUp() && !isDraining() && weight > 0;
    }

    /**
     * Returns whether the server is not in maintenance. A server whose HAProxy {@code agent-check} is enabled always
     * counts as in service, because that check controls the server's state.
     */
    public boolean isInService() {
        return (admin & (FORCED_MAINTENANCE | RESOLUTION_MAINTENANCE)) == 0 || isAgentEnabled();
    }

    public boolean hasAgent() {
        return (agent & AGENT_CONFIGURED) != 0;
    }

    /** Returns whether an agent check controls the server's weight and state. */
    public boolean isAgentEnabled() {
        return hasAgent() && (agent & AGENT_ENABLED) != 0;
    }

    /**
     * Returns whether the agent of an instance that is out of service has yet to reply. HAProxy would apply that reply
     * to the slot's next instance.
     */
    public boolean expectsLateAgentReply() {
        return !isInService() && !isUnused() && (agent & IN_PROGRESS) != 0;
    }

    public boolean isDraining() {
        return (admin & DRAIN) != 0;
    }

    public boolean isUnused() {
        return endpoint.equals(Endpoint.UNUSED);
    }

    /**
     * Converts this server to a desired server with the same address, weight and drain state. The result is used to
     * leave HAProxy unchanged while the service's instances are unknown.
     */
    public DesiredServer toDesiredServer() {
        return new DesiredServer(endpoint, weight, isDraining(), name);
    }

    public boolean isUp() {
        return operational != STOPPED;
    }

    /**
     * Parses the output of {@code show servers state} and returns the servers of each backend in order, without
     * user-defined servers. The output consists of a version line, a header line that starts with {@code #}, and one
     * line for each server.
     *
     * @throws IOException if the output is malformed
     */
    public static Map<String, List<Slot>> parse(String reply) throws IOException {
        return ServerStateParser.parse(reply, Slot::isManaged);
    }

    /** Parses the output like {@link #parse}, but includes user-defined servers. */
    public static Map<String, List<Slot>> parseAll(String reply) throws IOException {
        return ServerStateParser.parse(reply, _ -> true);
    }

    /** Returns whether this is a regular or reserve slot, as opposed to a user-defined server. */
    public boolean isManaged() {
        int digits = name.length() - NAME_PREFIX.length();
        boolean matches = digits >= 1 && digits <= MAX_NAME_DIGITS && name.startsWith(NAME_PREFIX);
        for (int i = NAME_PREFIX.length(); matches && i < name.length(); i++) {
            matches = name.charAt(i) >= '0' && name.charAt(i) <= '9';
        }
        return matches;
    }
}
