package registry.server.raft;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import registry.api.ApiException;
import registry.api.json.GoDuration;

/**
 * A timeout for writes that wait for the Raft log. This class is thread-safe.
 *
 * <p>A timed wait on a virtual thread schedules and cancels a timer, which costs about a tenth of
 * the CPU time of a small write. To avoid that cost, one thread checks all deadlines periodically
 * while any write is pending. That thread uses neither Raft's locks nor the disk. Timeouts
 * therefore fire even when Raft's own threads are blocked, for example by a stalled disk during a
 * voter change.
 */
public final class WriteTimeout {
    /**
     * The number of deadline checks per timeout period. A timeout can fire up to one check interval
     * late.
     */
    private static final int CHECKS_PER_TIMEOUT = 30;

    private final Duration timeout;

    /** The deadlines of the pending writes, as {@link System#nanoTime} values. */
    private final Map<CompletableFuture<?>, Long> deadlines = new ConcurrentHashMap<>();

    private final AtomicBoolean checking = new AtomicBoolean();

    public WriteTimeout(Duration timeout) {
        this.timeout = timeout;
    }

    /**
     * Waits for the result of a proposal. A timeout does not complete {@code proposal}, because the
     * command still occupies the Raft queue and may be applied later.
     *
     * @throws ExecutionException if the proposal fails or times out. After a timeout, the cause is
     *     an {@link ApiException} of kind {@code UNKNOWN}.
     */
    public <T> T await(CompletableFuture<T> proposal)
            throws ExecutionException, InterruptedException {
        CompletableFuture<T> result = proposal.copy();
        deadlines.put(result, System.nanoTime() + timeout.toNanos());
        try {
            if (claimChecking()) {
                Thread.ofVirtual().name("write-timeout").start(this::checkDeadlines);
            }
            return result.get();
        } finally {
            deadlines.remove(result);
        }
    }

    private boolean claimChecking() {
        return checking.compareAndSet(false, true);
    }

    private void checkDeadlines() {
        do {
            LockSupport.parkNanos(timeout.toNanos() / CHECKS_PER_TIMEOUT);
            long now = System.nanoTime();
            deadlines.forEach((result, deadline) -> {
                if (now - deadline >= 0) {
                    result.completeExceptionally(timedOut());
                }
            });
            // Clear the flag before checking for pending writes. A write that arrives concurrently
            // is then either noticed by this loop or starts a new checking thread.
            checking.set(false);
        } while (!deadlines.isEmpty() && claimChecking());
    }

    private ApiException timedOut() {
        return new ApiException(
                ApiException.Kind.UNKNOWN,
                ("timed out after %s waiting for the Raft log; the write may or may not "
                                + "have been applied")
                        .formatted(GoDuration.format(timeout)));
    }
}
