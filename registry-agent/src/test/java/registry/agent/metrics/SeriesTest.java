package registry.agent.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class SeriesTest {
    private final AtomicLong millis = new AtomicLong(1_795_348_840_000L);
    private final Series series = new Series(millis::get, true);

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
        millis.addAndGet(10_001);

        assertThat(series.quantiles(0.99)[0]).isNaN();
        assertThat(series.sample(256)).isEmpty();
    }

    @Test
    void dropsOldValuesAfterClockIsSetBack() {
        add(5, 1060);
        millis.addAndGet(-3_600_000);
        add(11_000, 8);

        assertThat(series.quantiles(1)).containsExactly(8);
    }

    /**
     * Adds {@code value} to the series {@code count} times, advancing the clock by one millisecond
     * each time.
     */
    private void add(int count, double value) {
        for (int i = 0; i < count; i++) {
            millis.incrementAndGet();
            series.add(value);
        }
    }
}
