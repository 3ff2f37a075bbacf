package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.protocol.Datagram.Kind;
import registry.agent.gossip.protocol.ProbeTarget.Suspicion;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;

/**
 * The failure detector, which monitors this node's {@link Neighbors} continuously and other processes while they are
 * suspected.
 *
 * <pre>
 *          2 s of silence, connection lost,
 *          or reported by another member                  timeout
 * healthy ----------------------------------&gt; suspect ------------&gt; failed
 *         &lt;----------------------------------
 *                    any message
 * </pre>
 *
 * <ol>
 *   <li>Each node sends a UDP heartbeat to its neighbors every 800 ms. Any message from a process counts as a sign of
 *       life.
 *   <li>A suspect is probed every 200 ms with a UDP ping. Every 600 ms, this node also sends a TCP ping, in case UDP is
 *       blocked, and requests other members to ping the suspect (an indirect probe), in case only the direct path is
 *       broken. An indirect probe of a neighbor costs up to 30 datagrams, so more frequent probes would add to the load
 *       that often causes the silence. A suspect that is not a neighbor is probed indirectly every 200 ms, through at
 *       most two members.
 *   <li>A suspect fails after the {@linkplain FailureTimeouts#silenceTimeout silence timeout}.
 *   <li>If the suspect's host refuses connections, the agent may be restarting, so the longer
 *       {@linkplain FailureTimeouts#restartTimeout restart timeout} applies.
 *   <li>A refused connection means immediate failure in three cases: the member is leaving, another process uses its
 *       name, or this node has never heard from it and another member reported it as failed.
 * </ol>
 *
 * <p>{@link #tick} returns the failed processes, and {@link MembershipProtocol} updates their records. All times are in
 * milliseconds on the {@link LocalClock}. This class is not thread-safe.
 */
class FailureDetector {
    private static final Logger log = LoggerFactory.getLogger(FailureDetector.class);
    static final long HEARTBEAT_INTERVAL_MILLIS = 800;

    /** How long a process may be silent before it is probed. */
    static final long SUSPECT_TIMEOUT_MILLIS = 2_000;

    private static final long PROBE_INTERVAL_MILLIS = 200;

    /** The probe round that consists of only a TCP ping. All later rounds include a UDP ping. */
    private static final int TCP_ONLY_ROUND = 0;

    private static final int FIRST_UDP_ROUND = 1;

    /** The period of the TCP pings and of the indirect probes of a neighbor. */
    private static final int ROUNDS_PER_CYCLE = 3;

    /**
     * How long this node waits for a heartbeat or a refutation after another member reports a process as failed. This
     * timeout applies if this node does not probe the process, or has never received a message from the process.
     */
    static final long REPORTED_FAILURE_TIMEOUT_MILLIS = HEARTBEAT_INTERVAL_MILLIS + 100;

    /**
     * The delay between losing the connection to a process and the first probe. An exiting process could still respond
     * to an immediate probe and would then appear healthy.
     */
    private static final long DISCONNECT_PROBE_DELAY_MILLIS = 60;

    private static final long SILENCE_WARNING_INTERVAL_MILLIS = 60_000;

    private final LocalNode node;
    private final LocalClock clock;
    private final InetSocketAddress localAddress;
    private final long silenceTimeoutMillis;
    private final long restartTimeoutMillis;
    private final Map<UUID, ProbeTarget> peers = new LinkedHashMap<>();
    private long nextHeartbeat = Long.MIN_VALUE;
    private long wakeAt;

    /** The process ID of the neighbor whose heartbeats are currently reported as missing, or null if there is none. */
    private @Nullable UUID reportedNeighbor;

    FailureDetector(LocalNode node, FailureTimeouts timeouts) {
        this.node = node;
        this.clock = node.clock;
        this.localAddress = Objects.requireNonNull(node.record().socketAddress());
        this.silenceTimeoutMillis = timeouts.silenceTimeout().toMillis();
        this.restartTimeoutMillis = timeouts.restartTimeout().toMillis();
    }

    /** Returns the deadline for the next call to {@link #tick}. */
    long wakeAt() {
        return wakeAt;
    }

    // Monitored processes

    /**
     * Replaces the set of neighbors. Stops monitoring all other processes, except for suspects that are still in the
     * member table.
     *
     * @return the processes that have just become neighbors
     */
    List<ProbeTarget> updateNeighbors(Neighbors neighbors) {
        peers.values().forEach(peer -> peer.isNeighbor = neighbors.all().containsKey(peer.id));
        peers.values()
                .removeIf(peer -> !peer.isNeighbor
                        && (!peer.isSuspect()
                                || node.table.findByProcess(peer.id).isEmpty()));
        List<ProbeTarget> added = new ArrayList<>();
        for (MemberRecord record : neighbors.all().values()) {
            ProbeTarget peer = getOrAddPeer(record);
            if (peer != null && !peer.isNeighbor) {
                peer.isNeighbor = true;
                added.add(peer);
            }
        }
        peers.values().forEach(peer -> peer.isSuccessor = neighbors.successors().contains(peer.id));
        return added;
    }

    private @Nullable ProbeTarget getOrAddPeer(MemberRecord record) {
        InetSocketAddress address = record.socketAddress();
        return address == null
                ? null
                : peers.computeIfAbsent(record.process(), process -> new ProbeTarget(record, address, clock.now()));
    }

    List<ProbeTarget> neighbors() {
        return peers.values().stream().filter(peer -> peer.isNeighbor).toList();
    }

    boolean isNeighbor(UUID process) {
        ProbeTarget peer = peers.get(process);
        return peer != null && peer.isNeighbor;
    }

    /**
     * Starts probing a process that another member has reported as failed. A shorter timeout applies if this node has
     * never received a message from the process. The shorter timeout is sufficient because the reporting member has
     * already waited for the full failure timeout.
     *
     * @return true if the process is a new suspect
     */
    boolean suspect(MemberRecord record) {
        ProbeTarget peer = getOrAddPeer(record);
        if (peer == null) {
            return false;
        }
        boolean isNew = !peer.isSuspect();
        Suspicion suspicion = scheduleProbe(peer, 0);
        if (!peer.wasHeard) {
            suspicion.failsWhenRefused = true;
            peer.aliveAt = Math.min(peer.aliveAt, clock.now() - silenceTimeoutMillis + REPORTED_FAILURE_TIMEOUT_MILLIS);
        }
        return isNew;
    }

    /**
     * Starts probing a process because a second process is using its name or node ID. The existence of the second
     * process does not prove that the first one has exited.
     */
    void probeNameHolder(MemberRecord record) {
        ProbeTarget peer = getOrAddPeer(record);
        if (peer != null) {
            Suspicion suspicion = scheduleProbe(peer, 0);
            suspicion.failsWhenRefused = true;
        }
    }

    /**
     * Stops probing a suspected process. Called when a newer member record for the process has been stored. Does
     * nothing for a neighbor, which stays suspected until it sends a message itself.
     */
    void endSuspicion(UUID process) {
        peers.values().removeIf(peer -> !peer.isNeighbor && peer.id.equals(process));
    }

    private Suspicion scheduleProbe(ProbeTarget peer, long delay) {
        Suspicion suspicion = peer.getOrStartSuspicion();
        suspicion.scheduledAt = Math.min(suspicion.scheduledAt, clock.now() + delay);
        wakeAt = Math.min(wakeAt, clock.now() + delay);
        return suspicion;
    }

    // Heartbeats and probes

    /**
     * Sends the heartbeats and probes that are due.
     *
     * @return the processes that have failed. This detector stops monitoring them.
     */
    List<ProbeTarget> tick() {
        if (clock.now() >= nextHeartbeat) {
            nextHeartbeat = clock.now() + HEARTBEAT_INTERVAL_MILLIS;
            reportMissingHeartbeats();
            sendHeartbeats();
        }
        wakeAt = nextHeartbeat;
        List<ProbeTarget> failed = new ArrayList<>();
        for (ProbeTarget peer : peers.values()) {
            long next = peer.aliveAt + SUSPECT_TIMEOUT_MILLIS;
            if (peer.suspicion != null) {
                next = Math.min(next, peer.suspicion.scheduledAt);
            }
            if (clock.now() >= next) {
                Suspicion suspicion = peer.getOrStartSuspicion();
                countSuspicion(peer, suspicion);
                probe(peer, suspicion);
                next = suspicion.nextProbeAt;
                if (suspicion.hasExited || hasTimedOut(peer)) {
                    failed.add(peer);
                }
            }
            wakeAt = Math.min(wakeAt, next);
        }
        failed.forEach(peer -> peers.remove(peer.id));
        wakeAt = Math.max(clock.now() + 1, wakeAt);
        return failed;
    }

    /** Sends a heartbeat to each neighbor, regardless of when the next one is due. */
    void sendHeartbeats() {
        neighbors().forEach(peer -> send(Kind.HEARTBEAT, node.id(), peer.id, peer.id, localAddress, peer.address));
    }

    /**
     * Selects a neighbor whose heartbeats are missing, preferably a server. If the selection has changed, emits a
     * {@code HeartbeatsMissing} action with that neighbor, or with null if no heartbeats are missing anymore.
     */
    private void reportMissingHeartbeats() {
        MemberRecord neighbor = neighbors().stream()
                .filter(peer -> peer.heartbeats.areMissing())
                .flatMap(peer -> node.table.findByProcess(peer.id).stream())
                .max(Comparator.comparing(MemberRecord::server))
                .orElse(null);
        UUID process = neighbor == null ? null : neighbor.process();
        if (!Objects.equals(process, reportedNeighbor)) {
            reportedNeighbor = process;
            node.emit(new ProtocolAction.HeartbeatsMissing(neighbor));
        }
    }

    /**
     * Counts a suspicion once the suspect is overdue. A lost connection alone is not counted, because healthy members
     * also close connections.
     */
    private void countSuspicion(ProbeTarget peer, Suspicion suspicion) {
        if (!suspicion.isCounted && clock.now() - peer.aliveAt >= SUSPECT_TIMEOUT_MILLIS && !isLeaving(peer)) {
            suspicion.isCounted = true;
            node.count(GossipMetric.SUSPICION);
        }
    }

    private void probe(ProbeTarget peer, Suspicion suspicion) {
        long now = clock.now();
        if (!suspicion.isProbed) {
            log.debug(
                    "probing suspect member: node={} address={} silent_millis={}",
                    peer.name,
                    peer.address,
                    now - peer.aliveAt);
            suspicion.isProbed = true;
            suspicion.nextProbeAt = now;
            // Start with TCP after a lost connection or a failure report, and with UDP after mere silence.
            suspicion.probeRound = suspicion.isScheduled() ? TCP_ONLY_ROUND : FIRST_UDP_ROUND;
        }
        if (now < suspicion.nextProbeAt) {
            return;
        }
        suspicion.nextProbeAt = now + PROBE_INTERVAL_MILLIS;
        int round = suspicion.probeRound++;
        if (round >= FIRST_UDP_ROUND) {
            send(Kind.PING, node.id(), peer.id, peer.id, localAddress, peer.address);
        }
        if (isIndirectRound(round, peer)) {
            for (MemberRecord prober : selectIndirectProbers(peer)) {
                send(Kind.PING_REQ, node.id(), prober.process(), peer.id, peer.address, prober.socketAddress());
            }
        }
        if (isTcpRound(round)) {
            node.emit(ProtocolAction.Ping.request(peer.address)); // TCP is tried too, because UDP may be blocked.
        }
    }

    private static boolean isTcpRound(int round) {
        return round == TCP_ONLY_ROUND || round % ROUNDS_PER_CYCLE == ROUNDS_PER_CYCLE - 1;
    }

    private static boolean isIndirectRound(int round, ProbeTarget suspect) {
        // A suspect that is not a neighbor has a short timeout and only two indirect probers, so it
        // is probed indirectly in every round after the first cycle.
        return round >= ROUNDS_PER_CYCLE && (round % ROUNDS_PER_CYCLE == 0 || !suspect.isNeighbor);
    }

    /**
     * Selects the members that will ping a suspect on behalf of this node. If this node is a neighbor of the suspect,
     * selects the suspect's other neighbors, plus one random non-neighbor in case all other neighbors are down.
     * Otherwise, selects at most two of the suspect's neighbors, because several nodes are already probing the suspect.
     */
    private List<MemberRecord> selectIndirectProbers(ProbeTarget peer) {
        List<MemberRecord> others = node.table.liveExcept(peer.id);
        Map<UUID, MemberRecord> neighbors = Neighbors.of(peer.id, others).all();
        others.removeIf(member -> member.process().equals(node.id()));
        Predicate<MemberRecord> isNeighbor = member -> neighbors.containsKey(member.process());
        if (!peer.isNeighbor) {
            return node.sample(2, others, isNeighbor);
        }
        List<MemberRecord> probers = new ArrayList<>(node.sample(1, others, isNeighbor.negate()));
        others.stream().filter(isNeighbor).forEach(probers::add);
        return probers;
    }

    /** Sends a single UDP ping to a member, without monitoring the member. */
    void pingOnce(MemberRecord member) {
        UUID process = member.process();
        send(Kind.PING, node.id(), process, process, localAddress, member.socketAddress());
    }

    private boolean hasTimedOut(ProbeTarget peer) {
        long now = clock.now();
        return now - Math.max(peer.aliveAt, peer.refusedAt) >= silenceTimeoutMillis
                || now - peer.aliveAt >= restartTimeoutMillis;
    }

    /**
     * Returns whether a connection to the peer was recently refused. A refused connection means that the peer's host is
     * up but its agent is not running.
     */
    boolean isRefused(ProbeTarget peer) {
        return clock.now() - peer.refusedAt < SUSPECT_TIMEOUT_MILLIS;
    }

    // Incoming events

    /**
     * Records that a message from a process has arrived, and stops suspecting the process. A message that arrives
     * before {@link Suspicion#scheduledAt} does not clear the suspicion.
     *
     * @return whether the process is a neighbor that has responded again after its connection was lost
     */
    boolean onAlive(UUID process) {
        long now = clock.now();
        ProbeTarget peer = peers.get(process);
        if (peer == null) {
            return false;
        }
        reportSilence(peer);
        peer.aliveAt = now;
        peer.wasHeard = true;
        Suspicion suspicion = peer.suspicion;
        if (suspicion == null) {
            return false;
        }
        if (suspicion.isScheduled() && now < suspicion.scheduledAt) {
            return false; // The message may have been sent before the connection was lost.
        }
        if (suspicion.isProbed) {
            log.debug("suspect member responded: node={} address={}", peer.name, peer.address);
        }
        peer.suspicion = null;
        if (!peer.isNeighbor) {
            peers.remove(process);
        }
        return suspicion.isDisconnected && peer.isNeighbor;
    }

    private void reportSilence(ProbeTarget peer) {
        long silentMillis = clock.now() - peer.aliveAt;
        // Before the first message, aliveAt may be backdated, so the silence is unknown.
        if (!peer.wasHeard || silentMillis < SUSPECT_TIMEOUT_MILLIS) {
            return;
        }
        node.measure(GossipMetric.SILENCE_MILLIS, silentMillis);
        if (silentMillis > silenceTimeoutMillis / 2 && clock.now() >= peer.nextWarningAt) {
            peer.nextWarningAt = clock.now() + SILENCE_WARNING_INTERVAL_MILLIS;
            node.log(
                    Level.WARN,
                    "gossip member responded after a long silence: node=%s silent_millis=%d timeout_millis=%d",
                    peer.name,
                    silentMillis,
                    silenceTimeoutMillis);
        }
    }

    /** Handles a response to a UDP or TCP ping. */
    void onAck(UUID process) {
        ProbeTarget peer = peers.get(process);
        if (peer != null && peer.isNeighbor) {
            peer.heartbeats.onAck(clock.now());
        }
    }

    void onConnectionLost(InetSocketAddress address) {
        for (ProbeTarget peer : peers.values()) {
            if (peer.address.equals(address)) {
                Suspicion suspicion = scheduleProbe(peer, DISCONNECT_PROBE_DELAY_MILLIS);
                suspicion.isDisconnected = true;
            }
        }
    }

    /**
     * Records a refused connection, which shows that the host is up but no agent is listening. The agent may be
     * restarting, so it is considered failed immediately only if it is leaving or {@link Suspicion#failsWhenRefused} is
     * set.
     */
    void onRefused(InetSocketAddress address) {
        for (ProbeTarget peer : peers.values()) {
            Suspicion suspicion = peer.suspicion;
            if (suspicion != null && suspicion.isProbed && peer.address.equals(address)) {
                peer.refusedAt = clock.now();
                suspicion.hasExited |= suspicion.failsWhenRefused || isLeaving(peer);
                wakeAt = clock.now();
            }
        }
    }

    private boolean isLeaving(ProbeTarget peer) {
        return node.table
                .findByProcess(peer.id)
                .filter(member -> member.state() == State.LEAVING)
                .isPresent();
    }

    /**
     * Handles a datagram that is addressed to this process. Records heartbeats and ACKs, responds to pings, and relays
     * the pings and ACKs of indirect probes.
     */
    void onDatagram(Datagram datagram, InetSocketAddress from) {
        UUID source = datagram.source();
        UUID target = datagram.target();
        InetSocketAddress address = datagram.address();
        switch (datagram.kind()) {
            case HEARTBEAT -> {
                ProbeTarget peer = peers.get(source);
                if (peer != null) {
                    peer.heartbeats.onHeartbeat(clock.now());
                }
            }
            case PING -> {
                send(Kind.ACK, node.id(), source, target, address, from);
                if (!from.equals(address)) {
                    relayAck(node.id(), target, address);
                }
            }
            case PING_REQ -> {
                // Ping only known members, so that a requester cannot direct traffic elsewhere.
                if (node.table.findAt(address).isPresent()) {
                    // Prefer the requester's advertised address, because a host with several
                    // addresses may send from a different one.
                    InetSocketAddress requester = node.table
                            .findByProcess(source)
                            .map(MemberRecord::socketAddress)
                            .orElse(from);
                    send(Kind.PING, node.id(), target, target, requester, address);
                }
            }
            case ACK -> {
                onAck(source);
                if (!address.equals(localAddress)) {
                    relayAck(source, target, address);
                }
            }
            case SUSPECT -> {} // MembershipProtocol handles SUSPECT datagrams.
        }
    }

    /** Sends an ACK to the requester of an indirect probe, if the requester is a known member. */
    private void relayAck(UUID source, UUID target, InetSocketAddress address) {
        node.table.findAt(address).ifPresent(to -> send(Kind.ACK, source, to.process(), target, address, address));
    }

    private void send(
            Kind kind,
            UUID source,
            UUID receiver,
            UUID target,
            InetSocketAddress address,
            @Nullable InetSocketAddress to) {
        if (to != null) {
            var datagram = new Datagram(kind, source, receiver, target, address);
            node.emit(new ProtocolAction.Send(datagram, to));
        }
    }
}
