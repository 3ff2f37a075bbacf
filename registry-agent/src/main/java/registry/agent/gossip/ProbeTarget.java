package registry.agent.gossip;

import java.net.InetSocketAddress;
import java.util.UUID;

/** Another process that {@link FailureDetector} watches or probes; all times are this node's. */
final class ProbeTarget {
    static final long NEVER = Long.MAX_VALUE;

    final UUID id;
    final String nodeId;
    final String name;
    final InetSocketAddress at;

    /** Watched for as long as both live; else only until it has answered. */
    boolean isNeighbour;

    /** A neighbour to which updates are passed on. */
    boolean isNext;

    /** When its last message came, or since when it is watched. */
    long aliveAt;

    boolean wasHeard;

    /** When the last heartbeat arrived over UDP. */
    long heartbeatAt;

    /** When the process first responded to a ping while its heartbeats were overdue. */
    long firstAckWithoutHeartbeatAt = NEVER;

    /** Whether the process keeps responding to pings although its heartbeats do not arrive. */
    boolean heartbeatsMissing;

    /** When to probe it though it is not silent yet. */
    long suspectAt = NEVER;

    /** It is not restarting if nobody listens on its port: it has ended for good. */
    boolean endsWhenRefused;

    boolean hasEnded;

    boolean isDisconnected;

    boolean isProbed;
    long nextProbe;
    int probes;

    /** When a connection to its port was refused last. */
    long refusedAt = Long.MIN_VALUE / 2;

    ProbeTarget(MemberRecord record, InetSocketAddress at, long now) {
        this.id = record.process();
        this.nodeId = record.id();
        this.name = record.name();
        this.at = at;
        aliveAt = now;
        heartbeatAt = now;
    }

    boolean isSuspect() {
        return isProbed || suspectAt != NEVER;
    }
}
