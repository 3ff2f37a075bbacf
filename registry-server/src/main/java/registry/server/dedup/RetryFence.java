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
 * permission. If that write is a retry, an earlier attempt may have been applied already, or may
 * still be on its way to the log. The fence reports the earlier attempt's outcome in the first
 * case, and records the rejection in the log in the second.
 *
 * @param state supplies the current state
 * @param log proposes a command as part of the current write; throws if it is rejected
 */
public record RetryFence(Supplier<State> state, Consumer<Op<?>> log) {
    /**
     * Returns normally if the current write will never be applied, so that the caller may report
     * the rejection. Blocks.
     *
     * @param mayUseLog false for callers that must not be able to append to the log
     * @throws ApiException the outcome of an earlier attempt, or an unknown outcome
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
                // Proposing the rejection returns normally only if an earlier attempt reached the
                // log first.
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
