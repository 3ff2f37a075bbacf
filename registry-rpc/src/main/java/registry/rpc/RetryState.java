package registry.rpc;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.ApiException.Kind;

/**
 * The attempts to send a write or a read until it is answered: how long a leader is waited for, and
 * what is known of a write's fate. It decides whether a failed one is sent again, so that no write
 * is applied twice. Times are those of {@link System#nanoTime}. For one thread.
 */
public final class RetryState {
    /** A write that may have been applied is sent again for at least so long. */
    private static final long MIN_AGAIN_NANOS = TimeUnit.SECONDS.toNanos(2);

    /** A server that fails after so long had a leader, or held a blocking query. */
    private static final long HELD_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(10);
    private static final int MIN_PAUSE_MILLIS = 20;
    private static final int MAX_PAUSE_MILLIS = 500;

    private final @Nullable RequestId id;
    private final int patienceMillis;
    private final long holdNanos;

    /** After this, however many servers fail one after the other, the time is not begun anew. */
    private final long end;

    private long until;
    private @Nullable ApiException unknown;

    /**
     * @param id by which the state machine applies a write once, however often it is sent; null for
     *     a read, and for a write that is sent again only if it certainly was not applied
     * @param holdMillis how long a leader is waited for
     * @param patienceMillis how much of that a server may wait itself
     * @param work how long a server may need for the answer
     */
    public RetryState(
            @Nullable RequestId id, int holdMillis, int patienceMillis, Duration work, long now) {
        this.id = id;
        this.patienceMillis = patienceMillis;
        this.holdNanos = TimeUnit.MILLISECONDS.toNanos(holdMillis);
        this.until = now + holdNanos;
        this.end = now + work.toNanos() + work.toNanos() / 16 + GRACE_NANOS;
    }

    /** Returns the ID for the next attempt, or null if the request has none. */
    @Nullable RequestId id() {
        return id == null || unknown == null ? id : id.asRetry();
    }

    /** How long the next server may wait for a leader itself. */
    int patienceMillis(long now) {
        return Math.clamp(TimeUnit.NANOSECONDS.toMillis(until - now), 0, patienceMillis);
    }

    /** Before the next attempt: a tenth of the time without a leader, so that waiting is cheap. */
    long pauseNanos(long now) {
        long passed = TimeUnit.NANOSECONDS.toMillis(now - (until - holdNanos));
        return TimeUnit.MILLISECONDS.toNanos(
                Math.clamp(passed / 10, MIN_PAUSE_MILLIS, MAX_PAUSE_MILLIS));
    }

    /**
     * Decides what follows a failed attempt. After an attempt with an unknown outcome, only an
     * error that states the write's outcome replaces the unknown one.
     *
     * @param sent when the attempt began
     * @return the error to report, or null if the request is to be retried
     */
    @Nullable ApiException failed(ApiException why, long sent, long now) {
        boolean wasHeld =
                now - sent > HELD_NANOS + TimeUnit.MILLISECONDS.toNanos(patienceMillis)
                        && now - end < 0;
        if (wasHeld) {
            // The time without a leader begins here.
            until = now + holdNanos;
        }
        if (why.kind() == Kind.UNKNOWN && id != null) {
            if (unknown == null) {
                until = now + Math.max(holdNanos, MIN_AGAIN_NANOS);
            }
            unknown = why;
        } else if (why.kind().isRejection() || why.kind() == Kind.RESULT_LOST) {
            return why;
        } else if (why.kind() != Kind.NO_LEADER
                && (unknown == null || why.kind() != Kind.OVERLOADED)) {
            return given(why);
        }
        return now - until < 0 ? null : given(why);
    }

    /**
     * Returns the error to report after the last attempt: the unknown outcome, if there was one.
     */
    ApiException given(ApiException last) {
        return unknown == null ? last : unknown;
    }
}
