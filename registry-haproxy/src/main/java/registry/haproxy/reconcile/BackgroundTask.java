package registry.haproxy.reconcile;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;

/**
 * Runs a slow action, such as an fsync or {@code haproxy -c}, on a background thread so that it
 * does not delay server updates. Runs never overlap. Requests that arrive during a run are
 * coalesced into one more run. Thread-safe.
 */
final class BackgroundTask {
    private static final Logger LOG = LoggerFactory.getLogger(BackgroundTask.class);
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(4);

    interface Action {
        void run() throws IOException;
    }

    private final String name;
    private final Action action;

    @GuardedBy("this")
    private @Nullable Thread thread;

    @GuardedBy("this")
    private boolean requested;

    private volatile @Nullable String failure;

    BackgroundTask(String name, Action action) {
        this.name = name;
        this.action = action;
    }

    /** Schedules a run and returns immediately. */
    synchronized void request() {
        requested = true;
        if (thread == null || !thread.isAlive()) {
            thread = Thread.ofVirtual().name(name).start(this::runWhileRequested);
        }
    }

    /**
     * Returns the error of the last completed run. Returns null if that run succeeded or if no run
     * has completed yet.
     */
    @Nullable String failure() {
        return failure;
    }

    /**
     * Waits up to four seconds for the requested runs to complete, and then interrupts the
     * background thread if it is still running.
     */
    void finish() throws InterruptedException {
        Thread running;
        synchronized (this) {
            running = thread;
        }
        if (running != null && !running.join(STOP_TIMEOUT)) {
            running.interrupt();
        }
    }

    private void runWhileRequested() {
        while (takeRequest()) {
            try {
                action.run();
                failure = null;
            } catch (IOException | UncheckedIOException e) {
                failure = DurableFiles.explain(e);
            } catch (RuntimeException e) {
                LOG.error("background task failed: task={}", name, e);
                failure = e.toString();
            }
        }
    }

    private synchronized boolean takeRequest() {
        boolean run = requested && !Thread.currentThread().isInterrupted();
        requested = false;
        if (!run) {
            thread = null;
        }
        return run;
    }
}
