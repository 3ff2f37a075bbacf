package registry.agent.http.local;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.ByteArrayOutputStream;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import registry.agent.log.AgentLog;

/**
 * A bounded buffer of log lines for one client, so that a slow client cannot block logging or exhaust memory. Lines
 * that do not fit are dropped and replaced by a warning with their count. Thread-safe.
 */
final class LogStreamBuffer {
    private static final int MAX_LINES = 512;
    private static final int MAX_BYTES = 256 << 10;

    private final boolean json;

    @GuardedBy("this")
    private final Deque<byte[]> lines = new ArrayDeque<>();

    @GuardedBy("this")
    private int bytes;

    @GuardedBy("this")
    private long dropped;

    LogStreamBuffer(boolean json) {
        this.json = json;
    }

    /** Adds a line without blocking, or drops it if the buffer is full. Called on the logging thread. */
    synchronized void add(String line) {
        byte[] text = line.getBytes(UTF_8);
        if (lines.size() == MAX_LINES || bytes + text.length > MAX_BYTES) {
            dropped++;
            return;
        }
        lines.add(text);
        bytes += text.length;
        notifyAll();
    }

    /**
     * Removes and returns all buffered lines, blocking until there is at least one. If lines were dropped since the
     * previous call, a warning with their count is appended.
     */
    synchronized byte[] take() throws InterruptedException {
        while (lines.isEmpty()) {
            wait();
        }
        var out = new ByteArrayOutputStream(bytes + 100);
        lines.forEach(out::writeBytes);
        if (dropped > 0) {
            out.writeBytes(droppedWarning(dropped));
        }
        lines.clear();
        bytes = 0;
        dropped = 0;
        return out.toByteArray();
    }

    /**
     * Returns the warning that reports how many lines were dropped. The warning has the same format as the other lines
     * in the stream.
     */
    private byte[] droppedWarning(long count) {
        String format = json ? """
                        {"@level":"warn","@message":"%2$s","@module":"agent.monitor","@timestamp":"%1$s","count":%3$d}
                        """ : "%s [WARN]  agent.monitor: %s: count=%d\n";
        String message = "dropped log lines because the client is reading too slowly";
        return format.formatted(AgentLog.TIME.format(Instant.now()), message, count)
                .getBytes(UTF_8);
    }
}
