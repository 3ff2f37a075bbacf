package registry.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.management.ManagementFactory;
import java.util.concurrent.TimeUnit;
import java.util.function.IntFunction;

/**
 * A test helper that asserts that CPU time grows about linearly with the input size. It detects code that is vulnerable
 * to algorithmic complexity attacks.
 */
public final class CpuTime {
    private static final long FLOOR_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

    private CpuTime() {}

    /**
     * Asserts that an input of size {@code 8 * n} takes less than 24 times the CPU time of an input of size {@code n}.
     * The smaller input is counted as taking at least 5 ms. Choose {@code n} so that quadratic behavior would take
     * seconds.
     *
     * @param taskForSize creates an input of the given size and returns the task that processes it
     */
    public static void assertGrowsWithInput(int n, IntFunction<Runnable> taskForSize) {
        long baselineNanos = Math.max(FLOOR_NANOS, minCpuNanos(taskForSize.apply(n), FLOOR_NANOS));
        long limitNanos = 24 * baselineNanos;
        assertThat(minCpuNanos(taskForSize.apply(8 * n), limitNanos))
                .as("CPU nanoseconds for input size 8n")
                .isLessThan(limitNanos);
    }

    /**
     * Returns the lowest CPU time of three runs, to exclude JIT warmup. Stops after the first run that takes less than
     * {@code targetNanos}.
     */
    private static long minCpuNanos(Runnable task, long targetNanos) {
        var threads = ManagementFactory.getThreadMXBean();
        long minNanos = Long.MAX_VALUE;
        for (int i = 0; i < 3 && minNanos >= targetNanos; i++) {
            long startNanos = threads.getCurrentThreadCpuTime();
            task.run();
            minNanos = Math.min(minNanos, threads.getCurrentThreadCpuTime() - startNanos);
        }
        return minNanos;
    }
}
