package registry.server.raft;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;

/**
 * An upper bound for the age of the local state. The age is the time since the state was last known to contain every
 * acknowledged write. This class is thread-safe.
 *
 * <p>A heartbeat does not prove that the state is current, for three reasons. The follower may not have applied the
 * committed entries. The sender may no longer be the leader. The heartbeat may have waited in a socket buffer while the
 * process was paused.
 *
 * <p>A follower therefore sends a Raft ReadIndex request periodically. When the request completes, the state contains
 * every write that was acknowledged before the request started.
 */
final class StateAge {
    private static final long REFRESH_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(400);
    private static final long RETRY_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private final Supplier<CompletableFuture<Void>> readIndex;
    private final AtomicBoolean refreshing = new AtomicBoolean();
    private volatile long nextRefreshNanos = System.nanoTime();
    private volatile long currentAtNanos;
    private volatile boolean caughtUp;

    StateAge(Supplier<CompletableFuture<Void>> readIndex) {
        this.readIndex = readIndex;
    }

    /**
     * Returns the age in milliseconds, or {@link ReplicatedLog#NEVER} if this server has not caught up with a leader
     * since it started.
     */
    long millis() {
        return caughtUp ? TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - currentAtNanos) : ReplicatedLog.NEVER;
    }

    /** Records that the state contains every write acknowledged before {@code nanoTime}. */
    void markCurrent(long nanoTime) {
        currentAtNanos = nanoTime;
        caughtUp = true;
    }

    /** Starts a ReadIndex request if one is due and none is running. Does not block. */
    void refresh() {
        long started = System.nanoTime();
        if (started - nextRefreshNanos < 0 || !refreshing.compareAndSet(false, true)) {
            return;
        }
        var _ = readIndex.get().whenComplete((_, error) -> {
            if (error == null) {
                markCurrent(started);
            }
            nextRefreshNanos = started + (error == null ? REFRESH_INTERVAL_NANOS : RETRY_INTERVAL_NANOS);
            refreshing.set(false);
        });
    }
}
