package registry.cli;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Lets a command finish what it has begun when a signal comes: its thread is interrupted, and the
 * process ends when this is closed.
 */
final class GracefulShutdown implements AutoCloseable {
    private final CountDownLatch done = new CountDownLatch(1);
    private final Thread hook;

    /**
     * For the thread that calls this.
     *
     * @param limit after which the process ends in any case
     */
    GracefulShutdown(Duration limit) {
        Thread command = Thread.currentThread();
        hook = new Thread(() -> interrupt(command, limit));
        Runtime.getRuntime().addShutdownHook(hook);
    }

    private void interrupt(Thread command, Duration limit) {
        command.interrupt();
        try {
            done.await(limit.toMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public void close() {
        done.countDown();
        try {
            Runtime.getRuntime().removeShutdownHook(hook);
        } catch (IllegalStateException e) {
            // It runs already.
        }
    }
}
