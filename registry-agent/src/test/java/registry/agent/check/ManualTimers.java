package registry.agent.check;

import java.time.Duration;
import java.time.Instant;
import java.util.PriorityQueue;

/**
 * A {@link Timers} implementation whose clocks advance only when a test calls {@link #advance}. Due
 * tasks run on the calling thread.
 */
public final class ManualTimers implements Timers {
    private record Pending(long at, long number, Runnable task) {}

    private final PriorityQueue<Pending> pending =
            new PriorityQueue<>((a, b) ->
                    a.at != b.at ? Long.compare(a.at, b.at) : Long.compare(a.number, b.number));
    private final Instant startTime = Instant.parse("2026-03-01T10:00:00Z");
    private long nanos;
    private long number;

    @Override
    public synchronized long nanos() {
        return nanos;
    }

    @Override
    public synchronized Instant now() {
        return startTime.plusNanos(nanos);
    }

    @Override
    public synchronized Timer after(Duration delay, Runnable task) {
        var timer = new Pending(nanos + delay.toNanos(), number++, task);
        pending.add(timer);
        return () -> {
            synchronized (this) {
                pending.remove(timer);
            }
        };
    }

    /** Advances the clocks and runs the tasks that become due, in order. */
    public void advance(Duration time) {
        long until = nanos() + time.toNanos();
        for (Pending due = next(until); due != null; due = next(until)) {
            due.task.run();
        }
        synchronized (this) {
            nanos = until;
        }
    }

    private synchronized Pending next(long until) {
        Pending first = pending.peek();
        if (first == null || first.at > until) {
            return null;
        }
        pending.remove();
        nanos = Math.max(nanos, first.at);
        return first;
    }

    @Override
    public synchronized void close() {
        pending.clear();
    }
}
