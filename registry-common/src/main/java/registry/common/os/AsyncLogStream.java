package registry.common.os;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongConsumer;

/**
 * A log output that never blocks the caller. A dedicated thread performs the writes. If the destination stalls, up to
 * 1,000 writes are queued. Further writes, and writes that fail, are dropped and counted.
 */
public final class AsyncLogStream extends OutputStream {
    private static final int MAX_QUEUED_WRITES = 1_000;
    private static final Queue<AsyncLogStream> INSTANCES = new ConcurrentLinkedQueue<>();

    private static volatile Transformer transformer = (text, _) -> text;

    /** A function that rewrites the data of each write. */
    public interface Transformer {
        byte[] apply(byte[] text, boolean isStderr);
    }

    private final OutputStream out;
    private final LongConsumer onDropped;
    private final boolean isStderr;
    private final AtomicLong dropped = new AtomicLong();
    private final ThreadPoolExecutor writer = new ThreadPoolExecutor(
            1,
            1,
            0,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(MAX_QUEUED_WRITES),
            Thread.ofPlatform().daemon().name("log-output").factory(),
            (write, full) -> dropped.incrementAndGet());

    /**
     * Creates a stream.
     *
     * @param out the destination, which only the writer thread uses
     * @param onDropped a callback that receives the number of dropped writes after the queue has drained. The callback
     *     may write to the log.
     */
    public AsyncLogStream(OutputStream out, LongConsumer onDropped) {
        this(out, onDropped, false);
    }

    private AsyncLogStream(OutputStream out, LongConsumer onDropped, boolean isStderr) {
        this.isStderr = isStderr;
        this.out = out;
        this.onDropped = onDropped;
        INSTANCES.add(this);
        // The first write may be about a thread that could not be started.
        writer.prestartCoreThread();
    }

    /** Sets a transformation that all streams apply to each write. */
    public static void setTransformer(Transformer newTransformer) {
        transformer = newTransformer;
    }

    /** Replaces {@code System.out} and {@code System.err} with asynchronous streams. */
    public static void replaceStandardOutputs(LongConsumer onDropped) {
        System.setOut(printer(FileDescriptor.out, onDropped));
        System.setErr(printer(FileDescriptor.err, onDropped));
        Runtime.getRuntime().addShutdownHook(new Thread(AsyncLogStream::awaitWritten));
    }

    private static PrintStream printer(FileDescriptor descriptor, LongConsumer onDropped) {
        var output = new AsyncLogStream(new FileOutputStream(descriptor), onDropped, descriptor == FileDescriptor.err);
        return new PrintStream(output, false, StandardCharsets.UTF_8);
    }

    /** Waits up to one second per stream for the queued writes. Call this before the process halts. */
    public static void awaitWritten() {
        try {
            for (AsyncLogStream output : INSTANCES) {
                output.writer.submit(() -> {}).get(1, TimeUnit.SECONDS);
            }
        } catch (InterruptedException | ExecutionException | TimeoutException e) {
            // The destination has stalled, so the remaining writes are lost.
        }
    }

    @Override
    public void write(int b) {
        write(new byte[] {(byte) b}, 0, 1);
    }

    @Override
    public void write(byte[] text, int offset, int length) {
        if (length > 0) {
            byte[] copy = Arrays.copyOfRange(text, offset, offset + length);
            writer.execute(() -> writeNow(copy));
        }
    }

    private void writeNow(byte[] text) {
        try {
            out.write(transformer.apply(text, isStderr));
        } catch (IOException e) {
            dropped.incrementAndGet();
            return;
        }
        // Report dropped writes only when the queue is empty, so that the report itself is not dropped.
        if (dropped.get() > 0 && writer.getQueue().isEmpty()) {
            onDropped.accept(dropped.getAndSet(0));
        }
    }
}
