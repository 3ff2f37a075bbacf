package registry.agent.metrics;

import com.codahale.metrics.Reservoir;
import com.codahale.metrics.SlidingTimeWindowArrayReservoir;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import registry.common.task.Clock;

/**
 * A counter or a series of measurements. It keeps statistics for the current and the previous reporting interval, and
 * totals since the agent started. For quantiles, it can also keep every value of the last ten seconds.
 *
 * <p>This class is thread-safe.
 */
public final class Series {
    /** The period that quantiles cover, as in Consul's Prometheus output. */
    private static final int QUANTILE_WINDOW_SECONDS = 10;

    /**
     * The factor by which a value is multiplied before it is stored in {@code recentValues}, which holds only integers.
     */
    private static final double RESERVOIR_SCALE = 1e6;

    /** The statistics of one reporting interval. */
    record Window(long interval, int count, double sum, double squares, double min, double max) {
        static Window empty(long interval) {
            return new Window(interval, 0, 0, 0, 0, 0);
        }

        Window plus(double value) {
            return new Window(
                    interval,
                    count + 1,
                    sum + value,
                    squares + value * value,
                    count == 0 ? value : Math.min(min, value),
                    count == 0 ? value : Math.max(max, value));
        }

        double mean() {
            return count == 0 ? 0 : sum / count;
        }

        /** Returns the sample standard deviation, which is what Consul reports. */
        double deviation() {
            double spread = count * squares - sum * sum;
            return count < 2 ? 0 : Math.sqrt(Math.max(0, spread) / ((double) count * (count - 1)));
        }
    }

    /**
     * A clock that follows the wall clock but ignores backward steps. With the plain wall clock, a backward step would
     * stop the reservoir from expiring values until the clock had caught up again. A forward step is limited to twice
     * the quantile window.
     */
    private static final class ForwardClock extends com.codahale.metrics.Clock {
        private final Clock wallClock;

        @GuardedBy("this")
        private long previousMillis;

        @GuardedBy("this")
        private long elapsedMillis;

        ForwardClock(Clock wallClock) {
            this.wallClock = wallClock;
            this.previousMillis = wallClock.millis();
        }

        @Override
        public synchronized long getTick() {
            long now = wallClock.millis();
            elapsedMillis += Math.clamp(now - previousMillis, 0, 2 * QUANTILE_WINDOW_SECONDS * 1000);
            previousMillis = now;
            return TimeUnit.MILLISECONDS.toNanos(elapsedMillis);
        }
    }

    private final Clock clock;
    private final @Nullable Reservoir recentValues;

    @GuardedBy("this")
    private Window current = Window.empty(0);

    @GuardedBy("this")
    private Window previous = Window.empty(-1);

    @GuardedBy("this")
    private long totalCount;

    @GuardedBy("this")
    private double totalSum;

    @GuardedBy("this")
    private long lastMillis;

    Series(Clock clock, boolean keepsQuantiles) {
        this.clock = clock;
        recentValues = keepsQuantiles
                ? new SlidingTimeWindowArrayReservoir(
                        QUANTILE_WINDOW_SECONDS, TimeUnit.SECONDS, new ForwardClock(clock))
                : null;
    }

    /** Increments a counter by one. */
    public void count() {
        add(1);
    }

    /** Records the milliseconds that have passed since a reading of {@link System#nanoTime}. */
    public void measureSince(long startNanos) {
        add((System.nanoTime() - startNanos) / 1e6);
    }

    synchronized void add(double value) {
        long now = clock.millis();
        long interval = now / Metrics.INTERVAL_MILLIS;
        if (interval != current.interval()) {
            previous = current;
            current = Window.empty(interval);
        }
        current = current.plus(value);
        totalCount++;
        totalSum += value;
        lastMillis = now;
        if (recentValues != null) {
            recentValues.update(Math.round(value * RESERVOIR_SCALE));
        }
    }

    /**
     * Returns the statistics of an interval. Only the two most recent intervals with values are retained; any other
     * interval is reported as empty.
     */
    synchronized Window window(long interval) {
        if (interval == current.interval()) {
            return current;
        }
        return interval == previous.interval() ? previous : Window.empty(interval);
    }

    synchronized long totalCount() {
        return totalCount;
    }

    synchronized double totalSum() {
        return totalSum;
    }

    /** Returns the wall-clock time of the last value, or 0 if there has been none. */
    synchronized long lastMillis() {
        return lastMillis;
    }

    /**
     * Returns the nearest-rank quantiles of the last ten seconds. Each quantile is NaN if there was no value in that
     * time, or if this series does not keep individual values.
     *
     * @param fractions each greater than 0 and at most 1
     */
    double[] quantiles(double... fractions) {
        long[] sorted = sortedValues();
        return Arrays.stream(fractions)
                .map(fraction -> sorted.length == 0
                        ? Double.NaN
                        : sorted[(int) Math.ceil(fraction * sorted.length) - 1] / RESERVOIR_SCALE)
                .toArray();
    }

    /**
     * Returns a representative sample of at most {@code maxCount} values from the last ten seconds. The values are
     * picked at evenly spaced positions in sorted order. The sample is empty if this series does not keep quantiles.
     */
    double[] sample(int maxCount) {
        long[] sorted = sortedValues();
        var sample = new double[Math.min(sorted.length, maxCount)];
        Arrays.setAll(sample, i -> sorted[(int) ((i + 1L) * sorted.length / sample.length) - 1] / RESERVOIR_SCALE);
        return sample;
    }

    private long[] sortedValues() {
        return recentValues == null ? new long[0] : recentValues.getSnapshot().getValues();
    }
}
