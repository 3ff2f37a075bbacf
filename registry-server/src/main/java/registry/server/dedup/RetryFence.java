package registry.server.dedup;

import java.util.function.Consumer;
import java.util.function.Supplier;
import registry.api.ApiException;
import registry.rpc.RequestId;
import registry.rpc.WriteContext;
import registry.server.state.Op;
import registry.server.state.State;

/**
 * A fence that makes the rejection of a retried write final.
 *
 * <p>An endpoint can reject a write without using the log, for example because of a missing
 * permission. If that write is a retry, an earlier attempt may still succeed or may have succeeded
 * already. If the earlier attempt has been applied, the fence reports its outcome. Otherwise, the
 * fence records the rejection in the log, so that the earlier attempt is rejected too if it arrives
 * later.
 *
 * @param state supplies the current state
 * @param log proposes a command as part of the current write; throws if it is rejected
 */
public record RetryFence(Supplier<State> state, Consumer<Op<?>> log) {
    /**
     * Makes the rejection of the current write final. If this method returns normally, the caller
     * may report the rejection, because no attempt of the write will be applied afterward. This
     * method may block on a Raft proposal.
     *
     * @param mayUseLog false if the client must not be able to append to the log
     * @throws ApiException with the outcome of an earlier attempt, or of kind {@code UNKNOWN} if
     *     the outcome cannot be determined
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
                // A RejectOp always throws when it is applied. If the proposal did not throw, an
                // earlier attempt reached the log first, so look up the outcome of that attempt.
                outcome = DedupTable.outcome(state.get(), id).orElse(null);
            } catch (ApiException logged) {
                outcome = logged;
            }
        }
        if (outcome == null) {
            throw new ApiException(
                    ApiException.Kind.UNKNOWN,
                    "it is not known whether the write was applied: its first attempt got no response, and the retry failed: "
                            + rejection.text());
        }
        if (!reject.raised(outcome)) {
            throw outcome;
        }
    }
}
