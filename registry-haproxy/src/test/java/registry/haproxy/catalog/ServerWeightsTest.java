package registry.haproxy.catalog;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.haproxy.catalog.ServerWeights.Health;
import registry.haproxy.config.ControllerConfig.Subset;

class ServerWeightsTest {
    private final List<DesiredServer> instances = new ArrayList<>();

    private DesiredServer add(int subset, int weight) {
        var endpoint = new Endpoint(InetAddress.getLoopbackAddress(), 1000 + instances.size());
        instances.add(new DesiredServer(endpoint, weight, false, "n/" + endpoint, subset));
        return instances.getLast();
    }

    private static List<Subset> split(int... percentages) {
        return Arrays.stream(percentages)
                .mapToObj(percent -> new Subset(percent, List.of(), Map.of(), Map.of()))
                .toList();
    }

    private List<Integer> scaled(int... registered) {
        instances.clear();
        Arrays.stream(registered).forEach(weight -> add(0, weight));
        return weights(List.of(), Set.of());
    }

    private List<Integer> weights(List<Subset> split, Set<Endpoint> down) {
        return ServerWeights.assign(instances, split, endpoint -> down.contains(endpoint) ? Health.FAILED : Health.UP)
                .served()
                .stream()
                .map(DesiredServer::weight)
                .toList();
    }

    @Test
    void scalesLargeWeightsAndKeepsTheirRatio() {
        assertThat(scaled(256, 7, 0)).containsExactly(256, 7, 0);
        assertThat(scaled(990, 10)).containsExactly(198, 2);
        assertThat(scaled(900, 300, 0)).containsExactly(255, 85, 0);
        assertThat(scaled(65_535, 1)).containsExactly(256, 1);
    }

    @ParameterizedTest
    @CsvSource({
        "UP, ABSENT, false",
        "UP, UP, false",
        "FAILED, ABSENT, true",
        "FAILED, UP, true",
        "PENDING, ABSENT, false",
        "PENDING, UP, true",
        "ABSENT, ABSENT, false",
        "ABSENT, UP, true"
    })
    void servesSubsetWithZeroPercentOnlyWhenNoOtherIsAvailable(
            Health stableHealth, Health zeroHealth, boolean isServed) {
        DesiredServer stable = add(0, 1);
        add(1, 1);
        ServerWeights.Result result = ServerWeights.assign(
                instances, split(0), endpoint -> endpoint.equals(stable.endpoint()) ? stableHealth : zeroHealth);
        assertThat(result.served()).hasSize(isServed ? 2 : 1).allMatch(DesiredServer::takesRequests);
        assertThat(result.withheld()).hasSize(isServed ? 0 : 1);
    }

    /** Consistent hashing moves clients between any two servers whose weights change. */
    @Test
    void keepsStableWeightsWhileCanaryGrows() {
        IntStream.range(0, 6).forEach(_ -> add(0, 1));
        add(1, 1);
        for (int percent = 1; percent < 40; percent++) {
            assertThat(weights(split(percent), Set.of()).subList(0, 6)).containsOnly(64);
        }
    }

    @Test
    void keepsPercentagesForAnyNumberOfAvailableInstances() {
        var random = new SplittableRandom(Long.getLong("registry.seed", 1));
        for (int round = 0; round < 2000; round++) {
            int first = random.nextInt(1, 99);
            int second = random.nextInt(1, 100 - first);
            int[] percentages = {100 - first - second, first, second};
            instances.clear();
            Set<Endpoint> down = new HashSet<>();
            for (int subset = 0; subset < 3; subset++) {
                for (int count = random.nextInt(random.nextBoolean() ? 4 : 200); count > 0; count--) {
                    DesiredServer instance = add(subset, random.nextBoolean() ? 1 : random.nextInt(1, 2000));
                    if (random.nextInt(5) == 0) {
                        down.add(instance.endpoint());
                    }
                }
            }

            List<Integer> weights = weights(split(first, second), down);

            double[] actual = new double[3];
            double[] expected = new double[3];
            for (int i = 0; i < instances.size(); i++) {
                DesiredServer instance = instances.get(i);
                assertThat(weights.get(i)).isBetween(0, 256);
                if (!down.contains(instance.endpoint())) {
                    actual[instance.subset()] += weights.get(i);
                    expected[instance.subset()] = percentages[instance.subset()];
                }
            }
            for (int subset = 0; subset < 3; subset++) {
                if (expected[subset] > 0) {
                    assertThat(100 * actual[subset] / Arrays.stream(actual).sum())
                            .as("round %d, subset %d", round, subset)
                            .isCloseTo(
                                    100
                                            * expected[subset]
                                            / Arrays.stream(expected).sum(),
                                    within(0.5));
                }
            }
        }
    }
}
