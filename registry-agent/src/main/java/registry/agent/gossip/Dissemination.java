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
 * The component that spreads membership updates (new versions of member records) and broadcasts
 * through the cluster. It uses three mechanisms:
 *
 * <ol>
 *   <li>A node sends changes to its own record to all of its {@link Neighbors}.
 *   <li>A node forwards each update or broadcast that it sees for the first time. Updates about
 *       other members are batched and sent to the node's successor in each ring.
 *   <li>A node periodically compares its member table with that of a random neighbor, to recover
 *       lost updates (anti-entropy).
 * </ol>
 *
 * <p>All times are in milliseconds on the {@link LocalClock}. This class is not thread-safe.
 */
class Dissemination {
    /**
     * The delay before a received update is forwarded, so that several updates share one message.
     */
    private static final long SPREAD_DELAY = 50;

    /** The minimum interval between batches of non-urgent updates, such as a burst of joins. */
    private static final long SPREAD_INTERVAL = 500;

    static final long COMPARE_INTERVAL = 2_000;

    /**
     * The interval between table comparisons once the table has been unchanged for {@link
     * #IDLE_THRESHOLD_MILLIS}.
     */
    private static final long RARE_COMPARE_INTERVAL = 10_000;

    private static final long SETTLING = 30_000;

    /**
     * The minimum interval between two full-table responses, multiplied by the number of members.
     */
    private static final long EXCHANGE_INTERVAL = 50;

    /** The number of recent broadcast IDs that are remembered to suppress duplicates. */
    private static final int BROADCASTS = 1_000;

    private final LocalNode node;
    private final LocalClock clock;
    private final FailureDetector detector;

    /** The updates that are waiting to be sent to the neighbors, by member name. */
    private final Map<String, MemberRecord> updates = new LinkedHashMap<>();

    private long spreadAt = ProbeTarget.NEVER;
    private long lastSpread = Long.MIN_VALUE / 2;
    private final Map<UUID, Boolean> broadcasts = new LruMap<>(BROADCASTS);

    private long nextComparison;
    private long nextExchange = Long.MIN_VALUE;

    /**
     * The table digest at the last periodic comparison. The next field holds the time when it last
     * changed.
     */
    private long settled;

    private long settledAt;

    /**
     * Creates the component for {@code node}, whose current neighbors are provided by {@code
     * detector}.
     */
    Dissemination(LocalNode node, FailureDetector detector) {
        this.node = node;
        this.clock = node.clock;
        this.detector = detector;
        nextComparison = clock.now() + COMPARE_INTERVAL;
        settledAt = clock.now();
    }

    /**
     * Returns the time at which {@link #flush} is due, or {@link ProbeTarget#NEVER} if no update is
     * pending.
     */
    long spreadAt() {
        return spreadAt;
    }

    // Sending messages

    /**
     * Sends a message that only the node with the ID in {@code to} accepts. Does nothing if {@code
     * to} is null.
     */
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

    /** Requests a member's full table. */
    void greet(MemberRecord to) {
        tell(to, hello());
    }

    private GossipMessage hello() {
        return GossipMessage.hello(node.record(), clock.upMillis());
    }

    /** Contacts a seed, and either requests its full table or only compares digests. */
    void contact(Seed seed, boolean wantsTable) {
        GossipMessage message = wantsTable ? hello() : comparison(0, List.of());
        node.act(
                new ProtocolAction.SendMessage(
                        List.of(seed.address()),
                        seed.isJoinAddress()
                                ? message.in(new Envelope(List.of(), seed.addressText()))
                                : message.to(List.of(seed.nodeId()))));
    }

    /**
     * Responds to a join request with this node's record, so that the sender learns which node it
     * has reached.
     */
    void respondToJoin(MemberRecord to, String joinAddress) {
        var response = GossipMessage.of(node.record(), clock.upMillis(), List.of());
        node.act(
                new ProtocolAction.SendMessage(
                        List.of(Objects.requireNonNull(to.at())),
                        response.in(new Envelope(List.of(to.id()), joinAddress))));
    }

    /**
     * Sends a message to all neighbors if it includes its originator's record, and otherwise only
     * to the successor in each ring.
     *
     * @param from the process from which the message was received, which is skipped; may be null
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

    /**
     * Reports an unresponsive process directly to all live servers, which is faster than gossiping
     * the update.
     */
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
     * Queues an update for the next {@link #flush}.
     *
     * @param from the process that sent the update, or null if it originates from this node
     * @param canWait whether the update may be delayed for batching; false for failures and
     *     refutations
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

    /**
     * Forwards a broadcast to the neighbors and, if it came from another node, delivers it locally.
     * Ignores duplicates and messages that are not broadcasts.
     */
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

    // Table comparisons (anti-entropy)

    /**
     * Compares tables with a random neighbor if a comparison is due. Skips the comparison while
     * this node's table is still changing.
     */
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
