package registry.agent.gossip.protocol;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.entry;
import static registry.agent.gossip.protocol.GossipMetric.MEMBER_FAILED;
import static registry.agent.gossip.protocol.GossipMetric.MEMBER_FLAPPED;
import static registry.agent.gossip.protocol.GossipMetric.MEMBER_JOINED;
import static registry.agent.gossip.protocol.GossipMetric.MEMBER_LEFT;
import static registry.agent.gossip.protocol.GossipMetric.REFUTATION;
import static registry.agent.gossip.protocol.GossipMetric.SILENCE_MILLIS;
import static registry.agent.gossip.protocol.GossipMetric.STALL_MILLIS;
import static registry.agent.gossip.protocol.GossipMetric.SUSPICION;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.gossip.protocol.Simulation.Machine;

/** Tests the metrics and log lines that each kind of incident causes in a simulated cluster. */
@ParameterizedClass
@ValueSource(ints = {3, 5, 16})
class TelemetrySimulationTest {
    private final Simulation simulation;
    private final List<Machine> observers = new ArrayList<>();
    private final Machine subject;

    TelemetrySimulationTest(int size) {
        simulation = new Simulation(size, true);
        for (int i = 1; i < size; i++) {
            observers.add(simulation.add("n" + i, "n" + i));
        }
        subject = simulation.add("web", "web");
        simulation.machines.values().forEach(simulation::start);
        runSeconds(30);
        simulation.machines.values().forEach(machine -> machine.metrics.clear());
        simulation.trace.clear();
    }

    @Test
    void healthyClusterReportsNothing() {
        runSeconds(120);

        assertThat(observers)
                .allSatisfy(observer -> assertThat(observer.metrics).isEmpty());
        assertThat(simulation.trace).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void newMemberIsLoggedButDoesNotLogTheInitialList(boolean joinsAfterStartup) {
        Machine newcomer = simulation.add("new", "new");
        simulation.joinAddresses = joinsAfterStartup ? 0 : 2;
        simulation.start(newcomer);
        runSeconds(30);
        simulation.joinAddresses = 2;
        runSeconds(30);

        assertThat(memberLog(newcomer)).isEmpty();
        assertThat(total(newcomer, MEMBER_JOINED)).isEqualTo(simulation.machines.size());
        for (Machine observer : observers) {
            assertThat(memberLog(observer)).containsExactly("joined: node=new");
            assertThat(observer.metrics).containsOnly(entry(MEMBER_JOINED, 1L));
        }
    }

    @Test
    void shortPauseIsANearMissForNeighborsAndAStallForThePausedNode() {
        pauseSeconds(4);

        assertThat(subject.metrics).containsOnlyKeys(STALL_MILLIS);
        assertThat(total(subject, STALL_MILLIS)).isBetween(3_200L, 4_000L);
        assertThat(nearMisses(subject)).isEmpty();
        assertThat(observers)
                .filteredOn(observer -> !observer.metrics.isEmpty())
                .isNotEmpty()
                .allSatisfy(neighbor -> {
                    long silence = total(neighbor, SILENCE_MILLIS);
                    assertThat(silence).isBetween(4_000L, 4_900L);
                    assertThat(neighbor.metrics).containsOnly(entry(SUSPICION, 1L), entry(SILENCE_MILLIS, silence));
                    assertThat(nearMisses(neighbor))
                            .singleElement()
                            .asString()
                            .contains("node=web silent_millis=" + silence);
                });
    }

    @Test
    void repeatedNearMissesAreLoggedOncePerMinute() {
        for (int i = 0; i < 5; i++) {
            pauseSeconds(4); // Each round takes 19 seconds.
        }

        assertThat(observers)
                .filteredOn(observer -> total(observer, SUSPICION) == 5)
                .isNotEmpty()
                .allSatisfy(neighbor -> assertThat(nearMisses(neighbor)).hasSize(2));
    }

    @ParameterizedTest
    @CsvSource({"15, 1", "62, 1", "72, 0"})
    void longPauseIsRefutedOnceAndFlapsIfItEndsWithinAMinuteOfTheFailure(int seconds, int flaps) {
        pauseSeconds(seconds);

        assertThat(total(subject, REFUTATION)).isOne();
        for (Machine observer : observers) {
            assertThat(memberLog(observer)).containsExactly("failed: node=web", "recovered: node=web");
            assertThat(observer.metrics)
                    .contains(entry(SUSPICION, 1L), entry(MEMBER_FAILED, 1L), entry(MEMBER_JOINED, 1L))
                    .doesNotContainKeys(REFUTATION, MEMBER_LEFT);
            assertThat(total(observer, MEMBER_FLAPPED)).isEqualTo(flaps);
        }
    }

    @ParameterizedTest
    @CsvSource({"4, 0", "20, 1"})
    void restartIsLoggedAndCountsOnlyIfTheMemberFailed(int downSeconds, int failures) {
        simulation.kill(subject);
        startAfterSeconds(subject, downSeconds);

        for (Machine observer : observers) {
            assertThat(memberLog(observer)).hasSize(1 + failures).endsWith("restarted: node=web");
            assertThat(List.of(MEMBER_FAILED, MEMBER_JOINED, MEMBER_FLAPPED))
                    .allMatch(metric -> total(observer, metric) == failures);
        }
    }

    @Test
    void gracefulLeaveIsNeitherASuspicionNorAFlap() {
        simulation.leave(subject);
        startAfterSeconds(subject, 10);

        for (Machine observer : observers) {
            assertThat(memberLog(observer)).containsExactly("left: node=web", "restarted: node=web");
            assertThat(observer.metrics).containsOnly(entry(MEMBER_LEFT, 1L), entry(MEMBER_JOINED, 1L));
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void eachOutageOfAServerCountsAsOneRefutation(boolean isPartition) {
        Machine server = observers.getFirst();
        for (int outages = 1; outages <= 3; outages++) {
            if (isPartition) {
                for (Machine other : simulation.machines.values()) {
                    simulation.cut(server, other);
                    simulation.cut(other, server);
                }
            } else {
                simulation.freeze(server);
            }
            runSeconds(simulation.random.nextInt(10, 60));
            simulation.heal();
            simulation.thaw(server);
            runSeconds(20);

            assertThat(total(server, REFUTATION)).isEqualTo(outages);
            for (Machine machine : simulation.machines.values()) {
                assertThat(total(machine, REFUTATION)).isLessThanOrEqualTo(outages);
            }
        }
    }

    /** The alert {@code RegistryNodeFlapping} depends on this property. */
    @Test
    void rollingRestartsCauseNoRefutationOrNearMiss() {
        for (int round = 0; round < 3; round++) {
            for (Machine machine : simulation.machines.values()) {
                switch (round) {
                    case 0 -> simulation.leave(machine);
                    case 1 -> simulation.kill(machine);
                    default -> simulation.powerOff(machine);
                }
                startAfterSeconds(machine, simulation.random.nextInt(1, 30));
            }
        }

        assertThat(total(subject, MEMBER_FLAPPED)).isPositive();
        for (Machine machine : simulation.machines.values()) {
            assertThat(machine.metrics).doesNotContainKey(REFUTATION);
            assertThat(nearMisses(machine)).isEmpty();
        }
    }

    @Test
    void packetLossCausesSuspicionsButNoStalls() {
        simulation.loss(30);
        runSeconds(120);

        assertThat(subject.metrics).containsOnlyKeys(SUSPICION, SILENCE_MILLIS);
    }

    private void runSeconds(int seconds) {
        simulation.runUntil(simulation.time() + 1_000L * seconds);
    }

    private void pauseSeconds(int seconds) {
        simulation.freeze(subject);
        runSeconds(seconds);
        simulation.thaw(subject);
        runSeconds(15);
    }

    private void startAfterSeconds(Machine machine, int seconds) {
        runSeconds(seconds);
        machine.on = true;
        simulation.start(machine);
        runSeconds(15);
    }

    private static long total(Machine machine, GossipMetric metric) {
        return machine.metrics.getOrDefault(metric, 0L);
    }

    private List<String> nearMisses(Machine machine) {
        String prefix = machine + ": gossip member responded after a long silence";
        return simulation.trace.stream().filter(line -> line.contains(prefix)).toList();
    }

    private List<String> memberLog(Machine machine) {
        String pattern = ".* " + machine + ": gossip member (\\w+: node=\\w+) .*";
        return simulation.trace.stream()
                .filter(line -> line.matches(pattern))
                .map(line -> line.replaceFirst(pattern, "$1"))
                .toList();
    }
}
