package registry.cli.terminal;

import java.io.PrintStream;
import java.time.Duration;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A status line on standard error for a long-running operation. The line is shown only on a terminal. It appears after
 * one second and is erased when this object is closed.
 */
public final class Progress implements AutoCloseable {
    private static final Duration INITIAL_DELAY = Duration.ofSeconds(1);
    private static final Duration REFRESH_INTERVAL = Duration.ofMillis(250);
    private static final String ERASE_LINE = "\r\u001b[K";

    /** The thread that draws the line, or null if no progress is shown. */
    private final @Nullable Thread thread;

    private Progress(PrintStream err, boolean isEnabled, Supplier<String> status) {
        thread = isEnabled ? Thread.ofPlatform().daemon().name("progress").start(() -> draw(err, status)) : null;
    }

    /**
     * Starts the status line for an operation that prints nothing while it runs.
     *
     * @param status returns the current text; it is called from another thread
     */
    public static Progress start(Terminal terminal, Supplier<String> status) {
        return new Progress(terminal.err(), terminal.isErrTty(), status);
    }

    /**
     * Starts the status line for an operation that writes to standard output while it runs. The line is shown only if
     * standard output is redirected. On a terminal, the line and the output would overwrite each other.
     */
    public static Progress startIfOutputRedirected(Terminal terminal, Supplier<String> status) {
        return new Progress(terminal.err(), terminal.isErrTty() && !terminal.isOutTty(), status);
    }

    private static void draw(PrintStream err, Supplier<String> status) {
        long startNanos = System.nanoTime();
        boolean isVisible = false;
        try {
            Thread.sleep(INITIAL_DELAY);
            isVisible = true;
            while (true) {
                long seconds = Duration.ofNanos(System.nanoTime() - startNanos).toSeconds();
                err.print(ERASE_LINE + status.get() + " (" + seconds + "s)");
                err.flush();
                Thread.sleep(REFRESH_INTERVAL);
            }
        } catch (InterruptedException closed) {
            if (isVisible) {
                err.print(ERASE_LINE);
                err.flush();
            }
        }
    }

    /** Erases the status line. Blocks until the line is gone, so that later output is not erased with it. */
    @Override
    public void close() {
        if (thread == null) {
            return;
        }
        thread.interrupt();
        try {
            thread.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
