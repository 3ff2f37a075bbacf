package registry.server.txn;

import registry.api.Txn;
import registry.api.TxnResult;
import registry.server.state.Op;
import registry.server.state.Tx;

/** All steps or none. The result contains what they have read and written, or the errors. */
public record TxnOp(Txn txn) implements Op<TxnResult> {
    @Override
    public TxnResult apply(Tx tx) {
        return TxnExecutor.run(tx, txn);
    }
}
