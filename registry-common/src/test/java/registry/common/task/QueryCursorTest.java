package registry.common.task;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class QueryCursorTest {
    private static final Duration MIN_INTERVAL = Duration.ofSeconds(1);

    private final VirtualClock clock = new VirtualClock();
    private final QueryCursor cursor = new QueryCursor(clock, MIN_INTERVAL, Duration::ofMinutes);

    @ParameterizedTest
    @CsvSource({
        // previous index, response's index, duration of the query, next index, delay
        " 5,  6,    0,  6,    0",
        " 5,  5,  300,  5,  700",
        " 5,  5, 9000,  5,    0",
        " 5,  4,  300,  0,  700",
        " 5,  4, 9000,  0,    0",
        " 0,  0,    0,  1, 1000",
        " 5, -1,    0, -1,    0",
        "-1,  5,    0,  0, 1000"
    })
    void responseDeterminesNextIndexAndDelay(
            long previous, long response, long queryMillis, long next, long delayMillis) {
        assertThat(cursor.index()).isZero();
        assertThat(cursor.onResponse(previous)).isZero();
        clock.advance(Duration.ofMillis(queryMillis));

        assertThat(cursor.onResponse(response)).hasMillis(delayMillis);
        assertThat(cursor.index()).isEqualTo(next);
    }

    @Test
    void failuresResetIndexAndBackOffUntilNextResponse() {
        cursor.onResponse(5);

        assertThat(cursor.onFailure()).hasMinutes(1);
        assertThat(cursor.onFailure()).hasMinutes(2);
        assertThat(cursor.index()).isZero();

        assertThat(cursor.onResponse(3)).isZero();
        assertThat(cursor.failures()).isZero();
        assertThat(cursor.onFailure()).hasMinutes(1);
    }

    /** The server returns immediately, with a random one of three indexes. */
    @Test
    void serverThatNeverBlocksOrAdvancesCausesNoBusyLoop() {
        var random = new Random(Long.getLong("registry.seed", 1));
        int queries = 10_000;

        for (int i = 0; i < queries; i++) {
            clock.advance(cursor.onResponse(1 + random.nextInt(3)));
        }

        // At most three responses in a row can advance the index.
        assertThat(Duration.ofNanos(clock.nanos())).isGreaterThanOrEqualTo(MIN_INTERVAL.multipliedBy(queries / 4));
    }
}
