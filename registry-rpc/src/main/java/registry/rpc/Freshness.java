package registry.rpc;

/** The suitability of a server's state for stale reads, ordered from best to worst. */
public enum Freshness {
    /** The state is at most a few seconds behind the leader's. */
    CURRENT,

    /** The server has fallen behind, for example because it is partitioned from the leader. */
    LAGGING,

    /** The server has not caught up with a leader since it started, and rejects stale reads. */
    NOT_CAUGHT_UP;

    private static final long MAX_CURRENT_AGE_MILLIS = 3_000;

    /** The value of {@code lastContactMillis} for a server that has not caught up with a leader since it started. */
    public static final long NEVER = Long.MAX_VALUE;

    /**
     * Returns the freshness of a server's state, given the time in milliseconds since the server was last known to be
     * up to date with its leader.
     */
    public static Freshness of(long lastContactMillis) {
        if (lastContactMillis == NEVER) {
            return NOT_CAUGHT_UP;
        }
        return lastContactMillis <= MAX_CURRENT_AGE_MILLIS ? CURRENT : LAGGING;
    }
}
