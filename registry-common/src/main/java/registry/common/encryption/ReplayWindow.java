package registry.common.encryption;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * A sliding window for replay protection. It accepts each sequence number of a sender once, and rejects numbers that
 * are 64 or more behind the highest one.
 */
final class ReplayWindow {
    private static final int WIDTH = 64;

    @GuardedBy("this")
    private long highest = -1;

    private long seen; // Bit n is set if sequence number (highest - n) has been accepted.

    synchronized boolean tryAccept(long number) {
        if (number < 0) {
            return false;
        }
        long ahead = number - highest;
        if (ahead > 0) {
            seen = ahead >= WIDTH ? 1 : seen << ahead | 1;
            highest = number;
            return true;
        }
        long bit = -ahead;
        if (bit >= WIDTH || (seen >>> bit & 1) != 0) {
            return false;
        }
        seen |= 1L << bit;
        return true;
    }
}
