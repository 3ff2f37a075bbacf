package registry.rpc;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.ApiException.Kind;

/**
 * The retry state of one RPC request, which decides after each failed attempt whether to retry. A write that may have
 * been applied is retried only if it has a {@link RequestId}. The state machine deduplicates writes by that ID, so a
 * retry never applies a write twice.
 *
 * <p>A request is retried until its <em>retry deadline</em>. Initially, the deadline is the start time of the request
 * plus the <em>leader wait timeout</em>, which is how long the request may wait for a leader. Each failed attempt is
 * handled as follows:
 *
 * <ol>
 *   <li>If the attempt was slow, the leader wait timeout starts over. An attempt is slow if it took over a second
 *       longer than the server may wait for a leader. In that case the server presumably had a leader for most of the
 *       attempt. An example is a blocking query that fails after several minutes. After a fixed cutoff time, slow
 *       attempts no longer extend the deadline, so they cannot prolong the request forever.
 *   <li>The error is classified by its {@link Kind}:
 *       <ul>
 *         <li>{@code NO_LEADER} is retriable, because the attempt had no effect.
 *         <li>{@code UNKNOWN} means that the write may have been applied. It is retriable only if the write has a
 *             request ID. The first such error also restarts the leader wait timeout, with a minimum of two seconds.
 *             This allows time to learn the outcome.
 *         <li>{@code OVERLOADED} is retriable only after an unknown outcome. Otherwise it is reported to the caller as
 *             backpressure.
 *         <li>A {@linkplain Kind#isRejection rejection} or {@code RESULT_LOST} states the outcome of the write. It is
 *             therefore reported unchanged, even after an unknown outcome. The exception is the
 *             {@link RequestId#staleError}, which says nothing about earlier attempts.
 *         <li>Any other error ends the request with the {@linkplain #finalError final error}.
 *       </ul>
 *   <li>After a retriable error, the request is retried if the deadline has not passed. Otherwise it ends with the
 *       final error. The deadline never aborts an attempt in progress.
 * </ol>
 *
 * <p>All timestamps are {@link System#nanoTime} values. No method blocks. This class is not thread-safe; an instance is
 * confined to the thread that sends the request.
 */
public final class RetryState {
    private static final long MIN_UNKNOWN_OUTCOME_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(2);

    private static final long SLOW_ATTEMPT_MARGIN_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long RESET_GRACE_PERIOD_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final int MIN_BACKOFF_DELAY_MILLIS = 20;
    private static final int MAX_BACKOFF_DELAY_MILLIS = 500;

    private final @Nullable RequestId requestId;
    private final int maxServerLeaderWaitMillis;
    private final long leaderWaitTimeoutNanos;

    /** The time after which slow attempts no longer extend the deadline. */
    private final long resetCutoffNanos;

    private long retryDeadlineNanos;
    private @Nullable ApiException lastUnknownOutcome;

    /**
     * Creates the state for a request that starts at {@code nowNanos}.
     *
     * @param requestId the ID used to deduplicate a write, or null for a read or for a write that must not be retried
     *     after an unknown outcome
     * @param leaderWaitTimeoutMillis how long to keep retrying while no leader is available
     * @param maxServerLeaderWaitMillis how long a server may itself wait for a leader during one attempt; must not be
     *     negative
     * @param maxProcessingTime how long a server may need to respond, such as the wait time of a blocking query. The
     *     cutoff for slow attempts is this time plus a grace period.
     */
    public RetryState(
            @Nullable RequestId requestId,
            int leaderWaitTimeoutMillis,
            int maxServerLeaderWaitMillis,
            Duration maxProcessingTime,
            long nowNanos) {
        this.requestId = requestId;
        this.maxServerLeaderWaitMillis = maxServerLeaderWaitMillis;
        this.leaderWaitTimeoutNanos = TimeUnit.MILLISECONDS.toNanos(leaderWaitTimeoutMillis);
        this.retryDeadlineNanos = nowNanos + leaderWaitTimeoutNanos;
        this.resetCutoffNanos =
                nowNanos + maxProcessingTime.toNanos() + maxProcessingTime.toNanos() / 16 + RESET_GRACE_PERIOD_NANOS;
    }

    /** Returns the ID for the next attempt, or null if the request has none. */
    @Nullable
    RequestId requestId() {
        return requestId == null || lastUnknownOutcome == null ? requestId : requestId.asRetry();
    }

    /**
     * Returns how long the server may wait for a leader during the next attempt. This is the time left until the retry
     * deadline, capped at the per-attempt maximum. Returns 0 after the deadline.
     */
    int serverLeaderWaitMillis(long nowNanos) {
        return Math.clamp(TimeUnit.NANOSECONDS.toMillis(retryDeadlineNanos - nowNanos), 0, maxServerLeaderWaitMillis);
    }

    /**
     * Returns the delay before the next attempt. The delay is a tenth of the time spent waiting for a leader so far,
     * clamped to between 20 and 500 ms. Retries are therefore frequent during a short election and add little load
     * during a longer outage.
     */
    long backoffDelayNanos(long nowNanos) {
        long waitedMillis = TimeUnit.NANOSECONDS.toMillis(nowNanos - (retryDeadlineNanos - leaderWaitTimeoutNanos));
        return TimeUnit.MILLISECONDS.toNanos(
                Math.clamp(waitedMillis / 10, MIN_BACKOFF_DELAY_MILLIS, MAX_BACKOFF_DELAY_MILLIS));
    }

    /**
     * Records a failed attempt and decides whether to retry, as described in the class comment.
     *
     * @return the error to report to the caller, or null if the request should be retried
     */
    @Nullable
    ApiException recordFailure(ApiException error, long attemptStartNanos, long nowNanos) {
        boolean shouldResetDeadline = nowNanos - attemptStartNanos
                        > SLOW_ATTEMPT_MARGIN_NANOS + TimeUnit.MILLISECONDS.toNanos(maxServerLeaderWaitMillis)
                && nowNanos - resetCutoffNanos < 0;
        if (shouldResetDeadline) {
            retryDeadlineNanos = nowNanos + leaderWaitTimeoutNanos;
        }
        if (error.kind() == Kind.UNKNOWN && requestId != null) {
            if (lastUnknownOutcome == null) {
                retryDeadlineNanos = nowNanos + Math.max(leaderWaitTimeoutNanos, MIN_UNKNOWN_OUTCOME_TIMEOUT_NANOS);
            }
            lastUnknownOutcome = error;
        } else if (RequestId.isStale(error)) {
            return finalError(error);
        } else if (error.kind().isRejection() || error.kind() == Kind.RESULT_LOST) {
            return error;
        } else if (error.kind() != Kind.NO_LEADER && (lastUnknownOutcome == null || error.kind() != Kind.OVERLOADED)) {
            return finalError(error);
        }
        return nowNanos - retryDeadlineNanos < 0 ? null : finalError(error);
    }

    /**
     * Returns the error to report when retries are abandoned. An earlier unknown outcome takes precedence over
     * {@code lastError}, because the write may have been applied.
     */
    ApiException finalError(ApiException lastError) {
        return lastUnknownOutcome == null ? lastError : lastUnknownOutcome;
    }
}
