package registry.common.encryption;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Arrays;

/**
 * A sliding window for replay protection. It accepts each sequence number of a sender once, and rejects a number that
 * 64 higher ones have overtaken. The numbers can have gaps.
 */
final class ReplayWindow {
    private static final int WIDTH = 64;

    /** The highest accepted numbers in ascending order, preceded by -1 while there are too few. */
    @GuardedBy("this")
    private final long[] accepted = new long[WIDTH];

    ReplayWindow() {
        Arrays.fill(accepted, -1);
    }

    synchronized boolean tryAccept(long number) {
        int lower = -Arrays.binarySearch(accepted, number) - 1;
        if (lower <= 0) {
            return false;
        }
        System.arraycopy(accepted, 1, accepted, 0, lower - 1);
        accepted[lower - 1] = number;
        return true;
    }
}
