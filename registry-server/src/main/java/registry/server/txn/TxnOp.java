package registry.server.txn;

import registry.api.Txn;
import registry.api.TxnResult;
import registry.server.state.Op;
import registry.server.state.Tx;

/** A command that applies a transaction atomically. It returns the rows that were read and written, or the errors. */
public record TxnOp(Txn txn) implements Op<TxnResult> {
    @Override
    public TxnResult apply(Tx tx) {
        return TxnExecutor.run(tx, txn);
    }
}
