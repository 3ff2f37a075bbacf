package registry.server.kv;

import java.util.List;
import registry.api.KvWrite;
import registry.server.state.Op;
import registry.server.state.Tx;

public sealed interface KvOp<R> extends Op<R> {
    /**
     * A command that performs one write and returns whether it succeeded. An unconditional delete always returns true.
     */
    record Write(KvWrite write) implements KvOp<Boolean> {
        @Override
        public Boolean apply(Tx tx) {
            return new KvWriteExecutor(tx).write(write);
        }
    }

    /**
     * A command that starts the pending {@linkplain LockDelay lock-delays} of all locks released at or before
     * {@code index}. It returns the number of delays started.
     *
     * @param index an index that the leader has applied
     * @param time when the leader applied that index, in cluster time ({@link registry.server.state.State#time})
     */
    record StartLockDelays(long index, long time) implements KvOp<Integer> {
        @Override
        public Integer apply(Tx tx) {
            return new KvWriteExecutor(tx).startLockDelays(index, time);
        }
    }

    /** A command that ends all lock-delays when a test cluster is reset. It returns their number. */
    record ClearLockDelays() implements KvOp<Integer> {
        @Override
        public Integer apply(Tx tx) {
            List<LockDelay> delays = List.copyOf(tx.table(KvTable.DELAYS).rows().values());
            delays.forEach(delay -> tx.delete(KvTable.DELAYS, delay.key()));
            return delays.size();
        }
    }

    /**
     * A command that removes expired lock-delays and the tombstones older than {@code ttlMillis}, and returns the
     * number of removed tombstones.
     */
    record Reap(long ttlMillis) implements KvOp<Integer> {
        @Override
        public Integer apply(Tx tx) {
            return new KvWriteExecutor(tx).reap(ttlMillis);
        }
    }
}
