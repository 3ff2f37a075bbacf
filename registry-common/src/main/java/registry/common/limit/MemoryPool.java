package registry.common.limit;

import java.util.Arrays;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.common.os.HeapMonitor;

/**
 * The table of all memory that a client can make this process hold. Each pool is a fixed percentage
 * of the heap, and the percentages add up to at most {@link #MAX_TOTAL_PERCENT}. Callers charge an
 * upper bound of the real size, including copies and threads. A pool is used in one of three ways:
 *
 * <ul>
 *   <li>A request {@linkplain #reserve reserves} memory, and is rejected if the pool or its
 *       client's share is exhausted.
 *   <li>A {@linkplain #newLimiter limiter} always admits a new connection, and closes others to
 *       make room. This suits memory that a peer can hold by doing nothing.
 *   <li>A cache or a table enforces the pool's {@link #size} itself.
 * </ul>
 *
 * <p>The replicated state has no pool, because it may use the memory that requests leave free. In
 * return, while the heap is {@linkplain #isHeapNearlyFull nearly full}, requests and connections
 * cannot grow a pool beyond an eighth of its size.
 */
public enum MemoryPool {
    /** Includes request headers, small bodies that are still arriving, and unread responses. */
    HTTP_CONNECTIONS("HTTP connections", 9),
    HTTP_HEADERS("large request headers", 2, 25),
    HTTP_BODIES("large request bodies", 5, 25),
    HTTP_READS("HTTP reads", 2, 50),
    HTTP_WRITES("HTTP writes", 2, 50),
    HTTP_CHECK_UPDATES("check updates", 1, 50),
    HTTP_BLOCKING("blocking queries and log streams", 10, 75),
    HTTP_STREAMS("large responses", 2, 25),

    /**
     * A client's share is smaller than an agent's share of {@link #RPC_REQUESTS}, so that one HTTP
     * client cannot block its agent's connection to a server.
     */
    FORWARDED_REQUESTS("large forwarded requests", 1, 25),

    RPC_HANDSHAKES("RPC handshakes", 2),

    /** Includes small requests and queued replies. */
    RPC_CONNECTIONS("RPC connections", 8),
    RPC_REQUESTS("RPC requests", 5, 75),
    RPC_READS("RPC reads", 2, 50),
    RPC_BLOCKING("blocking RPC queries", 12, 75),
    RPC_STREAMS("large RPC responses", 2, 25),

    /** On a small heap, the pool must still fit the entries that the leader sends at a time. */
    RAFT_REQUESTS("large Raft requests", 2, 75, 12 << 20),
    RESPONSE_CACHE("cached responses", 3),

    GOSSIP_HANDSHAKES("gossip handshakes", 1),

    /** Includes the send queues. */
    GOSSIP_CONNECTIONS("gossip connections", 3),
    GOSSIP_MESSAGES("large gossip messages", 2, 75),

    DNS_CONNECTIONS("DNS connections", 1),
    DNS_QUERIES("DNS queries", 2, 50),
    DNS_CACHE("cached DNS data", 2),

    AGENT_CACHE("the agent cache", 2),
    ACL_TOKENS("cached ACL tokens", 2),
    ACL_DENIALS("recorded ACL denials", 1),

    /** Includes check output. See {@link #localStateSize}. */
    LOCAL_STATE("services and checks", 7);

    /** The limit for all pools together. The rest of the heap holds the agent's own objects. */
    static final int MAX_TOTAL_PERCENT = 93;

    private final String description;
    private final int percent;
    private final int clientPercent;
    private final ClientQuota quota;

    MemoryPool(String description, int percent) {
        this(description, percent, 0);
    }

    MemoryPool(String description, int percent, int clientPercent) {
        this(description, percent, clientPercent, 0);
    }

    /**
     * Defines a pool.
     *
     * @param clientPercent one client's share of the pool, or 0 if requests do not reserve from it
     * @param minBytes the size to use for reservations if the percentage gives less
     */
    MemoryPool(String description, int percent, int clientPercent, long minBytes) {
        this.description = description;
        this.percent = percent;
        this.clientPercent = clientPercent;
        long bytes = Math.max(minBytes, size());
        quota = new ClientQuota(bytes, bytes / 100 * clientPercent);
    }

    /** Returns the size of the pool in bytes. */
    public long size() {
        return Runtime.getRuntime().maxMemory() / 100 * percent;
    }

    /** Returns how many bytes of the pool one client may reserve. */
    public long clientShare() {
        return size() / 100 * clientPercent;
    }

    int percent() {
        return percent;
    }

    /**
     * Returns the memory for services and checks, in bytes. On a client agent, this includes the
     * pools that only servers use.
     */
    public static long localStateSize(boolean isServer) {
        return Arrays.stream(values())
                .filter(pool -> pool == LOCAL_STATE || !isServer && pool.isServerOnly())
                .mapToLong(MemoryPool::size)
                .sum();
    }

    private boolean isServerOnly() {
        return compareTo(RPC_HANDSHAKES) >= 0 && compareTo(RESPONSE_CACHE) <= 0;
    }

    /**
     * Reserves memory, waiting for up to five seconds. A reservation that is larger than the
     * client's share succeeds only while the client has no other reservation.
     *
     * @param client identifies the client, for example by its address
     * @throws ApiException {@link #exhausted} if the memory does not become available
     */
    public ClientQuota.Permit reserve(Object client, long bytes) throws InterruptedException {
        return reserve(client, bytes, ClientQuota.ACQUIRE_TIMEOUT_NANOS);
    }

    /** Reserves memory like {@link #reserve(Object, long)}, with another timeout. */
    public ClientQuota.Permit reserve(Object client, long bytes, long timeoutNanos)
            throws InterruptedException {
        ClientQuota.Permit permit =
                mayGrowBy(bytes) ? quota.acquire(client, bytes, timeoutNanos) : null;
        if (permit == null) {
            throw exhausted();
        }
        return permit;
    }

    /** Reserves memory without waiting, or returns null if it is not available. */
    public ClientQuota.@Nullable Permit tryReserve(Object client, long bytes) {
        return mayGrowBy(bytes) ? quota.tryAcquire(client, bytes) : null;
    }

    /** Raft is never held back, because a follower may need the next entry to delete data. */
    private boolean mayGrowBy(long bytes) {
        return this == RAFT_REQUESTS || mayGrowTo(quota.used() + Math.min(bytes, size()));
    }

    private boolean mayGrowTo(long bytes) {
        return bytes <= size() / 8 || !isHeapNearlyFull(0);
    }

    /**
     * Returns whether the live data and {@code extraBytes} together exceed seven eighths of the
     * heap. May run a garbage collection.
     */
    public static boolean isHeapNearlyFull(long extraBytes) {
        HeapMonitor heap = HeapMonitor.ofProcess();
        return heap.checkExceeds(heap.max() / 8 * 7 - extraBytes);
    }

    /** Returns the error for a request that this pool has no memory for. */
    public ApiException exhausted() {
        return new ApiException(
                ApiException.Kind.OVERLOADED,
                "Not enough memory for " + description + ", try again later");
    }

    /**
     * Creates a limiter for the connections that use this pool. An agent must create only one.
     *
     * @param onEvicted closes an evicted connection; must not block
     */
    public <T> ConnectionLimiter<T> newLimiter(
            int maxTotal, int maxPerClient, Consumer<T> onEvicted) {

        return new ConnectionLimiter<>(maxTotal, maxPerClient, size(), this::mayGrowTo, onEvicted);
    }
}
