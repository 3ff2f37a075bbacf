package registry.common.task;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import org.slf4j.LoggerFactory;

/** The implementation of {@link Clock#SYSTEM}. */
final class SystemClock implements Clock {
    private final ScheduledThreadPoolExecutor timers =
            new ScheduledThreadPoolExecutor(
                    1, Thread.ofPlatform().name("timers").daemon().factory());

    SystemClock() {
        timers.setRemoveOnCancelPolicy(true);
    }

    @Override
    public long nanos() {
        return System.nanoTime();
    }

    @Override
    public Instant now() {
        return Instant.now();
    }

    @Override
    public Timer after(Duration delay, Runnable task) {
        ScheduledFuture<?> pending =
                timers.schedule(
                        () -> runAndLogFailure(task), NANOSECONDS.convert(delay), NANOSECONDS);
        return () -> pending.cancel(false);
    }

    @Override
    public void start(String name, Runnable task) {
        Thread.ofVirtual().name(name).start(task);
    }

    private static void runAndLogFailure(Runnable task) {
        try {
            task.run();
        } catch (RuntimeException e) {
            // The logger is not a constant, so that CLI commands do not initialize logging.
            LoggerFactory.getLogger(Clock.class).error("timer task failed unexpectedly", e);
        }
    }
}
