package registry.common.task;

/** Delays that start at {@code initialMillis} and double up to {@code maxMillis}. Callers add their own jitter. */
public record ExponentialBackoff(long initialMillis, long maxMillis) {
    /** Returns the delay that follows {@code previousMillis}. The first delay follows 0. */
    public long nextMillis(long previousMillis) {
        return Math.min(Math.max(2 * previousMillis, initialMillis), maxMillis);
    }

    /** Returns the delay after a number of consecutive failures, which is at least 1. */
    public long delayMillis(int failures) {
        return Math.min((long) Math.scalb((double) initialMillis, failures - 1), maxMillis);
    }
}
