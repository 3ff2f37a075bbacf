package registry.common.os;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.util.Comparator;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * How much of the heap is in use for good. Only a full collection can tell: what has grown old
 * since the last one may be garbage. All sizes are bytes.
 */
public final class HeapMonitor {
    /**
     * The generation of old objects.
     *
     * @param live in use after the last full collection
     */
    public record Old(long used, long live) {}

    /** New objects have this much for themselves, see lib/launcher.sh. */
    private static final long NEW = 24 << 20;

    private static final Runtime JVM = Runtime.getRuntime();
    private static final HeapMonitor PROCESS =
            new HeapMonitor(
                    JVM.maxMemory() - NEW,
                    () -> JVM.totalMemory() - JVM.freeMemory(),
                    Pool::read,
                    System::gc,
                    System::nanoTime);

    private final long max;
    private final LongSupplier used;
    private final Supplier<Old> old;
    private final Runnable collection;
    private final LongSupplier nanoTime;

    @GuardedBy("this")
    private long lookAgain;

    /**
     * @param max largest size of the old generation
     * @param used of the whole heap; is asked often
     */
    public HeapMonitor(
            long max,
            LongSupplier used,
            Supplier<Old> old,
            Runnable collection,
            LongSupplier nanoTime) {
        this.max = max;
        this.used = used;
        this.old = old;
        this.collection = collection;
        this.nanoTime = nanoTime;
        this.lookAgain = nanoTime.getAsLong();
    }

    public static HeapMonitor ofProcess() {
        return PROCESS;
    }

    /** Loads the JVM's management, which takes 0.2 s of CPU. */
    private static final class Pool {
        static final MemoryPoolMXBean OLD =
                ManagementFactory.getMemoryPoolMXBeans().stream()
                        .filter(MemoryPoolMXBean::isCollectionUsageThresholdSupported)
                        .max(Comparator.comparing(pool -> pool.getUsage().getMax()))
                        .orElseThrow();

        static Old read() {
            return new Old(OLD.getUsage().getUsed(), OLD.getCollectionUsage().getUsed());
        }
    }

    /** The largest size of what lives long. */
    public long max() {
        return max;
    }

    /** What was in use after the last collection, in percent; 0 while it is less than a quarter. */
    public int percent() {
        if (used.getAsLong() < max / 4) {
            return 0;
        }
        Old now = old.get();
        return (int) (100 * Math.min(now.used, now.live) / max);
    }

    /** Whether more than {@code limit} is in use. Collects the heap if only that can tell. */
    public boolean checkExceeds(long limit) {
        return used.getAsLong() > limit && measure(limit);
    }

    private synchronized boolean measure(long limit) {
        Old now = old.get();
        boolean unsure =
                now.live <= limit
                        ? now.used > limit && now.used - now.live > max / 16
                        : nanoTime.getAsLong() - lookAgain >= 0;
        if (unsure) {
            long begun = nanoTime.getAsLong();
            collection.run();
            long ended = nanoTime.getAsLong();
            // A heap that stays full costs a fiftieth of the time.
            lookAgain = ended + 50 * (ended - begun);
            now = old.get();
        }
        return Math.min(now.used, now.live) > limit;
    }

    /** What to set so that {@code bytes} may live long, in steps of 64 MB. */
    public static String setting(long bytes) {
        return "REGISTRY_HEAP=" + ((bytes >> 26) + 1) * 64 + "m";
    }
}
