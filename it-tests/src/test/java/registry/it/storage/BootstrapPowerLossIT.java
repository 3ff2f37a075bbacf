package registry.it.storage;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.faults.ReplicaChecker;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;
import registry.it.fixture.Soak;

/**
 * Verifies that new servers survive a power failure during bootstrap. Each round cuts the power of one server or of all
 * servers. The power fails within a second of either the creation of a data directory or the first acknowledged write.
 * The servers must restart as one cluster and keep every acknowledged write.
 */
@ExtendWith(NodeLogs.class)
final class BootstrapPowerLossIT {
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(2);
    private static final int FULL_OUTAGES_PER_CYCLE = 3;

    @Test
    void serversRecoverFromPowerLossDuringBootstrap() throws Exception {
        runRounds(round -> round < 1);
    }

    @Tag("soak")
    @Test
    void serversRecoverFromPowerLossDuringBootstrapInEveryRound() throws Exception {
        runRounds(Soak.rounds());
    }

    private static void runRounds(IntPredicate shouldRunRound) throws Exception {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        System.out.println("bootstrap power loss: seed " + seed);
        int acknowledged = 0;
        int roundNumber = 0;
        for (; shouldRunRound.test(roundNumber); roundNumber++) {
            try (Cluster cluster = Cluster.of(3).disks(64).prepare()) {
                // In every fourth round, only one server loses power. In the other rounds, all servers lose power.
                boolean singleVictim = roundNumber % (FULL_OUTAGES_PER_CYCLE + 1) == FULL_OUTAGES_PER_CYCLE;
                List<Node> victims = singleVictim ? List.of(cluster.nodes().get(random.nextInt(3))) : cluster.nodes();
                acknowledged += cutPowerAndVerify(
                        cluster,
                        victims,
                        random.nextBoolean(),
                        random.nextInt(1_000),
                        "seed %d round %d".formatted(seed, roundNumber));
            }
        }
        System.out.printf(
                "bootstrap power loss: %d power cuts, %d acknowledged writes, none lost, seed %d%n",
                roundNumber, acknowledged, seed);
    }

    private static int cutPowerAndVerify(
            Cluster cluster, List<Node> victims, boolean afterFirstWrite, int delayMillis, String round)
            throws Exception {
        Set<String> acknowledged = ConcurrentHashMap.newKeySet();
        cluster.nodes().forEach(Node::spawn);
        var writers = new ArrayList<Thread>();
        for (Node node : cluster.nodes()) {
            writers.add(Thread.ofVirtual().start(() -> write(node, acknowledged)));
        }
        await().pollDelay(Duration.ZERO)
                .pollInterval(Duration.ofMillis(5))
                .until(() -> afterFirstWrite
                        ? !acknowledged.isEmpty()
                        : victims.stream()
                                .anyMatch(node -> Files.exists(node.agent().dataDir())));
        LockSupport.parkNanos(delayMillis * 1_000_000L);
        cluster.cutPower(victims);
        // Stop the writers and wait for them, because servers that still have power may
        // acknowledge more writes after the power cut.
        for (Thread writer : writers) {
            writer.interrupt();
            writer.join();
        }
        cluster.restart(victims);
        cluster.awaitLeader();
        cluster.awaitMembers(3);
        for (Node node : cluster.nodes()) {
            await().ignoreExceptionsInstanceOf(IOException.class)
                    .untilAsserted(() ->
                            assertThat(put(node, "after-" + node)).as(round).isTrue());
        }
        for (String key : acknowledged) {
            assertThat(cluster.nodes()
                            .getFirst()
                            .client()
                            .get("/v1/kv/" + key + "?consistent", Duration.ofSeconds(20))
                            .status())
                    .as("%s: key %s, which was acknowledged before the power cut", round, key)
                    .isEqualTo(200);
        }
        assertThat(ReplicaChecker.differences(cluster)).as(round).isEmpty();
        return acknowledged.size();
    }

    private static void write(Node node, Set<String> acknowledged) {
        for (int number = 0; !Thread.currentThread().isInterrupted(); number++) {
            String key = "young/" + node + "-" + number;
            try {
                if (put(node, key)) {
                    acknowledged.add(key);
                }
            } catch (IOException notListening) {
                LockSupport.parkNanos(10_000_000);
            } catch (InterruptedException e) {
                return;
            }
        }
    }

    private static boolean put(Node node, String key) throws IOException, InterruptedException {
        return node.client()
                .put("/v1/kv/" + key, "x".getBytes(UTF_8), REQUEST_TIMEOUT)
                .isOk();
    }
}
