package registry.server.state;

import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The holder of the current state. The state machine thread is the only writer. Readers get an immutable {@link State}
 * and never block.
 */
@SuppressWarnings("NonAtomicVolatileUpdate") // Only the state machine thread writes.
public final class StateStore {
    /** The amount added to {@code replacedBytes} when the whole state is replaced. It is larger than any heap. */
    private static final long WHOLE_STATE_BYTES = 1L << 40;

    private final AtomicReference<State> current = new AtomicReference<>(State.empty());
    private final StateWatches stateWatches;

    /**
     * The {@linkplain Tx#paths watch paths} that have changed since the last {@link #wake}. Only the state machine
     * thread uses this field.
     */
    private final Set<String> changed = new HashSet<>();

    private boolean isReplaced;

    /**
     * The estimated total size of all rows ever replaced or deleted. Replacing or discarding the whole state counts as
     * {@link #WHOLE_STATE_BYTES}. Only the state machine thread writes this field.
     */
    private volatile long replacedBytes;

    private volatile long restoreIndex;

    public StateStore(StateWatches stateWatches) {
        this.stateWatches = stateWatches;
    }

    public State current() {
        return current.get();
    }

    /**
     * Returns the estimated total size, in bytes, of all rows ever replaced or deleted. A reader that holds an old
     * state can use the increase in this value to estimate how much extra memory the old state retains. Replacing or
     * discarding the whole state adds an amount that is larger than any heap.
     */
    public long replacedBytes() {
        return replacedBytes;
    }

    /**
     * Returns the index of the last {@linkplain Tx#restore restore} that this process has applied, or 0. A later call
     * of {@link #current} includes that restore.
     */
    public long restoreIndex() {
        return restoreIndex;
    }

    public StateWatches watches() {
        return stateWatches;
    }

    /** Makes the transaction's state current. Blocking queries are not woken until {@link #wake} is called. */
    public void commit(Tx tx) {
        replacedBytes += tx.isReplaced() ? WHOLE_STATE_BYTES : tx.replacedBytes();
        current.set(tx.after());
        if (tx.isReplaced()) {
            restoreIndex = tx.index();
        }
        isReplaced |= tx.isReplaced();
        changed.addAll(tx.paths());
    }

    /**
     * Wakes the queries whose watched data has changed since the last call. Wakes all queries if the whole state was
     * replaced.
     */
    public void wake() {
        if (isReplaced) {
            stateWatches.wakeAll();
        } else {
            stateWatches.fire(changed);
        }
        isReplaced = false;
        changed.clear();
    }

    /** Discards the state to free memory for a snapshot that is about to be loaded. Wakes no queries. */
    public void discard() {
        replacedBytes += WHOLE_STATE_BYTES;
        current.set(State.empty());
    }

    /** Replaces the whole state and wakes all queries. */
    public void replace(State state) {
        replacedBytes += WHOLE_STATE_BYTES;
        current.set(state);
        stateWatches.wakeAll();
    }
}
