package registry.agent.gossip;

/**
 * The protocol's clock, in milliseconds. It stands still while this process is stalled, for example
 * on an overloaded host, so that a local stall does not count toward the timeouts of other members.
 */
class LocalClock {
    /** How late a step may run before the delay is treated as a stall. */
    private static final long LATE = 20;

    private final long started;
    private long now;
    private long heldUp;
    private long wallOffset;

    LocalClock(long now) {
        this.started = now;
        this.now = now;
    }

    /**
     * Advances the clock.
     *
     * @param time the current monotonic time
     * @param due the time on this clock at which the next step was due
     * @return the duration of the stall, or 0 if the step is on time
     */
    long advance(long time, long due) {
        long late = time - heldUp - due;
        now = time - heldUp;
        if (late <= LATE) {
            return 0;
        }
        heldUp += late;
        now = due;
        return late;
    }

    long now() {
        return now;
    }

    /** Converts a time on this clock to the monotonic time that {@link #advance} takes. */
    long timeOf(long moment) {
        return moment + heldUp;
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
