package registry.cli.terminal;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Lets a command clean up when the process receives a termination signal. The first signal interrupts the command's
 * thread. After SIGINT or SIGTERM, the command determines the exit status. After SIGHUP, the JVM exits with 129 as soon
 * as this object is closed.
 */
public final class GracefulShutdown implements AutoCloseable {
    private final CountDownLatch done = new CountDownLatch(1);
    private final Thread command = Thread.currentThread();
    private final Thread hook = new Thread(this::stop);
    private final Duration timeout;

    /** Guarded by {@code this}. */
    private boolean isInterruptible = true;

    /**
     * Installs the signal handlers for the calling thread.
     *
     * @param timeout how long a signal waits for {@code close()} before it ends the process with status 1
     */
    public GracefulShutdown(Duration timeout) {
        this.timeout = timeout;
        Runtime.getRuntime().addShutdownHook(hook);
        StopSignals.handle(this::stop);
    }

    /**
     * Keeps signals from interrupting the cleanup, and clears a pending interrupt. A signal to the whole process group
     * can end the child process just before it reaches this one.
     */
    public synchronized void beginCleanup() {
        isInterruptible = false;
        Thread.interrupted();
    }

    private synchronized void interruptOnce() {
        if (isInterruptible) {
            isInterruptible = false;
            command.interrupt();
        }
    }

    private void stop() {
        interruptOnce();
        try {
            if (!done.await(timeout.toMillis(), TimeUnit.MILLISECONDS)) {
                Runtime.getRuntime().halt(1);
            }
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
