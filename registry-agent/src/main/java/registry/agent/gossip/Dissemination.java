package registry.agent.gossip;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.InetSocketAddress;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.Datagram.Kind;
import registry.agent.gossip.GossipMessage.Comparison;
import registry.agent.gossip.GossipMessage.Envelope;
import registry.common.util.LruMap;

/**
 * Spreads updates (new versions of members' records) and broadcasts: each member tells its
 * neighbours of itself, passes on to some of them what it sees for the first time, and compares its
 * table with that of one of them now and then.
 */
class Dissemination {
    /** Updates wait for others for so long. */
    private static final long SPREAD_DELAY = 50;

    /** Between two messages about members that have joined, of which many may come at once. */
    private static final long SPREAD_INTERVAL = 500;

    static final long COMPARE_INTERVAL = 2_000;

    /** While nothing has changed for a while. */
    private static final long RARE_COMPARE_INTERVAL = 10_000;

    private static final long SETTLING = 30_000;

    /** Between two answers with the whole table, for each member in it. */
    private static final long EXCHANGE_INTERVAL = 50;

    /** Broadcasts whose copies are recognized. */
    private static final int BROADCASTS = 1_000;

    private final LocalNode node;
    private final LocalClock clock;
    private final FailureDetector detector;

    /** What the neighbours are to be told, by the name of the member. */
    private final Map<String, MemberRecord> updates = new LinkedHashMap<>();

    private long spreadAt = ProbeTarget.NEVER;
    private long lastSpread = Long.MIN_VALUE / 2;
    private final Map<UUID, Boolean> broadcasts = new LruMap<>(BROADCASTS);

    private long nextComparison;
    private long nextExchange = Long.MIN_VALUE;

    /** The table's digest when it was last looked at, and since when it is that. */
    private long settled;

    private long settledAt;

    /**
     * @param detector knows the neighbours
     */
    Dissemination(LocalNode node, FailureDetector detector) {
        this.node = node;
        this.clock = node.clock;
        this.detector = detector;
        nextComparison = clock.now() + COMPARE_INTERVAL;
        settledAt = clock.now();
    }

    /** When {@link #spread} has to be called. */
    long spreadAt() {
        return spreadAt;
    }

    // Messages

    /** Sends a message that only the node of this record accepts. */
    void tell(@Nullable MemberRecord to, GossipMessage message) {
        InetSocketAddress address = to == null ? null : to.at();
        if (to != null && address != null) {
            node.act(
                    new ProtocolAction.SendMessage(List.of(address), message.to(List.of(to.id()))));
        }
    }

    /** Sends this node's record together with records of other members. */
    void tell(@Nullable MemberRecord to, List<MemberRecord> members) {
        tell(to, GossipMessage.of(node.record(), clock.upMillis(), members));
    }

    /** Requests a member's whole table. */
    void greet(MemberRecord to) {
        tell(to, hello());
    }

    private GossipMessage hello() {
        return GossipMessage.hello(node.record(), clock.upMillis());
    }

    /** Contacts a seed, and either requests its whole table or only compares digests. */
    void contact(Seed seed, boolean wantsTable) {
        GossipMessage message = wantsTable ? hello() : comparison(0, List.of());
        node.act(
                new ProtocolAction.SendMessage(
                        List.of(seed.address()),
                        seed.isJoinAddress()
                                ? message.in(new Envelope(List.of(), seed.addressText()))
                                : message.to(List.of(seed.nodeId()))));
    }

    /** Tells the sender of a join request which node it has reached. */
    void respondToJoin(MemberRecord to, String joinAddress) {
        var response = GossipMessage.of(node.record(), clock.upMillis(), List.of());
        node.act(
                new ProtocolAction.SendMessage(
                        List.of(Objects.requireNonNull(to.at())),
                        response.in(new Envelope(List.of(to.id()), joinAddress))));
    }

    /**
     * Sends a message to all neighbors if it has its sender's own record, and otherwise to the next
     * neighbor in each ring.
     *
     * @param from the process that sent the message to this node, which is left out
     */
    void tellNeighbours(GossipMessage message, @Nullable UUID from) {
        List<ProbeTarget> receivers =
                detector.neighbours().stream()
                        .filter(peer ->
                                (peer.isNext || message.self() != null) && !peer.id.equals(from))
                        .toList();
        if (!receivers.isEmpty()) {
            node.act(
                    new ProtocolAction.SendMessage(
                            receivers.stream().map(peer -> peer.at).toList(),
                            message.to(receivers.stream().map(peer -> peer.nodeId).toList())));
        }
    }

    /** Tells the servers at once that a process is suspect: updates take longer. */
    void tellServers(ProbeTarget suspect) {
        for (MemberRecord member : node.table.all()) {
            InetSocketAddress to = member.at();
            if (member.server()
                    && member.lives()
                    && !member.process().equals(node.id())
                    && to != null) {
                UUID server = member.process();
                var datagram =
                        new Datagram(Kind.SUSPECT, node.id(), server, suspect.id, suspect.at);
                node.act(new ProtocolAction.Send(datagram, to));
            }
        }
    }

    // Updates and broadcasts

    /**
     * @param from who has told this node; null for its own finding
     * @param canWait for others like it; a death and its refutation must not
     */
    void add(MemberRecord update, @Nullable UUID from, boolean canWait) {
        updates.put(update.name(), update);
        long earliest = canWait ? Math.max(clock.now(), lastSpread + SPREAD_INTERVAL) : clock.now();
        spreadAt = Math.min(spreadAt, from == null ? earliest : earliest + SPREAD_DELAY);
    }

    void spread() {
        MemberRecord own = updates.remove(node.record().name());
        List<MemberRecord> others = List.copyOf(updates.values());
        tellNeighbours(GossipMessage.of(own, clock.upMillis(), others), null);
        updates.clear();
        lastSpread = clock.now();
        spreadAt = ProbeTarget.NEVER;
    }

    /** Something for all members, which each passes on when it sees it for the first time. */
    void broadcast(UUID from, GossipMessage message) {
        String name = message.broadcast();
        if (name == null
                || broadcasts.put(UUID.nameUUIDFromBytes(name.getBytes(UTF_8)), true) != null) {
            return;
        }
        if (from.equals(node.id())) {
            tellNeighbours(message.by(node.record(), clock.upMillis()), null);
        } else {
            node.act(new ProtocolAction.Deliver(message));
            tellNeighbours(message.forForwarding(), from);
        }
    }

    // Comparisons

    /** Compares tables with a random neighbour. Skipped while this node's table is changing. */
    void tick() {
        long now = clock.now();
        if (now < nextComparison) {
            return;
        }
        long digest = node.table.digest();
        if (digest == settled) {
            node.some(1, detector.neighbours(), peer -> !peer.isProbed).forEach(this::compare);
        } else {
            settledAt = now;
        }
        settled = digest;
        nextComparison =
                now + (now - settledAt > SETTLING ? RARE_COMPARE_INTERVAL : COMPARE_INTERVAL);
    }

    void compare(ProbeTarget with) {
        node.table.ofProcess(with.id).ifPresent(this::compare);
    }

    void compare(MemberRecord with) {
        compare(with, 0, List.of());
    }

    void compare(@Nullable MemberRecord with, int hop, List<MemberRecord> members) {
        tell(with, comparison(hop, members));
    }

    private GossipMessage comparison(int hop, List<MemberRecord> members) {
        var ours = new Comparison(hop, node.table.digest());
        return GossipMessage.comparison(node.record(), clock.upMillis(), ours, members);
    }

    void onComparison(@Nullable MemberRecord from, Comparison theirs, List<MemberRecord> members) {
        MemberTable table = node.table;
        long digest = table.digest();
        boolean canWait = theirs.hop() == 0 && (digest != settled || clock.now() < nextExchange);
        if (digest == theirs.digest() || theirs.hop() >= Comparison.LAST_HOP || canWait) {
            return;
        }
        List<MemberRecord> all = table.all();
        List<MemberRecord> news = theirs.hop() == 0 ? all : table.newerThan(members);
        if (!news.isEmpty()) {
            nextExchange = clock.now() + all.size() * EXCHANGE_INTERVAL;
            compare(from, theirs.hop() + 1, news);
        }
    }
}
