package registry.common.os;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.concurrent.CountDownLatch;
import registry.common.util.ByteArrays;

/**
 * A bounded buffer that retains the most recent bytes written to it and discards older ones. This class is thread-safe.
 */
public final class OutputTail {
    private final int limit;

    @GuardedBy("this")
    private byte[] last = ByteArrays.NONE;

    @GuardedBy("this")
    private long total;

    public OutputTail(int limit) {
        this.limit = limit;
    }

    /**
     * Reads the stream to its end in the background, and returns a latch that opens then. A pipe ends when every
     * process that can write to it has closed it. The reader is a platform thread, because a virtual thread would keep
     * its carrier while it reads a pipe.
     */
    public CountDownLatch startReading(InputStream in) {
        var end = new CountDownLatch(1);
        DiskIo.EXECUTOR.execute(() -> {
            byte[] buffer = new byte[4096];
            try (in) {
                for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) {
                    write(buffer, n);
                }
            } catch (IOException e) {
                // The pipe was closed because the command has exited.
            } finally {
                end.countDown();
            }
        });
        return end;
    }

    /** Appends the first {@code length} bytes. */
    public synchronized void write(byte[] bytes, int length) {
        if (length == 0) {
            return;
        }
        byte[] all = ByteArrays.of(last, Arrays.copyOf(bytes, length));
        last = Arrays.copyOfRange(all, Math.max(0, all.length - limit), all.length);
        total += length;
    }

    /** Returns the number of bytes written, including the discarded ones. */
    public synchronized long total() {
        return total;
    }

    /** Returns the retained bytes as UTF-8 text. Omits the first character if truncation has split it. */
    public synchronized String text() {
        int start = 0;
        while (total > limit && start < Math.min(3, limit) && isContinuationByte(last[start])) {
            start++;
        }
        return new String(last, start, last.length - start, StandardCharsets.UTF_8);
    }

    private static boolean isContinuationByte(byte utf8) {
        return (utf8 & 0xC0) == 0x80;
    }

    /** Returns {@link #text}, preceded by Consul's note if any bytes were discarded. */
    public synchronized String textWithTruncationNote() {
        return total <= limit ? text() : "Captured " + limit + " of " + total + " bytes\n...\n" + text();
    }
}
