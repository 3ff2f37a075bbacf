package registry.common.os;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.OutputStream;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class AsyncLogStreamTest {
    private static final byte[] LINE = "line\n".getBytes(UTF_8);

    /** An output stream that blocks each write until the test releases a permit. */
    private static final class BlockingSink extends OutputStream {
        private final Semaphore permits = new Semaphore(0);
        private final AtomicLong written = new AtomicLong();
        private volatile boolean diskFull;

        @Override
        public void write(int b) {
            throw new UnsupportedOperationException();
        }

        @Override
        public void write(byte[] line, int offset, int length) throws IOException {
            // Read the flag first, because a test may clear it as soon as the permit is taken.
            boolean fails = diskFull;
            permits.acquireUninterruptibly();
            if (fails) {
                throw new IOException("No space left on device");
            }
            written.incrementAndGet();
        }
    }

    private final BlockingSink sink = new BlockingSink();
    private final AtomicLong dropped = new AtomicLong();
    private final AsyncLogStream output = new AsyncLogStream(sink, this::reportDropped);

    /**
     * Records the number of dropped lines, and writes one line to simulate a warning about them. The stream must not
     * drop this warning.
     */
    private void reportDropped(long count) {
        dropped.addAndGet(count);
        output.write(LINE, 0, LINE.length);
    }

    @Test
    void dropsLinesWhileSinkBlocksAndReportsCountLater() throws IOException {
        for (int i = 0; i < 3000; i++) {
            output.write(LINE);
        }
        assertThat(dropped).hasValue(0);

        sink.permits.release(1_000_000);
        await().until(() -> sink.written.get() == 1002);
        assertThat(dropped).hasValue(1999);
    }

    @Test
    void resumesWritingAfterDiskWasFull() throws IOException {
        sink.diskFull = true;
        output.write(LINE);
        output.write(LINE);
        sink.permits.release(2);
        await().until(() -> sink.permits.availablePermits() == 0);

        sink.diskFull = false;
        sink.permits.release(2);
        output.write(LINE);
        await().until(() -> sink.written.get() == 2);
        assertThat(dropped).hasValue(2);
    }
}
