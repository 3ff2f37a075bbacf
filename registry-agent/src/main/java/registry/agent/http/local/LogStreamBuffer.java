package registry.agent.http.local;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.ByteArrayOutputStream;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import registry.agent.log.AgentLog;

/**
 * Lines of the log for one client. Those that it does not take in time are dropped, and counted in
 * a line in their place: neither the log nor memory waits for it.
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

    /** Called on the thread that logs. */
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

    /** All lines that have come since the last call; waits for the first. */
    synchronized byte[] take() throws InterruptedException {
        while (lines.isEmpty()) {
            wait();
        }
        var out = new ByteArrayOutputStream(bytes + 100);
        lines.forEach(out::writeBytes);
        if (dropped > 0) {
            out.writeBytes(dropped(dropped));
        }
        lines.clear();
        bytes = 0;
        dropped = 0;
        return out.toByteArray();
    }

    /** A line as the log's own. */
    private byte[] dropped(long count) {
        String form =
                json
                        ? """
                        {"@level":"warn","@message":"%2$s","@module":"agent.monitor","@timestamp":"%1$s","count":%3$d}
                        """
                        : "%s [WARN]  agent.monitor: %s: count=%d\n";
        String message = "lines dropped, this client reads too slowly";
        return form.formatted(AgentLog.TIME.format(Instant.now()), message, count).getBytes(UTF_8);
    }
}
