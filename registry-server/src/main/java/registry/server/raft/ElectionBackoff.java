package registry.server.raft;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Lengthens the election timeout on busy machines. When votes come late, the server's own timers
 * fire late, or one leader after the other is missed, the machines are probably busy rather than
 * dead, and elections at the planned pace would interrupt each other for ever. Each such sign
 * doubles the timeout, and each quiet five seconds halve it again.
 */
final class ElectionBackoff {
    private static final int MOST_DOUBLINGS = 4;
    private static final long QUIET_NANOS = 5_000_000_000L;

    /** A leader that is missed so soon after the last one was slow, not dead. */
    private static final long REPEATED_NANOS = 30_000_000_000L;

    /** Late by less is nothing to a timeout of 300 ms. */
    private static final long LATE_NANOS = 200_000_000;

    @GuardedBy("this")
    private int doublings;

    @GuardedBy("this")
    private long lastTrouble;

    @GuardedBy("this")
    private boolean hasBegun;

    @GuardedBy("this")
    private long lastBegun;

    /** A term begins because a server has missed the leader. */
    synchronized void begins(long now) {
        if (hasBegun && now - lastBegun < REPEATED_NANOS) {
            trouble(present(now) + 1, now);
        }
        hasBegun = true;
        lastBegun = now;
    }

    /** An election has ended without a leader. */
    synchronized void failed(long now) {
        trouble(present(now) + 1, now);
        hasBegun = false; // the next one is for the same leader
    }

    /** A timer has run, so many nanoseconds behind its time. */
    synchronized void ran(long late, long now) {
        if (late > LATE_NANOS) {
            trouble(Math.max(1, present(now)), now);
        }
    }

    @GuardedBy("this")
    private void trouble(int doublings, long now) {
        this.doublings = Math.min(MOST_DOUBLINGS, doublings);
        lastTrouble = now;
    }

    /** What a planned time is to be multiplied by. */
    synchronized int factor(long now) {
        return 1 << present(now);
    }

    @GuardedBy("this")
    private int present(long now) {
        return (int) Math.max(0, doublings - (now - lastTrouble) / QUIET_NANOS);
    }
}
