package registry.server.dedup;

import registry.rpc.RequestId;
import registry.rpc.WriteContext;
import registry.server.state.Op;
import registry.server.state.ResultType;
import registry.server.state.Tx;

/**
 * A wrapper that applies a command at most once, even if the write is retried.
 *
 * <p>Applying the wrapper returns the command's result. If the command is rejected on the first attempt, the wrapper
 * returns the {@link registry.api.ApiException} instead of throwing it. Throwing would roll back the transaction,
 * including the stored record of the rejection. Later attempts throw the stored exception.
 *
 * @param part the position of this command within its write, which may consist of several commands
 */
public record DedupOp<R>(RequestId id, int part, Op<R> op, ResultType<R> resultType) implements Op<Object> {
    /**
     * Wraps a command for deduplication if the current thread is handling a write that has a request ID. Otherwise,
     * returns the command unchanged.
     */
    public static <R> Op<?> wrap(Op<R> op, ResultType<R> resultType) {
        RequestId id = WriteContext.id();
        return id == null ? op : new DedupOp<>(id, WriteContext.nextPart(), op, resultType);
    }

    @Override
    public Object apply(Tx tx) {
        return DedupTable.apply(tx, this);
    }
}
