package registry.agent.gossip.protocol;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.common.identity.MembershipView.CLUSTER_ID;
import static registry.common.identity.MembershipView.NODE_INDEX;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.gossip.member.MemberRecord;
import registry.agent.gossip.member.TestRecords;
import registry.agent.gossip.protocol.Simulation.Machine;
import registry.common.identity.MembershipView.State;

/** Simulates a host that returns from a partition in which a second host has taken its name. */
class NameConflictSimulationTest {
    private static final int SEEDS = Integer.getInteger("seeds", 4);
    private static final long SETTLE_MILLIS = 60_000;
    private static final String CLUSTER = "ours";

    /** The old host has the index 0 if it has restarted or has read its replacement's node. */
    @ParameterizedTest
    @ValueSource(strings = {"9", "0"})
    void replacementStaysAliveWhileOldHostReturnsRestartsAndLeaves(String oldIndex) {
        forEachSeed(site -> {
            site.replace(oldIndex, "20");
            site.assertKeepsName(site.second);

            site.restart(site.old);
            site.assertKeepsName(site.second);

            site.simulation.leave(site.old);
            site.assertKeepsName(site.second);
        });
    }

    @Test
    void replacementStaysAliveWhenOldHostLeavesWhileItReconnects() {
        forEachSeed(site -> {
            site.replace("9", "20");
            site.simulation.in(site.simulation.random.nextInt(1_500), () -> site.simulation.leave(site.old));
            site.assertKeepsName(site.second);
        });
    }

    @Test
    void replacementStaysAliveWhileConflictStopsOldHostThatWasNeverAccepted() {
        forEachSeed(site -> {
            site.isolateOldHost();
            site.simulation.kill(site.old);
            site.simulation.start(site.old);

            site.replace("9", "20");

            site.assertKeepsName(site.second);
            assertThat(site.old.refused).isTrue();
        });
    }

    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "second host was not admitted, 9, 0",
        "neither host has read the catalog, 0, 0",
        "old host publishes no index, , 20",
        "second host publishes no index, 0, ",
        "index is malformed, 9, 99999999999999999999"
    })
    void oldHostWinsItsNameBack(String reason, @Nullable String oldIndex, @Nullable String secondIndex) {
        forEachSeed(site -> {
            site.replace(oldIndex, secondIndex);
            site.assertGainsName(site.old);
        });
    }

    @Test
    void indexOfCloneIsIgnored() {
        forEachSeed(site -> {
            site.second.nodeId = site.old.nodeId;
            site.replace("9", "20");
            site.assertGainsName(site.old);
        });
    }

    @Test
    void originalWinsAgainstCloneWhileBothRewriteTheNode() {
        forEachSeed(site -> {
            site.second.nodeId = site.old.nodeId;
            site.replace("9", "20");
            site.rewriteNode(site.old, site.second);
            UUID original = requireNonNull(site.old.process).id;
            assertThat(site.records()).extracting(MemberRecord::process).containsOnly(original);
        });
    }

    @Test
    void lostUpdateIsRecoveredWhileNodeKeepsBeingRewritten() {
        forEachSeed(site -> {
            site.rewriteNode(site.old);
            MemberRecord departed = TestRecords.forge(
                            site.records().getFirst(),
                            Map.of(
                                    "Name",
                                    "gone",
                                    "ID",
                                    "id-gone",
                                    "Via",
                                    new UUID(1, 1).toString(),
                                    "Address",
                                    "10.9.9.9"))
                    .withState(State.LEFT, site.simulation.now);
            // Only a table comparison spreads a record that is stored without being gossiped.
            requireNonNull(site.observers.getFirst().process).table.merge(departed, site.simulation.now);

            site.rewriteNode(site.old);

            assertThat(requireNonNull(site.old.process).table.find("gone")).isPresent();
        });
    }

    @Test
    void serversWarnOncePerMinuteWhileOldHostRuns() {
        forEachSeed(site -> {
            site.replace("9", "20");
            site.run(170_000);
            for (Machine observer : site.observers) {
                assertThat(conflictWarnings(observer))
                        .hasSizeBetween(observer.isServer ? 2 : 0, 3)
                        .allSatisfy(line -> assertThat(line)
                                .contains(
                                        "node=db",
                                        " member_address=" + site.second.at.getHostString() + ":8301",
                                        " other_address=" + site.old.at.getHostString() + ":8301"));
            }
        });
    }

    @Test
    void nobodyWarnsAboutRestartedOrReplacedHost() {
        forEachSeed(site -> {
            for (int i = 0; i < 5; i++) {
                site.restart(site.old);
                site.run(site.simulation.random.nextInt(5_000));
            }
            if (site.simulation.random.nextBoolean()) {
                site.simulation.powerOff(site.old);
            } else {
                site.simulation.kill(site.old);
            }
            site.simulation.start(site.second);
            site.assertGainsName(site.second);
            assertThat(site.observers)
                    .allSatisfy(
                            observer -> assertThat(conflictWarnings(observer)).isEmpty());
        });
    }

    private static List<String> conflictWarnings(Machine observer) {
        return observer.warnings.stream()
                .filter(line -> line.contains("name conflict"))
                .toList();
    }

    @Test
    void indexOfAnotherClusterIsIgnored() {
        forEachSeed(site -> {
            site.replace("9", "0");
            publish(site.second, "theirs", "20");
            site.assertGainsName(site.old);
        });
    }

    @Test
    void nameFollowsRestoresThatChangeTheOwner() {
        forEachSeed(site -> {
            site.replace("9", "20");
            site.assertKeepsName(site.second);

            publish(site.second, CLUSTER, "0");
            site.assertGainsName(site.old);

            publish(site.old, CLUSTER, "0");
            publish(site.second, CLUSTER, "40");
            site.assertGainsName(site.second);
        });
    }

    @Test
    void conflictSettlesAfterIndexesChangeBetweenMessages() {
        forEachSeed(site -> {
            site.replace("9", "20");
            var random = site.simulation.random;
            for (int i = 0; i < 200; i++) {
                Machine host = random.nextBoolean() ? site.old : site.second;
                publish(host, CLUSTER, Integer.toString(random.nextInt(3)));
                site.run(random.nextInt(random.nextBoolean() ? 4 : 500));
            }
            Machine owner = random.nextBoolean() ? site.old : site.second;

            publish(owner, CLUSTER, "40");

            site.assertGainsName(owner);
        });
    }

    @Test
    void restartedReplacementRegainsNameWhenOldHostLeaves() {
        forEachSeed(site -> {
            site.replace("9", "20");
            site.assertKeepsName(site.second);
            site.restart(site.second);
            site.assertGainsName(site.old);

            site.simulation.leave(site.old);

            site.assertGainsName(site.second);
        });
    }

    @Test
    void relayedRecordWithForgedIndexIsRefuted() {
        forEachSeed(site -> {
            publish(site.old, CLUSTER, "9");
            MemberRecord forged = TestRecords.forge(
                    site.records().getFirst(),
                    Map.of(
                            "ID",
                            "forged",
                            "Via",
                            new UUID(1, 1).toString(),
                            "Address",
                            "10.9.9.9",
                            "Incarnation",
                            site.simulation.now,
                            "Metadata",
                            Map.of(CLUSTER_ID, CLUSTER, NODE_INDEX, "999")));
            var message = new ProtocolEvent.Message(new UUID(2, 2), GossipMessage.withoutSender(List.of(forged)));

            site.observers.forEach(observer -> requireNonNull(observer.process).take(message));

            site.assertKeepsName(site.old);
        });
    }

    private static void forEachSeed(Consumer<Site> test) {
        for (int seed = 1; seed <= SEEDS; seed++) {
            try {
                test.accept(new Site(seed));
            } catch (AssertionError e) {
                throw new AssertionError("seed " + seed + ": " + e.getMessage(), e);
            }
        }
    }

    private static void publish(Machine host, String cluster, @Nullable String index) {
        var metadata = new TreeMap<>(Map.of(CLUSTER_ID, cluster));
        if (index != null) {
            metadata.put(NODE_INDEX, index);
        }
        requireNonNull(host.process).take(new ProtocolEvent.Publish(metadata));
    }

    /** A cluster of random size with two hosts named db, which are servers if the seed is even. */
    private static final class Site {
        final Simulation simulation;
        final List<Machine> observers = new ArrayList<>();
        final Machine old;
        final Machine second;

        Site(int seed) {
            simulation = new Simulation(seed, false);
            addObservers(seed % 2 == 0 ? 1 : 3);
            old = simulation.add("old", "db");
            second = simulation.add("second", "db");
            second.nodeId = "id-second";
            addObservers(simulation.random.nextInt(10));
            simulation.joinAddresses = 3;
            observers.forEach(simulation::start);
            simulation.start(old);
            run(15_000);
        }

        private void addObservers(int count) {
            for (int i = 0; i < count; i++) {
                String name = "n" + observers.size();
                observers.add(simulation.add(name, name));
            }
        }

        /** Isolates and possibly freezes the old host, starts the second, and heals the network. */
        void replace(@Nullable String oldIndex, @Nullable String secondIndex) {
            publish(old, CLUSTER, oldIndex);
            run(10_000);
            isolateOldHost();
            if (simulation.random.nextBoolean()) {
                simulation.freeze(old);
            }
            run(15_000);
            if (simulation.random.nextBoolean()) {
                requireNonNull(observers.getFirst().process)
                        .take(new ProtocolEvent.ForceLeave("db", simulation.random.nextBoolean()));
            }
            simulation.start(second);
            run(5_000);
            publish(second, CLUSTER, secondIndex);
            run(simulation.random.nextInt(10_000));
            simulation.heal();
            simulation.thaw(old);
        }

        /** Lets the hosts publish a higher index every second, for a minute. */
        void rewriteNode(Machine... hosts) {
            for (int i = 0; i < 60; i++) {
                for (Machine host : hosts) {
                    publish(host, CLUSTER, Long.toString(simulation.time()));
                }
                run(1_000);
            }
        }

        void isolateOldHost() {
            for (Machine other : simulation.machines.values()) {
                simulation.cut(old, other);
                simulation.cut(other, old);
            }
        }

        void restart(Machine host) {
            simulation.kill(host);
            host.isEstablished = true;
            simulation.start(host);
            publish(host, CLUSTER, "0");
        }

        void assertGainsName(Machine host) {
            run(SETTLE_MILLIS);
            assertKeepsName(host);
        }

        /** Asserts that all observers keep listing the host as alive, and that refutations end. */
        void assertKeepsName(Machine host) {
            UUID process = requireNonNull(host.process).id;
            for (long elapsed = 0; elapsed < SETTLE_MILLIS; elapsed += 100) {
                run(100);
                assertThat(records())
                        .as("records after %d ms", elapsed)
                        .allMatch(record -> record.process().equals(process) && record.state() == State.ALIVE);
            }
            List<MemberRecord> settled = records();
            run(15_000);
            assertThat(records()).isEqualTo(settled);
        }

        List<MemberRecord> records() {
            return observers.stream()
                    .map(observer ->
                            requireNonNull(observer.process).table.find("db").orElseThrow())
                    .toList();
        }

        void run(long millis) {
            simulation.runUntil(simulation.time() + millis);
        }
    }
}
