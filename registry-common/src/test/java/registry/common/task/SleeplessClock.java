package registry.common.task;

import java.time.Duration;
import java.time.Instant;

/** A clock for tests that calls a function instead of sleeping, so that a blocking loop runs without pauses. */
public record SleeplessClock(Clock clock, Sleeper sleeper) implements Clock {
    /** The action that replaces a sleep, such as advancing a {@link VirtualClock}. */
    public interface Sleeper {
        void sleep(Duration delay) throws InterruptedException;
    }

    @Override
    public void sleep(Duration delay) throws InterruptedException {
        sleeper.sleep(delay);
    }

    @Override
    public long nanos() {
        return clock.nanos();
    }

    @Override
    public Instant now() {
        return clock.now();
    }

    @Override
    public long millis() {
        return clock.millis();
    }

    @Override
    public Timer after(Duration delay, Runnable task) {
        return clock.after(delay, task);
    }

    @Override
    public void start(String name, Runnable task) {
        clock.start(name, task);
    }
}
