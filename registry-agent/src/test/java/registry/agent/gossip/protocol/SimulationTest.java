package registry.agent.gossip.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests of the membership protocol in a simulated cluster. {@link Scenario} describes the format of the scenario files.
 */
class SimulationTest {
    private static final int PLANS = Integer.getInteger("plans", 90);

    static List<Path> scenarios() throws IOException, URISyntaxException {
        var directory = Objects.requireNonNull(SimulationTest.class.getResource("scenarios"));
        try (Stream<Path> files = Files.list(Path.of(directory.toURI()))) {
            return files.sorted().toList();
        }
    }

    @ParameterizedTest
    @MethodSource("scenarios")
    void scenarioHasNoViolations(Path file) throws IOException {
        check(1, new Scenario(Files.readString(file)));
    }

    @ParameterizedTest
    @MethodSource("scenarios")
    @Tag("verify")
    void scenarioHasNoViolationsWithOtherSeeds(Path file) throws IOException {
        for (long seed = 2; seed <= 3; seed++) {
            check(seed, new Scenario(Files.readString(file)));
        }
    }

    @Test
    void reportsViolationsOfIncorrectScenario() {
        var wrong = new Scenario("""
                        nodes 3
                        at 10 kill n3
                        at 21 n1 see n3 alive
                        never n2 see n3 failed
                        """);
        assertThat(wrong.run(1, false).violations())
                .satisfiesExactly(
                        first -> assertThat(first).contains("n1 sees n3 FAILED, not ALIVE"),
                        second -> assertThat(second).contains("n2 marked n3 as failed"));
    }

    @Test
    void sampleOfRandomPlansHasNoViolations() throws IOException {
        for (long seed = 1; seed <= 20; seed++) {
            check(seed, RandomPlan.of(seed, false));
            check(seed, RandomPlan.ofShortOutages(seed, false));
        }
    }

    @Test
    @Tag("verify")
    void randomPlansHaveNoViolations() throws IOException {
        for (long seed = 1; seed <= PLANS; seed++) {
            check(seed, RandomPlan.of(seed, seed % 30 == 0));
        }
    }

    /**
     * In these plans, a live member is suspected while its other neighbors are down or frozen, so they can neither
     * probe the member nor pass a failure report on to it.
     */
    @ParameterizedTest
    @ValueSource(longs = {1798290207, 1798296161, 1798296696})
    void memberWhoseNeighborsAreDownIsNotMarkedAsFailed(long seed) throws IOException {
        check(seed, RandomPlan.of(seed, seed % 3 == 0));
    }

    @Test
    void tcpPingsSufficeIfUdpIsBlockedSoonAfterPacketLoss() throws IOException {
        long seed = 1798739441;
        check(seed, RandomPlan.of(seed, false));
    }

    /** A node that is unreachable for less than five seconds must not be marked as failed. */
    @Test
    @Tag("verify")
    void shortOutageIsNotDetectedAsFailure() throws IOException {
        for (long seed = 1; seed <= PLANS; seed++) {
            if (seed % 10 != 0) {
                check(seed, RandomPlan.ofShortOutages(seed, false));
            }
        }
    }

    @Test
    @Tag("verify")
    void shortOutageInLargeClusterIsNotDetectedAsFailure() throws IOException {
        for (long seed = 10; seed <= PLANS; seed += 10) {
            check(seed, RandomPlan.ofShortOutages(seed, true));
        }
    }

    @Test
    @Tag("verify")
    void failureIsDetectedBetweenShortestAndLongestToleratedPause() throws IOException {
        for (long seed = 1; seed <= PLANS / 2; seed++) {
            check(seed, RandomPlan.ofToleratedPauses(seed, seed % 3 == 0));
        }
    }

    @Test
    @Tag("soak")
    void tenThousandRandomPlansHaveNoViolations() throws IOException {
        long first = Long.getLong("registry.seed", System.nanoTime());
        System.out.println("random plans: first seed " + first);
        for (long seed = first; seed < first + 10_000; seed++) {
            check(seed, RandomPlan.of(seed, seed % 3 == 0));
            check(seed, RandomPlan.ofShortOutages(seed, seed % 3 == 0));
        }
    }

    /** Compares the load on one member in clusters of 100 and 1,000 members. */
    @Test
    @Tag("soak")
    void loadPerMemberIsIndependentOfClusterSize() {
        double ofHundred = inputsAndMessagesPerSecond(100);
        assertThat(inputsAndMessagesPerSecond(1_000)).isLessThan(1.1 * ofHundred);
    }

    /**
     * Returns the average number of events handled and messages sent per member per second in an idle cluster. The
     * members are started one by one over 20 seconds. This method also asserts that the cluster detects a killed agent
     * and a powered-off host.
     */
    private static double inputsAndMessagesPerSecond(int members) {
        var simulation = new Simulation(1, false);
        for (int i = 1; i <= members; i++) {
            Simulation.Machine machine = simulation.add("n" + i, "n" + i);
            simulation.atTime(20_000L * i / members, () -> simulation.start(machine));
        }
        List<Simulation.Machine> all = List.copyOf(simulation.machines.values());
        simulation.runUntil(40_000);
        simulation.checkAgreement(all);
        assertThat(simulation.violations).isEmpty();
        simulation.runUntil(90_000);
        long before = work(all);
        simulation.runUntil(120_000);
        double work = (work(all) - before) / 30.0 / members;
        System.out.printf("%d members: %.1f inputs and messages a second%n", members, work);

        simulation.kill(all.get(members / 2));
        simulation.runUntil(133_000);
        simulation.checkAgreement(all);
        simulation.powerOff(all.get(members / 3));
        simulation.runUntil(142_000);
        simulation.checkAgreement(all);
        assertThat(simulation.violations).isEmpty();
        return work;
    }

    private static long work(List<Simulation.Machine> machines) {
        return machines.stream()
                .map(machine -> Objects.requireNonNull(machine.process))
                .mapToLong(process -> process.steps + process.sent)
                .sum();
    }

    private static void check(long seed, Scenario plan) throws IOException {
        List<String> violations = plan.run(seed, false).violations();
        if (violations.isEmpty()) {
            return;
        }
        Path trace = Path.of("target", "failed-plan.txt");
        Files.write(trace, plan.run(seed, true).trace());
        throw new AssertionError("%s%nseed %d, scenario:%n%s%nthe full trace is in %s"
                .formatted(String.join("\n", violations), seed, plan.text(), trace));
    }
}
