package registry.haproxy.catalog;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import registry.haproxy.config.ControllerConfig.Subset;

/**
 * Converts registered weights and the percentages of a {@code split} to HAProxy's server weights,
 * which are integers from 0 to 256.
 *
 * <p>A split is implemented with weights in a single backend. The percentages can therefore change
 * without a reload, and session persistence keeps working. The weights are computed in three steps:
 *
 * <ol>
 *   <li>Each subset's percentage is divided among its available instances in proportion to their
 *       registered weights. If a subset has no available instance, its traffic goes to the other
 *       subsets.
 *   <li>The resulting shares are scaled to the range of HAProxy's weights. The scaling factor is
 *       chosen to minimize the rounding error.
 *   <li>The scaled shares are rounded to integers. Each instance's rounding error is added to the
 *       next instance of the same subset. This keeps the subset's total accurate even if the subset
 *       has many instances and a small percentage.
 * </ol>
 */
final class ServerWeights {
    private static final int MAX_WEIGHT = 256;

    private ServerWeights() {}

    /**
     * Returns the instances, in the same order, with the weights to set in HAProxy.
     *
     * @param isUp whether HAProxy can currently send requests to an address
     */
    static List<DesiredServer> assign(
            List<DesiredServer> instances, List<Subset> split, Predicate<Endpoint> isUp) {
        if (split.isEmpty()) {
            return scale(instances);
        }
        Predicate<DesiredServer> isAvailable =
                instance -> instance.takesRequests() && isUp.test(instance.endpoint());
        return split(
                instances,
                split,
                instances.stream().anyMatch(isAvailable)
                        ? isAvailable
                        : DesiredServer::takesRequests);
    }

    /**
     * Scales the registered weights down to at most 256, preserving their ratios as far as
     * possible. A positive weight never becomes 0.
     */
    private static List<DesiredServer> scale(List<DesiredServer> instances) {
        int largest = instances.stream().mapToInt(DesiredServer::weight).max().orElse(0);
        if (largest <= MAX_WEIGHT) {
            return List.copyOf(instances);
        }
        double[] weights =
                instances.stream().mapToDouble(DesiredServer::weight).distinct().toArray();
        double factor = bestFactor(largest, weights);
        return instances.stream()
                .map(instance -> instance.withWeight(round(instance.weight() * factor)))
                .toList();
    }

    private static List<DesiredServer> split(
            List<DesiredServer> instances,
            List<Subset> split,
            Predicate<DesiredServer> isAvailable) {
        List<DesiredServer> available = instances.stream().filter(isAvailable).toList();
        double[] registered = new double[split.size() + 1];
        available.forEach(instance -> registered[instance.subset()] += instance.weight());
        double[] shares = shares(split, registered);
        double largest =
                available.stream()
                        .mapToDouble(instance -> share(instance, shares, registered))
                        .max()
                        .orElse(1);
        double factor = bestFactor(largest, shares);

        double[] exactTotal = new double[shares.length];
        int[] assignedTotal = new int[shares.length];
        List<DesiredServer> weighted = new ArrayList<>();
        for (DesiredServer instance : instances) {
            int subset = instance.subset();
            double exact = share(instance, shares, registered) * factor;
            // An instance that is down still gets a weight, so that it receives traffic as soon as
            // it is up again.
            int weight = round(exact);
            if (isAvailable.test(instance) && exact > 0) {
                exactTotal[subset] += exact;
                long total = Math.max(1, Math.round(exactTotal[subset]));
                weight = Math.clamp(total - assignedTotal[subset], 0, MAX_WEIGHT);
                assignedTotal[subset] += weight;
            }
            weighted.add(instance.withWeight(weight));
        }
        return List.copyOf(weighted);
    }

    /**
     * Returns the percentage of traffic for each subset, indexed by {@link DesiredServer#subset}.
     * Instances that match no subset share the remaining percentage. If all available instances are
     * in subsets with 0 percent, those subsets get equal shares so that traffic is still served.
     */
    private static double[] shares(List<Subset> split, double[] registered) {
        double[] shares = new double[registered.length];
        shares[DesiredServer.NO_SUBSET] = 100 - split.stream().mapToInt(Subset::percent).sum();
        for (int i = 0; i < split.size(); i++) {
            shares[i + 1] = split.get(i).percent();
        }
        if (IntStream.range(0, shares.length).noneMatch(i -> shares[i] * registered[i] > 0)) {
            Arrays.setAll(shares, i -> registered[i] > 0 ? 1 : shares[i]);
        }
        return shares;
    }

    /**
     * Returns the share of the traffic that one instance receives. The instances of a subset divide
     * the subset's share in proportion to their registered weights.
     */
    private static double share(DesiredServer instance, double[] shares, double[] registered) {
        double subsetWeight =
                Math.max(1, Math.max(registered[instance.subset()], instance.weight()));
        return shares[instance.subset()] * instance.weight() / subsetWeight;
    }

    /**
     * Returns the factor by which to scale {@code values} before they are rounded to integer
     * weights. The candidates are the factors that scale {@code largest} to an integer from 128 to
     * 256. For each candidate, this method finds the largest relative rounding error among the
     * values. The candidate with the smallest such error is chosen.
     */
    private static double bestFactor(double largest, double[] values) {
        double best = 0;
        double smallestError = Double.MAX_VALUE;
        for (int weight = MAX_WEIGHT; weight >= MAX_WEIGHT / 2; weight--) {
            double factor = weight / largest;
            double error = 0;
            for (double value : values) {
                double exact = value * factor;
                if (exact > 0) {
                    error = Math.max(error, Math.abs(Math.max(1, Math.round(exact)) / exact - 1));
                }
            }
            if (error < smallestError - 1e-9) {
                smallestError = error;
                best = factor;
            }
        }
        return best;
    }

    private static int round(double weight) {
        return weight > 0 ? Math.clamp(Math.round(weight), 1, MAX_WEIGHT) : 0;
    }
}
