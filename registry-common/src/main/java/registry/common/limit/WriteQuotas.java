package registry.common.limit;

/**
 * One listener's {@link MemoryBudget#WRITES}. It has three queues, so that a small write never waits behind large
 * values, and a session renewal never waits behind writes to a stalled disk. This class is thread-safe.
 */
public final class WriteQuotas {
    /** The copies of a body that exist until it is applied: bytes, strings, JSON and log entry. */
    public static final int COPIES_PER_BODY = 6;

    /** The largest reservation of a small write, whose body has about 16 KiB. */
    public static final int MAX_SMALL_BYTES = 128 << 10;

    /** The cap keeps the small writes of all listeners below the length of the Raft queue. */
    private final ClientQuota small = MemoryBudget.newQuota(Math.min(8 << 20, MemoryBudget.WRITES.bytes() / 4));

    private final ClientQuota large = MemoryBudget.newQuota(MemoryBudget.WRITES.bytes() / 4 * 3);

    /** An addition to the budget, because renewals never enter the Raft queue. */
    private final ClientQuota renewals = MemoryBudget.newQuota(Math.min(8 << 20, MemoryBudget.WRITES.bytes() / 8));

    /** Returns the quota for a write that reserves the given number of bytes. */
    public ClientQuota forWrite(long bytes, boolean isRenewal) {
        if (bytes > MAX_SMALL_BYTES) {
            return large;
        }
        return isRenewal ? renewals : small;
    }
}
