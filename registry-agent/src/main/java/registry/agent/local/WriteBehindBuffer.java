package registry.agent.local;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DiskIo;

/**
 * Writes rows to the database in the background, in the order in which they were submitted, so that submitting rows
 * never blocks on the disk. Thread-safe.
 *
 * <p>One batch is written at a time. Rows submitted in the meantime form the next batch, which keeps only the last
 * value of each key. While the disk hangs, the buffer therefore grows with the number of keys and not with the number
 * of check results.
 */
final class WriteBehindBuffer {
    private static final Logger log = LoggerFactory.getLogger(WriteBehindBuffer.class);

    /** Rows that are written atomically. A null value deletes the row. */
    private static final class Batch {
        final Map<String, byte @Nullable []> rows = new LinkedHashMap<>();
        final CompletableFuture<Long> written = new CompletableFuture<>();
        final long createdNanos = System.nanoTime();
    }

    private final ToLongFunction<Map<String, byte @Nullable []>> writer;

    @GuardedBy("this")
    private @Nullable Batch writing;

    @GuardedBy("this")
    private @Nullable Batch next;

    /**
     * Creates an empty buffer.
     *
     * @param writer writes one batch and returns the database's sequence number after the write
     */
    WriteBehindBuffer(ToLongFunction<Map<String, byte @Nullable []>> writer) {
        this.writer = writer;
    }

    /**
     * Adds rows to the next batch without blocking. The future completes with the database's sequence number once these
     * rows and all earlier ones are written. The rows are not fsynced at that point.
     */
    synchronized CompletableFuture<Long> submit(Map<String, byte @Nullable []> rows) {
        Batch batch = next == null ? new Batch() : next;
        batch.rows.putAll(rows);
        if (writing == null) {
            DiskIo.EXECUTOR.execute(() -> drain(batch));
            writing = batch;
        } else {
            next = batch;
        }
        return batch.written;
    }

    private void drain(Batch first) {
        for (Batch batch = first; batch != null; batch = advance()) {
            try {
                batch.written.complete(writer.applyAsLong(batch.rows));
            } catch (RuntimeException e) {
                log.error("failed to write services and checks to the database", e);
                batch.written.completeExceptionally(e);
            }
        }
    }

    private synchronized @Nullable Batch advance() {
        writing = next;
        next = null;
        return writing;
    }

    private synchronized @Nullable Batch newest() {
        return next == null ? writing : next;
    }

    /** Blocks until all submitted rows are written. */
    void flush() {
        Batch batch = newest();
        if (batch != null) {
            batch.written.join();
        }
    }

    /**
     * Blocks until all submitted rows are written, or until the newest batch is {@code maxAge} old.
     *
     * <p>The timeout starts when the batch is created, not when this method is called. While the disk hangs, new rows
     * keep joining the same batch. Once that batch is older than {@code maxAge}, calls to this method no longer block.
     * Calls block again after the disk has recovered.
     */
    void flushUnlessStalled(Duration maxAge) {
        Batch batch = newest();
        if (batch == null) {
            return;
        }
        long remainingNanos = batch.createdNanos + maxAge.toNanos() - System.nanoTime();
        try {
            batch.written.get(remainingNanos, TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (TimeoutException | ExecutionException e) {
            // No action is needed. After a timeout, the batch is still written when the disk
            // recovers. After a failure, drain() has already logged the error.
        }
    }
}
