package registry.common.task;

import java.time.Duration;
import java.time.Instant;

/**
 * The source of time and of threads for background work. Production code uses {@link #SYSTEM}, and tests use
 * {@code VirtualClock}. Implementations are thread-safe.
 */
public interface Clock {
    /** The system's clocks. One daemon thread, started on first use, fires all timers. */
    Clock SYSTEM = SystemClock.withVirtualThreads();

    /**
     * Like {@link #SYSTEM}, but starts tasks on platform threads. It is for tasks that block on the disk or the system
     * resolver, or that must run while all carrier threads are busy.
     */
    Clock PLATFORM = SystemClock.withPlatformThreads();

    /** A task that was scheduled with {@link #after}. */
    interface Timer {
        /** Cancels the task unless it has already started. */
        void cancel();
    }

    /**
     * Returns a monotonic time in nanoseconds, like {@link System#nanoTime}. Only the difference between two values has
     * a meaning.
     */
    long nanos();

    /** Returns the wall-clock time, for display and for timestamps that outlive this process. */
    Instant now();

    /** Returns {@link #now} in milliseconds since the epoch. */
    long millis();

    /** Runs a task once after the delay. The task must not block, because all timers share one thread. */
    Timer after(Duration delay, Runnable task);

    /** Blocks the calling thread for the delay. Returns immediately unless it is positive. */
    void sleep(Duration delay) throws InterruptedException;

    /** Starts a task that may block, on a thread with the given name. */
    void start(String name, Runnable task);
}
