package registry.cli.terminal;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.common.os.Signal;

/**
 * Lets a command clean up when the process receives a termination signal. The first signal interrupts the command's
 * thread. After SIGINT or SIGTERM, the command determines the exit status. After SIGHUP, the JVM exits with 129 as soon
 * as this object is closed.
 */
public final class GracefulShutdown implements AutoCloseable {
    private static final int SIGNAL_EXIT_OFFSET = 128;

    private final CountDownLatch done = new CountDownLatch(1);
    private final Thread command = Thread.currentThread();
    private final Thread hook = new Thread(this::stop);
    private final Duration timeout;
    private volatile @Nullable Signal received;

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
        StopSignals.handle(signal -> {
            received = signal;
            stop();
        });
    }

    /**
     * Ends the process with SIGINT or SIGTERM if it has received that signal. A shell then reports a failure, whereas
     * systemd counts it as a clean stop. No exit code has both effects.
     *
     * @throws CommandException with the code that a shell would report, if the signal has no effect. This is the case
     *     for the first process of a container.
     */
    public void raiseReceivedSignal() {
        Signal signal = received;
        if (signal != null) {
            signal.raiseWithDefaultAction();
            throw CommandException.silentExit(SIGNAL_EXIT_OFFSET + signal.number());
        }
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
