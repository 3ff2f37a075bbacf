package registry.server.raft;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import registry.api.ApiException;
import registry.rpc.Freshness;

/**
 * A replicated log of opaque commands. An acknowledged command survives crashes, and all servers apply the same
 * commands in the same order.
 */
public interface ReplicatedLog {
    /** The {@link #lastContactMillis} value of a server that has not caught up since it started. */
    long NEVER = Freshness.NEVER;

    /** The term that lets a leader {@linkplain #propose propose} a command in any term. */
    long ANY_TERM = -1;

    /** The time limit for a write to enter the proposal queue, and again for its result. */
    Duration WRITE_TIMEOUT = Duration.ofSeconds(30);

    /**
     * Proposes a command. Once a quorum has the command on disk and this server has applied it, the future completes on
     * the state machine thread with the result of {@link StateMachine#apply}.
     *
     * <p>Otherwise the future fails with an {@link ApiException} of one of these kinds:
     *
     * <ul>
     *   <li>{@code NO_LEADER} if this server is not the leader or has not yet applied all entries of earlier terms
     *   <li>{@code OVERLOADED} if the proposal queue is full
     *   <li>{@code TOO_LARGE} if the command exceeds the size limit
     *   <li>{@code UNKNOWN} if the command may or may not have been applied
     * </ul>
     *
     * @param term the only term in which the command may enter the log, or {@link #ANY_TERM}. In another term, the
     *     future fails with {@code NO_LEADER}.
     */
    CompletableFuture<Object> propose(byte[] command, long term);

    /**
     * Runs Raft's read index protocol. The returned future completes when the local state contains every write that was
     * acknowledged before this call. On the leader, a read that follows is linearizable. A follower can be ahead of the
     * leader, because it may apply a command first.
     */
    CompletableFuture<Void> readIndex();

    /**
     * Blocks until {@link #readIndex} has completed.
     *
     * @throws ApiException {@code NO_LEADER} if no quorum has confirmed a leader
     */
    default void awaitReadIndex() throws InterruptedException {
        try {
            readIndex().get();
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        }
    }

    /**
     * Returns whether this server is the leader, has applied an entry of its current term, and has heard from a quorum
     * within the election timeout plus one second.
     */
    boolean isReadyLeader();

    /** Returns this server's current term, or 0 while Raft is not running. */
    long term();

    /** Returns the ID of the current leader, or empty if no leader is known. */
    Optional<String> leaderId();

    /** Returns the leader's RPC address as {@code ip:port}, or empty if it is unknown. */
    Optional<String> leaderAddress();

    /**
     * Returns an upper bound for the age of the local state, in milliseconds. The bound applies to any state that is
     * read after this call. The result is 0 on a leader that has heard from a quorum within JRaft's lease timeout,
     * which is slightly shorter than the election timeout. It is {@link #NEVER} until this process has caught up with a
     * leader.
     */
    long lastContactMillis();
}
