package registry.common.task;

import static java.util.concurrent.TimeUnit.NANOSECONDS;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.concurrent.CountDownLatch;
import org.jspecify.annotations.Nullable;

/**
 * A clock for tests and simulations. Time passes and tasks run only in {@link #advance}, on the calling thread, so a
 * run is deterministic. A task that blocks also blocks that call.
 */
public final class VirtualClock implements Clock {
    private record Task(long dueNanos, long sequence, Runnable action) {}

    @GuardedBy("this")
    private final PriorityQueue<Task> tasks =
            new PriorityQueue<>(Comparator.comparingLong(Task::dueNanos).thenComparingLong(Task::sequence));

    @GuardedBy("this")
    private long nanos;

    @GuardedBy("this")
    private long nextSequence;

    @GuardedBy("this")
    private Instant start = Instant.parse("2026-03-01T10:00:00Z");

    @Override
    public synchronized long nanos() {
        return nanos;
    }

    @Override
    public synchronized Instant now() {
        return start.plusNanos(nanos);
    }

    @Override
    public long millis() {
        return now().toEpochMilli();
    }

    /** Sets the wall clock, as an operator can. The monotonic time and the timers are unaffected. */
    public synchronized void setNow(Instant now) {
        start = now.minusNanos(nanos);
    }

    @Override
    public synchronized Timer after(Duration delay, Runnable action) {
        long delayNanos = Math.clamp(NANOSECONDS.convert(delay), 0, Long.MAX_VALUE - nanos);
        var task = new Task(nanos + delayNanos, nextSequence++, action);
        tasks.add(task);
        return () -> cancel(task);
    }

    /** Blocks until another thread has advanced the time by the delay. */
    @Override
    public void sleep(Duration delay) throws InterruptedException {
        var elapsed = new CountDownLatch(delay.isPositive() ? 1 : 0);
        Timer timer = after(delay, elapsed::countDown);
        try {
            elapsed.await();
        } finally {
            timer.cancel();
        }
    }

    @Override
    public void start(String name, Runnable task) {
        after(Duration.ZERO, task);
    }

    /**
     * Advances the time and runs the tasks that become due, in order. A duration of zero runs the tasks that are
     * already due, including the steps of loops that were woken.
     */
    public void advance(Duration duration) {
        long untilNanos = nanos() + duration.toNanos();
        for (Task task = advanceToNext(untilNanos); task != null; task = advanceToNext(untilNanos)) {
            task.action.run();
        }
    }

    private synchronized @Nullable Task advanceToNext(long untilNanos) {
        Task first = tasks.peek();
        if (first == null || first.dueNanos > untilNanos) {
            nanos = Math.max(nanos, untilNanos);
            return null;
        }
        nanos = Math.max(nanos, first.dueNanos);
        return tasks.remove();
    }

    private synchronized void cancel(Task task) {
        tasks.remove(task);
    }
}
