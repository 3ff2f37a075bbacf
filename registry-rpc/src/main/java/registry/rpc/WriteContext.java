package registry.rpc;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The request ID of the write that the current thread is handling. The code that proposes commands reads the ID from
 * this context, so the ID does not have to be passed through every method. If an endpoint proposes several commands for
 * one write, it must propose them in the same order on every attempt, except for a {@linkplain #prepare preparation}.
 */
public final class WriteContext {
    /** The position of a {@linkplain #prepare preparation}. */
    public static final int PREPARATION_PART = -1;

    private static final ScopedValue<WriteContext> CURRENT = ScopedValue.newInstance();

    private final RequestId id;
    private int parts;

    private WriteContext(RequestId id) {
        this.id = id;
    }

    /** Runs an operation with {@code id} as the current request ID. A null ID leaves the context unchanged. */
    public static <T, X extends Throwable> T as(
            @Nullable RequestId id, ScopedValue.CallableOp<? extends T, X> operation) throws X {
        return id == null
                ? operation.call()
                : ScopedValue.where(CURRENT, new WriteContext(id)).call(operation);
    }

    /**
     * Runs a step that proposes one command ahead of a write's own, and that a retry may no longer need. That command
     * gets a position of its own. Otherwise, the retry's own command would take its place and count as a duplicate.
     */
    public static void prepare(Runnable step) {
        if (!CURRENT.isBound()) {
            step.run();
            return;
        }
        var context = new WriteContext(CURRENT.get().id);
        context.parts = PREPARATION_PART;
        ScopedValue.where(CURRENT, context).run(step);
    }

    /** Returns the current request ID, or null if there is none. */
    public static @Nullable RequestId id() {
        return CURRENT.isBound() ? CURRENT.get().id : null;
    }

    /**
     * Returns the request ID of the write that the current thread is handling, if the write is a retry and this attempt
     * has not proposed a Raft command yet. Otherwise returns empty.
     */
    public static Optional<RequestId> unloggedRetry() {
        return CURRENT.isBound() && CURRENT.get().id.isRetry() && CURRENT.get().parts == 0
                ? Optional.of(CURRENT.get().id)
                : Optional.empty();
    }

    /** Returns the position of the next command within the current write, starting at 0, and advances the position. */
    public static int nextPart() {
        return CURRENT.get().parts++;
    }
}
