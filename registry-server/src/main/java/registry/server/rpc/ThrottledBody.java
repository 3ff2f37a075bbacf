package registry.server.rpc;

import java.io.BufferedOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import registry.common.task.SchedulerThreads;
import registry.rpc.StreamingBody;
import registry.server.state.StateStore;

/**
 * A response body that is generated from an immutable version of the replicated state while the client reads the
 * response. The number of threads that generate such bodies is limited to half the number of CPUs (at least one), so
 * that small requests are not starved.
 *
 * <p>A slow client keeps the old state in memory, including rows that have since been replaced or deleted. When those
 * rows may exceed an eighth of the heap, and half of the heap is in use, the writing thread is interrupted.
 */
public final class ThrottledBody implements StreamingBody {
    private static final Semaphore CPU_PERMITS = new Semaphore(Math.max(1, SchedulerThreads.CPUS / 2), true);
    private static final int CHUNK_BYTES = 32 << 10;
    private static final long CHECK_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final StateStore store;
    private final StreamingBody content;
    private final long maxReplacedBytes;

    public ThrottledBody(StateStore store, StreamingBody content) {
        this.store = store;
        this.content = content;
        this.maxReplacedBytes = store.replacedBytes() + Runtime.getRuntime().maxMemory() / 8;
    }

    @Override
    public void writeTo(OutputStream out) throws IOException {
        Thread writer = Thread.currentThread();
        Thread guard = Thread.ofVirtual().name("slow-reader-watchdog").start(() -> watch(writer));
        var throttled = new PermitReleasingStream(out);
        try {
            throttled.acquire();
            var chunks = new BufferedOutputStream(throttled, CHUNK_BYTES);
            content.writeTo(chunks);
            chunks.flush();
        } finally {
            throttled.release();
            guard.interrupt();
        }
    }

    private void watch(Thread writer) {
        Runtime jvm = Runtime.getRuntime();
        while (!Thread.interrupted()) {
            if (store.replacedBytes() > maxReplacedBytes
                    && jvm.totalMemory() - jvm.freeMemory() > jvm.maxMemory() / 2) {
                writer.interrupt();
            }
            LockSupport.parkNanos(CHECK_INTERVAL_NANOS);
        }
    }

    /** A stream that releases the CPU permit while a write blocks on the client. */
    private static final class PermitReleasingStream extends FilterOutputStream {
        private boolean hasPermit;

        PermitReleasingStream(OutputStream out) {
            super(out);
        }

        @Override
        public void write(byte[] bytes, int from, int length) throws IOException {
            release();
            out.write(bytes, from, length);
            acquire();
        }

        void acquire() throws InterruptedIOException {
            try {
                CPU_PERMITS.acquire();
                hasPermit = true;
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("the response was aborted");
            }
        }

        void release() {
            if (hasPermit) {
                hasPermit = false;
                CPU_PERMITS.release();
            }
        }

        @Override
        public void flush() {
            // Flushing could block on the client, so it is left to the owner of the stream.
        }
    }
}
