package registry.common.task;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class ExponentialBackoffTest {
    private final ExponentialBackoff backoff = new ExponentialBackoff(100, 700);

    @Test
    void doublesFromInitialDelayUpToLimit() {
        assertThat(LongStream.iterate(0, backoff::nextMillis).limit(6))
                .containsExactly(0L, 100L, 200L, 400L, 700L, 700L);
        assertThat(IntStream.rangeClosed(1, 5).mapToLong(backoff::delayMillis))
                .containsExactly(100L, 200L, 400L, 700L, 700L);
    }

    @Test
    void staysAtLimitAfterManyFailures() {
        assertThat(IntStream.of(58, 64, 65, 2000, Integer.MAX_VALUE).mapToLong(backoff::delayMillis))
                .containsOnly(700L);
    }

    @Test
    void limitAppliesToInitialDelay() {
        assertThat(new ExponentialBackoff(20, 5).nextMillis(0)).isEqualTo(5);
    }
}
