package registry.common.util;

import java.util.UUID;

/** Random IDs that do not repeat when the host is reverted to a memory snapshot. */
public final class UniqueIds {
    /** The bits of a UUID's lower half that do not encode its variant. */
    private static final long RANDOM_BITS = -1L >>> 2;

    private UniqueIds() {}

    /**
     * Returns a random UUID. A revert also resets the random generators, and the kernel may not reseed its own
     * immediately. The ID therefore includes the time, which practically never repeats to the nanosecond.
     */
    public static UUID next() {
        UUID random = UUID.randomUUID();
        return new UUID(
                random.getMostSignificantBits(), random.getLeastSignificantBits() ^ (System.nanoTime() & RANDOM_BITS));
    }
}
