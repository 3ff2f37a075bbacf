package registry.haproxy.catalog;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import registry.haproxy.config.ControllerConfig.Subset;

/**
 * Converts registered weights and the percentages of a {@code split} to HAProxy's server weights, which are integers
 * from 0 to 256.
 *
 * <p>A split is implemented with weights in a single backend. The percentages can therefore change without a reload,
 * and session persistence keeps working. The weights are computed in three steps:
 *
 * <ol>
 *   <li>Each subset's percentage is divided among its available instances in proportion to their registered weights. If
 *       a subset has no available instance, its traffic goes to the other subsets.
 *   <li>The resulting shares are scaled to the range of HAProxy's weights. See {@link #factor}.
 *   <li>The scaled shares are rounded to integers. Each instance's rounding error is added to the next instance of the
 *       same subset. This keeps the subset's total accurate even if the subset has many instances and a small
 *       percentage.
 * </ol>
 */
public final class ServerWeights {
    private static final int MAX_WEIGHT = 256;

    /** The weights that {@link #factor} tries to give the instances of the first subset. */
    private static final List<Integer> FIXED_WEIGHTS = List.of(64, 128, 256);

    /** The state of an instance in HAProxy. */
    public enum Health {
        /** The instance has no server in service. */
        ABSENT,
        /** The server is down only because it has not passed its first checks. */
        PENDING,
        UP,
        FAILED
    }

    /**
     * The instances of a service, with their HAProxy weights.
     *
     * @param withheld the instances of subsets with 0 percent that must be out of service. Weight 0 would not be
     *     enough, because HAProxy ignores it for sticky clients.
     */
    public record Result(List<DesiredServer> served, List<DesiredServer> withheld) {}

    private ServerWeights() {}

    /** Returns the instances, in the same order, with the weights to set in HAProxy. */
    public static Result assign(List<DesiredServer> instances, List<Subset> split, Function<Endpoint, Health> health) {
        if (split.isEmpty()) {
            return new Result(scale(instances), List.of());
        }
        double[] percentages = percentages(split);
        Function<DesiredServer, Health> state = instance -> health.apply(instance.endpoint());
        Set<Health> others = instances.stream()
                .filter(instance -> instance.takesRequests() && percentages[instance.subset()] > 0)
                .map(state)
                .collect(Collectors.toSet());
        List<DesiredServer> served = new ArrayList<>();
        List<DesiredServer> withheld = new ArrayList<>();
        for (DesiredServer instance : instances) {
            if (percentages[instance.subset()] > 0 || servesAsFallback(state.apply(instance), others)) {
                served.add(instance);
            } else if (instance.takesRequests()) {
                withheld.add(instance.withWeight(1));
            }
        }
        return new Result(split(served, percentages, availability(served, state)), withheld);
    }

    /**
     * Returns whether an instance of a subset with 0 percent is in service. It enters service when all other instances
     * have failed, and stays until one of them is up.
     */
    private static boolean servesAsFallback(Health own, Set<Health> others) {
        if (others.contains(Health.UP)) {
            return false;
        }
        boolean haveAllFailed = !others.contains(Health.ABSENT) && !others.contains(Health.PENDING);
        return haveAllFailed || own != Health.ABSENT;
    }

    /** Selects the instances that share the traffic: those that are up, else those that have not failed, else all. */
    private static Predicate<DesiredServer> availability(
            List<DesiredServer> served, Function<DesiredServer, Health> state) {
        Predicate<DesiredServer> isUp = each -> each.takesRequests() && state.apply(each) == Health.UP;
        if (served.stream().anyMatch(isUp)) {
            return isUp;
        }
        Predicate<DesiredServer> mayComeUp = each -> each.takesRequests() && state.apply(each) != Health.FAILED;
        return served.stream().anyMatch(mayComeUp) ? mayComeUp : DesiredServer::takesRequests;
    }

    /**
     * Scales the registered weights down to at most 256, preserving their ratios as far as possible. A positive weight
     * never becomes 0.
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
            List<DesiredServer> instances, double[] percentages, Predicate<DesiredServer> isAvailable) {
        List<DesiredServer> available = instances.stream().filter(isAvailable).toList();
        double[] registered = new double[percentages.length];
        available.forEach(instance -> registered[instance.subset()] += instance.weight());
        double[] shares = shares(percentages, registered);
        double factor = factor(available, shares, registered);

        double[] exactTotal = new double[shares.length];
        int[] assignedTotal = new int[shares.length];
        List<DesiredServer> weighted = new ArrayList<>();
        for (DesiredServer instance : instances) {
            int subset = instance.subset();
            double exact = share(instance, shares, registered) * factor;
            // An instance that is down still gets a weight, so that it receives traffic as soon as it is up again.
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
     * Returns the factor that turns shares into weights. If it can, it gives the instances of the first subset a fixed
     * weight. A change of the percentages then changes only the weights of the other subsets, so that consistent
     * hashing moves no client within the first.
     */
    private static double factor(List<DesiredServer> available, double[] shares, double[] registered) {
        double[] largest = new double[shares.length];
        double total = 0;
        for (DesiredServer instance : available) {
            double share = share(instance, shares, registered);
            largest[instance.subset()] = Math.max(largest[instance.subset()], share);
            total += share;
        }
        double first =
                Arrays.stream(largest).filter(share -> share > 0).findFirst().orElse(1);
        double highest = Arrays.stream(largest).filter(share -> share > 0).max().orElse(1);
        for (int weight : FIXED_WEIGHTS) {
            // The total must be large enough to keep the rounding error small.
            if (total / first * weight >= MAX_WEIGHT && highest / first * weight <= MAX_WEIGHT) {
                return weight / first;
            }
        }
        return bestFactor(highest, shares);
    }

    /**
     * Returns the percentage of each subset, indexed by {@link DesiredServer#subset}. Instances that match no subset
     * share the remaining percentage.
     */
    public static double[] percentages(List<Subset> split) {
        double[] percentages = new double[split.size() + 1];
        percentages[DesiredServer.NO_SUBSET] =
                100 - split.stream().mapToInt(Subset::percent).sum();
        for (int i = 0; i < split.size(); i++) {
            percentages[i + 1] = split.get(i).percent();
        }
        return percentages;
    }

    /** Returns the percentages, or equal shares if all available subsets have 0 percent. */
    private static double[] shares(double[] percentages, double[] registered) {
        double[] shares = percentages.clone();
        if (IntStream.range(0, shares.length).noneMatch(i -> shares[i] * registered[i] > 0)) {
            Arrays.setAll(shares, i -> registered[i] > 0 ? 1 : shares[i]);
        }
        return shares;
    }

    /**
     * Returns the share of the traffic that one instance receives. The instances of a subset divide the subset's share
     * in proportion to their registered weights.
     */
    private static double share(DesiredServer instance, double[] shares, double[] registered) {
        double subsetWeight = Math.max(1, Math.max(registered[instance.subset()], instance.weight()));
        return shares[instance.subset()] * instance.weight() / subsetWeight;
    }

    /**
     * Returns the factor by which to scale {@code values} before they are rounded to integer weights. The candidates
     * are the factors that scale {@code largest} to an integer from 128 to 256. For each candidate, this method finds
     * the largest relative rounding error among the values. The candidate with the smallest such error is chosen.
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
