package registry.server.raft;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Status;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntConsumer;
import registry.api.ApiException;
import registry.api.ApiException.Kind;

/** The future result of a proposed command. It also serves as JRaft's completion callback for the command. */
final class Proposal extends CompletableFuture<Object> implements Closure {
    // JRaft uses the same status codes for commands that may have entered the log. Only these
    // messages show that it has rejected a command.
    static final String TRANSFERRING = "Is transferring leadership.";
    static final String NOT_LEADER = "Is not leader.";
    static final String STALE_TERM_PREFIX = "expected_term=";

    private final int bytes;
    private final IntConsumer onDone;
    private final long startNanos = System.nanoTime();

    /**
     * Creates a pending proposal.
     *
     * @param onDone called with the command's size when the proposal completes, to release queue capacity
     */
    Proposal(int bytes, IntConsumer onDone) {
        this.bytes = bytes;
        this.onDone = onDone;
    }

    /** Returns the {@link System#nanoTime} at which this proposal was created. */
    long startNanos() {
        return startNanos;
    }

    /** Completes this proposal with the state machine's result. Called on the state machine thread. */
    void onApplied(Object result) {
        onDone.accept(bytes);
        complete(result);
    }

    /**
     * Fails this proposal with JRaft's status. Does nothing if the proposal is already complete, because JRaft also
     * calls this method after {@link #onApplied}.
     */
    @Override
    public void run(Status status) {
        if (isDone()) {
            return;
        }
        onDone.accept(bytes);
        completeExceptionally(toApiException(status));
    }

    /**
     * Converts a JRaft failure to an API error. The result is {@code NO_LEADER} or {@code OVERLOADED} only if the
     * command definitely did not enter the log, because clients may retry those errors on another server.
     */
    static ApiException toApiException(Status status) {
        String message = String.valueOf(status.getErrorMsg());
        return switch (status.getRaftError()) {
            case EBUSY -> message.equals(TRANSFERRING) ? ApiException.noLeader() : overloaded();
            case ENODESHUTDOWN -> ApiException.noLeader();
            case EPERM ->
                message.equals(NOT_LEADER) || message.startsWith(STALE_TERM_PREFIX)
                        ? ApiException.noLeader()
                        : unknownOutcome(message);
            default -> unknownOutcome(message);
        };
    }

    static ApiException overloaded() {
        return new ApiException(Kind.OVERLOADED, "too many pending writes, try again later");
    }

    static ApiException tooLarge(int bytes) {
        return new ApiException(
                Kind.TOO_LARGE,
                "write of %d bytes is too large: the limit is %d bytes"
                        .formatted(bytes, RaftConnections.MAX_COMMAND_BYTES));
    }

    private static ApiException unknownOutcome(String message) {
        return new ApiException(
                Kind.UNKNOWN,
                "Raft could not confirm the write, so it is not known whether the write was applied: " + message);
    }
}
