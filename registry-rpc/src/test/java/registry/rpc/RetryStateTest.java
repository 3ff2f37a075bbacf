package registry.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.api.ApiException.Kind.NO_LEADER;
import static registry.api.ApiException.Kind.OVERLOADED;
import static registry.api.ApiException.Kind.REFUSED;
import static registry.api.ApiException.Kind.UNKNOWN;

import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.ApiException;
import registry.api.ApiException.Kind;

/**
 * Tests the retry rules, in particular that a write with an unknown outcome is retried only if it
 * has a request ID.
 */
class RetryStateTest {
    private static final int HOLD_MILLIS = 7_000;

    private static RetryState write(boolean numbered, int holdMillis) {
        return new RetryState(
                numbered ? new RequestId("client", 1, 1) : null,
                holdMillis,
                1_000,
                Duration.ZERO,
                0);
    }

    private static @Nullable Kind told(RetryState write, Kind failure, long atMillis) {
        long now = TimeUnit.MILLISECONDS.toNanos(atMillis);
        ApiException end = write.failed(new ApiException(failure, failure.name()), now, now);
        return end == null ? null : end.kind();
    }

    @Test
    void attemptAfterUnknownOutcomeIsMarkedAsRetry() {
        RetryState write = write(true, HOLD_MILLIS);
        told(write, Kind.NO_LEADER, 10);
        assertThat(write.id().isRetry()).isFalse();
        told(write, Kind.UNKNOWN, 20);
        assertThat(write.id().isRetry()).isTrue();
    }

    /**
     * The failures occur 10 ms apart. An empty expected value means that the write is retried after
     * the last failure.
     */
    @ParameterizedTest
    @CsvSource({
        "true,  NO_LEADER,                  ",
        "false, NO_LEADER,                  ",
        "true,  UNKNOWN,                    ",
        "false, UNKNOWN,            UNKNOWN",
        "true,  REFUSED,            REFUSED",
        "true,  OVERLOADED,         OVERLOADED",
        "true,  UNKNOWN OVERLOADED,         ",
        "true,  UNKNOWN NO_LEADER,          ",
        "true,  UNKNOWN REFUSED,    REFUSED",
        "true,  UNKNOWN TIMEOUT,    UNKNOWN",
        "true,  UNKNOWN INTERNAL,   UNKNOWN",
        "true,  UNKNOWN RESULT_LOST, RESULT_LOST",
        "false, NO_LEADER UNKNOWN,  UNKNOWN",
    })
    void aFailureIsToldOrTheWriteIsSentAgain(boolean numbered, String failures, Kind expected) {
        RetryState write = write(numbered, HOLD_MILLIS);
        Kind told = null;
        long at = 0;
        for (String failure : failures.split(" ")) {
            assertThat(told).as("after %s", Arrays.asList(failures)).isNull();
            at += 10;
            told = told(write, Kind.valueOf(failure), at);
        }
        assertThat(told).isEqualTo(expected);
    }

    @Test
    void aLeaderIsWaitedForUntilTheTimeIsUp() {
        RetryState write = write(true, HOLD_MILLIS);
        assertThat(told(write, NO_LEADER, HOLD_MILLIS - 1)).isNull();
        assertThat(told(write, NO_LEADER, HOLD_MILLIS)).isEqualTo(NO_LEADER);
    }

    @Test
    void aDoubtBeginsTheTimeAnewAndOutlivesLaterRefusals() {
        RetryState write = write(true, HOLD_MILLIS);
        assertThat(told(write, UNKNOWN, 6_000)).isNull();
        assertThat(told(write, UNKNOWN, 9_000)).isNull();
        assertThat(told(write, OVERLOADED, 12_999)).isNull();
        assertThat(told(write, NO_LEADER, 13_000)).isEqualTo(UNKNOWN);
        assertThat(told(write, REFUSED, 13_000)).isEqualTo(REFUSED);
    }

    /**
     * A forwarding server may have no leader wait left, and would otherwise report the unknown
     * outcome without a retry.
     */
    @Test
    void aDoubtIsFollowedForTwoSecondsAtLeast() {
        RetryState write = write(true, 0);
        assertThat(told(write, UNKNOWN, 100)).isNull();
        assertThat(told(write, NO_LEADER, 2_099)).isNull();
        assertThat(told(write, NO_LEADER, 2_100)).isEqualTo(UNKNOWN);
    }

    /** Simulates a blocking query that fails after waiting on a server for a minute. */
    @Test
    void theTimeWithoutALeaderBeginsWhenAServerLosesTheRead() {
        var read = new RetryState(null, HOLD_MILLIS, 1_000, Duration.ofMinutes(5), 0);
        var lost = ApiException.noLeader();
        long minute = TimeUnit.MINUTES.toNanos(1);
        assertThat(read.failed(lost, 0, minute)).isNull();
        assertThat(read.failed(lost, minute, minute + 1)).isNull();
        assertThat(read.failed(lost, 2 * minute, 2 * minute)).isEqualTo(lost);
        // After the cutoff, slow failures no longer reset the deadline.
        assertThat(read.failed(lost, 0, 10 * minute)).isEqualTo(lost);
    }

    @Test
    void aServerWaitsNoLongerThanTheCaller() {
        RetryState write = write(true, HOLD_MILLIS);
        assertThat(write.patienceMillis(0)).isEqualTo(1_000);
        assertThat(write.patienceMillis(TimeUnit.MILLISECONDS.toNanos(6_500))).isEqualTo(500);
        assertThat(write.patienceMillis(TimeUnit.MILLISECONDS.toNanos(8_000))).isZero();
    }
}
