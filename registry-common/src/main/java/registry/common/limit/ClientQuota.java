package registry.common.limit;

import java.net.InetAddress;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;

/**
 * Limits the concurrent use of a resource, both in total and for each client (see {@link ClientKey}). When a limit is
 * reached, {@code acquire} blocks to apply backpressure, and {@code tryAcquire} fails immediately. Waiting callers are
 * served in order. This class is thread-safe.
 */
public final class ClientQuota {

    /** How long {@link #acquire} waits. */
    public static final Duration QUEUE_TIMEOUT = Duration.ofSeconds(30);

    private final int capacity;
    private final Semaphore total;
    private final int perClient;
    private final LongPredicate mayGrow;
    private final Map<Object, Share> shares = new ConcurrentHashMap<>();

    /**
     * Creates a quota.
     *
     * @param total the limit for all clients together
     * @param perClient the limit for one client, which is capped at three quarters of the total
     */
    public ClientQuota(long total, long perClient) {
        this(total, perClient, _ -> true);
    }

    /** Creates a quota that rejects all requests while {@code mayGrow} is false for its usage. */
    ClientQuota(long total, long perClient, LongPredicate mayGrow) {
        this.mayGrow = mayGrow;
        capacity = (int) Math.min(total, Integer.MAX_VALUE);
        this.total = new Semaphore(capacity, true);
        this.perClient = (int) Math.min(perClient, maxAmount());
    }

    private int maxAmount() {
        return capacity - capacity / 4;
    }

    /** Returns the amount that all clients together have acquired. */
    public long used() {
        return (long) capacity - total.availablePermits();
    }

    /** Returns the number of waiting callers. Visible for testing. */
    public int queueLength() {
        return total.getQueueLength()
                + shares.values().stream().mapToInt(Share::getQueueLength).sum();
    }

    /** The quota of one client. It exists while the client holds or waits for a permit. */
    private static final class Share extends Semaphore {
        private int users;

        Share(int permits) {
            super(permits, true);
        }
    }

    /** An acquired part of the quota. Any thread may close it, and closing is idempotent. */
    public final class Permit implements AutoCloseable {
        private final Object client;
        private final int amount;
        private final AtomicBoolean closed = new AtomicBoolean();

        private Permit(Object client, int amount) {
            this.client = client;
            this.amount = amount;
        }

        @Override
        public void close() {
            if (closed.compareAndSet(false, true)) {
                total.release(amount);
                releaseShare(client, Math.min(amount, perClient));
            }
        }
    }

    /**
     * Acquires a part of the quota, waiting for up to {@link #QUEUE_TIMEOUT}.
     *
     * @param client an object that identifies the client, such as an {@link InetAddress}
     * @param amount the amount to acquire. A larger amount than the per-client limit takes the client's whole share,
     *     and at most three quarters of the total.
     * @throws ApiException with {@code OVERLOADED} if the wait times out
     */
    public Permit acquire(Object client, long amount) throws InterruptedException {
        Permit permit = acquire(client, amount, QUEUE_TIMEOUT.toNanos());
        if (permit == null) {
            throw exhausted();
        }
        return permit;
    }

    /** Returns the error for a request that exceeds a quota. */
    public static ApiException exhausted() {
        return new ApiException(ApiException.Kind.OVERLOADED, "Too many concurrent requests, try again later");
    }

    /** Acquires a part of the quota without waiting, or returns null if it is not available. */
    public @Nullable Permit tryAcquire(Object client, long amount) {
        try {
            return acquire(client, amount, 0);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return null;
        }
    }

    private @Nullable Permit acquire(Object client, long amount, long timeoutNanos) throws InterruptedException {
        if (!mayGrow.test(used())) {
            return null;
        }
        Object key = ClientKey.key(client);
        int permits = (int) Math.min(amount, maxAmount());
        int sharePermits = Math.min(permits, perClient);
        long deadline = System.nanoTime() + timeoutNanos;
        Share share = shares.compute(key, (_, existing) -> retainShare(existing));
        int acquired = 0;
        Permit permit = null;
        try {
            if (take(share, sharePermits, timeoutNanos)) {
                acquired = sharePermits;
                if (take(total, permits, deadline - System.nanoTime())) {
                    permit = new Permit(key, permits);
                }
            }
            return permit;
        } finally {
            if (permit == null) {
                releaseShare(key, acquired);
            }
        }
    }

    /** Without a timeout, ignores the interrupt status. */
    private static boolean take(Semaphore semaphore, int permits, long timeoutNanos) throws InterruptedException {
        return timeoutNanos <= 0
                ? !semaphore.hasQueuedThreads() && semaphore.tryAcquire(permits)
                : semaphore.tryAcquire(permits, timeoutNanos, TimeUnit.NANOSECONDS);
    }

    private Share retainShare(@Nullable Share existing) {
        Share share = existing == null ? new Share(perClient) : existing;
        share.users++;
        return share;
    }

    private void releaseShare(Object client, int amount) {
        shares.computeIfPresent(client, (_, share) -> {
            share.release(amount);
            return --share.users == 0 ? null : share;
        });
    }
}
