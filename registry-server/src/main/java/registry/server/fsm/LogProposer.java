package registry.server.fsm;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.LongSupplier;
import registry.api.ApiException;
import registry.server.dedup.DedupOp;
import registry.server.raft.Consensus;
import registry.server.raft.WriteTimeout;
import registry.server.rpc.Proposer;
import registry.server.state.Op;

/**
 * Encodes ops with the leader's time, and waits for what the log makes of them.
 *
 * @param fsm sets the time of the commands
 * @param wallMillis the wall clock, which commands tell to people only
 */
public record LogProposer(Consensus consensus, Fsm fsm, LongSupplier wallMillis)
        implements Proposer {
    private static final WriteTimeout TIMEOUT = new WriteTimeout(Duration.ofSeconds(30));

    @Override
    public Object propose(Op wanted) {
        // Only a later command can observe a lock-delay, so it is enough to start it just before
        // the next one. If this proposal fails, the delay stays pending and the key stays blocked.
        fsm.startLockDelays().ifPresent(this::append);
        return await(append(DedupOp.wrap(wanted)));
    }

    private CompletableFuture<Object> append(Op op) {
        return consensus.propose(CommandCodec.encode(op, fsm.time(), wallMillis.getAsLong()));
    }

    private static Object await(CompletableFuture<Object> applied) {
        try {
            Object result = TIMEOUT.await(applied);
            if (result instanceof ApiException refusal) {
                throw refusal;
            }
            return result;
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ApiException(
                    ApiException.Kind.UNKNOWN,
                    "interrupted, the write may or may not have been applied",
                    e);
        }
    }
}
