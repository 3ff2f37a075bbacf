package registry.common.limit;

/**
 * One listener's {@link MemoryBudget#WRITES}. It has two queues, so that a session renewal or a check result never
 * waits behind large values. This class is thread-safe.
 */
public final class WriteQuotas {
    /** The copies of a body that exist until it is applied: bytes, strings, JSON and log entry. */
    public static final int COPIES_PER_BODY = 6;

    /** The largest reservation of a small write, whose body has about 16 KiB. */
    public static final int MAX_SMALL_BYTES = 128 << 10;

    /** The cap keeps the small writes of all listeners below the length of the Raft queue. */
    private final ClientQuota small = MemoryBudget.newQuota(Math.min(8 << 20, MemoryBudget.WRITES.bytes() / 4));

    private final ClientQuota large = MemoryBudget.newQuota(MemoryBudget.WRITES.bytes() / 4 * 3);

    /** Returns the quota for a write that reserves the given number of bytes. */
    public ClientQuota forSize(long bytes) {
        return bytes <= MAX_SMALL_BYTES ? small : large;
    }
}
