package registry.common.limit;

import java.util.function.Consumer;
import java.util.function.LongPredicate;
import registry.api.ApiException;
import registry.common.os.HeapMonitor;

/**
 * The sizes of the memory that peers can make an agent hold, as listed in {@code docs/reference/limits.md}. This table
 * has no state. Each listener creates its own quotas and limiters from it, so a flood on one port takes nothing from
 * another port.
 *
 * <p>The replicated state has no budget, because it may use the memory that peers leave free. In return, quotas and
 * limiters stop growing at an eighth of their size while the heap is {@linkplain HeapMonitor#checkNearlyFull nearly
 * full}.
 */
public enum MemoryBudget {
    /** Everything that is held while the peer sets the pace, and the requests that are queued. */
    CONNECTIONS(15),

    BLOCKING_QUERIES(12),

    /**
     * The writes that are being decoded and applied. The cap keeps them within the queues of RPC and Raft, where more
     * writes would only delay heartbeats.
     */
    WRITES(6, 64 << 20),

    /** The reads that a server runs for other agents. */
    READS(5),

    /** The definitions, output and response buffers of an agent's own services and checks. */
    LOCAL_STATE(40),

    /** One cache, or one set of buffers for gossip, DNS or handshakes. */
    AUXILIARY(3, 64 << 20);

    /** The memory per byte of a TLS handshake. A signature scheme has 2 bytes and takes 56. */
    public static final int BYTES_PER_TLS_HANDSHAKE_BYTE = 28;

    private final int heapPercent;
    private final long maxBytes;

    MemoryBudget(int heapPercent) {
        this(heapPercent, Long.MAX_VALUE);
    }

    MemoryBudget(int heapPercent, long maxBytes) {
        this.heapPercent = heapPercent;
        this.maxBytes = maxBytes;
    }

    public long bytes() {
        return Math.min(maxBytes, Runtime.getRuntime().maxMemory() / 100 * heapPercent);
    }

    /** Creates a quota of this size, of which one client may hold three quarters. */
    public ClientQuota newQuota() {
        return newQuota(bytes());
    }

    static ClientQuota newQuota(long bytes) {
        return new ClientQuota(bytes, bytes, mayGrow(bytes));
    }

    /**
     * Creates a limiter of this size, which closes connections to make room.
     *
     * @param onEvicted closes an evicted connection; must not block
     */
    public <T> ConnectionLimiter<T> newLimiter(int maxTotal, int maxPerClient, Consumer<T> onEvicted) {
        return new ConnectionLimiter<>(maxTotal, maxPerClient, bytes(), mayGrow(bytes()), onEvicted);
    }

    private static LongPredicate mayGrow(long budgetBytes) {
        return used -> used <= budgetBytes / 8 || !HeapMonitor.ofProcess().checkNearlyFull(0);
    }

    /** Returns the error for a request that does not fit in {@link #BLOCKING_QUERIES}. */
    public static ApiException tooManyBlockingQueries() {
        return new ApiException(
                ApiException.Kind.OVERLOADED,
                "Not enough memory for more blocking queries: try again later, or raise REGISTRY_HEAP");
    }
}
