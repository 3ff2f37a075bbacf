package registry.server.dedup;

import registry.rpc.RequestId;
import registry.rpc.WriteContext;
import registry.server.state.Op;
import registry.server.state.ResultType;
import registry.server.state.Tx;

/**
 * The envelope of a command that is applied only once, however often its write is retried. Its
 * result is the command's result, or the {@link registry.api.ApiException} that rejected the
 * command. The rejection is not thrown, because that would discard its stored outcome.
 *
 * @param part the position of the command among the commands of its write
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
