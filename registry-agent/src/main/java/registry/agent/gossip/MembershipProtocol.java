package registry.agent.gossip;

import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import registry.agent.gossip.Datagram.Kind;
import registry.rpc.membership.MembershipView.State;

/**
 * A SWIM-style membership protocol, which maintains this node's view of the cluster. {@link
 * FailureDetector} finds unresponsive processes, and {@link Dissemination} spreads the changes.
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
 *   <li><b>Join.</b> The node contacts its seeds, obtains the member table, and checks its name.
 *       Other members do not store its record until {@link ProtocolEvent.Started}. An agent that
 *       fails during startup therefore does not reset the failure timer of its previous process.
 *   <li><b>Detect.</b> A node whose failure detector times out on a member marks it as failed and
 *       gossips the update. The member's neighbors also notify the servers directly.
 *   <li><b>Suspect.</b> A node that receives such an update does not apply it yet. Servers and the
 *       member's neighbors probe the member themselves. Other nodes forward the update and wait
 *       briefly for a refutation. Suspicion is local and is not a state in the member record.
 *   <li><b>Refute.</b> A member that learns that it was reported as failed announces a newer
 *       version of its record, which overrides the report everywhere.
 *   <li><b>Confirm.</b> Without a refutation, the member becomes FAILED, or LEFT if it was leaving.
 *   <li><b>Reconnect and reap.</b> Failed members are contacted periodically, so that a partition
 *       heals. Failed and left members are removed from the table when their TTL expires.
 * </ol>
 *
 * <p>{@link #step} takes an event and returns the resulting actions. It uses no threads, sockets or
 * system clock, so tests can simulate a cluster deterministically. This class is not thread-safe.
 */
class MembershipProtocol {
    private static final Logger log = LoggerFactory.getLogger(MembershipProtocol.class);
    private static final long UPKEEP_INTERVAL = 1_000;

    /**
     * The delay before the next seed is contacted. The first seed usually responds within this
     * time.
     */
    private static final long SEED_INTERVAL = 300;

    private static final long GREETING_INTERVAL = 5_000;

    /**
     * The maximum number of joining nodes that are sent the full table within {@link
     * #TABLE_RESEND_INTERVAL_MILLIS}.
     */
    private static final int MAX_GREETED = 1_024;

    /**
     * The interval between messages to a process that has this node's name or ID. Once the cluster
     * has accepted this node, {@link #ACCEPTED_CLAIM_INTERVAL_MILLIS} applies instead.
     */
    private static final long CLAIM_INTERVAL = 500;

    private static final long LATE_CLAIM_INTERVAL = 10_000;

    private final LocalNode node;
    private final LocalClock clock;
    private final MemberTable table;
    private final NameConflictResolver nameConflict;
    private final FailureDetector detector;
    private final Dissemination dissemination;
    private final Displacements displacements;

    private boolean running;
    private long nextUpkeep = Long.MIN_VALUE;
    private long nextClaim = ProbeTarget.NEVER;

    /** The seeds that have not yet been contacted in the current join attempt. */
    private final Deque<Seed> seeds = new ArrayDeque<>();

    private long nextSeed = ProbeTarget.NEVER;

    /** The process that was most recently reported to have this node's name or ID. */
    private @Nullable MemberRecord rival;

    /** Whether this node has started and no server has acknowledged its record yet. */
    private boolean awaitsServerAck;

    /** Whether the member table has changed in this step. */
    private boolean changed;

    /** The number of live members, including this node. */
    private int alive = 1;

    private List<MemberRecord> failed = List.of();

    /**
     * The members that were reported as failed and that this node does not probe itself, in
     * deadline order.
     */
    private final SequencedMap<UUID, Suspicion> suspicions = new LinkedHashMap<>();

    /** The neighbors that have not yet acknowledged that this node is leaving. */
    private final Set<UUID> leaveAcks = new HashSet<>();

    /** The time at which each recently joined process was sent the full table. */
    private final Map<UUID, Long> greeted = new HashMap<>();

    /**
     * The time by which this node expects to have caught up on the updates that it missed while it
     * was unreachable.
     */
    private long upToDate;

    /**
     * A pending failure report.
     *
     * @param due the time at which the report is applied unless the member refutes it
     */
    private record Suspicion(MemberRecord failure, long due) {}

    MembershipProtocol(LocalNode node, NameConflictResolver nameConflict) {
        this.node = node;
        this.clock = node.clock;
        this.table = node.table;
        this.nameConflict = nameConflict;
        this.detector = new FailureDetector(node);
        this.dissemination = new Dissemination(node, detector);
        this.displacements = new Displacements(node);
    }

    /**
     * Processes one event and returns the actions to execute. The first event must be a {@link
     * ProtocolEvent.Tick}.
     *
     * @param time the monotonic time in milliseconds
     */
    List<ProtocolAction> step(long time, ProtocolEvent input) {
        long delay = clock.advance(time, running ? due() : time);
        if (delay > FailureDetector.SILENCE) {
            node.log(
                    Level.WARN,
                    "gossip was stalled because this process was paused or overloaded: duration_millis=%d",
                    delay);
            onAbsence();
        }
        switch (input) {
            case ProtocolEvent.Tick tick -> onTick(tick.wallMillis());
            case ProtocolEvent.Seeds found -> lookFor(found.seeds());
            case ProtocolEvent.Started _ -> onStarted();
            case ProtocolEvent.Packet packet -> onDatagram(packet.datagram(), packet.from());
            case ProtocolEvent.Ping ping -> onPing(ping.from(), ping.wantsAck());
            case ProtocolEvent.Message message -> onMessage(message.from(), message.message());
            case ProtocolEvent.ConnectionLost lost -> detector.onConnectionLost(lost.at());
            case ProtocolEvent.Refused refused -> onRefused(refused.at());
            case ProtocolEvent.Broadcast own -> dissemination.broadcast(node.id(), own.message());
            case ProtocolEvent.Publish facts -> {
                node.publish(facts.facts());
                announce();
            }
            case ProtocolEvent.Leave leave -> leave();
            case ProtocolEvent.ForceLeave order -> forceLeave(order.name(), order.prune());
        }
        displacements.takeUnrefuted().forEach(update -> apply(update, null, true));
        if (changed) {
            changed = false;
            List<MemberRecord> all = table.all();
            // Comparing tables with a new neighbor also opens a TCP connection, whose closing
            // reveals when that process exits.
            detector.watch(Neighbors.of(node.id(), node.isStarting() ? List.of() : all))
                    .forEach(dissemination::compare);
            failed = all.stream().filter(member -> member.state() == State.FAILED).toList();
            alive = Math.max(1, (int) all.stream().filter(MemberRecord::lives).count());
            node.act(new ProtocolAction.Changed());
        }
        if (clock.now() >= dissemination.spreadAt()) {
            dissemination.spread();
        }
        return node.takeOutputs();
    }

    private void onTick(long wallMillis) {
        clock.setWall(wallMillis);
        long now = clock.now();
        if (!running) {
            running = true;
            announce();
        }
        if (now >= nextSeed) {
            askNextSeed();
        }
        if (now >= nextUpkeep) {
            nextUpkeep = now + UPKEEP_INTERVAL;
            upkeep();
        }
        dissemination.tick();
        if (now >= nextClaim) {
            claimName();
        }
        while (!suspicions.isEmpty() && now >= suspicions.firstEntry().getValue().due()) {
            apply(suspicions.pollFirstEntry().getValue().failure(), null, false);
        }
        detector.tick().forEach(this::onFailure);
    }

    private void upkeep() {
        List<ProbeTarget> neighbours = detector.neighbours();
        if (!neighbours.isEmpty()) {
            nameConflict.metOthers(time());
        }
        if (node.isStarting()) {
            // Other members send no updates to a node that is still starting, so it has to poll.
            node.some(1, table.all(), MemberRecord::lives).forEach(dissemination::compare);
        }
        reconnect();
        changed |= table.reap(clock.wall());
    }

    /**
     * Returns the monotonic time by which the next {@link ProtocolEvent.Tick} must be delivered.
     */
    long wakeAt() {
        return clock.timeOf(due());
    }

    private long due() {
        long next = Math.min(detector.wakeAt(), dissemination.spreadAt());
        next = Math.min(next, Math.min(nextSeed, nextClaim));
        return suspicions.isEmpty()
                ? next
                : Math.min(next, suspicions.firstEntry().getValue().due());
    }

    long time() {
        return clock.timeOf(clock.now());
    }

    // Joining and leaving

    private void lookFor(Collection<Seed> addresses) {
        seeds.clear();
        seeds.addAll(node.some(addresses.size(), addresses, any -> true));
        nextSeed = Math.min(clock.now(), nextSeed);
    }

    /**
     * Contacts the next seed, skipping addresses at which a live member is known. A node that
     * already knows other members only compares digests. Otherwise a busy server that all nodes
     * consider failed would have to send its full table to each of them.
     */
    private void askNextSeed() {
        boolean isAlone = table.all().stream().noneMatch(this::isLivePeer);
        Set<InetSocketAddress> live = table.addresses();
        seeds.removeIf(seed -> live.contains(seed.address()) || !isAlone && isReconnected(seed));
        nextSeed = seeds.isEmpty() ? ProbeTarget.NEVER : clock.now() + SEED_INTERVAL;
        Seed seed = seeds.poll();
        if (seed != null) {
            dissemination.contact(seed, isAlone);
        }
    }

    private boolean isLivePeer(MemberRecord member) {
        return member.lives() && !member.process().equals(node.id());
    }

    /** Returns whether {@link #reconnect} already contacts the node that a seed expects. */
    private boolean isReconnected(Seed seed) {
        return failed.stream()
                .anyMatch(member ->
                        member.id().equals(seed.nodeId()) && seed.address().equals(member.at()));
    }

    /**
     * Announces this node. The servers are notified directly, because they authorize its requests.
     */
    private void onStarted() {
        log.debug("local member state changed: from={} to={}", node.record().state(), State.ALIVE);
        node.started();
        announce();
        List<MemberRecord> servers =
                table.all().stream()
                        .filter(member -> member.server() && isLivePeer(member))
                        .toList();
        servers.forEach(server -> dissemination.tell(server, List.of()));
        awaitsServerAck = !servers.isEmpty();
        if (!awaitsServerAck) {
            node.act(new ProtocolAction.Announced());
        }
    }

    /**
     * Sends a random failed member its failure record, so that it can refute it if it was only
     * partitioned. The probability is scaled so that each failed member is contacted about once a
     * second by the cluster as a whole.
     */
    private void reconnect() {
        if (!failed.isEmpty() && node.random.nextInt(alive) < failed.size()) {
            node.some(1, failed, any -> true).forEach(this::askToRefute);
        }
    }

    /** Creates a new version of this node's record and queues it for the neighbors. */
    private void announce() {
        MemberRecord own = node.next();
        table.putOwn(own);
        changed = true;
        dissemination.add(own, null, false);
    }

    /**
     * Announces that this node is leaving, and then pings each neighbor over TCP. TCP preserves
     * order, so a response shows that the announcement has arrived.
     */
    private void leave() {
        log.debug(
                "local member state changed: from={} to={}", node.record().state(), State.LEAVING);
        node.leave();
        announce();
        dissemination.spread();
        for (ProbeTarget peer : detector.neighbours()) {
            leaveAcks.add(peer.id);
            node.act(new ProtocolAction.Ping(peer.at, true));
        }
        if (leaveAcks.isEmpty()) {
            node.act(new ProtocolAction.Left());
        }
    }

    private void forceLeave(String name, boolean prune) {
        MemberRecord known = table.find(name).orElse(null);
        if (known == null || known.state() == State.ALIVE || known.state() == State.STARTING) {
            return;
        }
        MemberRecord left = known.in(State.LEFT, clock.wall());
        apply(prune ? left.pruned() : left, null, true);
    }

    // Incoming messages

    private void onDatagram(Datagram datagram, InetSocketAddress from) {
        if (!isForMe(datagram)) {
            return;
        }
        if (datagram.kind() == Kind.SUSPECT) {
            table.ofProcess(datagram.target())
                    .filter(MemberRecord::lives)
                    .map(member -> member.in(State.FAILED, clock.wall()))
                    .ifPresent(failure -> onUpdate(failure, datagram.source()));
            return;
        }
        onAlive(datagram.source());
        detector.onDatagram(datagram, from);
    }

    /**
     * Returns whether a datagram is addressed to this process. Any other datagram may be a replay.
     */
    private boolean isForMe(Datagram datagram) {
        return datagram.receiver().equals(node.id());
    }

    private void onPing(UUID from, boolean wantsAck) {
        onAlive(from);
        if (wantsAck) {
            table.ofProcess(from)
                    .map(MemberRecord::at)
                    .ifPresent(place -> node.act(new ProtocolAction.Ping(place, false)));
            return;
        }
        detector.onAck(from);
        if (awaitsServerAck && table.ofProcess(from).filter(MemberRecord::server).isPresent()) {
            awaitsServerAck = false;
            nameConflict.accept();
            node.act(new ProtocolAction.Announced());
        }
        if (leaveAcks.remove(from) && leaveAcks.isEmpty()) {
            node.act(new ProtocolAction.Left());
        }
    }

    private void onRefused(InetSocketAddress address) {
        detector.onRefused(address);
        if (rival != null && address.equals(rival.at())) {
            nameConflict.rivalIsDown();
        }
    }

    /**
     * Handles a sign of life from a process: clears any suspicion, and prompts the member to refute
     * its record if it is marked as failed or left.
     */
    private void onAlive(UUID process) {
        Suspicion cleared = suspicions.remove(process);
        if (cleared != null) {
            log.debug("suspect member responded: node={}", cleared.failure().name());
        }
        MemberRecord member = table.ofProcess(process).orElse(null);
        boolean isBack = detector.onAlive(process);
        if (member != null && !member.lives()) {
            askToRefute(member);
        } else if (member != null && isBack) {
            // When two processes connect to each other simultaneously, one connection is closed
            // and its messages may be lost. Compare tables to recover them.
            dissemination.compare(member);
        }
    }

    private void onMessage(UUID from, GossipMessage message) {
        MemberRecord self = message.self();
        if (from.equals(node.id())
                || !message.isFor(node.record().id())
                || self != null && !self.isWellFormed(clock.wall())) {
            return;
        }
        // In a forwarded broadcast, the self record belongs to the originator and not to the
        // sender.
        MemberRecord own = self != null && self.process().equals(from) ? self : null;
        if (own != null && message.envelope() != null) {
            onEnvelope(own, message.envelope());
        }
        if (self != null && !isUsable(self)) {
            return;
        }
        MemberRecord sender = own != null ? own : table.ofProcess(from).orElse(null);
        List<MemberRecord> members =
                message.members().stream()
                        .filter(member -> member.state() != State.STARTING && isUsable(member))
                        .toList();
        dissemination.broadcast(from, message);
        if (message.keyringAnswer() != null) {
            node.act(new ProtocolAction.Deliver(GossipMessage.answer(message.keyringAnswer())));
        }
        MemberRecord before = node.record();
        members.forEach(member -> onUpdate(member, from));
        boolean hasRefuted =
                !node.record().equals(before) || members.stream().anyMatch(node::isCalledFailed);
        List<MemberRecord> refutations = refutations(members);
        if (hasRefuted || !refutations.isEmpty()) {
            dissemination.tell(sender, refutations);
        }
        if (own != null) {
            onOwnRecord(own, message.upMillis(), message.ask());
        } else if (message.ask()) {
            dissemination.tell(sender, List.of());
        }
        if (!message.members().isEmpty()) {
            nameConflict.welcome();
        }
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

    /** Responds to a join request, or reports the response to one. */
    private void onEnvelope(MemberRecord sender, GossipMessage.Envelope envelope) {
        if (envelope.joinAddress().isEmpty()) {
            return;
        }
        if (envelope.to().isEmpty()) {
            dissemination.respondToJoin(sender, envelope.joinAddress());
        } else {
            node.act(new ProtocolAction.JoinResponse(envelope.joinAddress(), sender));
        }
        if (!isUsable(sender)) {
            node.act(new ProtocolAction.WrongDatacenter(sender));
        }
    }

    /**
     * Handles the sender's record of itself, which is stored unless a live process has its name or
     * ID.
     */
    private void onOwnRecord(MemberRecord record, long upMillis, boolean asks) {
        if (record.clashesWith(node.record())) {
            onNameConflict(record, upMillis);
            return;
        }
        for (MemberRecord holder : table.rivals(record)) {
            if (!record.replaces(holder)) {
                // Send the current holder's record to the sender. A sender at another address then
                // contacts the holder itself. At the same address, this is probably a delayed
                // message from an exited process, and the sender refutes the record if it is still
                // running.
                dissemination.tell(record, GossipMessage.of(null, 0, List.of(holder)));
                if (!record.sharesAddress(holder)) {
                    detector.dispute(holder);
                }
                return;
            }
        }
        if (record.state() != State.STARTING) {
            onOwnUpdate(record);
        }
        if (asks && greets(record.process())) {
            dissemination.compare(record, 1, table.all());
        }
    }

    private void onOwnUpdate(MemberRecord record) {
        boolean isNewProcess = table.ofProcess(record.process()).isEmpty();
        onUpdate(record, record.process());
        MemberRecord stored = table.find(record.name()).orElse(record);
        if (isNewProcess && isServer() && stored.equals(record)) {
            node.act(new ProtocolAction.Ping(Objects.requireNonNull(record.at()), false));
        } else if (isContradiction(stored, record)) {
            dissemination.tell(record, GossipMessage.of(null, 0, List.of(stored)));
        }
    }

    /**
     * Returns whether the stored record of the sender's process differs from the record that it
     * sent and is not older. The sender must see the stored record in order to refute it.
     */
    private static boolean isContradiction(MemberRecord stored, MemberRecord sent) {
        return stored.lives()
                && stored.process().equals(sent.process())
                && !stored.equals(sent)
                && !MemberTable.supersedes(sent, stored);
    }

    /**
     * Returns whether a joining node may be sent the full table, and records that it was. This rate
     * limit is needed because a node may repeat its request before the table arrives.
     */
    private boolean greets(UUID newcomer) {
        greeted.values().removeIf(when -> clock.now() - when > GREETING_INTERVAL);
        return greeted.size() < MAX_GREETED && greeted.putIfAbsent(newcomer, clock.now()) == null;
    }

    // Suspicion, refutation and confirmation

    private void onFailure(ProbeTarget peer) {
        node.log(
                Level.INFO,
                "gossip member is unresponsive: node=%s address=%s silent_millis=%d refused=%b",
                peer.name,
                peer.at,
                clock.now() - peer.aliveAt,
                detector.isRefused(peer));
        node.act(new ProtocolAction.Disconnect(peer.at));
        if (peer.isNeighbour) {
            dissemination.tellServers(peer);
        }
        confirm(peer.id, detector.isRefused(peer));
    }

    /**
     * Marks the member of a process as failed, or as left if it had announced that it was leaving.
     *
     * @param isRefused whether the host is known to be up, so that only the process has exited
     */
    private void confirm(UUID process, boolean isRefused) {
        table.ofProcess(process)
                .filter(MemberRecord::lives)
                .ifPresent(member -> {
                    boolean hasLeft = member.state() == State.LEAVING;
                    State state = hasLeft ? State.LEFT : State.FAILED;
                    MemberRecord gone = member.in(state, clock.wall());
                    apply(isRefused ? gone.ended() : gone, null, true);
                });
    }

    /**
     * Handles a member record received through gossip. A report that a live member has failed or
     * left only makes it a suspect, which gives it time to refute the report. Only servers and the
     * member's neighbors probe it, because a busy member could not respond to hundreds of nodes.
     */
    private void onUpdate(MemberRecord update, UUID from) {
        if (update.process().equals(node.id()) || update.clashesWith(node.record())) {
            onUpdateOfSelf(update);
            return;
        }
        if (!table.isNews(update)) {
            return;
        }
        MemberRecord known = table.ofProcess(update.process()).orElse(null);
        if (known != null && !known.name().equals(update.name())) {
            return; // A process never changes its name.
        }
        MemberRecord displaced = table.displacedBy(update).orElse(null);
        if (displaced != null) {
            if (displacements.hold(update, displaced)) {
                dissemination.tell(displaced, List.of(update));
            }
        } else if (update.lives() || known == null || !known.lives()) {
            apply(update, from, true);
        } else if (isServer() || detector.watches(update.process())) {
            suspect(known, update);
        } else {
            long since = Math.max(clock.now(), upToDate);
            var suspicion = new Suspicion(update, since + FailureDetector.PROBE_REPORTED);
            if (suspicions.putIfAbsent(update.process(), suspicion) == null) {
                log.debug(
                        "suspecting member after report: node={} reported_state={}",
                        update.name(),
                        update.state());
                dissemination.add(update, from, false);
            }
        }
    }

    private boolean isServer() {
        return node.record().server();
    }

    /**
     * Returns the stored records of other live members that refute failure reports in {@code
     * records}.
     */
    private List<MemberRecord> refutations(List<MemberRecord> records) {
        return records.stream()
                .filter(record -> !record.lives() && !table.isNews(record))
                .flatMap(record -> table.ofProcess(record.process()).stream())
                .filter(known -> known.lives() && !known.process().equals(node.id()))
                .toList();
    }

    /**
     * Starts probing a member that was reported as failed, and sends it the report so that it can
     * refute it.
     */
    private void suspect(MemberRecord member, MemberRecord failure) {
        if (detector.suspect(member)) {
            askToRefute(failure);
        }
    }

    private void askToRefute(MemberRecord failure) {
        dissemination.tell(failure, List.of(failure));
    }

    /**
     * Discards pending suspicions and delays new ones after this node was stalled or considered
     * failed. It may have missed refutations in the meantime.
     */
    private void onAbsence() {
        suspicions.clear();
        upToDate = clock.now() + 2 * Dissemination.COMPARE_INTERVAL;
    }

    /**
     * Merges a record into the member table, unless it is outdated.
     *
     * @param from the process that sent the record, or null if the change originates from this node
     * @param shouldGossip whether to forward the record to the neighbors
     */
    private void apply(MemberRecord update, @Nullable UUID from, boolean isNews) {
        List<MemberRecord> past = table.rivals(update);
        MemberRecord known = table.ofProcess(update.process()).orElse(null);
        if (!table.merge(update, clock.wall())) {
            return;
        }
        changed = true;
        detector.endSuspicion(update.process());
        boolean wasAlive = known != null && known.lives();
        boolean wasSuspect = suspicions.remove(update.process()) != null;
        boolean isRefutation = wasSuspect || known != null && !wasAlive;
        if (wasSuspect && update.lives()) {
            log.debug("suspect member refuted failure report: node={}", update.name());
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
        if (known != null && wasAlive != update.lives()) {
            boolean hasFailed = update.state() == State.FAILED;
            String departure = hasFailed ? "failed" : "left";
            node.log(
                    hasFailed ? Level.WARN : Level.INFO,
                    "gossip member %s: node=%s address=%s:%d",
                    wasAlive ? departure : "recovered",
                    update.name(),
                    update.address(),
                    update.port());
        }
        if (isNews) {
            dissemination.add(update, from, update.state() == State.ALIVE && !isRefutation);
        }
        for (MemberRecord earlier : past) {
            if (update.replaces(earlier)) {
                confirm(
                        earlier.process(),
                        true); // This matters only if the earlier process had a different name.
            }
        }
    }

    // Name conflicts

    /**
     * Handles a gossiped record of this process, or of another process with this node's name or ID.
     */
    private void onUpdateOfSelf(MemberRecord update) {
        if (update.process().equals(node.id()) || isOwnPast(update) || !update.lives()) {
            if (node.refutes(update)) {
                log.debug(
                        "refuting record about this node: state={} incarnation={} version={}",
                        update.state(),
                        update.incarnation(),
                        update.version());
                announce();
                onAbsence();
            }
        } else {
            // The sender may not know yet that the other process has exited, so contact that
            // process directly.
            dissemination.greet(update);
            MemberRecord older = node.olderRival;
            boolean hasYielded = older != null && older.process().equals(update.process());
            if (!node.isStarting() && !hasYielded && node.refutes(update)) {
                announce();
            }
            nameConflict.doubted(time());
            claimSoon(update);
        }
    }

    /**
     * Handles a direct message from another process that has this node's name or ID. A message from
     * this node's address comes from its previous process and is ignored. Otherwise the process
     * with the longer uptime keeps the name.
     */
    private void onNameConflict(MemberRecord record, long upMillis) {
        if (isOwnPast(record)) {
            return;
        }
        if (upMillis < clock.upMillis()) {
            dissemination.tell(record, List.of());
            if (node.refutes(record)) {
                announce();
            }
            return;
        }
        node.olderRival = record;
        if (nameConflict.claimed(time())) {
            node.act(new ProtocolAction.GiveUp(record.refusal()));
        } else if (nameConflict.isAccepted()) {
            String line =
                    "node name conflict; this agent keeps running but is not visible to "
                            + "other members: ";
            node.act(new ProtocolAction.Log(Level.ERROR, line + record.refusal()));
        }
        claimSoon(record);
    }

    private boolean isOwnPast(MemberRecord record) {
        return record.sharesAddress(node.record());
    }

    private void claimSoon(MemberRecord holder) {
        long interval = nameConflict.isAccepted() ? LATE_CLAIM_INTERVAL : CLAIM_INTERVAL;
        rival = holder;
        nextClaim = Math.min(nextClaim, clock.now() + interval);
    }

    /**
     * Contacts the process that has this node's name or ID, to check whether it is still running.
     */
    private void claimName() {
        nextClaim = ProbeTarget.NEVER;
        if (rival != null) {
            dissemination.greet(rival);
        }
    }
}
