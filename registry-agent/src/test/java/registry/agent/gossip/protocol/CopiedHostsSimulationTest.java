package registry.agent.gossip.protocol;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.stream.LongStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.protocol.Simulation.Machine;

/**
 * Simulates copied hosts, which share a node ID under different names. Copies that meet each other before they meet the
 * cluster pass the name check, keep running, and relay each other's records.
 */
class CopiedHostsSimulationTest {
    private static final int COPIES = 3;
    private static final long DETECTION_TIMEOUT_MILLIS = 120_000;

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

    /**
     * Client agents from one image start before they can reach the cluster, so its members hear of them in different
     * orders. The pool is too large for all members to monitor each other.
     */
    @ParameterizedTest
    @MethodSource("seeds")
    void noAgentKeepsListingStoppedMember(long seed) {
        var simulation = new Simulation(seed * 0x9E3779B97F4A7C15L, false);
        Random random = simulation.random;
        List<Machine> cluster = new ArrayList<>();
        for (int i = 0, size = 12 + random.nextInt(19); i < size; i++) {
            cluster.add(simulation.add("n" + i, "n" + i));
        }
        List<Machine> copies = new ArrayList<>();
        for (int i = 0, size = 5 + random.nextInt(6), images = 1 + random.nextInt(2); i < size; i++) {
            Machine copy = simulation.add("copy" + i, "copy" + i);
            copy.nodeId = "image" + i % images;
            copies.add(copy);
            simulation.in(random.nextInt(3_000), () -> simulation.start(copy));
            // A real agent updates its record too, for example to report that its registration was rejected.
            for (int update = 0; update < 5; update++) {
                simulation.in(random.nextInt(60_000), () -> publish(copy, simulation.time()));
            }
        }
        simulation.joinAddresses = 3;
        boolean hasFirewall = random.nextBoolean();
        for (Machine member : cluster) {
            if (hasFirewall) {
                copies.forEach(copy -> simulation.cut(copy, member));
            }
            simulation.in((hasFirewall ? 0L : 15_000L) + random.nextInt(1_000), () -> simulation.start(member));
        }
        simulation.in(15_000L + random.nextInt(5_000), simulation::heal);
        run(simulation, 60_000);

        List<Consumer<Machine>> stops = List.of(simulation::kill, simulation::powerOff, simulation::leave);
        Collections.shuffle(copies, random);
        while (copies.stream().anyMatch(Machine::isRunning)) {
            // The conflict has stopped some of the copies already.
            assertStoppedMembersAreNoticed(simulation, cluster);
            copies.stream()
                    .filter(Machine::isRunning)
                    .limit(1L + random.nextInt(3))
                    .forEach(stops.get(random.nextInt(stops.size())));
            run(simulation, 5_000);
        }
        assertStoppedMembersAreNoticed(simulation, cluster);
    }

    /** In each of these runs, the oldest copies start within the transit time of a message. */
    @ParameterizedTest
    @CsvSource({"15, 3000", "26, 3000", "229, 3000", "1, 5", "2, 5"})
    void copiesThatStartTogetherStopRefutingEachOther(long seed, int startSpreadMillis) {
        var simulation = new Simulation(seed * 0x9E3779B97F4A7C15L, false);
        simulation.joinAddresses = 3;
        List<Machine> cluster = new ArrayList<>();
        for (int i = 0; i < 20; i++) {
            cluster.add(simulation.add("n" + i, "n" + i));
        }
        List<Machine> copies = new ArrayList<>();
        for (int i = 0; i < 10; i++) {
            Machine copy = simulation.add("c" + i, "c" + i);
            copy.nodeId = "golden";
            copies.add(copy);
        }
        copies.forEach(
                copy -> simulation.in(simulation.random.nextInt(startSpreadMillis), () -> simulation.start(copy)));
        run(simulation, 8_000);
        cluster.forEach(member -> simulation.in(simulation.random.nextInt(2_000), () -> simulation.start(member)));
        run(simulation, 50_000);

        List<Long> settled = incarnations(copies);
        run(simulation, 30_000);
        assertThat(incarnations(copies)).isNotEmpty().isEqualTo(settled);
    }

    private static List<Long> incarnations(List<Machine> machines) {
        return machines.stream()
                .filter(Machine::isRunning)
                .flatMap(machine -> requireNonNull(machine.process).table.find(machine.nodeName).stream())
                .map(MemberRecord::incarnation)
                .toList();
    }

    private static void publish(Machine machine, long value) {
        if (machine.process != null) {
            machine.process.take(new ProtocolEvent.Publish(new TreeMap<>(Map.of("key", Long.toString(value)))));
        }
    }

    /** Also asserts that the members of the cluster keep listing each other. */
    private static void assertStoppedMembersAreNoticed(Simulation simulation, List<Machine> cluster) {
        long deadline = simulation.time() + DETECTION_TIMEOUT_MILLIS;
        while (!staleListings(simulation).isEmpty() && simulation.time() < deadline) {
            run(simulation, 1_000);
        }
        assertThat(staleListings(simulation)).isEmpty();
        cluster.forEach(observer -> assertThat(liveNames(observer)).containsAll(names(cluster)));
    }

    private static List<String> staleListings(Simulation simulation) {
        return simulation.machines.values().stream()
                .filter(Machine::isRunning)
                .flatMap(observer -> liveNames(observer).stream()
                        .filter(name ->
                                !requireNonNull(simulation.machines.get(name)).isRunning())
                        .map(name -> observer + " lists " + name))
                .toList();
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
