package registry.common.os;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.util.Comparator;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import registry.common.task.Clock;

/**
 * Measures the live data in the heap. The value is exact only right after a full collection. At
 * other times it is an estimate, because the old generation may also contain garbage. All sizes are
 * in bytes.
 */
public final class HeapMonitor {
    /**
     * The usage of the old generation.
     *
     * @param live the usage after the last full collection
     */
    public record OldGenUsage(long used, long live) {}

    /** The maximum size of the young generation, which lib/launcher.sh sets. */
    private static final long YOUNG_GEN_BYTES = 24 << 20;

    private static final Runtime JVM = Runtime.getRuntime();
    private static final HeapMonitor PROCESS =
            new HeapMonitor(
                    JVM.maxMemory() - YOUNG_GEN_BYTES,
                    () -> JVM.totalMemory() - JVM.freeMemory(),
                    Pool::read,
                    System::gc,
                    Clock.SYSTEM);

    private final long max;
    private final LongSupplier used;
    private final Supplier<OldGenUsage> old;
    private final Runnable collection;
    private final Clock clock;

    @GuardedBy("this")
    private long nextCollectionNanos;

    /**
     * Creates a monitor.
     *
     * @param max the maximum size of the old generation, in bytes
     * @param used supplies the usage of the whole heap, in bytes; must be cheap to call
     */
    public HeapMonitor(
            long max,
            LongSupplier used,
            Supplier<OldGenUsage> old,
            Runnable collection,
            Clock clock) {
        this.max = max;
        this.used = used;
        this.old = old;
        this.collection = collection;
        this.clock = clock;
        this.nextCollectionNanos = clock.nanos();
    }

    public static HeapMonitor ofProcess() {
        return PROCESS;
    }

    /** A holder class that loads JMX on first use, because loading takes 0.2 s of CPU time. */
    private static final class Pool {
        static final MemoryPoolMXBean OLD =
                ManagementFactory.getMemoryPoolMXBeans().stream()
                        .filter(MemoryPoolMXBean::isCollectionUsageThresholdSupported)
                        .max(Comparator.comparing(pool -> pool.getUsage().getMax()))
                        .orElseThrow();

        static OldGenUsage read() {
            return new OldGenUsage(OLD.getUsage().getUsed(), OLD.getCollectionUsage().getUsed());
        }
    }

    /** Returns the maximum size of the old generation, in bytes. */
    public long max() {
        return max;
    }

    /**
     * Returns the size of the live data, as a percentage of {@link #max()}. The size is the old
     * generation's usage after the last full collection, or its current usage if that is lower. If
     * the current heap usage is below a quarter of {@code max()}, this method skips the lookup and
     * returns 0.
     */
    public int percent() {
        if (used.getAsLong() < max / 4) {
            return 0;
        }
        OldGenUsage now = old.get();
        return (int) (100 * Math.min(now.used, now.live) / max);
    }

    /**
     * Returns whether the live data on the heap exceeds {@code limit} bytes. If the last
     * measurement is outdated, this method may run a full garbage collection.
     */
    public boolean checkExceeds(long limit) {
        return used.getAsLong() > limit && measure(limit);
    }

    private synchronized boolean measure(long limit) {
        OldGenUsage now = old.get();
        boolean uncertain =
                now.live <= limit
                        ? now.used > limit && now.used - now.live > max / 16
                        : clock.nanos() - nextCollectionNanos >= 0;
        if (uncertain) {
            long start = clock.nanos();
            collection.run();
            long end = clock.nanos();
            // Spend at most 2% of the time on collections while the heap stays full.
            nextCollectionNanos = end + 50 * (end - start);
            now = old.get();
        }
        return Math.min(now.used, now.live) > limit;
    }

    /**
     * Returns a {@code REGISTRY_HEAP} setting, such as {@code REGISTRY_HEAP=128m}. Its value is the
     * smallest multiple of 64 MB that is greater than the given size.
     */
    public static String setting(long bytes) {
        return "REGISTRY_HEAP=" + ((bytes >> 26) + 1) * 64 + "m";
    }
}
