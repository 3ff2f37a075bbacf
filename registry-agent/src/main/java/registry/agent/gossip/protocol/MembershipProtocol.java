package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.protocol.Datagram.Kind;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;

/**
 * A SWIM-style membership protocol, which maintains this node's view of the cluster. {@link FailureDetector} finds
 * unresponsive processes, and {@link Dissemination} spreads the changes.
 *
 * <pre>
 * STARTING --started--&gt; ALIVE --leave--&gt; LEAVING --exited--&gt; LEFT
 *                        | ^                                  ^
 *           unresponsive | | refutation or restart            |
 *                        v |                                  |
 *                       FAILED ---------force-leave-----------+
 * </pre>
 *
 * <ol>
 *   <li><b>Join.</b> The node contacts its seeds ({@link Joiner}), obtains the member table, and checks that its own
 *       name is not taken. Other members do not store its record until the node has handled
 *       {@link ProtocolEvent.Started}. An agent that fails during startup therefore does not reset the failure timer of
 *       its previous process.
 *   <li><b>Detect.</b> A node whose failure detector times out on a member marks it as failed and gossips the update.
 *       The member's neighbors also notify the servers directly.
 *   <li><b>Suspect.</b> A node that receives such an update does not apply it yet. Servers and the member's neighbors
 *       probe the member themselves. Other nodes forward the update, wait briefly for a refutation, and ping the member
 *       once if none arrives. Suspicion is local and is not a state in the member record.
 *   <li><b>Refute.</b> A member that learns that it was reported as failed announces a newer version of its record,
 *       which overrides the report everywhere.
 *   <li><b>Confirm.</b> Without a refutation, the member becomes FAILED, or LEFT if it was leaving.
 *   <li><b>Reconnect and reap.</b> Failed members are contacted periodically, so that a partition heals. Failed and
 *       left members are removed from the table when their TTL expires.
 * </ol>
 *
 * <p>{@link #step} takes an event and returns the resulting actions. It uses no threads, sockets or system clock, so
 * tests can simulate a cluster deterministically. {@link Inbox} decides the order of the events. This class is not
 * thread-safe.
 */
public class MembershipProtocol {
    private static final Logger log = LoggerFactory.getLogger(MembershipProtocol.class);
    private static final long MAINTENANCE_INTERVAL_MILLIS = 1_000;

    /**
     * The interval between attempts to contact another process that has this node's name or node ID. Once the cluster
     * has accepted this node, {@link #ACCEPTED_CLAIM_INTERVAL_MILLIS} applies instead.
     */
    private static final long CLAIM_INTERVAL_MILLIS = 500;

    private static final long ACCEPTED_CLAIM_INTERVAL_MILLIS = 10_000;

    private final LocalNode node;
    private final LocalClock clock;
    private final MemberTable table;
    private final NameConflictResolver nameConflict;
    private final FailureDetector detector;
    private final Dissemination dissemination;
    private final Displacements displacements;
    private final DuplicateLogger duplicates;
    private final Joiner joiner;
    private final Suspicions suspicions;
    private final MemberChangeReporter reporter;
    private final JoinPolicy joinPolicy;

    private boolean running;
    private long nextMaintenance = Long.MIN_VALUE;
    private long nextClaim = LocalClock.NEVER;

    /** The name check that startup is waiting for, or null if there is none. */
    private ProtocolEvent.@Nullable CheckName nameCheck;

    private long nameCheckStartedAt;

    /** The time at which the first lookups ended, from which {@code retry_max} counts. */
    private long seedsKnownAt = LocalClock.NEVER;

    /** The time at which {@code retry_max} expires, once the seeds are known. */
    private long joinDeadline = LocalClock.NEVER;

    /** The last member that was reported to use this node's name or ID, or null if none was. */
    private @Nullable MemberRecord conflictingMember;

    /** The process to which this node has yielded its name or ID, or null if there is none. */
    private @Nullable UUID yieldedTo;

    /**
     * Whether this node is waiting for a server to acknowledge its startup announcement. The node does not wait if it
     * knew no live server at startup.
     */
    private boolean awaitsServerAck;

    /** Whether the member table has changed during the current call of {@code step}. */
    private boolean changed;

    /** The number of live members, including this node. */
    private int liveCount = 1;

    private List<MemberRecord> failed = List.of();

    /**
     * The processes that were asked since the last tick to refute their failure. They are not asked again before the
     * next tick, because their responses may be in this node's backlog.
     */
    private final Set<UUID> notifiedSinceTick = new HashSet<>();

    /** The members that have not yet acknowledged that this node is leaving. */
    private final Set<UUID> pendingLeaveAcks = new HashSet<>();

    /**
     * Creates the protocol of a node that has not contacted other members yet.
     *
     * @param time the monotonic time in milliseconds
     */
    public MembershipProtocol(
            MemberRecord self,
            MemberTable table,
            JoinPolicy joinPolicy,
            FailureTimeouts timeouts,
            RandomGenerator random,
            long time) {
        this.clock = new LocalClock(time);
        this.node = new LocalNode(self, clock, table, random);
        this.table = table;
        this.joinPolicy = joinPolicy;
        this.nameConflict = new NameConflictResolver(timeouts);
        this.detector = new FailureDetector(node, timeouts);
        this.dissemination = new Dissemination(node, detector);
        this.displacements = new Displacements(node);
        duplicates = new DuplicateLogger(node);
        this.joiner = new Joiner(node, dissemination, joinPolicy);
        this.suspicions = new Suspicions(clock);
        this.reporter = new MemberChangeReporter(node);
    }

    /**
     * Processes one event and returns the actions to execute. The first event must be a {@link ProtocolEvent.Tick}.
     *
     * @param time the monotonic time in milliseconds
     */
    public List<ProtocolAction> step(long time, ProtocolEvent event) {
        long delay = clock.advance(time, running ? nextDeadline() : time);
        if (delay > 0) {
            node.measure(GossipMetric.STALL_MILLIS, delay);
        }
        if (delay > FailureDetector.SUSPECT_TIMEOUT_MILLIS) {
            node.log(
                    Level.WARN,
                    "gossip was stalled because this process was paused or overloaded: duration_millis=%d",
                    delay);
            suspicions.reset();
        }
        switch (event) {
            case ProtocolEvent.Tick tick -> onTick(tick.wallMillis());
            case ProtocolEvent.Backlog _ -> {
                detector.sendHeartbeats();
                suspicions.postpone();
            }
            case ProtocolEvent.Seeds found -> onSeeds(found);
            case ProtocolEvent.Join join -> joiner.joinNow(join.seeds());
            case ProtocolEvent.CheckName check -> {
                nameCheck = check;
                nameCheckStartedAt = time();
            }
            case ProtocolEvent.Started _ -> onStarted();
            case ProtocolEvent.Packet packet -> onDatagram(packet.datagram(), packet.from());
            case ProtocolEvent.Ping ping -> onPing(ping.from(), ping.wantsAck());
            case ProtocolEvent.Message message -> onMessage(message.from(), message.message());
            case ProtocolEvent.ConnectionLost lost -> {
                detector.onConnectionLost(lost.address());
                joiner.onDisconnected(lost.address());
            }
            case ProtocolEvent.ConnectFailed failure -> onConnectFailed(failure);
            case ProtocolEvent.Broadcast broadcast -> dissemination.broadcast(broadcast.message());
            case ProtocolEvent.Publish metadata -> {
                node.publish(metadata.metadata());
                announce();
            }
            case ProtocolEvent.Leave leave -> leave();
            case ProtocolEvent.Fail request ->
                table.find(request.name()).ifPresent(member -> confirm(member.process(), /* hasExited= */ false));
            case ProtocolEvent.ForceLeave request -> forceLeave(request.name(), request.prune());
        }
        displacements.takeUnrefuted().forEach(this::applyAndGossip);
        if (changed) {
            changed = false;
            List<MemberRecord> all = table.all();
            // Compare member tables with each new neighbor. The comparison also opens a TCP connection to the neighbor.
            // If the neighbor later exits, the closed connection alerts this node immediately.
            detector.updateNeighbors(Neighbors.of(node.id(), node.isStarting() ? List.of() : all))
                    .forEach(dissemination::compare);
            failed = all.stream()
                    .filter(member -> member.state() == State.FAILED)
                    .toList();
            liveCount =
                    Math.max(1, (int) all.stream().filter(MemberRecord::isLive).count());
            node.emit(new ProtocolAction.Changed());
        }
        if (clock.now() >= dissemination.nextFlushAt()) {
            dissemination.flush();
        }
        if (time() >= nameCheckedAt()) {
            nameCheck = null;
            node.emit(new ProtocolAction.NameChecked());
        }
        return node.takeActions();
    }

    private void onTick(long wallMillis) {
        clock.setWall(wallMillis);
        table.setWallOffset(wallMillis - time());
        notifiedSinceTick.clear();
        long now = clock.now();
        if (!running) {
            running = true;
            announce();
        }
        joiner.tick();
        if (now >= joinDeadline) {
            onJoinDeadline();
        }
        if (now >= nextMaintenance) {
            nextMaintenance = now + MAINTENANCE_INTERVAL_MILLIS;
            runMaintenance();
        }
        dissemination.tick();
        if (now >= nextClaim) {
            claimName();
        }
        suspicions.tick(
                // Ping the stored address, because the address in a report could be forged.
                failure -> table.findByProcess(failure.process()).ifPresent(detector::pingOnce),
                failure -> apply(failure, null, /* shouldGossip= */ false));
        detector.tick().forEach(this::onFailure);
    }

    private void runMaintenance() {
        List<ProbeTarget> neighbors = detector.neighbors();
        if (!neighbors.isEmpty()) {
            nameConflict.onNeighborsPresent(time());
        }
        if (node.isStarting()) {
            // Other members send no updates to a node that is still starting, so it has to poll.
            node.sample(1, table.all(), MemberRecord::isLive).forEach(dissemination::compare);
        }
        // A refuted copy is missing from the tables of its would-be neighbors, so they cannot report its failure.
        table.refutedCopies().forEach(detector::probeNameHolder);
        reconnect();
        changed |= table.reap(clock.wall());
    }

    /** Returns the monotonic time by which the next {@link ProtocolEvent.Tick} must be delivered. */
    long wakeAt() {
        return Math.min(clock.toMonotonic(nextDeadline()), nameCheckedAt());
    }

    private long nextDeadline() {
        long next = Math.min(detector.wakeAt(), dissemination.nextFlushAt());
        next = Math.min(next, Math.min(joiner.wakeAt(), nextClaim));
        return Math.min(next, suspicions.nextDeadline());
    }

    long time() {
        return clock.toMonotonic(clock.now());
    }

    // Joining and leaving

    private void onSeeds(ProtocolEvent.Seeds found) {
        joiner.setSeeds(found.seeds());
        if (found.isFirstLookupPending()) {
            return;
        }
        seedsKnownAt = Math.min(seedsKnownAt, clock.now());
        // As in Consul, a join address of this node itself counts as a successful join.
        boolean isLimited = joinPolicy.retryMax() > 0 && !found.includesSelf();
        long limit = joinPolicy.retryInterval().toMillis() * joinPolicy.retryMax();
        joinDeadline = isLimited ? seedsKnownAt + limit : LocalClock.NEVER;
    }

    private void onJoinDeadline() {
        joinDeadline = LocalClock.NEVER;
        if (!nameConflict.hasMetOthers()) {
            node.emit(new ProtocolAction.GiveUp("max join retry exhausted: could not join any retry_join address; "
                    + "check the addresses, datacenter and encrypt settings, or increase retry_max"));
        }
    }

    /** Returns the monotonic time at which the pending name check succeeds. */
    private long nameCheckedAt() {
        return nameCheck == null
                ? LocalClock.NEVER
                : nameConflict.proceedAt(nameCheck.expectsOthers(), nameCheckStartedAt);
    }

    /**
     * Announces this node. The servers are notified directly, because they need this node's record to authorize its
     * requests.
     */
    private void onStarted() {
        log.debug("local member state changed: from={} to={}", node.record().state(), State.ALIVE);
        node.markStarted();
        node.count(GossipMetric.MEMBER_JOINED);
        joiner.onStarted();
        announce();
        List<MemberRecord> servers = liveServers();
        servers.forEach(server -> dissemination.send(server, List.of()));
        awaitsServerAck = !servers.isEmpty();
        if (!awaitsServerAck) {
            node.emit(new ProtocolAction.Announced());
        }
    }

    private List<MemberRecord> liveServers() {
        return table.liveExcept(node.id()).stream().filter(MemberRecord::server).toList();
    }

    /**
     * Tries to reconnect to a random failed member by sending the member its own FAILED record. If the member is
     * running and was only partitioned, it refutes the record.
     *
     * <p>Every node calls this method once a second, but sends the record only with probability {@code failed members /
     * live members}. The cluster as a whole therefore contacts each failed member at most about once a second.
     */
    private void reconnect() {
        if (!failed.isEmpty() && node.random.nextInt(liveCount) < failed.size()) {
            node.sample(1, failed, any -> true).forEach(this::requestRefutation);
        }
    }

    /** Creates a new version of this node's record and queues it to be sent to the neighbors. */
    private void announce() {
        MemberRecord localRecord = node.nextVersion();
        table.putLocal(localRecord);
        changed = true;
        dissemination.enqueue(localRecord, /* from= */ null, /* canWait= */ false);
    }

    /**
     * Announces that this node is leaving, and then pings each neighbor and server over TCP. TCP preserves order, so a
     * response shows that the announcement has arrived.
     */
    private void leave() {
        log.debug("local member state changed: from={} to={}", node.record().state(), State.LEAVING);
        node.markLeaving();
        announce();
        dissemination.flush();
        for (ProbeTarget peer : detector.neighbors()) {
            pendingLeaveAcks.add(peer.id);
            node.emit(ProtocolAction.Ping.request(peer.address));
        }
        for (MemberRecord member : table.liveExcept(node.id())) {
            if (member.server() && member.state() == State.ALIVE && pendingLeaveAcks.add(member.process())) {
                dissemination.send(member, List.of());
                node.emit(ProtocolAction.Ping.request(Objects.requireNonNull(member.socketAddress())));
            }
        }
        if (pendingLeaveAcks.isEmpty()) {
            node.emit(new ProtocolAction.Left());
        }
    }

    private void forceLeave(String name, boolean prune) {
        MemberRecord known = table.find(name).orElse(null);
        if (known == null || known.state() == State.ALIVE || known.state() == State.STARTING) {
            return;
        }
        MemberRecord left = known.withState(State.LEFT, clock.wall());
        applyAndGossip(prune ? left.markPruned() : left);
    }

    // Incoming messages

    private void onDatagram(Datagram datagram, InetSocketAddress from) {
        if (!isForThisProcess(datagram)) {
            return;
        }
        if (datagram.kind() == Kind.SUSPECT) {
            table.findByProcess(datagram.target())
                    .filter(MemberRecord::isLive)
                    .map(member -> member.withState(State.FAILED, clock.wall()))
                    .ifPresent(failure -> onUpdate(failure, datagram.source()));
            return;
        }
        onAlive(datagram.source());
        detector.onDatagram(datagram, from);
    }

    /**
     * Returns whether a datagram is addressed to this process. A datagram that is addressed to another process may be a
     * replay.
     */
    private boolean isForThisProcess(Datagram datagram) {
        return datagram.receiver().equals(node.id());
    }

    private void onPing(UUID from, boolean wantsAck) {
        onAlive(from);
        if (wantsAck) {
            table.findByProcess(from)
                    .map(MemberRecord::socketAddress)
                    .ifPresent(address -> node.emit(ProtocolAction.Ping.ack(address)));
            return;
        }
        detector.onAck(from);
        if (awaitsServerAck
                && table.findByProcess(from).filter(MemberRecord::server).isPresent()) {
            awaitsServerAck = false;
            nameConflict.accept();
            node.emit(new ProtocolAction.Announced());
        }
        if (pendingLeaveAcks.remove(from) && pendingLeaveAcks.isEmpty()) {
            node.emit(new ProtocolAction.Left());
        }
    }

    private void onConnectFailed(ProtocolEvent.ConnectFailed failure) {
        InetSocketAddress address = failure.address();
        joiner.onDisconnected(address);
        if (!failure.isRefused()) {
            return;
        }
        detector.onRefused(address);
        if (conflictingMember != null && address.equals(conflictingMember.socketAddress())) {
            nameConflict.onHolderDown();
        }
    }

    /**
     * Handles evidence that an agent process is alive, and clears any suspicion of that process. If the member table
     * lists the process as failed or left, this node sends the process its member record, so that the process can
     * refute that state.
     */
    private void onAlive(UUID process) {
        MemberRecord member = table.findByProcess(process).orElse(null);
        if (member != null) {
            duplicates.onAlive(member);
        }
        boolean wasPinged = suspicions.wasPinged(process);
        MemberRecord cleared = suspicions.remove(process);
        if (cleared != null) {
            if (wasPinged) {
                suspicions.markDisproved(cleared);
                // No refutation has arrived, so the member may not have received the report.
                dissemination.send(member, List.of(cleared));
            }
            log.debug("suspect member responded: node={}", cleared.name());
        }
        boolean hasReconnected = detector.onAlive(process);
        if (member != null && !member.isLive()) {
            if (notifiedSinceTick.add(process)) {
                requestRefutation(member);
            }
        } else if (member != null && hasReconnected) {
            // The closed connection may have lost messages. Compare the member tables to recover their updates.
            dissemination.compare(member);
        }
    }

    /**
     * Handles a TCP message. One message can combine a join request, a broadcast, records of other members, the
     * sender's own record and a table comparison.
     */
    private void onMessage(UUID from, GossipMessage message) {
        MemberRecord self = message.self();
        if (from.equals(node.id())
                || !message.isFor(node.record().id())
                || (self != null && !self.isWellFormed(clock.wall()))) {
            return;
        }
        // In a forwarded broadcast, message.self() describes the member that created the broadcast,
        // not the member that forwarded it.
        MemberRecord senderRecord = self != null && self.process().equals(from) ? self : null;
        // A join request is handled before the datacenter is checked, so that the sender can report
        // why its join failed.
        if (senderRecord != null && message.envelope() != null) {
            onEnvelope(senderRecord, message.envelope());
        }
        if (self != null && !isUsable(self)) {
            return;
        }
        MemberRecord sender =
                senderRecord != null ? senderRecord : table.findByProcess(from).orElse(null);
        List<MemberRecord> members = message.members().stream()
                .filter(member -> member.state() != State.STARTING && isUsable(member))
                .toList();
        dissemination.onBroadcast(from, message);
        if (message.keyringResponse() != null) {
            node.emit(new ProtocolAction.Deliver(GossipMessage.keyringResponse(message.keyringResponse())));
        }
        MemberRecord before = node.record();
        members.forEach(member -> onUpdate(member, from));
        boolean hasRefuted = !node.record().equals(before) || members.stream().anyMatch(node::isReportedDead);
        List<MemberRecord> refutations = refutations(members);
        if (hasRefuted || !refutations.isEmpty()) {
            // Correct the sender directly, before its failure reports take effect.
            dissemination.send(sender, refutations);
        }
        if (senderRecord != null) {
            onSenderRecord(senderRecord, message.upMillis(), message.wantsTable());
        } else if (message.wantsTable()) {
            dissemination.send(sender, List.of());
        }
        if (!message.members().isEmpty()) {
            nameConflict.onMembersReceived();
        }
        // Compare the tables only after the message's records have been merged.
        if (message.comparison() != null) {
            dissemination.onComparison(sender, message.comparison(), members);
        }
        onAlive(from);
    }

    /** Returns whether a received record is well formed and belongs to this datacenter. */
    private boolean isUsable(MemberRecord record) {
        return record.isWellFormed(clock.wall())
                && record.datacenter().equals(node.record().datacenter());
    }

    /** Responds to a join request, or passes a join response to the agent. */
    private void onEnvelope(MemberRecord sender, GossipMessage.Envelope envelope) {
        if (envelope.joinAddress().isEmpty()) {
            return;
        }
        boolean isRequest = envelope.to().isEmpty();
        if (isRequest) {
            dissemination.respondToJoin(sender, envelope.joinAddress());
        } else {
            joiner.onResponse(envelope.joinAddress());
            node.emit(new ProtocolAction.JoinResponse(envelope.joinAddress(), sender));
        }
        if (!isUsable(sender)) {
            node.emit(new ProtocolAction.WrongDatacenter(sender));
        }
    }

    /**
     * Handles the sender's own record in a received message. Stores the record unless the sender is still starting. If
     * the sender requested the full member table, sends the table.
     *
     * <p>Both steps are skipped if another live process has the sender's name or node ID. A sender's own earlier
     * process, from before a restart, does not count as a conflict.
     */
    private void onSenderRecord(MemberRecord record, long upMillis, boolean wantsTable) {
        if (record.conflictsWith(node.record())) {
            onNameConflict(record, upMillis);
            return;
        }
        for (MemberRecord holder : table.findConflicts(record)) {
            if (!record.replaces(holder)) {
                // Notify the sender that its name or ID is taken, and probe the holder in case it has exited. If both
                // have the same address, skip the probe: the message is usually a delayed one from an earlier process.
                dissemination.send(record, GossipMessage.withoutSender(List.of(holder)));
                if (!record.sharesAddress(holder)) {
                    detector.probeNameHolder(holder);
                    duplicates.onDuplicate(holder, record);
                }
                return;
            }
        }
        if (record.state() != State.STARTING) {
            storeSenderRecord(record);
        }
        if (wantsTable) {
            dissemination.sendTable(record);
        }
    }

    private void storeSenderRecord(MemberRecord record) {
        boolean isNewProcess = table.findByProcess(record.process()).isEmpty();
        onUpdate(record, record.process());
        MemberRecord stored = table.find(record.name()).orElse(record);
        if (isNewProcess && isServer() && stored.equals(record)) {
            // The sender's startup waits for this acknowledgment.
            node.emit(ProtocolAction.Ping.ack(Objects.requireNonNull(record.socketAddress())));
        } else if (isContradiction(stored, record)) {
            dissemination.send(record, GossipMessage.withoutSender(List.of(stored)));
        }
    }

    /** Returns whether the stored record is one that the sender must refute. */
    private static boolean isContradiction(MemberRecord stored, MemberRecord sent) {
        return stored.isLive()
                && stored.process().equals(sent.process())
                && !stored.equals(sent)
                && !MemberTable.supersedes(sent, stored);
    }

    // Suspicion, refutation and confirmation

    private void onFailure(ProbeTarget peer) {
        // Before the first message, aliveAt may be backdated, so the silence is unknown.
        String silence = peer.wasHeard ? " silent_millis=" + (clock.now() - peer.aliveAt) : "";
        node.log(
                Level.INFO,
                "gossip member is unresponsive: node=%s address=%s%s connection_refused=%b",
                peer.name,
                peer.address,
                silence,
                detector.isRefused(peer));
        node.emit(new ProtocolAction.Disconnect(peer.address));
        if (peer.isNeighbor) {
            dissemination.reportToServers(peer);
        }
        confirm(peer.id, detector.isRefused(peer));
    }

    /**
     * Marks the member with the given process ID as failed. If the member had announced that it was leaving, marks it
     * as left instead.
     *
     * @param hasExited whether the process is known to have exited while its host is still up, for example because the
     *     host refused a connection
     */
    private void confirm(UUID process, boolean hasExited) {
        table.findByProcess(process).filter(MemberRecord::isLive).ifPresent(member -> {
            boolean hasLeft = member.state() == State.LEAVING;
            State state = hasLeft ? State.LEFT : State.FAILED;
            MemberRecord departed = member.withState(state, clock.wall());
            applyAndGossip(hasExited ? departed.markExited() : departed);
        });
    }

    /**
     * Handles a member record that was received through gossip. A report that a live member has failed or left is not
     * applied immediately. Instead, the member becomes a suspect and has time to refute the report.
     *
     * <p>Only servers and the suspect's neighbors probe the suspect repeatedly, because a busy member could not respond
     * to that many probes from hundreds of nodes. All other nodes wait for a refutation and ping the suspect only once;
     * see {@link Suspicions}.
     */
    private void onUpdate(MemberRecord update, UUID from) {
        if (update.process().equals(node.id()) || update.conflictsWith(node.record())) {
            onUpdateOfSelf(update);
            return;
        }
        if (!table.isNewer(update)) {
            return;
        }
        MemberRecord known = table.findByProcess(update.process()).orElse(null);
        if (known != null && !known.name().equals(update.name())) {
            return; // A process never changes its name, so this update is invalid.
        }
        if (update.isLive() && (known == null || !known.isLive()) && isRefutedByIdHolder(update)) {
            return;
        }
        MemberRecord displaced = table.displacedBy(update).orElse(null);
        if (displaced != null) {
            if (displacements.hold(update, displaced)) {
                dissemination.send(displaced, List.of(update));
            }
        } else if (update.isLive() || known == null || !known.isLive()) {
            apply(update, from, /* shouldGossip= */ true);
        } else if (isServer() || detector.isNeighbor(update.process())) {
            suspect(known, update);
        } else if (suspicions.add(update)) {
            if (update.state() == State.FAILED) {
                node.count(GossipMetric.SUSPICION);
            }
            log.debug(
                    "marking member as suspect after a gossip report: node={} reported_state={}",
                    update.name(),
                    update.state());
            if (!suspicions.isDisproved(update)) {
                dissemination.enqueue(update, from, /* canWait= */ false);
            }
        }
    }

    /**
     * Returns whether a live member with the record's node ID has a higher incarnation. The table compares only records
     * with the same name, so it would store a copy that runs under another name beside its original.
     */
    private boolean isRefutedByIdHolder(MemberRecord record) {
        return table.findConflicts(record).stream().anyMatch(holder -> holder.incarnation() > record.incarnation());
    }

    private boolean isServer() {
        return node.record().server();
    }

    /**
     * Returns the stored records that refute outdated reports in {@code records}. A report that a member is not live is
     * outdated if this node has a newer record in which the member is live. This node's own record is never returned.
     */
    private List<MemberRecord> refutations(List<MemberRecord> records) {
        return records.stream()
                .filter(record -> !record.isLive() && !table.isNewer(record))
                .flatMap(record -> table.findByProcess(record.process()).stream())
                .filter(known -> known.isLive() && !known.process().equals(node.id()))
                .toList();
    }

    /**
     * Starts probing a member that was reported as failed. If the member was not already a suspect, this method also
     * sends the report to the member so that the member can refute it.
     */
    private void suspect(MemberRecord member, MemberRecord failure) {
        if (detector.suspect(member)) {
            requestRefutation(failure);
        }
    }

    private void requestRefutation(MemberRecord failure) {
        dissemination.send(failure, List.of(failure));
    }

    private void applyAndGossip(MemberRecord update) {
        apply(update, /* from= */ null, /* shouldGossip= */ true);
    }

    /**
     * Merges a record into the member table, unless it is outdated.
     *
     * @param from the process that sent the record, or null if this node created the record or has delayed applying it
     * @param shouldGossip whether to forward the record to the neighbors
     */
    private void apply(MemberRecord update, @Nullable UUID from, boolean shouldGossip) {
        List<MemberRecord> conflicts = table.findConflicts(update);
        MemberRecord known = table.findByProcess(update.process()).orElse(null);
        MemberRecord previous = table.find(update.name()).orElse(null);
        if (!table.merge(update, clock.wall())) {
            return;
        }
        changed = true;
        detector.endSuspicion(update.process());
        boolean wasSuspect = suspicions.remove(update.process()) != null;
        boolean isRefutation = wasSuspect || (known != null && !known.isLive());
        if (wasSuspect && update.isLive()) {
            log.debug("member that was suspected of failing is alive: node={}", update.name());
        }
        if (known == null || known.state() != update.state()) {
            log.debug(
                    "member state changed: node={} from={} to={} incarnation={} version={}",
                    update.name(),
                    known == null ? "NONE" : known.state(),
                    update.state(),
                    update.incarnation(),
                    update.version());
        }
        reporter.onStored(previous, update);
        if (shouldGossip) {
            dissemination.enqueue(update, from, update.state() == State.ALIVE && !isRefutation);
        }
        for (MemberRecord earlier : conflicts) {
            if (update.replaces(earlier)) {
                // Mark the earlier process as failed or left. This is needed only if that process had a different name,
                // because otherwise the update has already replaced its record.
                confirm(earlier.process(), /* hasExited= */ true);
            }
        }
    }

    // Name conflicts

    /**
     * Handles a gossiped record of this process, or of another process with this node's name or ID. Refutes the record
     * if necessary. If the record describes a live process at another address, also contacts that process to resolve
     * the name conflict.
     */
    private void onUpdateOfSelf(MemberRecord update) {
        if (update.process().equals(node.id()) || isPreviousLocalProcess(update) || !update.isLive()) {
            nameConflict.onNameReportedFree();
            if (node.prepareRefutation(update)) {
                // The flapping alert relies on this counter not rising after a restart.
                if (node.isReportedDead(update)) {
                    reporter.onFailureRefuted();
                }
                log.debug(
                        "refuting incorrect gossip about the local node: reported_state={} "
                                + "reported_incarnation={} reported_version={}",
                        update.state(),
                        update.incarnation(),
                        update.version());
                announce();
                suspicions.reset();
            }
        } else {
            // The record may be stale, because the process that it describes may have exited without the sender
            // noticing. Contact that process to find out whether it is still running.
            dissemination.requestTable(update);
            // A node that is losing to one copy must not refute the others, or all losers would outbid each other.
            boolean isLosing = yieldedTo != null && nameConflict.isClaimed(time());
            boolean hasYielded = isLosing || update.process().equals(yieldedTo);
            if (!node.isStarting() && !hasYielded && node.prepareRefutation(update)) {
                announce();
            }
            if (keepsRunningDespite(update)) {
                nameConflict.onMembersReceived();
            } else {
                nameConflict.onConflictReported(time());
                if (node.isStarting()) {
                    node.emit(new ProtocolAction.AwaitsNameHolder(update));
                }
            }
            scheduleClaim(update);
        }
    }

    /**
     * Handles a direct message from another process that has this node's name or ID. The process with
     * {@linkplain NameConflictResolver#hasPrecedence precedence} keeps the name. A message from this node's own address
     * is ignored, because its sender is this node's previous process.
     */
    private void onNameConflict(MemberRecord record, long upMillis) {
        if (isPreviousLocalProcess(record)) {
            return;
        }
        if (NameConflictResolver.hasPrecedence(node.record(), clock.upMillis(), record, upMillis)) {
            if (record.process().equals(yieldedTo)) {
                yieldedTo = null;
            }
            dissemination.send(record, List.of());
            if (node.prepareRefutation(record)) {
                announce();
            }
            return;
        }
        yieldedTo = record.process();
        boolean isNewConflict = !nameConflict.isClaimed(time());
        if (!keepsRunningDespite(record) && nameConflict.onClaim(time())) {
            node.emit(new ProtocolAction.GiveUp(record.nameConflictMessage()));
        } else if (nameConflict.isAccepted() || keepsRunningDespite(record)) {
            String line = "node name conflict; this agent keeps running but is not visible to other members: ";
            node.emit(new ProtocolAction.Log(Level.ERROR, line + record.nameConflictMessage()));
            if (nextClaim == LocalClock.NEVER) {
                // Once per claim, let the servers log the conflict even if none is a neighbor.
                liveServers().forEach(server -> dissemination.send(server, List.of()));
            }
        } else if (isNewConflict) {
            String line = "node name conflict; this agent stops if the conflict persists: ";
            node.emit(new ProtocolAction.Log(Level.WARN, line + record.nameConflictMessage()));
        }
        scheduleClaim(record);
    }

    private boolean keepsRunningDespite(MemberRecord holder) {
        return joinPolicy.isEstablished() && !holder.id().equals(node.record().id());
    }

    private boolean isPreviousLocalProcess(MemberRecord record) {
        return record.sharesAddress(node.record());
    }

    private void scheduleClaim(MemberRecord holder) {
        long interval = nameConflict.isAccepted() || keepsRunningDespite(holder)
                ? ACCEPTED_CLAIM_INTERVAL_MILLIS
                : CLAIM_INTERVAL_MILLIS;
        conflictingMember = holder;
        nextClaim = Math.min(nextClaim, clock.now() + interval);
    }

    /** Contacts the process that has this node's name or ID, to check whether it is still running. */
    private void claimName() {
        nextClaim = LocalClock.NEVER;
        if (conflictingMember != null) {
            dissemination.requestTable(conflictingMember);
        }
    }
}
