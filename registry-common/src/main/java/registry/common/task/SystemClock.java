package registry.common.task;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.function.BiConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The implementation of {@link Clock#SYSTEM} and {@link Clock#PLATFORM}. */
final class SystemClock implements Clock {
    private static final Logger log = LoggerFactory.getLogger(Clock.class);

    private static final ScheduledThreadPoolExecutor TIMERS = new ScheduledThreadPoolExecutor(
            1, Thread.ofPlatform().name("timers").daemon().factory());

    static {
        TIMERS.setRemoveOnCancelPolicy(true);
    }

    private final BiConsumer<String, Runnable> threads;

    private SystemClock(BiConsumer<String, Runnable> threads) {
        this.threads = threads;
    }

    static Clock withVirtualThreads() {
        return new SystemClock((name, task) -> Thread.ofVirtual().name(name).start(task));
    }

    static Clock withPlatformThreads() {
        Executor pool = new PlatformThreadPool("task", Duration.ofMinutes(1));
        return new SystemClock((name, task) -> pool.execute(() -> {
            Thread.currentThread().setName(name);
            task.run();
        }));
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
    public long millis() {
        return System.currentTimeMillis();
    }

    @Override
    public Timer after(Duration delay, Runnable task) {
        ScheduledFuture<?> pending =
                TIMERS.schedule(() -> runAndLogFailure(task), NANOSECONDS.convert(delay), NANOSECONDS);
        return () -> pending.cancel(false);
    }

    @Override
    public void sleep(Duration delay) throws InterruptedException {
        Thread.sleep(delay.isPositive() ? delay : Duration.ZERO);
    }

    @Override
    public void start(String name, Runnable task) {
        threads.accept(name, task);
    }

    private static void runAndLogFailure(Runnable task) {
        try {
            task.run();
        } catch (RuntimeException e) {
            log.error("timer task failed unexpectedly", e);
        }
    }
}
