package registry.it.haproxy;

import java.util.List;
import java.util.SplittableRandom;

/** Helper methods for benchmarks: quantiles, elapsed time and seeded random numbers. */
final class Measurements {
    private Measurements() {}

    /**
     * Returns the nearest-rank quantile of sorted values, or NaN if there are none.
     *
     * @param fraction the quantile to return, from 0 to 1
     */
    static double quantile(double[] sorted, double fraction) {
        if (sorted.length == 0) {
            return Double.NaN;
        }
        int index = (int) Math.ceil(fraction * sorted.length) - 1;
        return sorted[Math.max(0, Math.min(sorted.length - 1, index))];
    }

    static double quantile(List<Double> values, double fraction) {
        double[] sorted =
                values.stream().mapToDouble(Double::doubleValue).sorted().toArray();
        return quantile(sorted, fraction);
    }

    static double median(List<Double> values) {
        return quantile(values, 0.5);
    }

    static double max(List<Double> values) {
        return values.stream().mapToDouble(Double::doubleValue).max().orElse(Double.NaN);
    }

    static double millisSince(long nanoTime) {
        return (System.nanoTime() - nanoTime) / 1e6;
    }

    /** Returns a random number generator and prints its seed, so that a run can be reproduced. */
    static SplittableRandom random(String purpose) {
        long seed = Long.getLong("registry.seed", 1);
        System.err.println(purpose + ": seed " + seed);
        return new SplittableRandom(seed);
    }
}
