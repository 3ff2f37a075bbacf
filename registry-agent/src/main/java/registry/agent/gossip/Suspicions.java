package registry.agent.gossip;

import java.util.LinkedHashMap;
import java.util.SequencedMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The pending failure reports about members that this node does not probe directly. A report is
 * applied at its deadline, unless the member refutes it first. All times are in milliseconds on the
 * {@link LocalClock}. This class is not thread-safe.
 */
final class Suspicions {
    private static final long TIMEOUT_MILLIS = FailureDetector.REPORTED_FAILURE_TIMEOUT_MILLIS;

    private final LocalClock clock;

    /** The reports by process ID, ordered by deadline. */
    private final SequencedMap<UUID, Suspicion> pending = new LinkedHashMap<>();

    /**
     * The time by which this node expects to have caught up on the updates that it missed while it
     * was unreachable.
     */
    private long caughtUpAt;

    private record Suspicion(MemberRecord failure, long deadline) {}

    Suspicions(LocalClock clock) {
        this.clock = clock;
    }

    /** Adds a report, and returns whether the member was not already a suspect. */
    boolean add(MemberRecord failure) {
        long deadline = Math.max(clock.now(), caughtUpAt) + TIMEOUT_MILLIS;
        return pending.putIfAbsent(failure.process(), new Suspicion(failure, deadline)) == null;
    }

    /** Removes and returns the report about a process, or returns null if there is none. */
    @Nullable MemberRecord remove(UUID process) {
        Suspicion removed = pending.remove(process);
        return removed == null ? null : removed.failure();
    }

    /** Returns the earliest deadline, or {@link ProbeTarget#NEVER} if no report is pending. */
    long nextDeadline() {
        return pending.isEmpty() ? ProbeTarget.NEVER : pending.firstEntry().getValue().deadline();
    }

    /** Removes and returns the report with the earliest deadline. A report must be pending. */
    MemberRecord removeFirst() {
        return pending.pollFirstEntry().getValue().failure();
    }

    /**
     * Discards the reports, and gives members more time to refute new ones. This method is called
     * after this node was stalled, or has refuted incorrect gossip about itself. The node may have
     * missed other members' refutations and needs time to catch up.
     */
    void reset() {
        pending.clear();
        caughtUpAt = clock.now() + 2 * Dissemination.COMPARE_INTERVAL_MILLIS;
    }

    /** Restarts the wait for refutations, because they may be in this node's backlog. */
    void postpone() {
        long earliest = clock.now() + TIMEOUT_MILLIS;
        pending.replaceAll((_, suspicion) ->
                new Suspicion(suspicion.failure(), Math.max(suspicion.deadline(), earliest)));
    }
}
