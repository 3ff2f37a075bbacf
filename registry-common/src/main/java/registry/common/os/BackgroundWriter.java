package registry.common.os;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.task.Clock;
import registry.common.task.Loop;

/**
 * Saves state to disk in the background, so that a hung disk does not block the state's owner. The owner publishes its
 * new state, for example in a volatile field, and then calls {@link #request}.
 *
 * <p>Writes never overlap, and the requests that arrive during a write share the next one. A failed write is logged and
 * retried as in {@link Loop}. This class is thread-safe.
 */
public final class BackgroundWriter implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(BackgroundWriter.class);
    private static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(3);

    private final String name;
    private final DiskIo.Action<IOException> write;
    private final Loop loop;
    private final AtomicBoolean requested = new AtomicBoolean();
    private volatile boolean closed;
    private volatile @Nullable String failure;

    /**
     * Creates a writer that is idle until the first request.
     *
     * @param name the name of the task in logs and thread dumps
     * @param write saves the latest state. It runs on a platform thread and is never interrupted.
     */
    public BackgroundWriter(String name, Clock clock, DiskIo.Action<IOException> write) {
        this.name = name;
        this.write = write;
        loop = new Loop(name, clock, _ -> {
            DiskIo.run(this::writeIfRequested);
            return Loop.UNTIL_WOKEN;
        });
    }

    /** Requests a write that starts after this call. Does not block, and is ignored after close. */
    public void request() {
        if (!closed) {
            requested.set(true);
            loop.wake();
            loop.start();
        }
    }

    /** Returns the error of the last completed write, or null if there was no error. */
    public @Nullable String failure() {
        return failure;
    }

    private synchronized void writeIfRequested() throws IOException {
        if (!requested.getAndSet(false)) {
            return;
        }
        try {
            write.run();
            failure = null;
        } catch (IOException | RuntimeException e) {
            requested.set(true);
            failure = DurableFiles.explain(e);
            throw e;
        }
    }

    /**
     * Completes the requested write, but waits only a few seconds for a hung disk. A failure is logged instead of
     * thrown.
     */
    public void flush() {
        var task = new FutureTask<>(() -> {
            writeIfRequested();
            return true;
        });
        DiskIo.EXECUTOR.execute(task);
        try {
            task.get(FLUSH_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS);
        } catch (ExecutionException e) {
            log.warn("failed to save state: task={} error=\"{}\"", name, failure);
        } catch (TimeoutException e) {
            log.warn("timed out saving state: task={}", name);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** {@linkplain #flush Flushes} and stops this writer. */
    @Override
    public void close() {
        if (closed) {
            return;
        }
        closed = true;
        flush();
        loop.close();
    }
}
