package registry.common.task;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.LoggerFactory;

/**
 * A pool of daemon threads that start on demand and exit when idle. Thread-safe.
 *
 * <p>At a process limit, such as {@code TasksMax} or {@code ulimit -u}, the JDK's pools throw {@link OutOfMemoryError},
 * which loses the task and ends the caller's loop. This pool keeps the task until it has a thread for it.
 */
public final class PlatformThreadPool extends ThreadPoolExecutor {
    private static final Duration RETRY_DELAY = Duration.ofMillis(100);

    /** The tasks that wait for a thread. A retry is scheduled unless this is empty. */
    @GuardedBy("backlog")
    private final Queue<Runnable> backlog = new ArrayDeque<>();

    public PlatformThreadPool(String threadName, Duration idleTimeout) {
        this(threadName, idleTimeout, Integer.MAX_VALUE);
    }

    /** Creates a pool that rejects tasks while {@code maxThreads} threads are busy. */
    public PlatformThreadPool(String threadName, Duration idleTimeout, int maxThreads) {
        ThreadFactory threads = Thread.ofPlatform().name(threadName).daemon().factory();
        super(0, maxThreads, idleTimeout.toNanos(), TimeUnit.NANOSECONDS, new SynchronousQueue<>(), threads);
    }

    /** Starts a task immediately, or when a thread is available. Does not block. */
    @Override
    public void execute(Runnable task) {
        if (tryExecute(task)) {
            return;
        }
        synchronized (backlog) {
            if (backlog.isEmpty()) {
                // Most CLI commands use a pool, and start faster without the logging framework.
                LoggerFactory.getLogger(PlatformThreadPool.class)
                        .warn("failed to start a thread, will retry; check TasksMax and ulimit -u");
                Clock.SYSTEM.after(RETRY_DELAY, this::retry);
            }
            backlog.add(task);
        }
    }

    /** Starts a task immediately, or runs it on the calling thread if no thread is available. */
    public void executeOrRun(Runnable task) {
        if (!tryExecute(task)) {
            task.run();
        }
    }

    /** Starts a task immediately. Returns false if no thread is idle and none can be started. */
    public boolean tryExecute(Runnable task) {
        try {
            super.execute(task);
            return true;
        } catch (OutOfMemoryError noThread) {
            return false;
        }
    }

    private void retry() {
        synchronized (backlog) {
            try {
                while (!backlog.isEmpty() && tryExecute(backlog.element())) {
                    backlog.remove();
                }
            } catch (RejectedExecutionException allBusy) {
                // The task has been accepted, so it must wait for the next retry.
            }
            if (!backlog.isEmpty()) {
                Clock.SYSTEM.after(RETRY_DELAY, this::retry);
            }
        }
    }
}
