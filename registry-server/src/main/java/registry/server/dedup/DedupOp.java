package registry.server.dedup;

import registry.rpc.RequestId;
import registry.rpc.WriteContext;
import registry.server.state.Op;
import registry.server.state.Tx;

/**
 * A command that has its effect only the first time.
 *
 * @param part which of the commands of that write
 */
public record DedupOp(RequestId id, int part, Op op) implements Op {
    /** Returns the command with the current write's request ID, or unchanged if there is none. */
    public static Op wrap(Op op) {
        RequestId id = WriteContext.id();
        return id == null ? op : new DedupOp(id, WriteContext.nextPart(), op);
    }

    @Override
    public Object apply(Tx tx) {
        return DedupTable.apply(tx, this);
    }
}
