package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.UUID;
import registry.agent.gossip.member.MemberRecord;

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

    /**
     * The arrival time of the last message from the process. Before the first message, this is the
     * time when monitoring began. {@link FailureDetector#suspect} may move the initial value back,
     * so that a process that has never sent a message is declared failed sooner.
     */
    long aliveAt;

    boolean wasHeard;

    /**
     * The arrival time of the last UDP heartbeat. Until the first heartbeat arrives, this is the
     * time when monitoring started.
     */
    long heartbeatAt;

    /** The time when the process first responded to a ping while its heartbeats were overdue. */
    long firstAckWithoutHeartbeatAt = NEVER;

    /** Whether the process keeps responding to pings although its heartbeats do not arrive. */
    boolean heartbeatsMissing;

    /**
     * The time at which probing is scheduled to start, or {@link #NEVER}. Probing starts by that
     * time even if the process has not been silent for long enough to become a suspect.
     */
    long suspectAt = NEVER;

    /**
     * Whether a refused connection marks the process as failed immediately. If false, the process
     * is given time to restart, unless it is leaving.
     */
    boolean failsWhenRefused;

    boolean hasExited;

    boolean isDisconnected;

    boolean isProbed;
    long nextProbe;
    int probeRound;

    /** The last time that a connection to the process was refused while it was being probed. */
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
