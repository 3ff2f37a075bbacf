package registry.server.raft;

/**
 * A listener for the Raft events of this server, used for metrics. Its methods are called on JRaft's threads and must
 * not block.
 */
public interface RaftListener {
    /** Reports how long a command that this server proposed took to commit. */
    default void committed(long nanos) {}

    /**
     * Reports that the leader has checked its contact with a quorum. {@code millis} is the time since a quorum last
     * responded. Not called if this server is the only voter.
     */
    default void quorumChecked(long millis) {}

    default void electionStarted() {}

    default void electionWon() {}
}
