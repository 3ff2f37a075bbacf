package registry.agent.gossip.protocol;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.MemberTable;
import registry.common.util.LruMap;

/**
 * The pending failure reports about members that this node does not probe directly. A report is applied at its
 * deadline, unless the member refutes it or sends this node a message first. Shortly before the deadline, this node
 * pings the member once. The ping is needed because a member normally learns of a report from its neighbors, which may
 * all be down. All times are in milliseconds on the {@link LocalClock}. This class is not thread-safe.
 */
final class Suspicions {
    private static final long TIMEOUT_MILLIS = FailureDetector.REPORTED_FAILURE_TIMEOUT_MILLIS;

    /** The time between the ping and the deadline. */
    private static final long PING_TIMEOUT_MILLIS = 300;

    private static final int MAX_DISPROVED_REPORTS = 256;

    private final LocalClock clock;

    /** The reports about members that have not been pinged yet, ordered by deadline. */
    private final SequencedMap<UUID, Report> pending = new LinkedHashMap<>();

    /** The reports about members that have been pinged, ordered by deadline. */
    private final SequencedMap<UUID, Report> pinged = new LinkedHashMap<>();

    /** The last report about each process that was dropped because the process responded to the ping. */
    private final Map<UUID, MemberRecord> disproved = new LruMap<>(MAX_DISPROVED_REPORTS);

    /** The time by which this node expects to have caught up on the updates that it missed while it was unreachable. */
    private long caughtUpAt;

    private record Report(MemberRecord failure, long deadline) {}

    Suspicions(LocalClock clock) {
        this.clock = clock;
    }

    /** Adds a report and returns true, or returns false if a report about the process is pending. */
    boolean add(MemberRecord failure) {
        long deadline = Math.max(clock.now(), caughtUpAt) + TIMEOUT_MILLIS;
        return !pinged.containsKey(failure.process())
                && pending.putIfAbsent(failure.process(), new Report(failure, deadline)) == null;
    }

    /** Returns whether a report about the process is pending and the process has been pinged. */
    boolean wasPinged(UUID process) {
        return pinged.containsKey(process);
    }

    /** Records that a member has responded to the ping that this report caused. */
    void markDisproved(MemberRecord failure) {
        disproved.put(failure.process(), failure);
    }

    /**
     * Returns whether a report is no newer than one that a ping has disproved. Forwarding such a report again would
     * keep it circulating until the member's refutation arrives.
     */
    boolean isDisproved(MemberRecord failure) {
        MemberRecord earlier = disproved.get(failure.process());
        return earlier != null && !MemberTable.supersedes(failure, earlier);
    }

    /** Removes and returns the report about a process, or returns null if there is none. */
    @Nullable
    MemberRecord remove(UUID process) {
        Report removed = (wasPinged(process) ? pinged : pending).remove(process);
        return removed == null ? null : removed.failure();
    }

    /** Returns the time at which {@link #tick} is due, or {@link LocalClock#NEVER}. */
    long nextDeadline() {
        return Math.min(nextPingAt(), nextExpiryAt());
    }

    private long nextPingAt() {
        return pending.isEmpty()
                ? LocalClock.NEVER
                : pending.firstEntry().getValue().deadline() - PING_TIMEOUT_MILLIS;
    }

    private long nextExpiryAt() {
        return pinged.isEmpty()
                ? LocalClock.NEVER
                : pinged.firstEntry().getValue().deadline();
    }

    /**
     * Processes the reports that are due.
     *
     * @param ping receives each report whose member must be pinged now
     * @param apply receives each report that has reached its deadline, after its removal
     */
    void tick(Consumer<MemberRecord> ping, Consumer<MemberRecord> apply) {
        while (clock.now() >= nextPingAt()) {
            Report report = pending.pollFirstEntry().getValue();
            pinged.put(report.failure().process(), report);
            ping.accept(report.failure());
        }
        while (clock.now() >= nextExpiryAt()) {
            apply.accept(pinged.pollFirstEntry().getValue().failure());
        }
    }

    /**
     * Discards the reports, and gives members more time to refute new ones. This method is called after this node was
     * stalled, or has refuted incorrect gossip about itself. The node may have missed other members' refutations and
     * needs time to catch up.
     */
    void reset() {
        pending.clear();
        pinged.clear();
        caughtUpAt = clock.now() + 2 * Dissemination.COMPARE_INTERVAL_MILLIS;
    }

    /** Restarts the wait for refutations, because they may be in this node's backlog. */
    void postpone() {
        long earliest = clock.now() + TIMEOUT_MILLIS;
        for (Map<UUID, Report> reports : List.of(pending, pinged)) {
            reports.replaceAll((_, report) -> new Report(report.failure(), Math.max(report.deadline(), earliest)));
        }
    }
}
