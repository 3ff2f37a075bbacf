package registry.server.raft;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import registry.api.ApiException;
import registry.api.duration.GoDuration;
import registry.common.task.Clock;

/**
 * A timeout for writes that wait for the Raft log. This class is thread-safe.
 *
 * <p>A timed wait on a virtual thread schedules and cancels a timer, which costs about a tenth of the CPU time of a
 * small write. To avoid that cost, one timer checks all deadlines periodically while any write is pending. That timer
 * uses neither Raft's locks nor the disk. Timeouts therefore fire even when Raft's own threads are blocked, for example
 * by a stalled disk during a voter change.
 */
public final class WriteTimeout {
    /** The number of deadline checks per timeout period. A timeout can fire up to one check interval late. */
    private static final int CHECKS_PER_TIMEOUT = 30;

    private final Duration timeout;
    private final Clock clock;

    /** The deadlines of the pending writes, as {@link Clock#nanos} values. */
    private final Map<CompletableFuture<?>, Long> deadlines = new ConcurrentHashMap<>();

    private final AtomicBoolean checking = new AtomicBoolean();

    public WriteTimeout(Duration timeout, Clock clock) {
        this.clock = clock;
        this.timeout = timeout;
    }

    /**
     * Waits for the result of a proposal. A timeout does not complete {@code proposal}, because the command still
     * occupies the Raft queue and may be applied later.
     *
     * @throws ExecutionException if the proposal fails or times out. After a timeout, the cause is an
     *     {@link ApiException} of kind {@code UNKNOWN}.
     */
    public <T> T await(CompletableFuture<T> proposal) throws ExecutionException, InterruptedException {
        CompletableFuture<T> result = proposal.copy();
        deadlines.put(result, clock.nanos() + timeout.toNanos());
        try {
            scheduleCheck();
            return result.get();
        } finally {
            deadlines.remove(result);
        }
    }

    private void scheduleCheck() {
        if (checking.compareAndSet(false, true)) {
            clock.after(timeout.dividedBy(CHECKS_PER_TIMEOUT), this::checkDeadlines);
        }
    }

    private void checkDeadlines() {
        long now = clock.nanos();
        deadlines.forEach((result, deadline) -> {
            if (now - deadline >= 0) {
                result.completeExceptionally(timedOut());
            }
        });
        // Clear the flag before checking for pending writes. A write that arrives concurrently is
        // then either noticed here or schedules the next check itself.
        checking.set(false);
        if (!deadlines.isEmpty()) {
            scheduleCheck();
        }
    }

    private ApiException timedOut() {
        return new ApiException(
                ApiException.Kind.UNKNOWN,
                "timed out after %s waiting for the Raft log; the write may or may not have been applied"
                        .formatted(GoDuration.format(timeout)));
    }
}
