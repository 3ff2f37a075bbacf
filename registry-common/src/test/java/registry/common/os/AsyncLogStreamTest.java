package registry.common.os;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.OutputStream;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class AsyncLogStreamTest {
    private static final byte[] LINE = ("line\n").getBytes(UTF_8);

    /** An output stream that blocks each write until the test releases a permit. */
    private static final class Reader extends OutputStream {
        private final Semaphore allowed = new Semaphore(0);
        private final AtomicLong taken = new AtomicLong();
        private volatile boolean full;

        @Override
        public void write(int b) {
            throw new UnsupportedOperationException();
        }

        @Override
        public void write(byte[] line, int offset, int length) throws IOException {
            allowed.acquireUninterruptibly();
            if (full) {
                throw new IOException("No space left on device");
            }
            taken.incrementAndGet();
        }
    }

    private final Reader reader = new Reader();
    private final AtomicLong dropped = new AtomicLong();
    private final AsyncLogStream output = new AsyncLogStream(reader, this::tell);

    /**
     * Records the number of dropped lines and logs a line about them, as a logger would. That line
     * must not be dropped.
     */
    private void tell(long count) {
        dropped.addAndGet(count);
        output.write(LINE, 0, LINE.length);
    }

    @Test
    void whatNobodyTakesIsDroppedAndCountedLater() throws IOException {
        for (int i = 0; i < 3000; i++) {
            output.write(LINE);
        }
        assertThat(dropped).hasValue(0);

        reader.allowed.release(1_000_000);
        await().atMost(20, SECONDS).until(() -> reader.taken.get() == 1002);
        assertThat(dropped).hasValue(1999);
    }

    @Test
    void linesAfterAFullDiskAreWritten() throws IOException {
        reader.full = true;
        output.write(LINE);
        output.write(LINE);
        reader.allowed.release(2);
        await().atMost(20, SECONDS).until(() -> reader.allowed.availablePermits() == 0);

        reader.full = false;
        reader.allowed.release(2);
        output.write(LINE);
        await().atMost(20, SECONDS).until(() -> reader.taken.get() == 2);
        assertThat(dropped).hasValue(2);
    }
}
