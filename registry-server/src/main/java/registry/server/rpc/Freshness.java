package registry.server.rpc;

/** How suitable the state of a server is for stale reads, ordered from best to worst. */
public enum Freshness {
    /** The state is at most a few seconds behind the leader's. */
    CURRENT,

    /** The server has fallen behind, for example because it is partitioned from the leader. */
    LAGGING;

    private static final long MAX_CURRENT_AGE_MILLIS = 3_000;

    /** Classifies the result of {@link registry.server.raft.Consensus#lastContactMillis}. */
    public static Freshness of(long lastContactMillis) {
        return lastContactMillis <= MAX_CURRENT_AGE_MILLIS ? CURRENT : LAGGING;
    }
}
