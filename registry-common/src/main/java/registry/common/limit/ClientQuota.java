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
 * tryAcquire} fails immediately. The public constants are process-wide quotas. This class is
 * thread-safe.
 */
public final class ClientQuota {
    private static final long EIGHTH_OF_HEAP = Runtime.getRuntime().maxMemory() / 8;
    private static final int HALF_OF_CPUS =
            Math.max(1, Runtime.getRuntime().availableProcessors() / 2);

    /**
     * The estimated memory usage of one blocking query on a server, including its request and its
     * thread.
     */
    private static final int BLOCKING_QUERY_BYTES = 4 << 10;

    /** The estimated memory usage of one blocking HTTP request, including its connection. */
    private static final int BLOCKING_REQUEST_BYTES = 12 << 10;

    /**
     * The estimated number of copies of a write that are in memory until the write is applied. They
     * include the raw bytes, decoded strings, JSON and the Raft log entry.
     */
    private static final int COPIES_PER_WRITE = 6;

    /** Limits the number of concurrent HTTP reads that are blocking queries or have a filter. */
    public static final ClientQuota HTTP_READS =
            new ClientQuota(2 * EIGHTH_OF_HEAP / BLOCKING_REQUEST_BYTES, Integer.MAX_VALUE);

    /** Limits the total size of unusually large request headers, in bytes. */
    public static final ClientQuota HTTP_HEADERS = quarterPerClient(EIGHTH_OF_HEAP / 2);

    /**
     * Limits the total size, in bytes, of large HTTP request bodies. A body counts against the
     * quota until the request's handler returns.
     */
    public static final ClientQuota HTTP_BODIES =
            quarterPerClient(EIGHTH_OF_HEAP / COPIES_PER_WRITE);

    /** Limits the number of large HTTP responses that are being written. */
    public static final ClientQuota HTTP_RESPONSES = quarterPerClient(16);

    /** Limits each client's concurrent expensive reads to half the number of CPUs. */
    public static final ClientQuota LONG_READS_PER_CLIENT =
            new ClientQuota(Integer.MAX_VALUE, HALF_OF_CPUS);

    /**
     * Limits the number of concurrent expensive reads, both in total and for each agent. An agent's
     * limit covers the reads of all of its clients.
     */
    public static final ClientQuota LONG_READS =
            new ClientQuota(4L * HALF_OF_CPUS, 2L * HALF_OF_CPUS);

    /**
     * Limits the number of pending reads, such as blocking queries, on the server RPC port. The
     * per-client limit applies to each agent, and covers the reads that the agent forwards for its
     * applications.
     */
    public static final ClientQuota RPC_READS =
            new ClientQuota(EIGHTH_OF_HEAP / BLOCKING_QUERY_BYTES, 12_000);

    /**
     * Limits the total size, in bytes, of the large requests that this agent is forwarding to
     * servers.
     *
     * <p>A server applies the per-client limit of {@link #RPC_REQUESTS} to each agent as a whole.
     * This quota keeps one HTTP client from exhausting that limit, which would block the agent's
     * connection to the server.
     */
    public static final ClientQuota FORWARDED_REQUESTS =
            quarterPerClient(EIGHTH_OF_HEAP / COPIES_PER_WRITE);

    /** Limits the total size of large requests in progress on the server RPC port, in bytes. */
    public static final ClientQuota RPC_REQUESTS =
            new ClientQuota(EIGHTH_OF_HEAP / COPIES_PER_WRITE, Integer.MAX_VALUE);

    /**
     * Limits the total size of large Raft requests, in bytes. This quota is separate from {@link
     * #RPC_REQUESTS}, so that RPC requests cannot delay Raft requests.
     */
    public static final ClientQuota RAFT_REQUESTS =
            new ClientQuota(EIGHTH_OF_HEAP, Integer.MAX_VALUE);

    /**
     * Limits the number of large responses that are being written on the server RPC port. The limit
     * per agent is 16. It matches the total of {@link #HTTP_RESPONSES}, which limits how many
     * responses an agent can pass on to its own clients at a time.
     */
    public static final ClientQuota RPC_RESPONSES = quarterPerClient(64);

    /** Limits the total size of large gossip messages that have not been decoded yet, in bytes. */
    public static final ClientQuota GOSSIP_MESSAGES =
            new ClientQuota(EIGHTH_OF_HEAP / COPIES_PER_WRITE, Integer.MAX_VALUE);

    private static final long ACQUIRE_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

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
        this.total = new Semaphore((int) Math.min(total, Integer.MAX_VALUE), true);
        this.perClient = (int) Math.min(perClient, total - total / 4);
    }

    private static ClientQuota quarterPerClient(long total) {
        return new ClientQuota(total, total / 4);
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
                releaseShare(client, amount);
            }
        }
    }

    /**
     * Acquires a part of the quota, waiting for up to five seconds.
     *
     * @param client an object that identifies the client, such as an {@link InetAddress}
     * @param amount the amount to acquire, which is capped at the per-client limit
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

    private @Nullable Permit acquire(Object client, long amount, long timeoutNanos)
            throws InterruptedException {
        Object key = ClientKey.key(client);
        int permits = (int) Math.min(amount, perClient);
        long deadline = System.nanoTime() + timeoutNanos;
        Share share = shares.compute(key, (_, existing) -> retainShare(existing));
        int acquired = 0;
        Permit permit = null;
        try {
            if (share.tryAcquire(permits, timeoutNanos, TimeUnit.NANOSECONDS)) {
                acquired = permits;
                if (total.tryAcquire(permits, deadline - System.nanoTime(), TimeUnit.NANOSECONDS)) {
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
