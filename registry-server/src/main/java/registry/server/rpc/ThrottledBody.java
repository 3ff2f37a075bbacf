package registry.server.rpc;

import java.io.BufferedOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import registry.rpc.StreamingBody;
import registry.server.state.StateStore;

/**
 * A content that is made of the present state while its client takes it. Half of the CPUs at most
 * make such contents, so that small requests find one.
 *
 * <p>Rows that are replaced or deleted meanwhile stay in memory for it. When they have an eighth of
 * the heap, the thread that writes is interrupted.
 */
public final class ThrottledBody implements StreamingBody {
    private static final Semaphore CPUS =
            new Semaphore(Math.max(1, Runtime.getRuntime().availableProcessors() / 2), true);
    private static final int CHUNK_BYTES = 32 << 10;
    private static final long LOOK_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final StateStore store;
    private final StreamingBody content;
    private final long mostReplaced;

    public ThrottledBody(StateStore store, StreamingBody content) {
        this.store = store;
        this.content = content;
        this.mostReplaced = store.replacedBytes() + Runtime.getRuntime().maxMemory() / 8;
    }

    @Override
    public void writeTo(OutputStream out) throws IOException {
        Thread writer = Thread.currentThread();
        Thread guard = Thread.ofVirtual().name("state-age").start(() -> watch(writer));
        CPUS.acquireUninterruptibly();
        try {
            var chunks = new BufferedOutputStream(new Chunks(out), CHUNK_BYTES);
            content.writeTo(chunks);
            chunks.flush();
        } finally {
            CPUS.release();
            guard.interrupt();
        }
    }

    private void watch(Thread writer) {
        while (!Thread.interrupted()) {
            if (store.replacedBytes() > mostReplaced) {
                writer.interrupt();
            }
            LockSupport.parkNanos(LOOK_NANOS);
        }
    }

    /** Leaves the CPU to others while the client takes what is written. */
    private static final class Chunks extends FilterOutputStream {
        Chunks(OutputStream out) {
            super(out);
        }

        @Override
        public void write(byte[] bytes, int from, int length) throws IOException {
            CPUS.release();
            try {
                out.write(bytes, from, length);
            } finally {
                CPUS.acquireUninterruptibly();
            }
        }

        @Override
        public void flush() {
            // It may wait for the client. Whoever has made the stream flushes it.
        }
    }
}
