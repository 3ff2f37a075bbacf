package registry.server.raft;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import registry.common.identity.ServerStatus;
import registry.server.state.FeatureLevels;

/**
 * The replicated state machine to which {@link ReplicatedLog} applies commands. A single thread calls {@link #apply},
 * {@link #onBatchApplied}, {@link #load} and {@link #snapshot}.
 */
public interface StateMachine {
    /** An immutable view of the state, which another thread can serialize while further commands are applied. */
    interface Snapshot {
        void writeTo(OutputStream out) throws IOException;
    }

    /**
     * Applies a committed command and returns its result, which must be the same on all servers. An invalid command
     * must be rejected by returning an {@link registry.api.ApiException}, because a thrown exception stops the server.
     */
    Object apply(long index, byte[] command);

    /**
     * Signals that a batch of committed commands has been applied. Blocking queries should be woken here rather than
     * after each command. Otherwise a server that is catching up on thousands of commands would respond to its clients
     * repeatedly and fall further behind.
     */
    default void onBatchApplied() {}

    /** Returns a view of the current state without copying it. */
    Snapshot snapshot();

    /** Replaces the state with the contents of a snapshot whose checksum has been verified. */
    void load(InputStream in) throws IOException;

    /**
     * Signals that this server has become the leader. Called before any command of {@code term} is applied, and again
     * with the same term after each failed leadership transfer.
     */
    void onLeadershipAcquired(long term);

    /** Signals that this server has lost leadership, or has started to transfer it. */
    void onLeadershipLost();

    /** Returns the highest feature level that this state machine can apply. */
    default int supportedFeatureLevel() {
        return FeatureLevels.BASE;
    }

    /** Returns the feature level that the current state requires. May be called by any thread. */
    default int requiredFeatureLevel() {
        return FeatureLevels.BASE;
    }

    /** Returns the state of this server's heap. May be called by any thread, and may run a full garbage collection. */
    default ServerStatus.Heap reportHeap() {
        return new ServerStatus.Heap(Runtime.getRuntime().maxMemory(), 0, 0);
    }
}
