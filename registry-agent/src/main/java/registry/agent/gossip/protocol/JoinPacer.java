package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import registry.agent.gossip.member.MemberRecord;

/**
 * The part of {@link MembershipProtocol} that paces joins. It contacts the seeds of a join attempt
 * one at a time, and limits how often this node sends its full table to joining nodes. All times
 * are in milliseconds on the {@link LocalClock}. This class is not thread-safe.
 */
final class JoinPacer {
    /**
     * The delay before the next seed is contacted. The first seed usually responds within this
     * time.
     */
    private static final long SEED_INTERVAL_MILLIS = 300;

    private static final long TABLE_RESEND_INTERVAL_MILLIS = 5_000;

    /**
     * The maximum number of joining nodes to which this node sends its full table in one {@link
     * #TABLE_RESEND_INTERVAL_MILLIS}.
     */
    private static final int MAX_TABLE_RECIPIENTS = 1_024;

    private final LocalNode node;
    private final LocalClock clock;
    private final Dissemination dissemination;

    /** The seeds that have not yet been contacted in the current join attempt. */
    private final Deque<Seed> seeds = new ArrayDeque<>();

    private long nextSeed = ProbeTarget.NEVER;

    /** The time at which this node sent the full table to each recent recipient, by process ID. */
    private final Map<UUID, Long> tableSentAt = new HashMap<>();

    JoinPacer(LocalNode node, Dissemination dissemination) {
        this.node = node;
        this.clock = node.clock;
        this.dissemination = dissemination;
    }

    /** Returns the time at which {@link #contactNextSeed} is due, or {@link ProbeTarget#NEVER}. */
    long nextSeedAt() {
        return nextSeed;
    }

    /** Replaces the current join attempt with one that contacts these seeds in random order. */
    void startAttempt(Collection<Seed> addresses) {
        seeds.clear();
        seeds.addAll(node.sample(addresses.size(), addresses, any -> true));
        nextSeed = Math.min(clock.now(), nextSeed);
    }

    /**
     * Contacts the next seed, skipping addresses at which a live member is known.
     *
     * <p>This node requests the seed's full member table only if it knows no other live member.
     * Otherwise, the two nodes compare digests of their tables. This protects an overloaded server,
     * which would otherwise have to send its full table to every node that has marked the server as
     * failed.
     *
     * @param failed the members whose state is FAILED
     */
    void contactNextSeed(List<MemberRecord> failed) {
        boolean isAlone = node.table.liveExcept(node.id()).isEmpty();
        Set<InetSocketAddress> live = node.table.liveAddresses();
        seeds.removeIf(
                seed -> live.contains(seed.address()) || !isAlone && isReconnected(seed, failed));
        nextSeed = seeds.isEmpty() ? ProbeTarget.NEVER : clock.now() + SEED_INTERVAL_MILLIS;
        Seed seed = seeds.poll();
        if (seed != null) {
            dissemination.contact(seed, isAlone);
        }
    }

    /**
     * Returns whether a seed has the node ID and address of a failed member. Such a seed can be
     * skipped, because {@link MembershipProtocol} contacts failed members.
     */
    private static boolean isReconnected(Seed seed, List<MemberRecord> failed) {
        return failed.stream()
                .anyMatch(member ->
                        member.id().equals(seed.nodeId())
                                && seed.address().equals(member.socketAddress()));
    }

    /**
     * Returns whether the full table may be sent to a joining node now. If so, records the time, so
     * that the same node is not sent the table again for five seconds. The rate limit is needed
     * because a node may repeat its request before the table arrives.
     */
    boolean tryAcquireTableSend(UUID newcomer) {
        tableSentAt.values().removeIf(when -> clock.now() - when > TABLE_RESEND_INTERVAL_MILLIS);
        return tableSentAt.size() < MAX_TABLE_RECIPIENTS
                && tableSentAt.putIfAbsent(newcomer, clock.now()) == null;
    }
}
