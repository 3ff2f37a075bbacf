package registry.haproxy.runtime;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import registry.haproxy.catalog.DesiredServer;
import registry.haproxy.catalog.Endpoint;

/**
 * A server of a backend as the running HAProxy reports it.
 *
 * @param backendId the number of the backend: its name may be that of a frontend too
 * @param id prepared servers have theirs from 1, others from {@link #ADDED}
 * @param admin the mask of administrative states
 * @param operational 0 is down
 * @param sinceChange seconds in the present state
 * @param checkStatus what the last check met; stays what it was in maintenance
 * @param agent the state of its {@code agent-check}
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
        int agent) {
    /** The first id of ours that no user's server has. */
    public static final int ADDED = 65_536;

    // Bits of srv_admin_state. CMAINT (4) stays set on a server that was configured "disabled", so
    // it is ignored.
    public static final int FORCED_MAINTENANCE = 0x01;
    public static final int FORCED_DRAIN = 0x08;
    private static final int RESOLUTION_MAINTENANCE = 0x20;
    private static final int DRAIN = FORCED_DRAIN | 0x10;
    private static final int AGENT_CONFIGURED = 0x02;
    private static final int AGENT_ENABLED = 0x04;
    // L4TOUT, L6TOUT and L7TOUT of enum healthcheck_status.
    private static final Set<Integer> TIMEOUTS = Set.of(7, 10, 12);
    // UNKNOWN, INI, L4OK, L6OK, L7OKD and PROCOK of the same enum.
    private static final Set<Integer> NOT_FAILED = Set.of(0, 1, 6, 9, 15, 20);
    // SRV_ST_STARTING of srv_op_state.
    private static final int STARTING = 1;
    private static final Pattern OURS = Pattern.compile("srv[1-9][0-9]{0,4}");

    /** Whether it is down because it did not answer. */
    public boolean hasTimedOut() {
        return !isUp() && !isUnused() && TIMEOUTS.contains(checkStatus);
    }

    /** Returns whether the last check failed, which may have been one of a previous address. */
    public boolean hasFailedCheck() {
        return !NOT_FAILED.contains(checkStatus);
    }

    /** Returns whether the server is down only because it has not passed enough checks yet. */
    public boolean isAwaitingCheck() {
        return isInService() && !isUp() && !hasFailedCheck() && !hasAgent();
    }

    /** Returns whether the server is in its {@code slowstart} period. */
    public boolean isWarmingUp() {
        return operational == STARTING;
    }

    /** Returns the agent state without the transient flags that a state file must not contain. */
    public int savedAgentState() {
        return agent & (AGENT_CONFIGURED | AGENT_ENABLED);
    }

    /** What its last check met, in words; empty when that tells nothing. */
    public String checkText() {
        return switch (checkStatus) {
            case 7, 10, 12 -> "no answer in time";
            case 8 -> "can't connect";
            case 11, 13 -> "a wrong answer";
            case 16 -> "a wrong status";
            default -> "";
        };
    }

    /** Also when its agent has it in maintenance. */
    public boolean isInService() {
        return (admin & (FORCED_MAINTENANCE | RESOLUTION_MAINTENANCE)) == 0 || isAgentEnabled();
    }

    boolean hasAgent() {
        return (agent & AGENT_CONFIGURED) != 0;
    }

    /** Whether an agent decides on its weight and state. */
    public boolean isAgentEnabled() {
        return hasAgent() && (agent & AGENT_ENABLED) != 0;
    }

    public boolean isDraining() {
        return (admin & DRAIN) != 0;
    }

    public boolean isUnused() {
        return endpoint.equals(Endpoint.UNUSED);
    }

    /**
     * {@code node:id} of an instance, as HAProxy takes it; with a number when {@code taken} has it.
     */
    public static String name(DesiredServer member, Set<String> taken) {
        String name = member.name().replaceFirst("/", ":").replaceAll("[^A-Za-z0-9_.:-]", "_");
        String free = name;
        for (int number = 2; !taken.add(free); number++) {
            free = name + "." + number;
        }
        return free;
    }

    /** The slot as a member, for when only HAProxy's state is known. */
    public DesiredServer asMember() {
        return new DesiredServer(endpoint, weight, isDraining(), name);
    }

    public boolean isUp() {
        return operational != 0;
    }

    /**
     * The slots of each backend in {@code show servers state}, in its order, without the user's own
     * servers. Shape: a line with the version, a line {@code # column …}, a line of as many fields
     * per server.
     *
     * @throws IOException when that is not what it is
     */
    public static Map<String, List<Slot>> parse(String reply) throws IOException {
        return ServerStateParser.parse(reply, Slot::isManaged);
    }

    /** Like {@link #parse}, but includes the servers that the user has configured. */
    public static Map<String, List<Slot>> parseAll(String reply) throws IOException {
        return ServerStateParser.parse(reply, _ -> true);
    }

    private boolean isManaged() {
        return id >= ADDED || OURS.matcher(name).matches();
    }
}
