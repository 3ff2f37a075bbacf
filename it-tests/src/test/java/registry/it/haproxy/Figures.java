package registry.it.haproxy;

import java.util.List;
import java.util.SplittableRandom;

/** Helper methods for benchmarks: quantiles, elapsed time and seeded random numbers. */
final class Figures {
    private Figures() {}

    /**
     * Returns the nearest-rank quantile of sorted values, or NaN if there are none.
     *
     * @param fraction the quantile to return, from 0 to 1
     */
    static double share(double[] sorted, double share) {
        if (sorted.length == 0) {
            return Double.NaN;
        }
        int at = (int) Math.ceil(share * sorted.length) - 1;
        return sorted[Math.max(0, Math.min(sorted.length - 1, at))];
    }

    static double share(List<Double> figures, double share) {
        double[] sorted = figures.stream().mapToDouble(Double::doubleValue).sorted().toArray();
        return share(sorted, share);
    }

    static double median(List<Double> figures) {
        return share(figures, 0.5);
    }

    static double max(List<Double> figures) {
        return figures.stream().mapToDouble(Double::doubleValue).max().orElse(Double.NaN);
    }

    static double millisSince(long nanoTime) {
        return (System.nanoTime() - nanoTime) / 1e6;
    }

    /** Returns a random number generator and prints its seed, so that a run can be reproduced. */
    static SplittableRandom random(String what) {
        long seed = Long.getLong("registry.seed", 1);
        System.err.println(what + ": seed " + seed);
        return new SplittableRandom(seed);
    }
}
