package registry.server.rpc;

import java.util.function.Consumer;
import registry.server.state.Op;

/** Appends commands to the Raft log and waits for their results. */
public interface Proposer {
    /**
     * Blocks until the command is durable on a quorum and has been applied on this server.
     *
     * @return the result of {@link Op#apply}
     * @throws registry.api.ApiException if the command was rejected or could not be proposed. If the kind is
     *     {@code UNKNOWN}, the command may or may not have been applied.
     */
    <R> R propose(Op<R> op);

    /**
     * Returns a proposer that runs {@code check} on each command before proposing it. The check rejects a command by
     * throwing an exception.
     */
    default Proposer checkedBy(Consumer<Op<?>> check) {
        return new Proposer() {
            @Override
            public <R> R propose(Op<R> op) {
                check.accept(op);
                return Proposer.this.propose(op);
            }
        };
    }
}
