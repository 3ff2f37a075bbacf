package registry.agent.gossip;

import java.net.InetSocketAddress;
import java.util.UUID;

/**
 * The state that {@link FailureDetector} keeps for one monitored process. All times are in
 * milliseconds on this node's {@link LocalClock}.
 */
final class ProbeTarget {
    static final long NEVER = Long.MAX_VALUE;

    final UUID id;
    final String nodeId;
    final String name;
    final InetSocketAddress address;

    /**
     * Whether the process is a neighbor. Neighbors are monitored continuously; other processes are
     * monitored only until they respond.
     */
    boolean isNeighbor;

    /** Whether the process is a neighbor to which updates are forwarded. */
    boolean isSuccessor;

    /** The arrival time of the last message from the process, or the time when monitoring began. */
    long aliveAt;

    boolean wasHeard;

    /** The arrival time of the last UDP heartbeat. */
    long heartbeatAt;

    /** The time when the process first responded to a ping while its heartbeats were overdue. */
    long firstAckWithoutHeartbeatAt = NEVER;

    /** Whether the process keeps responding to pings although its heartbeats do not arrive. */
    boolean heartbeatsMissing;

    /**
     * The time at which probing starts regardless of how long the process has been silent, or
     * {@link #NEVER}.
     */
    long suspectAt = NEVER;

    /**
     * Whether a refused connection should be treated as a permanent exit of the process rather than
     * as a restart.
     */
    boolean failsWhenRefused;

    boolean hasExited;

    boolean isDisconnected;

    boolean isProbed;
    long nextProbe;
    int probeRound;

    /** The time when a connection to the process was last refused. */
    long refusedAt = Long.MIN_VALUE / 2;

    ProbeTarget(MemberRecord record, InetSocketAddress address, long now) {
        this.id = record.process();
        this.nodeId = record.id();
        this.name = record.name();
        this.address = address;
        aliveAt = now;
        heartbeatAt = now;
    }

    boolean isSuspect() {
        return isProbed || suspectAt != NEVER;
    }
}
