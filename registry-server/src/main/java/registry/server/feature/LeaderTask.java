package registry.server.feature;

import java.time.Duration;
import java.util.OptionalLong;
import java.util.function.LongFunction;

/**
 * Periodic work that only the leader does. All tasks share one thread.
 *
 * @param name identifies the task in log messages
 * @param run receives the current term and returns the maximum delay until its next run. It also
 *     runs when a term begins or the gossip members change. It may block, and is retried after an
 *     exception.
 */
public record LeaderTask(String name, LongFunction<Duration> run) {
    private static final long MIN_DELAY_MILLIS = 5;
    private static final long MAX_DELAY_MILLIS = 1_000;

    /**
     * Returns the delay until a deadline. It is at most one second, so that the task notices an
     * earlier deadline that is set in the meantime.
     *
     * @param now the current cluster time in milliseconds
     */
    public static Duration delayUntil(OptionalLong deadline, long now) {
        long millis = deadline.orElse(Long.MAX_VALUE) - now;
        return Duration.ofMillis(Math.clamp(millis, MIN_DELAY_MILLIS, MAX_DELAY_MILLIS));
    }
}
