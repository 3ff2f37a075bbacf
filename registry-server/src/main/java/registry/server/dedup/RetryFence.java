package registry.server.dedup;

import java.util.function.Consumer;
import java.util.function.Supplier;
import registry.api.ApiException;
import registry.rpc.RequestId;
import registry.rpc.WriteContext;
import registry.server.state.Op;
import registry.server.state.State;

/**
 * A guard against reporting a retried write as rejected when an earlier attempt has succeeded or can still succeed.
 *
 * <p>An endpoint can reject a write without appending to the Raft log, for example because the caller lacks a
 * permission. If that write is a retry, an earlier attempt may have succeeded already, or may still be in flight. If
 * the earlier attempt has been applied, the fence reports the outcome of that attempt. Otherwise, the fence records the
 * rejection in the log, so that the earlier attempt is also rejected if it arrives later.
 *
 * @param state supplies the current state
 * @param log proposes a command as part of the current write, and throws if the command is rejected
 */
public record RetryFence(Supplier<State> state, Consumer<Op<?>> log) {
    /**
     * Rejects the current write if it is a first attempt but already has an outcome. That outcome belongs to another
     * write of a client that has gone back in time, or to a retry that has overtaken this attempt. The state machine
     * cannot do this check, because the log does not say whether a command is a retry.
     */
    public void rejectReusedId() {
        RequestId id = WriteContext.id();
        if (id != null && !id.isRetry() && DedupTable.outcome(state.get(), id).isPresent()) {
            throw RequestId.staleError();
        }
    }

    /**
     * Makes the rejection of the current write final. If this method returns normally, the caller may report the
     * rejection, because no attempt of the write will be applied afterward. This method may block on a Raft proposal.
     *
     * @param mayUseLog whether the rejection may be recorded in the Raft log. Pass false for a client that is not
     *     allowed to cause log writes.
     * @throws ApiException with the outcome of an earlier attempt, or of kind {@code UNKNOWN} if the outcome cannot be
     *     determined
     */
    public void confirm(ApiException rejection, boolean mayUseLog) {
        RequestId id = WriteContext.unloggedRetry().orElse(null);
        if (id == null) {
            return;
        }
        RejectOp reject = RejectOp.of(rejection);
        ApiException outcome = DedupTable.outcome(state.get(), id).orElse(null);
        if (outcome == null && mayUseLog) {
            try {
                log.accept(reject);
                // Applying a RejectOp always throws, but this proposal returned normally. The
                // RejectOp was therefore skipped as a duplicate of an earlier attempt that reached
                // the log first. Look up the outcome of that attempt.
                outcome = DedupTable.outcome(state.get(), id).orElse(null);
            } catch (ApiException logged) {
                outcome = logged;
            }
        }
        if (outcome == null) {
            throw new ApiException(
                    ApiException.Kind.UNKNOWN,
                    "it is not known whether the write was applied: an earlier attempt may have "
                            + "succeeded, but the retry failed: "
                            + rejection.text());
        }
        if (!reject.raised(outcome)) {
            throw outcome;
        }
    }
}
