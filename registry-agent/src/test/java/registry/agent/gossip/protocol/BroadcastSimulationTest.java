package registry.agent.gossip.protocol;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.gossip.event.UserEvent;
import registry.agent.gossip.keyring.KeyringOp;
import registry.agent.gossip.keyring.KeyringRequest;
import registry.agent.gossip.protocol.Simulation.Machine;

/**
 * Simulations of a random burst of more broadcasts than a member remembers, during which one member is paused.
 * {@link Simulation} reports a violation if a process delivers a broadcast twice. A process forwards only what it
 * delivers, so a burst without violations ends.
 */
class BroadcastSimulationTest {
    private static final long BURST_AT = 10_000;

    @ParameterizedTest
    @ValueSource(longs = {1, 2})
    void everyMemberDeliversEveryBroadcastOnce(long seed) {
        var burst = new Burst(seed);

        burst.run();

        for (Machine machine : burst.machines) {
            assertThat(delivered(machine)).as(machine.name).isEqualTo(burst.size);
        }
    }

    @ParameterizedTest
    @ValueSource(longs = {3, 4, 5, 6, 7, 8})
    @Tag("verify")
    void everyMemberDeliversEveryBroadcastOnceWithOtherSeeds(long seed) {
        everyMemberDeliversEveryBroadcastOnce(seed);
    }

    @ParameterizedTest
    @ValueSource(longs = {11, 12, 13, 14})
    @Tag("verify")
    void burstEndsDespiteJoinAndRestartOfItsOriginator(long seed) {
        var burst = new Burst(seed);
        Simulation simulation = burst.simulation;
        Machine joining = simulation.add("joining", "joining");
        simulation.atTime(BURST_AT + burst.random.nextInt(3_000), () -> simulation.start(joining));
        Machine restarted = burst.machines.getFirst();
        simulation.atTime(BURST_AT + burst.random.nextInt(3_000), () -> {
            simulation.kill(restarted);
            simulation.start(restarted);
        });
        burst.run();

        // The new process has a shorter uptime than its predecessor.
        requireNonNull(restarted.process).broadcast(event("last"));
        simulation.runUntil(simulation.time() + 1_000);

        for (Machine machine : simulation.machines.values()) {
            assertThat(requireNonNull(machine.process).broadcasts.contains("last"))
                    .as(machine.name)
                    .isTrue();
        }
    }

    private static int delivered(Machine machine) {
        return requireNonNull(machine.process).broadcasts.size();
    }

    private static GossipMessage event(String id) {
        return GossipMessage.event(new UserEvent(id, "deploy", null, "", "", "", 1, 1));
    }

    /** A cluster whose first members send the burst and whose last member is paused. */
    private static final class Burst {
        final Simulation simulation;
        final Random random;
        final List<Machine> machines = new ArrayList<>();
        final int size;

        Burst(long seed) {
            simulation = new Simulation(seed, false);
            random = simulation.random;
            // Odd seeds make all members neighbors, and even seeds arrange them in rings.
            int members = random.nextInt(3) + (seed % 2 == 1 ? 3 : Neighbors.MAX_FULL_MESH_SIZE + 1);
            for (int i = 1; i <= members; i++) {
                machines.add(simulation.add("n" + i, "n" + i));
            }
            // Different uptimes stand for clocks that disagree.
            machines.forEach(machine -> simulation.atTime(random.nextInt(5_000), () -> simulation.start(machine)));
            Collections.shuffle(machines, random);
            simulation.atTime(BURST_AT - 1, () -> simulation.freeze(machines.getLast()));
            simulation.atTime(BURST_AT + 3_000 + random.nextInt(1_000), () -> simulation.thaw(machines.getLast()));

            size = 5_000 + random.nextInt(1_000);
            int originators = 1 + random.nextInt(2);
            int durationMillis = seed % 4 < 2 ? 1 : 1 + random.nextInt(3_000);
            for (int i = 0; i < size; i++) {
                Machine originator = machines.get(random.nextInt(originators));
                GossipMessage message = random.nextInt(10) == 0
                        ? GossipMessage.keyringRequest(new KeyringRequest("k" + i, KeyringOp.LIST, ""))
                        : event("e" + i);
                simulation.atTime(
                        BURST_AT + random.nextInt(durationMillis),
                        () -> requireNonNull(originator.process).broadcast(message));
            }
        }

        void run() {
            for (long time = BURST_AT; time <= BURST_AT + 60_000; time += 1_000) {
                simulation.runUntil(time);
                assertThat(simulation.violations).isEmpty();
            }
        }
    }
}
