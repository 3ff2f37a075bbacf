package registry.server.raft;

/**
 * A listener for the Raft events of this server, used for metrics. Its methods are called on JRaft's threads and must
 * not block.
 */
public interface RaftListener {
    /** Reports how long a command that this server proposed took to commit. */
    default void committed(long nanos) {}

    /**
     * Reports the time since a voting follower last responded. The leader calls this for each one in its quorum check.
     */
    default void followerChecked(long millis) {}

    /** Reports an election that this server has started, even if it ended with the pre-vote. */
    default void electionStarted() {}

    default void electionWon() {}
}
