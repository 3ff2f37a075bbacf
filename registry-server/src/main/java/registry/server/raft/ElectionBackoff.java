package registry.server.raft;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Exponential backoff for the election timeout on overloaded hosts. Failed elections, late timers and frequent leader
 * changes suggest that the servers are slow rather than down. With a fixed timeout, their elections could interrupt
 * each other indefinitely.
 *
 * <p>The timeout is multiplied by a factor that does not raise it beyond eight seconds. The factor doubles after a
 * failed election, and when a term starts within 30 seconds of the previous one. A timer that fires more than 200 ms
 * late raises the factor to at least 2. The factor is halved after every five seconds without any of these events.
 *
 * <p>All timestamps are {@link System#nanoTime} values. This class is thread-safe.
 */
final class ElectionBackoff {
    private static final int MAX_TIMEOUT_MILLIS = 8_000;

    /** A backoff whose factor is always 1. */
    static final ElectionBackoff NONE = new ElectionBackoff(MAX_TIMEOUT_MILLIS);

    private static final long DECAY_INTERVAL_NANOS = 5_000_000_000L;

    /**
     * The window for detecting repeated elections. If two terms start within this time, the leader was probably slow
     * rather than down.
     */
    private static final long REPEATED_ELECTION_WINDOW_NANOS = 30_000_000_000L;

    /** The delay above which a timer counts as late. */
    private static final long TIMER_DELAY_THRESHOLD_NANOS = 200_000_000;

    private final int maxDoublings;

    @GuardedBy("this")
    private int doublings;

    @GuardedBy("this")
    private long lastBackoffNanos;

    @GuardedBy("this")
    private boolean hasPreviousTerm;

    @GuardedBy("this")
    private long lastTermStartNanos;

    ElectionBackoff(int electionTimeoutMillis) {
        int maxFactor = Math.max(1, MAX_TIMEOUT_MILLIS / electionTimeoutMillis);
        maxDoublings = Integer.numberOfTrailingZeros(Integer.highestOneBit(maxFactor));
    }

    /** Records the start of a new term. */
    synchronized void onTermStarted(long now) {
        if (hasPreviousTerm && now - lastTermStartNanos < REPEATED_ELECTION_WINDOW_NANOS) {
            backOff(currentDoublings(now) + 1, now);
        }
        hasPreviousTerm = true;
        lastTermStartNanos = now;
    }

    /** Records an election that ended without a leader. */
    synchronized void onElectionFailed(long now) {
        backOff(currentDoublings(now) + 1, now);
        // The failed election is retried in a new term. Forget the previous term, so that the start
        // of the new term does not double the timeout a second time.
        hasPreviousTerm = false;
    }

    /** Records that a timer fired {@code delayNanos} after its scheduled time. */
    synchronized void onTimerFired(long delayNanos, long now) {
        if (delayNanos > TIMER_DELAY_THRESHOLD_NANOS) {
            backOff(Math.max(1, currentDoublings(now)), now);
        }
    }

    @GuardedBy("this")
    private void backOff(int doublings, long now) {
        this.doublings = Math.min(maxDoublings, doublings);
        lastBackoffNanos = now;
    }

    /** Returns the current multiplier for election timeouts. */
    synchronized int factor(long now) {
        return 1 << currentDoublings(now);
    }

    @GuardedBy("this")
    private int currentDoublings(long now) {
        return (int) Math.max(0, doublings - (now - lastBackoffNanos) / DECAY_INTERVAL_NANOS);
    }
}
