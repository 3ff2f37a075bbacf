package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.member.MemberRecord;

/**
 * The state that {@link FailureDetector} keeps for one monitored process. All times are in milliseconds on this node's
 * {@link LocalClock}.
 */
final class ProbeTarget {

    final UUID id;
    final String nodeId;
    final String name;
    final InetSocketAddress address;
    final HeartbeatTracker heartbeats;

    /**
     * Whether the process is a neighbor. Neighbors are monitored continuously; other processes are monitored only until
     * they respond.
     */
    boolean isNeighbor;

    /** Whether the process is a neighbor to which updates are forwarded. */
    boolean isSuccessor;

    /**
     * The arrival time of the last message from the process. Before the first message, this is the time when monitoring
     * began. {@link FailureDetector#suspect} may move the initial value back, so that a process that has never sent a
     * message is declared failed sooner.
     */
    long aliveAt;

    boolean wasHeard;

    /** The last time that a connection to the process was refused while it was being probed. */
    long refusedAt = LocalClock.LONG_AGO;

    /** The earliest time at which a long silence of the process is logged again. */
    long nextWarningAt = Long.MIN_VALUE;

    /** The current suspicion, or null if the process is a healthy neighbor. */
    @Nullable
    Suspicion suspicion;

    ProbeTarget(MemberRecord record, InetSocketAddress address, long now) {
        this.id = record.process();
        this.nodeId = record.id();
        this.name = record.name();
        this.address = address;
        aliveAt = now;
        heartbeats = new HeartbeatTracker(now);
    }

    boolean isSuspect() {
        return suspicion != null;
    }

    boolean isProbed() {
        return suspicion != null && suspicion.isProbed;
    }

    Suspicion getOrStartSuspicion() {
        if (suspicion == null) {
            suspicion = new Suspicion();
        }
        return suspicion;
    }

    /** The state of a suspect, which {@link FailureDetector#onAlive} discards. */
    static final class Suspicion {
        /**
         * The time from which a lost connection, a failure report or a name conflict requires probes, or
         * {@link LocalClock#NEVER} if the process has only been silent. A lost connection also sets this time if a
         * silent process is already being probed.
         */
        long scheduledAt = LocalClock.NEVER;

        boolean isCounted;
        boolean isProbed;
        long nextProbeAt;
        int probeRound;

        /**
         * Whether a refused connection marks the process as failed immediately. If false, the process is given time to
         * restart, unless it is leaving.
         */
        boolean failsWhenRefused;

        boolean hasExited;
        boolean isDisconnected;

        boolean isScheduled() {
            return scheduledAt != LocalClock.NEVER;
        }
    }
}
