package registry.agent.gossip.protocol;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.protocol.Simulation.Machine;

/**
 * Simulates copies of three hosts that start under new names while the originals run. Copies that meet each other
 * before they meet the originals pass the name check, keep running, and relay each other's records.
 */
class CopiedHostsSimulationTest {
    private static final int COPIES = 3;

    static LongStream seeds() {
        return LongStream.rangeClosed(1, Integer.getInteger("seeds", 12));
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void copyBecomesMemberOnlyAfterItsOriginalIsGone(long seed) {
        var simulation = new Simulation(seed * 0x9E3779B97F4A7C15L, false);
        Random random = simulation.random;
        List<Machine> cluster = new ArrayList<>();
        for (int i = 0, size = 3 + random.nextInt(10); i < size; i++) {
            cluster.add(simulation.add("n" + i, "n" + i));
        }
        simulation.joinAddresses = 3;
        cluster.forEach(simulation::start);
        run(simulation, 15_000);

        // The first three hosts are servers, and the last ones are client agents.
        int first = random.nextBoolean() ? 0 : cluster.size() - COPIES;
        List<Machine> originals = List.copyOf(cluster.subList(first, first + COPIES));
        List<Machine> copies = startCopies(simulation, originals, cluster);
        for (int elapsed = 0; elapsed < 60_000; elapsed += 200) {
            run(simulation, 200);
            for (Machine observer : cluster) {
                assertThat(liveNames(observer))
                        .as("members of %s after %d ms", observer, elapsed)
                        .containsExactlyInAnyOrderElementsOf(names(cluster));
            }
        }

        List<Machine> running = new ArrayList<>(cluster);
        running.removeAll(originals);
        running.addAll(copies);
        originals.forEach(random.nextBoolean() ? simulation::kill : simulation::powerOff);
        // This restarts the copies that the conflict has stopped.
        copies.forEach(simulation::start);
        run(simulation, 90_000);
        for (Machine observer : running) {
            assertThat(liveNames(observer))
                    .as("members of %s without the originals", observer)
                    .containsExactlyInAnyOrderElementsOf(names(running));
        }
    }

    /** Starts copies that join each other and remember the cluster, which they reach after a random delay. */
    private static List<Machine> startCopies(Simulation simulation, List<Machine> originals, List<Machine> cluster) {
        List<Machine> copies = new ArrayList<>();
        for (Machine original : originals) {
            Machine copy = simulation.add("copy-" + original, "copy-" + original);
            copy.nodeId = original.nodeId;
            copy.isServer = original.isServer;
            copies.add(copy);
        }
        for (Machine copy : copies) {
            List<Seed> seeds = new ArrayList<>();
            copies.stream().filter(other -> other != copy).forEach(other -> seeds.add(Seed.joinAddress(other.at)));
            for (Machine member : cluster) {
                if (!member.nodeId.equals(copy.nodeId)) {
                    seeds.add(new Seed(member.at, member.nodeId));
                }
                simulation.cut(copy, member);
            }
            copy.seeds = seeds;
            simulation.in(simulation.random.nextInt(500), () -> simulation.start(copy));
        }
        simulation.in(simulation.random.nextInt(3_000), simulation::heal);
        return copies;
    }

    private static List<String> liveNames(Machine observer) {
        return requireNonNull(observer.process).table.all().stream()
                .filter(MemberRecord::isLive)
                .map(MemberRecord::name)
                .toList();
    }

    private static List<String> names(List<Machine> machines) {
        return machines.stream().map(machine -> machine.nodeName).toList();
    }

    private static void run(Simulation simulation, long millis) {
        simulation.runUntil(simulation.time() + millis);
    }
}
