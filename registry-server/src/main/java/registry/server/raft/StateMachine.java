package registry.server.raft;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import registry.server.state.FeatureLevels;

/**
 * The state machine behind {@link Consensus}. One thread calls {@link #apply}, {@link #applied},
 * {@link #load} and {@link #snapshot}.
 */
public interface StateMachine {
    /** An immutable state that another thread writes while commands are applied. */
    interface Snapshot {
        void writeTo(OutputStream out) throws IOException;
    }

    /**
     * Applies one committed command. Never throws because of the command's content: a refusal is a
     * result (an {@link registry.api.ApiException} as a value), the same on all servers.
     */
    Object apply(long index, byte[] command);

    /**
     * All commands that are known to be committed were applied. Whoever waits for a change is woken
     * now, and not by each command: a server that has missed thousands would answer its clients
     * again and again meanwhile, and fall behind.
     */
    default void applied() {}

    /** The present state, by reference. */
    Snapshot snapshot();

    /** Replaces the state by a snapshot whose checksum was verified. */
    void load(InputStream in) throws IOException;

    /**
     * This server leads from now on, in {@code term}; called before any command of that term is
     * applied.
     */
    void leading(long term);

    void following();

    /** Returns the highest feature level that this state machine can apply. */
    default int supportedFeatureLevel() {
        return FeatureLevels.BASE;
    }

    /** Returns the feature level that the current state requires. May be called by any thread. */
    default int requiredFeatureLevel() {
        return FeatureLevels.BASE;
    }
}
