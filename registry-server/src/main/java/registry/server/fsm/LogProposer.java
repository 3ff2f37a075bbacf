package registry.server.fsm;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import registry.api.ApiException;
import registry.common.task.Clock;
import registry.server.dedup.DedupOp;
import registry.server.raft.Consensus;
import registry.server.raft.WriteTimeout;
import registry.server.rpc.Proposer;
import registry.server.state.Op;
import registry.server.state.StateStore;
import registry.server.upgrade.FeatureLevelGate;

/**
 * A proposer that appends commands to the Raft log without any admission check, and waits for their results.
 *
 * @param fsm provides the cluster time of the commands
 * @param clock provides the wall-clock time, with which commands timestamp health changes
 * @param term the only term in which commands may enter the log, or {@link Consensus#ANY_TERM}
 */
public record LogProposer(Consensus consensus, Fsm fsm, Clock clock, WriteTimeout timeout, long term)
        implements Proposer {
    public LogProposer(Consensus consensus, Fsm fsm, Clock clock) {
        this(consensus, fsm, clock, new WriteTimeout(Consensus.WRITE_TIMEOUT, clock), Consensus.ANY_TERM);
    }

    /** Returns a proposer whose commands fail with {@code NO_LEADER} unless they enter the log in the given term. */
    public Proposer inTerm(long onlyTerm) {
        return new LogProposer(consensus, fsm, clock, timeout, onlyTerm);
    }

    @Override
    @SuppressWarnings("unchecked") // The state machine returns the result of the op.
    public <R> R propose(Op<R> op) {
        return (R)
                submit(GuardedOp.wrap(DedupOp.wrap(op, CommandCodec.typeOf(op).resultType())));
    }

    /**
     * Proposes a command that is not part of the write that the current thread is handling. The command does not carry
     * the request ID of that write.
     */
    private void proposeOutsideWrite(Op<?> op) {
        submit(op);
    }

    /**
     * Returns a proposer that appends a command to the Raft log only if every server supports the feature level that
     * the command requires.
     */
    public Proposer gatedByFeatureLevel(StateStore store) {
        return new FeatureLevelGate(
                this,
                this::proposeOutsideWrite,
                store,
                consensus,
                op -> CommandCodec.typeOf(op).featureLevel(),
                Features.SUPPORTED_LEVEL);
    }

    private Object submit(Op<?> command) {
        // Start any pending lock-delays before appending this command. They do not need to start
        // earlier, because they affect only later commands. If starting them fails, they stay
        // pending, and their keys still cannot be acquired.
        fsm.startLockDelays().ifPresent(start -> {
            var _ = append(start);
        });
        return await(append(command));
    }

    private CompletableFuture<Object> append(Op<?> op) {
        return consensus.propose(CommandCodec.encode(op, fsm.time(), clock.millis()), term);
    }

    private Object await(CompletableFuture<Object> applied) {
        try {
            Object result = timeout.await(applied);
            if (result instanceof ApiException rejection) {
                throw rejection;
            }
            return result;
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ApiException(
                    ApiException.Kind.UNKNOWN,
                    "interrupted while waiting for the Raft log; the write may or may not have been applied",
                    e);
        }
    }
}
