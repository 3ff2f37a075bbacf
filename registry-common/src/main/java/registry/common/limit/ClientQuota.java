package registry.common.limit;

import java.net.InetAddress;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;

/**
 * Limits the concurrent use of a resource, both in total and for each client (see {@link
 * ClientKey}). When a limit is reached, {@code acquire} blocks to apply backpressure, and {@code
 * tryAcquire} fails immediately. The public constants limit CPU time, and {@link MemoryPool} has
 * the quotas for memory. This class is thread-safe.
 */
public final class ClientQuota {

    private static final int HALF_OF_CPUS =
            Math.max(1, Runtime.getRuntime().availableProcessors() / 2);

    /** Limits each client's concurrent expensive reads to half the number of CPUs. */
    public static final ClientQuota LONG_READS_PER_CLIENT =
            new ClientQuota(Integer.MAX_VALUE, HALF_OF_CPUS);

    /**
     * Limits the number of concurrent expensive reads, both in total and for each agent. An agent's
     * limit covers the reads of all of its clients.
     */
    public static final ClientQuota LONG_READS =
            new ClientQuota(4L * HALF_OF_CPUS, 2L * HALF_OF_CPUS);

    static final long ACQUIRE_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final int capacity;
    private final Semaphore total;
    private final int perClient;
    private final Map<Object, Share> shares = new ConcurrentHashMap<>();

    /**
     * Creates a quota.
     *
     * @param total the limit for all clients together
     * @param perClient the limit for one client, which is capped at three quarters of the total
     */
    ClientQuota(long total, long perClient) {
        capacity = (int) Math.min(total, Integer.MAX_VALUE);
        this.total = new Semaphore(capacity, true);
        this.perClient = (int) Math.min(perClient, maxAmount());
    }

    private int maxAmount() {
        return capacity - capacity / 4;
    }

    /** Returns the amount that all clients together have acquired. */
    long used() {
        return (long) capacity - total.availablePermits();
    }

    /** The quota of one client. It exists while the client holds or waits for a permit. */
    private static final class Share extends Semaphore {
        private static final long serialVersionUID = 1L;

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
     * Acquires a part of the quota, waiting for up to five seconds.
     *
     * @param client an object that identifies the client, such as an {@link InetAddress}
     * @param amount the amount to acquire. A larger amount than the per-client limit takes the
     *     client's whole share, and at most three quarters of the total.
     * @throws ApiException with {@code OVERLOADED} if the wait times out
     */
    public Permit acquire(Object client, long amount) throws InterruptedException {
        Permit permit = acquire(client, amount, ACQUIRE_TIMEOUT_NANOS);
        if (permit == null) {
            throw exhausted();
        }
        return permit;
    }

    /** Returns the error for a request that exceeds a quota. */
    public static ApiException exhausted() {
        return new ApiException(
                ApiException.Kind.OVERLOADED,
                "Too many concurrent large requests, try again later");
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

    @Nullable Permit acquire(Object client, long amount, long timeoutNanos)
            throws InterruptedException {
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

    /** Without a timeout, ignores both the waiting threads and the interrupt status. */
    private static boolean take(Semaphore semaphore, int permits, long timeoutNanos)
            throws InterruptedException {
        return timeoutNanos <= 0
                ? semaphore.tryAcquire(permits)
                : semaphore.tryAcquire(permits, timeoutNanos, TimeUnit.NANOSECONDS);
    }

    private Share retainShare(@Nullable Share existing) {
        Share share = existing == null ? new Share(perClient) : existing;
        share.users++;
        return share;
    }

    private void releaseShare(Object client, int amount) {
        shares.computeIfPresent(
                client,
                (_, share) -> {
                    share.release(amount);
                    return --share.users == 0 ? null : share;
                });
    }
}
