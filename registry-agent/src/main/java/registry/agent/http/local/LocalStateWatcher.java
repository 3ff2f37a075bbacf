package registry.agent.http.local;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;

/** Holds requests until something local has changed. */
final class LocalStateWatcher {
    private LocalStateWatcher() {}

    /**
     * Returns when {@code changed} is true, when {@code hold} has passed, or when the thread is
     * interrupted: a client that closes only its half of the connection still gets its answer.
     *
     * @param watch registers a callback for changes that may matter, and returns the function that
     *     removes it
     */
    static void await(UnaryOperator<Runnable> watch, BooleanSupplier changed, Duration hold) {
        if (changed.getAsBoolean()) {
            return;
        }
        long end = System.nanoTime() + hold.toNanos();
        var changes = new Semaphore(0);
        Runnable unwatch = watch.apply(changes::release);
        try {
            // A change between the first look and the watch would be missed.
            while (!changed.getAsBoolean()
                    && changes.tryAcquire(end - System.nanoTime(), TimeUnit.NANOSECONDS)) {
                changes.drainPermits();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            unwatch.run();
        }
    }
}
