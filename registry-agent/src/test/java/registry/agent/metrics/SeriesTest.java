package registry.agent.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import registry.common.task.VirtualClock;

class SeriesTest {
    private final VirtualClock clock = new VirtualClock();
    private final Series series = new Series(clock, true);

    @Test
    void reportsStallAfterBurstOfFastRequests() {
        add(30, 1060);
        add(1000, 8);

        assertThat(series.quantiles(0.5, 0.99)).containsExactly(8, 1060);
        assertThat(series.sample(256)).hasSize(256).contains(8, 1060);
    }

    @Test
    void dropsValuesAfterTenSeconds() {
        add(5, 1060);
        clock.advance(Duration.ofMillis(10_001));

        assertThat(series.quantiles(0.99)[0]).isNaN();
        assertThat(series.sample(256)).isEmpty();
    }

    @Test
    void dropsOldValuesAfterClockIsSetBack() {
        add(5, 1060);
        clock.setNow(clock.now().minusSeconds(3_600));
        add(11_000, 8);

        assertThat(series.quantiles(1)).containsExactly(8);
    }

    /** Adds {@code value} to the series {@code count} times, advancing the clock by one millisecond each time. */
    private void add(int count, double value) {
        for (int i = 0; i < count; i++) {
            clock.advance(Duration.ofMillis(1));
            series.add(value);
        }
    }
}
