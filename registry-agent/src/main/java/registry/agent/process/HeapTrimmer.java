package registry.agent.process;

import java.time.Duration;
import java.util.function.LongSupplier;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * A background task that triggers a full garbage collection when the heap has grown by more than an
 * allowed amount. Without this task, the serial collector would not collect the old generation
 * until the heap reached its maximum size. An idle agent would reach that size in about a day, and
 * a busy server in seconds.
 */
public final class HeapTrimmer {
    private static final Duration CHECK_INTERVAL = Duration.ofSeconds(1);
    private static final long MB = 1 << 20;

    /**
     * The fixed part of the heap growth that is tolerated while the agent is busy. If {@link
     * #baselineBytes} is at most {@link #LARGE_HEAP_BYTES}, the heap may grow by this amount plus
     * half of the baseline.
     *
     * <p>The value is large enough that roughly the first 1,000 writes after startup do not trigger
     * a collection. At that stage, one collection would cost as much CPU time as 30 writes.
     */
    private static final long BURST_ALLOWANCE_BYTES = 32 * MB;

    /**
     * The heap size above which a garbage collection pauses the agent for more than 100 ms. If the
     * heap still exceeds this size after a collection, this class waits for the heap to double
     * before it triggers the next one.
     */
    private static final long LARGE_HEAP_BYTES = 80 * MB;

    /**
     * The number of consecutive calls to {@code check} without heap growth after which the agent is
     * considered idle. While the agent is idle, {@link #check} allows less heap growth before it
     * runs a collection, unless {@link #baselineBytes} exceeds {@link #LARGE_HEAP_BYTES}.
     */
    private static final int IDLE_CHECKS = 10;

    private final LongSupplier heap;
    private final Runnable collection;

    /** The smallest heap size, in bytes, seen since this class last triggered a collection. */
    private long baselineBytes;

    /** The heap size in bytes at the end of the last call to {@code check}. */
    private long lastSizeBytes;

    /** The number of calls to {@code check} since the heap last grew. */
    private int checksWithoutGrowth;

    /**
     * @param heap the supplier of the current heap size in bytes
     * @param collection the action that runs a full collection and shrinks the heap
     */
    HeapTrimmer(LongSupplier heap, Runnable collection) {
        this.heap = heap;
        this.collection = collection;
        lastSizeBytes = heap.getAsLong();
        // Set the baseline below the current size, so that the heap appears to have grown. The
        // garbage from startup is then collected when the agent first becomes idle.
        baselineBytes = lastSizeBytes - 2 * MB;
    }

    public static void start() {
        var trimmer = new HeapTrimmer(Runtime.getRuntime()::totalMemory, System::gc);
        Loop.Step step =
                _ -> {
                    trimmer.check();
                    return CHECK_INTERVAL;
                };
        new Loop("heap-trimmer", Clock.SYSTEM, step).start();
    }

    /**
     * Runs a collection if the heap has grown by more than the allowed amount since the last
     * collection. Much less growth is allowed while the agent is idle. However, a heap that was
     * larger than {@link #LARGE_HEAP_BYTES} after the last collection may always double in size.
     */
    void check() {
        long currentBytes = heap.getAsLong();
        // The JVM may have shrunk the heap on its own.
        baselineBytes = Math.min(baselineBytes, currentBytes);
        checksWithoutGrowth = currentBytes > lastSizeBytes ? 0 : checksWithoutGrowth + 1;
        lastSizeBytes = currentBytes;
        long allowedGrowth =
                checksWithoutGrowth < IDLE_CHECKS ? baselineBytes / 2 + BURST_ALLOWANCE_BYTES : MB;
        if (currentBytes - baselineBytes
                > (baselineBytes <= LARGE_HEAP_BYTES ? allowedGrowth : baselineBytes)) {
            collection.run();
            baselineBytes = heap.getAsLong();
            lastSizeBytes = baselineBytes;
        }
    }
}
