package registry.common.task;

import java.time.Duration;
import java.util.function.IntFunction;

/**
 * The position of a loop that repeats a blocking query. The loop sends {@link #index}, reports the outcome, and waits
 * for the returned delay. The rules are those of Consul's documentation page "Blocking Queries":
 *
 * <ol>
 *   <li>The first query has the index 0, so it does not block.
 *   <li>Each later query has the index of the previous response, but at least 1.
 *   <li>After a failure or a lower index, the loop starts again from 0. The cluster may have been replaced, and a query
 *       with the old index would miss its changes.
 *   <li>Queries that do not advance the index are rate limited.
 * </ol>
 *
 * <p>The loop must apply every response, because a change of permissions can change the body without a higher index.
 * Indexes are unsigned. This class is not thread-safe.
 */
public final class QueryCursor {
    private final Clock clock;
    private final Duration minInterval;
    private final IntFunction<Duration> backoff;

    private long index;
    private int failures;

    /** The time at which the current query was due to start. */
    private long startNanos;

    /**
     * Creates a cursor for the first query.
     *
     * @param minInterval the minimum time from the start of a query that did not advance the index to the start of the
     *     next query
     * @param backoff returns the delay after the given number of consecutive failures, which is at least 1
     */
    public QueryCursor(Clock clock, Duration minInterval, IntFunction<Duration> backoff) {
        this.clock = clock;
        this.minInterval = minInterval;
        this.backoff = backoff;
        startNanos = clock.nanos();
    }

    /** Returns the index to send with the next query. */
    public long index() {
        return index;
    }

    /** Returns the number of failures since the last response. */
    public int failures() {
        return failures;
    }

    /** Records the index of a response, and returns the delay until the next query. */
    public Duration onResponse(long responseIndex) {
        long next = responseIndex == 0 ? 1 : responseIndex;
        int order = Long.compareUnsigned(next, index);
        index = order < 0 ? 0 : next;
        failures = 0;
        Duration remaining = minInterval.minusNanos(clock.nanos() - startNanos);
        return startAfter(order > 0 || remaining.isNegative() ? Duration.ZERO : remaining);
    }

    /** Records a failed query, and returns the delay until the next query. */
    public Duration onFailure() {
        index = 0;
        failures++;
        return startAfter(backoff.apply(failures));
    }

    private Duration startAfter(Duration delay) {
        startNanos = clock.nanos() + delay.toNanos();
        return delay;
    }
}
