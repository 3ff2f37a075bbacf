package registry.common.os;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryPoolMXBean;
import java.lang.management.MemoryType;
import java.util.List;
import java.util.Locale;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import registry.common.task.Clock;

/**
 * Measures the live data in the heap. Only a full collection gives the exact size, and it pauses the process. This
 * class therefore requests one only if the old generation, including its garbage, exceeds the limit in question. All
 * sizes are in bytes. This class is thread-safe.
 */
public final class HeapMonitor {
    /**
     * The usage of the old generation.
     *
     * @param used the current usage, including the survivors of young collections
     * @param collected the usage after the last collection of the old generation. G1 collects it in parts, so this can
     *     include garbage.
     */
    public record OldGenUsage(long used, long collected) {}

    /** The result of a full collection, with its end on the monitor's clock and its duration. */
    public record Measurement(long live, long endNanos, long pauseNanos) {}

    /**
     * The time between the collections of a heap that stays full, as a multiple of the last pause. They therefore take
     * at most 2% of the time.
     */
    public static final int PAUSE_FACTOR = 50;

    /**
     * The advice for a heap that is too small. It names no size, because the heap defaults to half of the memory, and a
     * much larger one would leave too little for the rest of the process.
     */
    public static final String ADVICE = "add memory, or raise REGISTRY_HEAP if memory is free";

    /** The fraction of a heap above which servers limit new keys, sessions and prepared queries. */
    public static final double LOW_FRACTION = 0.625;

    /** The fraction of a heap above which servers limit the catalog too. */
    public static final double FULL_FRACTION = 0.75;

    /** The part of the heap that the collector needs for new objects and for copying. */
    private static final long RESERVE_BYTES = 24 << 20;

    private static final Runtime JVM = Runtime.getRuntime();
    private static final HeapMonitor PROCESS = new HeapMonitor(
            JVM.maxMemory() - RESERVE_BYTES,
            () -> JVM.totalMemory() - JVM.freeMemory(),
            HeapMonitor::readOldGen,
            System::gc,
            Clock.SYSTEM);

    private final long max;
    private final LongSupplier used;
    private final Supplier<OldGenUsage> old;
    private final Runnable collection;
    private final Clock clock;

    @GuardedBy("this")
    private @Nullable Measurement last;

    /** The lowest usage that was seen since the last full collection, or 0 before the first one. */
    @GuardedBy("this")
    private long live;

    /**
     * Creates a monitor.
     *
     * @param max the capacity for live data
     * @param used supplies the usage of the whole heap, in bytes; must be cheap to call
     */
    public HeapMonitor(long max, LongSupplier used, Supplier<OldGenUsage> old, Runnable collection, Clock clock) {
        this.max = max;
        this.used = used;
        this.old = old;
        this.collection = collection;
        this.clock = clock;
    }

    public static HeapMonitor ofProcess() {
        return PROCESS;
    }

    private static OldGenUsage readOldGen() {
        List<MemoryPoolMXBean> pools = ManagementFactory.getMemoryPoolMXBeans().stream()
                .filter(pool -> pool.getType() == MemoryType.HEAP)
                .filter(pool -> !pool.getName().toLowerCase(Locale.ROOT).contains("eden"))
                .toList();
        return new OldGenUsage(
                pools.stream().mapToLong(pool -> pool.getUsage().getUsed()).sum(),
                pools.stream()
                        .mapToLong(pool -> pool.getCollectionUsage().getUsed())
                        .sum());
    }

    /** Returns the capacity for live data. */
    public long max() {
        return max;
    }

    /**
     * Estimates the live data as a percentage of {@link #max()}, without requesting a collection. Returns 0 while less
     * than a quarter of the heap is in use.
     */
    public int percent() {
        if (used.getAsLong() < max / 4) {
            return 0;
        }
        OldGenUsage now = old.get();
        return (int) (100 * Math.min(now.used, now.collected) / max);
    }

    /**
     * Returns whether the live data on the heap exceeds {@code limit} bytes. If the last measurement is outdated, this
     * method may run a full garbage collection. The result can miss a sixteenth of this heap and the young generation,
     * so it says nothing about a smaller heap.
     */
    public boolean checkExceeds(long limit) {
        return used.getAsLong() > limit && measure(limit);
    }

    /**
     * Returns whether the live data and {@code extraBytes} exceed five sixths of {@link #max()}, measured as in
     * {@link #checkExceeds}.
     */
    public boolean checkNearlyFull(long extraBytes) {
        return checkExceeds(max / 6 * 5 - extraBytes);
    }

    private synchronized boolean measure(long limit) {
        long tenured = old.get().used;
        live = Math.min(live, tenured);
        boolean uncertain =
                live <= limit ? tenured > limit && tenured - live > max / 16 : isOutdated(last, PAUSE_FACTOR);
        if (uncertain) {
            collect();
        }
        return live > limit;
    }

    /** Returns whether a measurement is missing, or older than {@code pauses} times its duration. */
    public boolean isOutdated(@Nullable Measurement measurement, int pauses) {
        return measurement == null || clock.nanos() - measurement.endNanos >= pauses * measurement.pauseNanos;
    }

    /** Runs a full garbage collection, and returns its result. */
    public synchronized Measurement collect() {
        long start = clock.nanos();
        collection.run();
        long end = clock.nanos();
        live = old.get().used;
        last = new Measurement(live, end, end - start);
        return last;
    }

    /** Returns the usage of the whole heap, including garbage. */
    public long used() {
        return used.getAsLong();
    }

    /** Returns the result of the last full collection, or null if there is none. */
    public synchronized @Nullable Measurement lastMeasurement() {
        return last;
    }

    /** Discards the last measurement, because much of the data has been freed since. */
    public synchronized void discardMeasurement() {
        last = null;
        live = 0;
    }

    /**
     * Returns a setting, such as {@code REGISTRY_HEAP=128m}, with which {@link #max()} exceeds the given size. Its
     * value is a multiple of 64 MB.
     */
    public static String settingWithCapacity(long bytes) {
        long megabytes = (bytes + RESERVE_BYTES) >> 20;
        return "REGISTRY_HEAP=" + Math.ceilDiv(megabytes + 1, 64) * 64 + "m";
    }
}
