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

/** Tests the retry rules, in particular that a write with an unknown outcome is retried only if it has a request ID. */
class RetryStateTest {
    private static final int LEADER_WAIT_MILLIS = 7_000;

    private static RetryState write(boolean hasRequestId, int leaderWaitMillis) {
        return new RetryState(
                hasRequestId ? new RequestId("client", 1, 1) : null, leaderWaitMillis, 1_000, Duration.ZERO, 0);
    }

    private static @Nullable Kind fail(RetryState write, Kind failure, long atMillis) {
        long now = TimeUnit.MILLISECONDS.toNanos(atMillis);
        ApiException error = write.recordFailure(new ApiException(failure, failure.name()), now, now);
        return error == null ? null : error.kind();
    }

    @Test
    void attemptAfterUnknownOutcomeIsMarkedAsRetry() {
        RetryState write = write(true, LEADER_WAIT_MILLIS);
        fail(write, Kind.NO_LEADER, 10);
        assertThat(write.requestId().isRetry()).isFalse();
        fail(write, Kind.UNKNOWN, 20);
        assertThat(write.requestId().isRetry()).isTrue();
    }

    /**
     * The failures occur 10 ms apart. An empty expected value means that the write is retried after the last failure.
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
    void retriesOrReportsDependingOnErrorKind(boolean hasRequestId, String failures, Kind expected) {
        RetryState write = write(hasRequestId, LEADER_WAIT_MILLIS);
        Kind reported = null;
        long elapsedMillis = 0;
        for (String failure : failures.split(" ")) {
            assertThat(reported).as("after %s", Arrays.asList(failures)).isNull();
            elapsedMillis += 10;
            reported = fail(write, Kind.valueOf(failure), elapsedMillis);
        }
        assertThat(reported).isEqualTo(expected);
    }

    @Test
    void retriesWithoutLeaderUntilDeadline() {
        RetryState write = write(true, LEADER_WAIT_MILLIS);
        assertThat(fail(write, NO_LEADER, LEADER_WAIT_MILLIS - 1)).isNull();
        assertThat(fail(write, NO_LEADER, LEADER_WAIT_MILLIS)).isEqualTo(NO_LEADER);
    }

    @Test
    void unknownOutcomeResetsDeadlineAndIsReportedUnlessRejected() {
        RetryState write = write(true, LEADER_WAIT_MILLIS);
        assertThat(fail(write, UNKNOWN, 6_000)).isNull();
        assertThat(fail(write, UNKNOWN, 9_000)).isNull();
        assertThat(fail(write, OVERLOADED, 12_999)).isNull();
        assertThat(fail(write, NO_LEADER, 13_000)).isEqualTo(UNKNOWN);
        assertThat(fail(write, REFUSED, 13_000)).isEqualTo(REFUSED);
    }

    /**
     * A write whose outcome is unknown must be retried even if its leader wait timeout has elapsed. This case can occur
     * on a server that forwards a request.
     */
    @Test
    void retriesUnknownOutcomeForAtLeastTwoSeconds() {
        RetryState write = write(true, 0);
        assertThat(fail(write, UNKNOWN, 100)).isNull();
        assertThat(fail(write, NO_LEADER, 2_099)).isNull();
        assertThat(fail(write, NO_LEADER, 2_100)).isEqualTo(UNKNOWN);
    }

    /** Simulates a blocking query that fails after waiting on a server for a minute. */
    @Test
    void slowFailureResetsDeadlineUntilCutoff() {
        var read = new RetryState(null, LEADER_WAIT_MILLIS, 1_000, Duration.ofMinutes(5), 0);
        var noLeader = ApiException.noLeader();
        long minute = TimeUnit.MINUTES.toNanos(1);
        assertThat(read.recordFailure(noLeader, 0, minute)).isNull();
        assertThat(read.recordFailure(noLeader, minute, minute + 1)).isNull();
        assertThat(read.recordFailure(noLeader, 2 * minute, 2 * minute)).isEqualTo(noLeader);
        // This failure comes long after the query's five-minute wait time has expired, so the
        // failure does not reset the retry deadline.
        assertThat(read.recordFailure(noLeader, 0, 10 * minute)).isEqualTo(noLeader);
    }

    @Test
    void serverLeaderWaitIsLimitedByDeadline() {
        RetryState write = write(true, LEADER_WAIT_MILLIS);
        assertThat(write.serverLeaderWaitMillis(0)).isEqualTo(1_000);
        assertThat(write.serverLeaderWaitMillis(TimeUnit.MILLISECONDS.toNanos(6_500)))
                .isEqualTo(500);
        assertThat(write.serverLeaderWaitMillis(TimeUnit.MILLISECONDS.toNanos(8_000)))
                .isZero();
    }
}
