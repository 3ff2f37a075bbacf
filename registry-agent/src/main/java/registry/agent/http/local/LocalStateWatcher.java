package registry.agent.http.local;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;

/** A helper for blocking queries that wait for a change on this agent instead of on a server. */
final class LocalStateWatcher {
    private LocalStateWatcher() {}

    /**
     * Blocks until {@code changed} returns true, the timeout elapses, or the thread is interrupted. On an interrupt,
     * the method returns normally, because a client that has only half-closed its connection still expects a response.
     *
     * @param watch registers a listener for relevant changes and returns an action that removes it
     */
    static void await(UnaryOperator<Runnable> watch, BooleanSupplier changed, Duration timeout) {
        if (changed.getAsBoolean()) {
            return;
        }
        long deadlineNanos = System.nanoTime() + timeout.toNanos();
        var changes = new Semaphore(0);
        Runnable unwatch = watch.apply(changes::release);
        try {
            // Check again after registering, in case a change happened in between.
            while (!changed.getAsBoolean()
                    && changes.tryAcquire(deadlineNanos - System.nanoTime(), TimeUnit.NANOSECONDS)) {
                changes.drainPermits();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            unwatch.run();
        }
    }
}
