package registry.agent.watch;

import java.time.Duration;
import java.time.Instant;
import registry.common.task.Clock;

/** A clock that calls the test instead of sleeping, so that a blocking loop runs without pauses. */
record SleeplessClock(Clock clock, Sleeper sleeper) implements Clock {
    interface Sleeper {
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
