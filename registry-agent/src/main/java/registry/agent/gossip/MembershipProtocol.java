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
import registry.agent.gossip.Datagram.Kind;
import registry.rpc.membership.MembershipView.State;

/**
 * The membership protocol of a node, after SWIM: decides who is in the cluster. Its {@link
 * FailureDetector} finds out who does not answer, and its {@link Dissemination} tells others. What
 * others say makes a member suspect; it can refute that until it is confirmed.
 *
 * <p>Until {@link ProtocolEvent.Started}, the node only observes. It learns the member table and
 * checks its name, but other members do not store its record. An agent that fails during startup
 * therefore does not reset the failure timer of its previous process.
 *
 * <p>{@link #step} takes an event and returns the actions that follow. It uses no thread, socket or
 * clock, so that tests can simulate a cluster. One thread at a time may call it.
 */
class MembershipProtocol {
    private static final long UPKEEP_INTERVAL = 1_000;

    /** Between two addresses that are asked for the cluster: mostly the first one answers. */
    private static final long SEED_INTERVAL = 300;

    private static final long GREETING_INTERVAL = 5_000;

    /** The maximum number of nodes that get the whole table within one greeting interval. */
    private static final int MAX_GREETED = 1_024;

    /** Between two claims of the name; the longer one after the cluster has accepted this node. */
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

    /** Where members may be that have not been asked yet. */
    private final Deque<Seed> seeds = new ArrayDeque<>();

    private long nextSeed = ProbeTarget.NEVER;

    /** The last process that was said to have this node's name or ID. */
    private @Nullable MemberRecord rival;

    /** Whether this node has started and no server has acknowledged its record yet. */
    private boolean awaitsServerAck;

    /** Whether the member table has changed in this step. */
    private boolean changed;

    /** The number of members that live, this one included. */
    private int alive = 1;

    private List<MemberRecord> failed = List.of();

    /** Members that others suspect and this node does not probe; the first is due first. */
    private final SequencedMap<UUID, Suspicion> suspicions = new LinkedHashMap<>();

    /** Neighbours that have not yet confirmed that they know of this node's leaving. */
    private final Set<UUID> leaveAcks = new HashSet<>();

    /** Newcomers that were sent the whole table, and when. */
    private final Map<UUID, Long> greeted = new HashMap<>();

    /** When this node has heard what it missed while it was away. */
    private long upToDate;

    /**
     * @param due when it is confirmed if the member has not refuted it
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
     * Takes in what has happened. The first input is a {@link ProtocolEvent.Tick}.
     *
     * @param time milliseconds that only grow
     */
    List<ProtocolAction> step(long time, ProtocolEvent input) {
        long delay = clock.advance(time, running ? due() : time);
        if (delay > FailureDetector.SILENCE) {
            node.log("this process was paused: millis=%d", delay);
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
            // A comparison also opens the connection, whose end tells that the process has ended.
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
            // No member sends updates to a node that only observes.
            node.some(1, table.all(), MemberRecord::lives).forEach(dissemination::compare);
        }
        reconnect();
        changed |= table.reap(clock.wall());
    }

    /** When the next {@link ProtocolEvent.Tick} has to come at the latest. */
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

    // Joining, leaving

    private void lookFor(Collection<Seed> addresses) {
        seeds.clear();
        seeds.addAll(node.some(addresses.size(), addresses, any -> true));
        nextSeed = Math.min(clock.now(), nextSeed);
    }

    /**
     * Asks one after the other, until no address is left at which no member is known. A node that
     * knows others already only compares: all may take a busy server for dead, which must not have
     * to send its table to each of them.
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

    /** Announces this node. The servers are told directly, because they authorize its requests. */
    private void onStarted() {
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
     * Tells a random failed member that it is called failed: it may live in another part of the
     * cluster. Each one hears so once a second, however many members there are.
     */
    private void reconnect() {
        if (!failed.isEmpty() && node.random.nextInt(alive) < failed.size()) {
            node.some(1, failed, any -> true).forEach(this::askToRefute);
        }
    }

    /** Makes a new version of this node's record, and tells the neighbours. */
    private void announce() {
        MemberRecord own = node.next();
        table.putOwn(own);
        changed = true;
        dissemination.add(own, null, false);
    }

    /** Each neighbour is asked for an answer, which comes after it has received this. */
    private void leave() {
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

    // What arrives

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

    /** One for another process may have been recorded. */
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

    /** A message of a process has arrived. */
    private void onAlive(UUID process) {
        suspicions.remove(process);
        MemberRecord member = table.ofProcess(process).orElse(null);
        boolean isBack = detector.onAlive(process);
        if (member != null && !member.lives()) {
            askToRefute(member);
        } else if (member != null && isBack) {
            // When two processes connect to each other at once, one connection ends with all that
            // was sent on it.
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
        // The own record of a forwarded broadcast is that of the member that sent it first.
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
     * Handles the sender's own record, which is stored unless a live process has its name or ID.
     */
    private void onOwnRecord(MemberRecord record, long upMillis, boolean asks) {
        if (record.clashesWith(node.record())) {
            onNameConflict(record, upMillis);
            return;
        }
        for (MemberRecord holder : table.rivals(record)) {
            if (!record.replaces(holder)) {
                // At another address the newcomer asks the holder itself. At the same one this is a
                // late message of a dead process; if it is alive after all, it refutes this.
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
     * Returns whether the record that is stored for the sender's process differs from the sender's
     * own record and is not older. The sender must see it in order to refute it.
     */
    private static boolean isContradiction(MemberRecord stored, MemberRecord sent) {
        return stored.lives()
                && stored.process().equals(sent.process())
                && !stored.equals(sent)
                && !MemberTable.supersedes(sent, stored);
    }

    /** Returns whether a node gets the whole table. It may ask again before the table arrives. */
    private boolean greets(UUID newcomer) {
        greeted.values().removeIf(when -> clock.now() - when > GREETING_INTERVAL);
        return greeted.size() < MAX_GREETED && greeted.putIfAbsent(newcomer, clock.now()) == null;
    }

    // Suspect, refute, confirm

    private void onFailure(ProbeTarget peer) {
        node.log(
                "member does not answer: node=%s address=%s silent_millis=%d refused=%b",
                peer.name, peer.at, clock.now() - peer.aliveAt, detector.isRefused(peer));
        node.act(new ProtocolAction.Disconnect(peer.at));
        if (peer.isNeighbour) {
            dissemination.tellServers(peer);
        }
        confirm(peer.id, detector.isRefused(peer));
    }

    /**
     * The process has ended: its member has failed, or left if it had said so.
     *
     * @param isRefused its machine answers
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
     * What a member says of another. That it has ended only makes it suspect for a while, in which
     * it can refute it. Its neighbours and the servers probe it themselves. If all did, a busy one
     * would have to answer hundreds.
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
                dissemination.add(update, from, false);
            }
        }
    }

    private boolean isServer() {
        return node.record().server();
    }

    /** The later records of other members that live, though these say that they do not. */
    private List<MemberRecord> refutations(List<MemberRecord> records) {
        return records.stream()
                .filter(record -> !record.lives() && !table.isNews(record))
                .flatMap(record -> table.ofProcess(record.process()).stream())
                .filter(known -> known.lives() && !known.process().equals(node.id()))
                .toList();
    }

    /** Probes a member that others call failed. */
    private void suspect(MemberRecord member, MemberRecord failure) {
        if (detector.suspect(member)) {
            askToRefute(failure);
        }
    }

    private void askToRefute(MemberRecord failure) {
        dissemination.tell(failure, List.of(failure));
    }

    /** Others called this node failed, and did not tell it who has refuted that since. */
    private void onAbsence() {
        suspicions.clear();
        upToDate = clock.now() + 2 * Dissemination.COMPARE_INTERVAL;
    }

    /**
     * Takes in a record if it says something new.
     *
     * @param isNews it is passed on to the neighbours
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
        boolean isRefutation =
                suspicions.remove(update.process()) != null || known != null && !wasAlive;
        if (known != null && wasAlive != update.lives()) {
            node.log(
                    "member %s: node=%s address=%s:%d",
                    wasAlive ? "gone" : "is back", update.name(), update.address(), update.port());
        }
        if (isNews) {
            dissemination.add(update, from, update.state() == State.ALIVE && !isRefutation);
        }
        for (MemberRecord earlier : past) {
            if (update.replaces(earlier)) {
                confirm(earlier.process(), true); // if it had another name
            }
        }
    }

    // The name

    /** What a member says of this node, or of another process that has its name or ID. */
    private void onUpdateOfSelf(MemberRecord update) {
        if (update.process().equals(node.id()) || isOwnPast(update) || !update.lives()) {
            if (node.refutes(update)) {
                announce();
                onAbsence();
            }
        } else {
            // The sender may not know yet that the other is dead, so the other is asked itself.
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
     * Another process, which answers itself, has this node's name or id. At this node's own address
     * that is its own past; elsewhere the one that has run longer keeps the name.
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
            String line = "name conflict, this agent goes on without being seen by others: ";
            node.act(new ProtocolAction.Log(true, line + record.refusal()));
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

    /** Asks the process that has this node's name. */
    private void claimName() {
        nextClaim = ProbeTarget.NEVER;
        if (rival != null) {
            dissemination.greet(rival);
        }
    }
}
