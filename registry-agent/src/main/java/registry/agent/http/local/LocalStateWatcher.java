package registry.agent.http.local;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import registry.agent.http.route.RequestContext;

/** A helper for blocking queries that wait for a change on this agent instead of on a server. */
final class LocalStateWatcher {
    private LocalStateWatcher() {}

    /**
     * Blocks until {@code changed} returns true, the timeout elapses, or the thread is interrupted.
     *
     * @param watch registers a listener for relevant changes and returns an action that removes it
     * @throws InterruptedException only if the request is {@linkplain RequestContext#throwIfAbandoned abandoned}
     */
    static void await(UnaryOperator<Runnable> watch, BooleanSupplier changed, Duration timeout)
            throws InterruptedException {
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
            RequestContext.throwIfAbandoned();
            Thread.currentThread().interrupt();
        } finally {
            unwatch.run();
        }
    }
}
