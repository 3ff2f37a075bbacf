package registry.common.limit;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * A rate limiter that allows each log message once per interval, so that a persistent failure does not flood the log.
 * At most 1,000 different messages are allowed per interval. This class is thread-safe.
 */
public final class LogRateLimiter {
    private static final int MAX_KEYS = 1_000;

    private final long intervalNanos;

    /**
     * The time at which each message was last logged. The key is the hash code of the message, because a client could
     * make the message itself very long.
     */
    @GuardedBy("this")
    private final Map<Integer, Long> lastLogged = new HashMap<>();

    public LogRateLimiter(Duration interval) {
        intervalNanos = interval.toNanos();
    }

    /**
     * Returns whether a message may be logged now, and if so, starts its next interval.
     *
     * @param key a string that identifies the message
     */
    public synchronized boolean tryAcquire(String key) {
        long now = System.nanoTime();
        lastLogged.values().removeIf(loggedAt -> now - loggedAt >= intervalNanos);
        return lastLogged.size() < MAX_KEYS && lastLogged.putIfAbsent(key.hashCode(), now) == null;
    }
}
