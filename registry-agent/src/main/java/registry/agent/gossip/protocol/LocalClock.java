package registry.agent.gossip.protocol;

/**
 * The protocol's clock, in milliseconds. The clock stops while this process is stalled, for example on an overloaded
 * host. A local stall therefore does not make other members appear to have timed out.
 */
class LocalClock {
    /** A time that is never reached. */
    static final long NEVER = Long.MAX_VALUE;

    /** A time so far in the past that every timeout has expired. Subtracting it does not overflow. */
    static final long LONG_AGO = Long.MIN_VALUE / 2;

    /**
     * The stall threshold. If a protocol step starts late by more than this time, this process is considered to have
     * stalled.
     */
    private static final long STALL_THRESHOLD_MILLIS = 20;

    private final long started;
    private long now;
    private long stalledMillis;
    private long wallOffset;

    LocalClock(long now) {
        this.started = now;
        this.now = now;
    }

    /**
     * Advances the clock at the start of a protocol step. If the step starts more than 20 ms after {@code due}, this
     * process is considered to have stalled. The clock then advances only to {@code due}, so the stall does not count
     * toward any timeout.
     *
     * @param time the current monotonic time
     * @param due the time at which the step should have started, on this clock
     * @return the duration of the stall in milliseconds, or 0 if there was none
     */
    long advance(long time, long due) {
        long delayMillis = time - stalledMillis - due;
        now = time - stalledMillis;
        if (delayMillis <= STALL_THRESHOLD_MILLIS) {
            return 0;
        }
        stalledMillis += delayMillis;
        now = due;
        return delayMillis;
    }

    long now() {
        return now;
    }

    /** Converts a time on this clock to the monotonic time that {@link #advance} takes. */
    long toMonotonic(long localTime) {
        return localTime + stalledMillis;
    }

    long upMillis() {
        return now - started;
    }

    void setWall(long wallMillis) {
        wallOffset = wallMillis - now;
    }

    /** Returns the wall-clock time, which is used for the timestamps in member records. */
    long wall() {
        return now + wallOffset;
    }
}
