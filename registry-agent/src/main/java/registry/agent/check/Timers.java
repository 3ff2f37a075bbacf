package registry.agent.check;

import java.time.Duration;
import java.time.Instant;

/**
 * The clocks and timers for health checks and anti-entropy. Tests substitute a manually advanced
 * implementation.
 */
public interface Timers extends AutoCloseable {
    interface Timer {
        /** Cancels the task unless it has already started. */
        void cancel();
    }

    /**
     * Returns a monotonic time in nanoseconds for measuring durations, like {@link
     * System#nanoTime}.
     */
    long nanos();

    /** Returns the wall-clock time, for display and for timestamps that outlive this process. */
    Instant now();

    /**
     * Schedules a task to run once after the delay. The task must not block, because all tasks
     * share one thread.
     */
    Timer after(Duration delay, Runnable task);

    @Override
    void close();
}
