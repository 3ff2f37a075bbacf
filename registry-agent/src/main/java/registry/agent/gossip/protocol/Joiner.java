package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import registry.agent.gossip.member.MemberRecord;
import registry.common.identity.MembershipView.State;
import registry.common.task.ExponentialBackoff;

/**
 * The part of {@link MembershipProtocol} that decides when to contact the seeds. It keeps doing so after the node has
 * joined, because a seed may be on the other side of a partition.
 *
 * <ol>
 *   <li>Each seed has a backoff, which starts at one second and doubles with every attempt. Seeds that are already
 *       known are skipped.
 *   <li>Each round contacts one join address and one remembered member that are due. With more than ten join addresses,
 *       it contacts a tenth of them if they are new or if this node knows no server. All are thus tried within three
 *       seconds, before a server stops listening for other clusters.
 *   <li>A request is pending until the seed responds or the connection fails. A pending request is probably in the
 *       queue of a busy node, so it is repeated cheaply: a short {@code retry_interval} does not limit the backoff, and
 *       the member table is not requested again.
 *   <li>The backoff is at most eight seconds while this node is isolated, so that it finds replacement servers quickly.
 * </ol>
 *
 * <p>The list of seeds is refreshed with the same backoff, because host names may resolve to new addresses. All times
 * are in milliseconds on the {@link LocalClock}. This class is not thread-safe.
 */
final class Joiner {
    /** Short, because agents often start together and the first attempt then fails. */
    private static final long INITIAL_BACKOFF_MILLIS = 1_000;

    private static final long MAX_ISOLATED_BACKOFF_MILLIS = 8_000;

    /** The minimum time between two rounds. A seed usually responds within this time. */
    private static final long REQUEST_INTERVAL_MILLIS = 300;

    private static final int ROUNDS_PER_SWEEP = 10;

    /** The second key keeps untried seeds in front after {@link #onStarted}. */
    private static final Comparator<Backoff> LONGEST_WAITING_FIRST = Comparator.<Backoff>comparingLong(
                    backoff -> backoff.lastAttemptAt)
            .thenComparingLong(backoff -> backoff.millis);

    private final LocalNode node;
    private final LocalClock clock;
    private final Dissemination dissemination;
    private final long retryIntervalMillis;
    private final ExponentialBackoff delays;
    private final Backoff lookup = new Backoff();
    private Map<Seed, Backoff> seeds = Map.of();
    private long lastRequestAt = LocalClock.LONG_AGO;
    private long wakeAt;

    private final class Backoff {
        private long lastAttemptAt = LocalClock.LONG_AGO;
        private long millis;
        private boolean isPending;

        /** Whether the member table is requested only after the seed has responded. */
        private boolean isTableDeferred;

        void onAttempt() {
            lastAttemptAt = clock.now();
            isPending = true;
            millis = delays.nextMillis(millis);
        }

        void onOutcome() {
            isPending = false;
            millis = Math.min(millis, retryIntervalMillis);
        }

        long dueAt(boolean isIsolated) {
            return lastAttemptAt + (isIsolated ? Math.min(millis, MAX_ISOLATED_BACKOFF_MILLIS) : millis);
        }
    }

    Joiner(LocalNode node, Dissemination dissemination, JoinPolicy policy) {
        this.node = node;
        this.clock = node.clock;
        this.dissemination = dissemination;
        retryIntervalMillis = Math.max(policy.retryInterval().toMillis(), REQUEST_INTERVAL_MILLIS);
        delays = new ExponentialBackoff(
                INITIAL_BACKOFF_MILLIS, Math.max(retryIntervalMillis, MAX_ISOLATED_BACKOFF_MILLIS));
        wakeAt = clock.now();
    }

    /** Returns the deadline for the next call to {@link #tick}. */
    long wakeAt() {
        return wakeAt;
    }

    /** Replaces the seeds. A seed that was already listed keeps its backoff. */
    void setSeeds(Collection<Seed> found) {
        Map<Seed, Backoff> next = new LinkedHashMap<>();
        // The random order spreads the requests of many nodes over the seeds.
        for (Seed seed : node.sample(found.size(), found, any -> true)) {
            next.put(seed, seeds.getOrDefault(seed, new Backoff()));
        }
        seeds = next;
        wake();
    }

    /**
     * Makes all seeds due once this node has started. Nodes that were starting at the same time have not stored each
     * other's records.
     */
    void onStarted() {
        lookup.lastAttemptAt = LocalClock.LONG_AGO;
        seeds.values().forEach(backoff -> backoff.lastAttemptAt = LocalClock.LONG_AGO);
        lastRequestAt = LocalClock.LONG_AGO;
        wake();
    }

    /** Records that the node at a join address has responded. */
    void onResponse(String joinAddress) {
        onOutcome(seed -> seed.addressText().equals(joinAddress));
        seeds.forEach((seed, backoff) -> {
            if (backoff.isTableDeferred && seed.addressText().equals(joinAddress) && isAlone()) {
                backoff.isTableDeferred = false;
                dissemination.contact(seed, /* wantsTable= */ true);
            }
        });
    }

    /** Records that the connection to an address was lost or could not be opened. */
    void onDisconnected(InetSocketAddress address) {
        onOutcome(seed -> seed.address().equals(address));
    }

    private void onOutcome(Predicate<Seed> filter) {
        seeds.forEach((seed, backoff) -> {
            if (filter.test(seed)) {
                backoff.onOutcome();
                wake();
            }
        });
    }

    private void wake() {
        wakeAt = Math.min(wakeAt, clock.now());
    }

    /** Contacts the seeds that an operator has named, regardless of their backoff. */
    void joinNow(List<Seed> requested) {
        requested.stream().filter(seed -> !isKnown(seed)).forEach(seed -> dissemination.contact(seed, isAlone()));
    }

    void tick() {
        long now = clock.now();
        if (now < wakeAt) {
            return;
        }
        boolean isIsolated = isIsolated();
        if (now >= lookup.dueAt(isIsolated)) {
            lookup.onAttempt();
            lookup.onOutcome();
            node.emit(new ProtocolAction.FindSeeds());
        }
        contactDueSeeds(isIsolated);
        long nextRequestAt = LocalClock.NEVER;
        for (Backoff backoff : seeds.values()) {
            nextRequestAt = Math.min(nextRequestAt, backoff.dueAt(isIsolated));
        }
        nextRequestAt = Math.max(nextRequestAt, lastRequestAt + REQUEST_INTERVAL_MILLIS);
        // Wake up in time even if this node becomes isolated meanwhile.
        wakeAt = Math.min(now + MAX_ISOLATED_BACKOFF_MILLIS, lookup.dueAt(isIsolated));
        wakeAt = Math.min(wakeAt, nextRequestAt);
    }

    private void contactDueSeeds(boolean isIsolated) {
        if (clock.now() < lastRequestAt + REQUEST_INTERVAL_MILLIS) {
            return;
        }
        long joinAddresses = seeds.keySet().stream().filter(Seed::isJoinAddress).count();
        contact(Seed::isJoinAddress, Math.ceilDiv(joinAddresses, ROUNDS_PER_SWEEP), isIsolated);
        contact(seed -> !seed.isJoinAddress(), 1, isIsolated);
    }

    private void contact(Predicate<Seed> filter, long maxRequests, boolean isIsolated) {
        long now = clock.now();
        List<Map.Entry<Seed, Backoff>> due = seeds.entrySet().stream()
                .filter(entry -> filter.test(entry.getKey()))
                .filter(entry -> now >= entry.getValue().dueAt(isIsolated))
                .sorted(Map.Entry.comparingByValue(LONGEST_WAITING_FIRST))
                .toList();
        boolean knowsServer = node.table.liveExcept(node.id()).stream().anyMatch(MemberRecord::server);
        int requests = 0;
        for (Map.Entry<Seed, Backoff> entry : due) {
            Backoff backoff = entry.getValue();
            boolean isUrgent = !knowsServer || backoff.lastAttemptAt == LocalClock.LONG_AGO;
            if (requests >= (isUrgent ? maxRequests : 1)) {
                return;
            }
            boolean wantsTable = !backoff.isPending && isAlone();
            backoff.onAttempt();
            if (isKnown(entry.getKey())) {
                // A skipped seed counts as an attempt. Otherwise, all nodes would contact an
                // overloaded server at the moment when they mark it as failed.
                backoff.onOutcome();
            } else {
                // The table can be large, so it is not requested from every seed of a round.
                backoff.isTableDeferred = wantsTable && requests > 0;
                dissemination.contact(entry.getKey(), wantsTable && requests == 0);
                requests++;
                lastRequestAt = now;
            }
        }
    }

    /**
     * Returns whether a seed is a live member, or a failed member that {@link MembershipProtocol} and the other nodes
     * already try to reconnect to.
     */
    private boolean isKnown(Seed seed) {
        MemberRecord member = node.table.findAt(seed.address()).orElse(null);
        return member != null
                && (member.isLive()
                        || (member.state() == State.FAILED && member.id().equals(seed.nodeId()) && !isAlone()));
    }

    private boolean isAlone() {
        return node.table.liveExcept(node.id()).isEmpty();
    }

    /** Returns whether this node is alone, or is a client agent that knows no live server. */
    private boolean isIsolated() {
        return node.table.liveExcept(node.id()).stream()
                .noneMatch(member -> member.server() || node.record().server());
    }
}
