package registry.server.dedup;

import registry.rpc.RequestId;
import registry.rpc.WriteContext;
import registry.server.state.Op;
import registry.server.state.ResultType;
import registry.server.state.Tx;

/**
 * A wrapper that applies a command at most once, even if the write is retried. The result is either
 * the command's result or the {@link registry.api.ApiException} that rejected the command. The
 * first attempt returns a rejection instead of throwing it, because throwing would roll back the
 * stored outcome. A later attempt throws the stored rejection.
 *
 * @param part the position of this command within its write, which may consist of several commands
 */
public record DedupOp<R>(RequestId id, int part, Op<R> op, ResultType<R> resultType)
        implements Op<Object> {
    /** Wraps a command if the current thread handles a write with a request ID. */
    public static <R> Op<?> wrap(Op<R> op, ResultType<R> resultType) {
        RequestId id = WriteContext.id();
        return id == null ? op : new DedupOp<>(id, WriteContext.nextPart(), op, resultType);
    }

    @Override
    public Object apply(Tx tx) {
        return DedupTable.apply(tx, this);
    }
}
