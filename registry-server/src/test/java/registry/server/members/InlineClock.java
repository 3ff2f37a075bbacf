package registry.server.members;

import java.time.Duration;
import java.time.Instant;
import registry.common.task.Clock;

/** A manual clock that runs probes and registrations on the calling thread. */
final class InlineClock implements Clock {
    private long nanos;

    @Override
    public long nanos() {
        return nanos;
    }

    @Override
    public Instant now() {
        return Instant.EPOCH.plusNanos(nanos);
    }

    @Override
    public long millis() {
        return now().toEpochMilli();
    }

    @Override
    public Timer after(Duration delay, Runnable task) {
        throw new UnsupportedOperationException();
    }

    @Override
    public void sleep(Duration delay) {
        nanos += delay.toNanos();
    }

    @Override
    public void start(String name, Runnable task) {
        task.run();
    }
}
