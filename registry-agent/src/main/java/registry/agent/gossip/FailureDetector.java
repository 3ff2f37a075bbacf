package registry.agent.gossip;

import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.Datagram.Kind;
import registry.rpc.membership.MembershipView.State;

/**
 * Finds out which processes have failed: of the {@link Neighbors} of this node, and of those that
 * others suspect. A process is alive while its heartbeats (datagrams) or any other messages arrive.
 * One that is silent, or whose connection ended, is suspect. It is pinged by UDP, directly and
 * through its other neighbours, and by TCP. It has failed when it answers nobody for longer than a
 * restart takes.
 */
class FailureDetector {
    private static final long HEARTBEAT_INTERVAL = 800;

    /** How long a process is silent before it is probed. */
    static final long SILENCE = 2_000;

    private static final long PROBE_INTERVAL = 200;

    /**
     * A process that is silent for so long has failed. One that was away for five seconds is not:
     * its last heartbeat came before, and the answer to a probe comes after them.
     */
    private static final long FAILURE = 5_000 + HEARTBEAT_INTERVAL + 2 * PROBE_INTERVAL;

    /** The same while its machine refuses connections, as during a restart. */
    private static final long FAILURE_REFUSED = 10_000;

    /** The same for one that others have probed; a heartbeat comes by then, or a refutation. */
    static final long PROBE_REPORTED = HEARTBEAT_INTERVAL + 100;

    /** A process may still answer while it ends, so it is probed only after this time. */
    private static final long ENDING = 60;

    /** How long a neighbor's heartbeats must be missing before its responses to pings count. */
    private static final long MISSING_HEARTBEAT_TIMEOUT_MILLIS = 10_000;

    /**
     * How long a neighbor must then respond to pings, still without heartbeats, before this is
     * reported. After a pause or a partition, a response can arrive just before the next heartbeat.
     */
    private static final long MISSING_HEARTBEAT_REPORT_DELAY_MILLIS = 5_000;

    private final LocalNode node;
    private final LocalClock clock;
    private final InetSocketAddress at;
    private final Map<UUID, ProbeTarget> peers = new LinkedHashMap<>();
    private long nextHeartbeat = Long.MIN_VALUE;
    private long wakeAt;

    /** The neighbor in the last {@link ProtocolAction.HeartbeatsMissing} action. */
    private @Nullable UUID reportedNeighbor;

    FailureDetector(LocalNode node) {
        this.node = node;
        this.clock = node.clock;
        this.at = Objects.requireNonNull(node.record().at());
    }

    /** When the next {@link #tick} has to come at the latest. */
    long wakeAt() {
        return wakeAt;
    }

    // Who is watched

    /**
     * Makes these the neighbours; of the others only suspects stay, until another process has their
     * place.
     *
     * @return the new ones
     */
    List<ProbeTarget> watch(Neighbors neighbours) {
        peers.values().forEach(peer -> peer.isNeighbour = neighbours.all().containsKey(peer.id));
        peers.values()
                .removeIf(peer ->
                        !peer.isNeighbour
                                && (!peer.isSuspect() || node.table.ofProcess(peer.id).isEmpty()));
        List<ProbeTarget> added = new ArrayList<>();
        for (MemberRecord record : neighbours.all().values()) {
            ProbeTarget peer = peer(record);
            if (peer != null && !peer.isNeighbour) {
                peer.isNeighbour = true;
                added.add(peer);
            }
        }
        peers.values().forEach(peer -> peer.isNext = neighbours.next().contains(peer.id));
        return added;
    }

    private @Nullable ProbeTarget peer(MemberRecord record) {
        InetSocketAddress place = record.at();
        return place == null
                ? null
                : peers.computeIfAbsent(
                        record.process(), process -> new ProbeTarget(record, place, clock.now()));
    }

    List<ProbeTarget> neighbours() {
        return peers.values().stream().filter(peer -> peer.isNeighbour).toList();
    }

    boolean watches(UUID process) {
        ProbeTarget peer = peers.get(process);
        return peer != null && peer.isNeighbour;
    }

    /**
     * Probes a process that others call failed. They have waited for it, so this node waits only if
     * it has heard of that process itself.
     *
     * @return false if it is suspect here already
     */
    boolean suspect(MemberRecord record) {
        ProbeTarget peer = peer(record);
        if (peer == null) {
            return false;
        }
        boolean isNew = !peer.isSuspect();
        if (!peer.wasHeard) {
            peer.endsWhenRefused = true;
            peer.aliveAt = Math.min(peer.aliveAt, clock.now() - FAILURE + PROBE_REPORTED);
        }
        suspectIn(peer, 0);
        return isNew;
    }

    /** Probes a process whose name or ID another one has, which is no proof of its end. */
    void dispute(MemberRecord record) {
        ProbeTarget peer = peer(record);
        if (peer != null) {
            peer.endsWhenRefused = true;
            suspectIn(peer, 0);
        }
    }

    /** Nobody else suspects the process any more; that of a neighbour goes by what it does here. */
    void endSuspicion(UUID process) {
        peers.values().removeIf(peer -> !peer.isNeighbour && peer.id.equals(process));
    }

    private void suspectIn(ProbeTarget peer, long delay) {
        peer.suspectAt = Math.min(peer.suspectAt, clock.now() + delay);
        wakeAt = Math.min(wakeAt, clock.now() + delay);
    }

    // Heartbeats and probes

    /**
     * Sends heartbeats and probes suspects.
     *
     * @return those that have failed, which are no longer watched
     */
    List<ProbeTarget> tick() {
        sendHeartbeats();
        wakeAt = nextHeartbeat;
        List<ProbeTarget> failed = new ArrayList<>();
        for (ProbeTarget peer : peers.values()) {
            long next = Math.min(peer.aliveAt + SILENCE, peer.suspectAt);
            if (clock.now() >= next) {
                probe(peer);
                next = peer.nextProbe;
                if (hasFailed(peer)) {
                    failed.add(peer);
                }
            }
            wakeAt = Math.min(wakeAt, next);
        }
        failed.forEach(peer -> peers.remove(peer.id));
        wakeAt = Math.max(clock.now() + 1, wakeAt);
        return failed;
    }

    private void sendHeartbeats() {
        if (clock.now() < nextHeartbeat) {
            return;
        }
        nextHeartbeat = clock.now() + HEARTBEAT_INTERVAL;
        reportMissingHeartbeats();
        neighbours()
                .forEach(peer -> send(Kind.HEARTBEAT, node.id(), peer.id, peer.id, at, peer.at));
    }

    /** Reports one neighbor whose heartbeats are missing, preferably a server, or that none is. */
    private void reportMissingHeartbeats() {
        MemberRecord neighbor =
                neighbours().stream()
                        .filter(peer -> peer.heartbeatsMissing)
                        .flatMap(peer -> node.table.ofProcess(peer.id).stream())
                        .max(Comparator.comparing(MemberRecord::server))
                        .orElse(null);
        UUID process = neighbor == null ? null : neighbor.process();
        if (!Objects.equals(process, reportedNeighbor)) {
            reportedNeighbor = process;
            node.act(new ProtocolAction.HeartbeatsMissing(neighbor));
        }
    }

    private void probe(ProbeTarget peer) {
        long now = clock.now();
        if (!peer.isProbed) {
            peer.isProbed = true;
            peer.nextProbe = now;
            // Who is only silent is not asked over TCP at first.
            peer.probes = peer.suspectAt == ProbeTarget.NEVER ? 1 : 0;
        }
        if (now < peer.nextProbe) {
            return;
        }
        peer.nextProbe = now + PROBE_INTERVAL;
        int round = peer.probes++;
        if (round > 0) {
            send(Kind.PING, node.id(), peer.id, peer.id, at, peer.at);
        }
        if (round > 2) {
            for (MemberRecord helper : helpers(peer)) {
                send(Kind.PING_REQ, node.id(), helper.process(), peer.id, peer.at, helper.at());
            }
        }
        if (round == 0 || round % 3 == 2) {
            node.act(new ProtocolAction.Ping(peer.at, true)); // UDP may be blocked
        }
    }

    /** Other neighbours of a process, which may reach it; of one that all probe only two. */
    private List<MemberRecord> helpers(ProbeTarget peer) {
        return node.some(
                peer.isNeighbour ? Neighbors.ALL : 2,
                Neighbors.of(peer.id, node.table.all()).all().values(),
                helper -> !helper.process().equals(node.id()));
    }

    /** Whether a process has been away for too long, or will not come back. */
    private boolean hasFailed(ProbeTarget peer) {
        long now = clock.now();
        return peer.hasEnded
                || now - Math.max(peer.aliveAt, peer.refusedAt) >= FAILURE
                || now - peer.aliveAt >= FAILURE_REFUSED;
    }

    /** Whether the machine of a process answers in its place. */
    boolean isRefused(ProbeTarget peer) {
        return clock.now() - peer.refusedAt < SILENCE;
    }

    // What arrives

    /**
     * A message of a process has arrived.
     *
     * @return whether it is a neighbour whose connection had ended
     */
    boolean onAlive(UUID process) {
        long now = clock.now();
        ProbeTarget peer = peers.get(process);
        if (peer == null) {
            return false;
        }
        peer.aliveAt = now;
        peer.wasHeard = true;
        if (peer.suspectAt != ProbeTarget.NEVER && now < peer.suspectAt) {
            return false; // sent before the connection ended
        }
        peer.suspectAt = ProbeTarget.NEVER;
        peer.isProbed = false;
        peer.endsWhenRefused = false;
        peer.hasEnded = false;
        if (!peer.isNeighbour) {
            peers.remove(process);
        }
        boolean wasDisconnected = peer.isDisconnected;
        peer.isDisconnected = false;
        return wasDisconnected && peer.isNeighbour;
    }

    /**
     * A process has answered a ping, which it gets when its heartbeats do not come. Its answers may
     * pass a firewall that stops them.
     */
    void onAck(UUID process) {
        ProbeTarget peer = peers.get(process);
        if (peer != null
                && peer.isNeighbour
                && clock.now() - peer.heartbeatAt > MISSING_HEARTBEAT_TIMEOUT_MILLIS) {
            peer.firstAckWithoutHeartbeatAt =
                    Math.min(peer.firstAckWithoutHeartbeatAt, clock.now());
            peer.heartbeatsMissing =
                    clock.now() - peer.firstAckWithoutHeartbeatAt
                            >= MISSING_HEARTBEAT_REPORT_DELAY_MILLIS;
        }
    }

    void onConnectionLost(InetSocketAddress lost) {
        for (ProbeTarget peer : peers.values()) {
            if (peer.at.equals(lost)) {
                peer.isDisconnected = true;
                suspectIn(peer, ENDING);
            }
        }
    }

    /**
     * Nobody listens on a port. So its machine lives, and the process may be restarting: only one
     * that leaves, or whose name another one has, does not come back.
     */
    void onRefused(InetSocketAddress by) {
        for (ProbeTarget peer : peers.values()) {
            if (peer.isProbed && peer.at.equals(by)) {
                peer.refusedAt = clock.now();
                peer.hasEnded |= peer.endsWhenRefused || leaves(peer);
                wakeAt = clock.now();
            }
        }
    }

    private boolean leaves(ProbeTarget peer) {
        return node.table
                .ofProcess(peer.id)
                .filter(member -> member.state() == State.LEAVING)
                .isPresent();
    }

    /** A datagram for this process. */
    void onDatagram(Datagram datagram, InetSocketAddress from) {
        UUID source = datagram.source();
        UUID target = datagram.target();
        InetSocketAddress asker = datagram.address();
        switch (datagram.kind()) {
            case HEARTBEAT -> {
                ProbeTarget peer = peers.get(source);
                if (peer != null) {
                    peer.heartbeatAt = clock.now();
                    peer.firstAckWithoutHeartbeatAt = ProbeTarget.NEVER;
                    peer.heartbeatsMissing = false;
                }
            }
            case PING -> {
                send(Kind.ACK, node.id(), source, target, asker, from);
                if (!from.equals(asker)) {
                    ack(node.id(), target, asker);
                }
            }
            case PING_REQ -> {
                if (member(asker).isPresent()) {
                    // A host with several addresses may send from one that it does not advertise.
                    InetSocketAddress requester =
                            node.table.ofProcess(source).map(MemberRecord::at).orElse(from);
                    send(Kind.PING, node.id(), target, target, requester, asker);
                }
            }
            case ACK -> {
                onAck(source);
                if (!asker.equals(at)) {
                    ack(source, target, asker);
                }
            }
            case SUSPECT -> {} // MembershipProtocol has taken it
        }
    }

    /** Sends an answer to the member that has asked first. */
    private void ack(UUID source, UUID target, InetSocketAddress asker) {
        member(asker).ifPresent(to -> send(Kind.ACK, source, to.process(), target, asker, asker));
    }

    /** Nothing is sent on to an address that is no member's. */
    private Optional<MemberRecord> member(InetSocketAddress address) {
        return node.table.all().stream().filter(member -> address.equals(member.at())).findFirst();
    }

    private void send(
            Kind kind,
            UUID source,
            UUID receiver,
            UUID target,
            InetSocketAddress about,
            @Nullable InetSocketAddress to) {
        if (to != null) {
            var datagram = new Datagram(kind, source, receiver, target, about);
            node.act(new ProtocolAction.Send(datagram, to));
        }
    }
}
