package registry.server.kv;

import registry.api.KvWrite;
import registry.server.state.Op;
import registry.server.state.Tx;

/** What changes the key-value store. */
public sealed interface KvOp<R> extends Op<R> {
    /**
     * One write. The result is whether the key was written; a deletion without a condition always
     * returns true.
     */
    record Write(KvWrite write) implements KvOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            return new KvChanges(tx).write(write);
        }
    }

    /**
     * Starts the pending {@linkplain LockDelay lock-delays} whose release has become visible. The
     * result is their number.
     *
     * @param index an index that the leader has applied
     * @param time when the leader applied it, as {@link registry.server.state.State#time}
     */
    record StartLockDelays(long index, long time) implements KvOp<Integer> {
        @Override
        public Integer apply(Tx tx) {
            return new KvChanges(tx).startLockDelays(index, time);
        }
    }

    /** Forgets deletions older than {@code ttlMillis}; its result is how many. */
    record Reap(long ttlMillis) implements KvOp<Integer> {
        @Override
        public Integer apply(Tx tx) {
            return new KvChanges(tx).reap(ttlMillis);
        }
    }
}
