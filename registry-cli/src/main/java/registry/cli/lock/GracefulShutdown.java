package registry.cli.lock;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Lets a command clean up when the process receives a termination signal. The command's thread is
 * interrupted, and the JVM's exit is delayed until this object is closed or a timeout expires.
 */
final class GracefulShutdown implements AutoCloseable {
    private final CountDownLatch done = new CountDownLatch(1);
    private final Thread hook;

    /**
     * Installs a shutdown hook that interrupts the calling thread.
     *
     * @param timeout how long the hook waits for {@code close()} before it lets the JVM exit
     */
    GracefulShutdown(Duration timeout) {
        Thread command = Thread.currentThread();
        hook = new Thread(() -> interrupt(command, timeout));
        Runtime.getRuntime().addShutdownHook(hook);
    }

    private void interrupt(Thread command, Duration timeout) {
        command.interrupt();
        try {
            done.await(timeout.toMillis(), TimeUnit.MILLISECONDS);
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
            // The JVM is already shutting down.
        }
    }
}
