package registry.common.limit;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** Allows each line once in an interval, so that a fault that lasts does not fill the log. */
public final class LogRateLimiter {
    private static final int MAX_LINES = 1_000;

    private final long intervalNanos;

    /** When each line was last logged, by its hash: a client may control the line's length. */
    @GuardedBy("this")
    private final Map<Integer, Long> last = new HashMap<>();

    public LogRateLimiter(Duration interval) {
        intervalNanos = interval.toNanos();
    }

    /**
     * @param line whatever tells the lines apart
     */
    public synchronized boolean allows(String line) {
        long now = System.nanoTime();
        last.values().removeIf(before -> now - before >= intervalNanos);
        return last.size() < MAX_LINES && last.putIfAbsent(line.hashCode(), now) == null;
    }
}
