package registry.server.feature;

import java.time.Duration;
import java.util.OptionalLong;
import java.util.function.LongFunction;

/**
 * A periodic task that runs only on the leader. The tasks run one at a time.
 *
 * @param name the name of the task in log messages
 * @param run the body of the task. It receives the current term and returns the maximum delay until the next run. The
 *     task also runs when a term begins and when the gossip members change. It may block. If it throws an exception, it
 *     is retried.
 */
public record LeaderTask(String name, LongFunction<Duration> run) {
    private static final long MIN_DELAY_MILLIS = 5;
    private static final long MAX_DELAY_MILLIS = 1_000;

    /**
     * Returns how long a task should wait for a deadline. The result is between 5 ms and one second. The upper limit
     * lets the task notice if an earlier deadline is set while it waits.
     *
     * @param now the current time in milliseconds, on the deadline's clock
     */
    public static Duration delayUntil(OptionalLong deadline, long now) {
        long millis = deadline.orElse(Long.MAX_VALUE) - now;
        return Duration.ofMillis(Math.clamp(millis, MIN_DELAY_MILLIS, MAX_DELAY_MILLIS));
    }
}
