package registry.server;

import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.function.LongSupplier;
import registry.common.task.Clock;

/**
 * A clock whose readings the test controls, while its timers and threads are real. Unlike {@code VirtualClock}, it
 * supports tasks that block, such as those that propose Raft commands.
 */
public record TestClock(LongSupplier nanoTime, InstantSource wallClock) implements Clock {
    @Override
    public long nanos() {
        return nanoTime.getAsLong();
    }

    @Override
    public Instant now() {
        return wallClock.instant();
    }

    @Override
    public long millis() {
        return wallClock.millis();
    }

    @Override
    public Timer after(Duration delay, Runnable task) {
        return SYSTEM.after(delay, task);
    }

    @Override
    public void sleep(Duration delay) throws InterruptedException {
        SYSTEM.sleep(delay);
    }

    @Override
    public void start(String name, Runnable task) {
        SYSTEM.start(name, task);
    }
}
