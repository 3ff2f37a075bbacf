package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.agent.gossip.protocol.Datagram.Kind;
import registry.agent.gossip.protocol.GossipMessage.Comparison;
import registry.agent.gossip.protocol.GossipMessage.Envelope;

/**
 * The component that spreads membership updates (new versions of member records) and broadcasts through the cluster. It
 * uses three mechanisms:
 *
 * <ol>
 *   <li>A node sends changes to its own record to all of its {@link Neighbors}.
 *   <li>A node forwards each update or broadcast that it sees for the first time. Updates about other members are
 *       batched and sent to the node's successor in each ring.
 *   <li>A node periodically compares its member table with that of a random neighbor, to recover lost updates
 *       (anti-entropy).
 * </ol>
 *
 * <p>All times are in milliseconds on the {@link LocalClock}. This class is not thread-safe.
 */
class Dissemination {
    /** The delay before a received update is forwarded, so that several updates share one message. */
    private static final long BATCH_DELAY_MILLIS = 50;

    /** The minimum interval between batches of non-urgent updates, such as a burst of joins. */
    private static final long BATCH_INTERVAL_MILLIS = 500;

    static final long COMPARE_INTERVAL_MILLIS = 2_000;

    /**
     * The interval between table comparisons once the membership has been unchanged for {@link #IDLE_THRESHOLD_MILLIS}.
     */
    private static final long IDLE_COMPARE_INTERVAL_MILLIS = 10_000;

    private static final long IDLE_THRESHOLD_MILLIS = 30_000;

    /**
     * The rate limit for sending the full member table. After this node sends records in a table comparison, it ignores
     * new comparisons for this interval multiplied by the number of members. With 100 members, that is five seconds.
     */
    private static final long FULL_SYNC_INTERVAL_PER_MEMBER_MILLIS = 50;

    private final LocalNode node;
    private final LocalClock clock;
    private final FailureDetector detector;

    /** The updates that are waiting to be sent to the neighbors, by member name. */
    private final Map<String, MemberRecord> pendingUpdates = new LinkedHashMap<>();

    private long nextFlushAt = LocalClock.NEVER;
    private long lastFlushAt = LocalClock.LONG_AGO;

    private final SeenBroadcasts seenBroadcasts = new SeenBroadcasts();
    private long lastBroadcastUpMillis;

    private long nextComparison;
    private long nextFullSyncAt = Long.MIN_VALUE;

    /** The {@link MemberTable#membershipHash} at the last periodic comparison. */
    private long lastMembership;

    private long membershipChangedAt;

    /**
     * Creates the dissemination component of {@code node}.
     *
     * @param detector supplies the node's current neighbors
     */
    Dissemination(LocalNode node, FailureDetector detector) {
        this.node = node;
        this.clock = node.clock;
        this.detector = detector;
        nextComparison = clock.now() + COMPARE_INTERVAL_MILLIS;
        membershipChangedAt = clock.now();
    }

    /** Returns the time at which {@link #flush} is due, or {@link LocalClock#NEVER} if no update is pending. */
    long nextFlushAt() {
        return nextFlushAt;
    }

    // Sending messages

    /**
     * Sends a message to a member. The message carries the member's node ID, so any other node at that address ignores
     * it. Does nothing if {@code to} is null.
     */
    void send(@Nullable MemberRecord to, GossipMessage message) {
        InetSocketAddress address = to == null ? null : to.socketAddress();
        if (to != null && address != null) {
            node.emit(new ProtocolAction.SendMessage(List.of(address), message.to(List.of(to.id()))));
        }
    }

    /** Sends this node's own record and the given member records to {@code to}. Does nothing if {@code to} is null. */
    void send(@Nullable MemberRecord to, List<MemberRecord> members) {
        send(to, GossipMessage.of(node.record(), clock.upMillis(), members));
    }

    /** Requests a member's full table. */
    void requestTable(MemberRecord to) {
        send(to, hello());
    }

    private GossipMessage hello() {
        return GossipMessage.hello(node.record(), clock.upMillis());
    }

    /**
     * Sends a message to a seed.
     *
     * @param wantsTable true to request the seed's full member table, or false to start a table comparison by sending a
     *     digest
     */
    void contact(Seed seed, boolean wantsTable) {
        GossipMessage message = wantsTable ? hello() : comparison(Comparison.DIGEST_HOP, List.of());
        node.emit(new ProtocolAction.SendMessage(
                List.of(seed.address()),
                seed.isJoinAddress()
                        ? message.withEnvelope(new Envelope(List.of(), seed.addressText()))
                        : message.to(List.of(seed.nodeId()))));
    }

    /** Responds to a join request with this node's record, so that the sender learns which node it has reached. */
    void respondToJoin(MemberRecord to, String joinAddress) {
        var response = GossipMessage.of(node.record(), clock.upMillis(), List.of());
        node.emit(new ProtocolAction.SendMessage(
                List.of(Objects.requireNonNull(to.socketAddress())),
                response.withEnvelope(new Envelope(List.of(to.id()), joinAddress))));
    }

    /**
     * Sends a message to the neighbors. A message that includes its originator's record goes to all neighbors. Any
     * other message goes only to the {@linkplain Neighbors#successors successors}. In a small cluster, every neighbor
     * is a successor.
     *
     * @param from the process from which this node received the message, or null. The message is not sent back to that
     *     process.
     */
    void sendToNeighbors(GossipMessage message, @Nullable UUID from) {
        List<ProbeTarget> receivers = detector.neighbors().stream()
                .filter(peer -> (peer.isSuccessor || message.self() != null) && !peer.id.equals(from))
                .toList();
        if (!receivers.isEmpty()) {
            node.emit(new ProtocolAction.SendMessage(
                    receivers.stream().map(peer -> peer.address).toList(),
                    message.to(receivers.stream().map(peer -> peer.nodeId).toList())));
        }
    }

    /**
     * Reports an unresponsive process directly to all other live servers. A direct report reaches them faster than
     * gossip.
     */
    void reportToServers(ProbeTarget suspect) {
        for (MemberRecord member : node.table.all()) {
            InetSocketAddress to = member.socketAddress();
            if (member.server() && member.isLive() && !member.process().equals(node.id()) && to != null) {
                UUID server = member.process();
                var datagram = new Datagram(Kind.SUSPECT, node.id(), server, suspect.id, suspect.address);
                node.emit(new ProtocolAction.Send(datagram, to));
            }
        }
    }

    // Updates and broadcasts

    /**
     * Queues an update for the next {@link #flush}.
     *
     * @param from the process that sent the update, or null if it originates from this node
     * @param canWait whether the update may wait until the batch interval has passed since the last flush. This is true
     *     only for an update that reports another member as alive and is not a refutation.
     */
    void enqueue(MemberRecord update, @Nullable UUID from, boolean canWait) {
        pendingUpdates.put(update.name(), update);
        long earliest = canWait ? Math.max(clock.now(), lastFlushAt + BATCH_INTERVAL_MILLIS) : clock.now();
        nextFlushAt = Math.min(nextFlushAt, from == null ? earliest : earliest + BATCH_DELAY_MILLIS);
    }

    void flush() {
        MemberRecord localRecord = pendingUpdates.remove(node.record().name());
        List<MemberRecord> others = List.copyOf(pendingUpdates.values());
        sendToNeighbors(GossipMessage.of(localRecord, clock.upMillis(), others), null);
        pendingUpdates.clear();
        lastFlushAt = clock.now();
        nextFlushAt = LocalClock.NEVER;
    }

    /** Sends a new broadcast of this node to the neighbors. */
    void broadcast(GossipMessage message) {
        // SeenBroadcasts orders a process's broadcasts by their uptime, so each needs a later one.
        lastBroadcastUpMillis = Math.max(lastBroadcastUpMillis + 1, clock.upMillis());
        GossipMessage broadcast = message.withOriginator(node.record(), lastBroadcastUpMillis);
        if (markSeen(broadcast)) {
            sendToNeighbors(broadcast, null);
        }
    }

    /** Delivers and forwards a received broadcast. Ignores duplicates and messages that are not broadcasts. */
    void onBroadcast(UUID from, GossipMessage message) {
        if (markSeen(message)) {
            node.emit(new ProtocolAction.Deliver(message));
            sendToNeighbors(message.forForwarding(), from);
        }
    }

    /** Records a broadcast, and returns whether it is new. Returns false for any other message. */
    private boolean markSeen(GossipMessage message) {
        String id = message.broadcastId();
        MemberRecord originator = message.self();
        return id != null && originator != null && seenBroadcasts.add(originator, message.upMillis(), id);
    }

    // Table comparisons (anti-entropy)

    /**
     * Compares this node's member table with that of a random neighbor if a comparison is due. Skips the comparison
     * while members are joining or departing. Metadata changes do not defer it, because one member could then suspend
     * all comparisons indefinitely.
     */
    void tick() {
        long now = clock.now();
        if (now < nextComparison) {
            return;
        }
        long membership = node.table.membershipHash();
        if (membership == lastMembership) {
            node.sample(1, detector.neighbors(), peer -> !peer.isProbed()).forEach(this::compare);
        } else {
            membershipChangedAt = now;
        }
        lastMembership = membership;
        nextComparison = now
                + (now - membershipChangedAt > IDLE_THRESHOLD_MILLIS
                        ? IDLE_COMPARE_INTERVAL_MILLIS
                        : COMPARE_INTERVAL_MILLIS);
    }

    void compare(ProbeTarget with) {
        node.table.findByProcess(with.id).ifPresent(this::compare);
    }

    void compare(MemberRecord with) {
        send(with, comparison(Comparison.DIGEST_HOP, List.of()));
    }

    /** Sends the full member table. The receiver responds with the records that this node lacks. */
    void sendTable(MemberRecord to) {
        send(to, comparison(Comparison.TABLE_HOP, node.table.all()));
    }

    private GossipMessage comparison(int hop, List<MemberRecord> members) {
        var local = new Comparison(hop, node.table.digest());
        return GossipMessage.comparison(node.record(), clock.upMillis(), local, members);
    }

    void onComparison(@Nullable MemberRecord from, Comparison remote, List<MemberRecord> members) {
        MemberTable table = node.table;
        boolean isDigest = remote.hop() == Comparison.DIGEST_HOP;
        boolean shouldDefer = isDigest && (table.membershipHash() != lastMembership || clock.now() < nextFullSyncAt);
        if (table.digest() == remote.digest() || remote.hop() >= Comparison.LAST_HOP || shouldDefer) {
            return;
        }
        List<MemberRecord> all = table.all();
        List<MemberRecord> newerRecords = isDigest ? all : table.newerThan(members);
        if (!newerRecords.isEmpty()) {
            nextFullSyncAt = clock.now() + all.size() * FULL_SYNC_INTERVAL_PER_MEMBER_MILLIS;
            send(from, comparison(remote.hop() + 1, newerRecords));
        }
    }
}
