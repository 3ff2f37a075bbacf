package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.Cluster;
import registry.it.Node;
import registry.it.NodeLogs;

/**
 * Verifies that a server installs a snapshot after it has fallen behind the leader's compacted log.
 * The blocking queries on that server must wake up, and no index may decrease.
 */
@ExtendWith(NodeLogs.class)
final class SnapshotInstallIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Duration WAKEUP_TIMEOUT = Duration.ofSeconds(15);
    private static final int VALUE_BYTES = 100_000;

    @Test
    void wakesBlockingQueriesWhenServerInstallsSnapshot() throws Exception {
        try (Cluster cluster =
                Cluster.of(3).clients(1).with("raft_snapshot_bytes", 65_536).start()) {
            Assumptions.assumeTrue(cluster.hasNetwork());
            Node leader = cluster.awaitLeader();
            Node lagging =
                    cluster.servers().stream()
                            .filter(node -> node != leader)
                            .findFirst()
                            .orElseThrow();
            List<URI> agents = new ArrayList<>(List.of(leader.client().agent()));
            cluster.nodes().stream()
                    .filter(node -> node != leader)
                    .map(node -> node.client().agent())
                    .forEach(agents::add);
            var activeFaults = new ActiveFaults();
            try (var watchers = new WatchWorkload(agents, activeFaults, WAKEUP_TIMEOUT)) {
                watchers.start();
                awaitRounds(watchers);

                activeFaults.begin(List.of(lagging));
                cluster.isolate(lagging);
                fillLog(leader);
                cluster.heal();
                await().atMost(TIMEOUT).until(() -> loadedSnapshotCount(lagging) > 0);
                await().atMost(TIMEOUT).until(cluster::allKnowAll);
                activeFaults.clear();
                awaitRounds(watchers);

                activeFaults.begin(List.of(lagging));
                lagging.kill();
                fillLog(leader);
                lagging.restart();
                await().atMost(TIMEOUT).until(cluster::allKnowAll);
                activeFaults.clear();
                awaitRounds(watchers);

                watchers.stop();
                assertThat(watchers.violations()).isEmpty();
                assertThat(ReplicaChecker.differences(cluster)).isEmpty();
                System.out.printf("snapshot installation: %d watch rounds%n", watchers.rounds());
            }
        }
    }

    /**
     * Writes 8 MB to the Raft log, so that the leader compacts it. The writes overwrite the same
     * ten keys, which keeps the stored data at 1 MB.
     */
    private static void fillLog(Node leader) throws Exception {
        var random = new Random(1);
        for (int i = 0; i < 80; i++) {
            var value = new byte[VALUE_BYTES];
            random.nextBytes(value);
            assertThat(leader.client().put("/v1/kv/fill/" + i % 10, value, TIMEOUT).isOk())
                    .isTrue();
        }
    }

    private static long loadedSnapshotCount(Node node) {
        return node.agent().log().lines().filter(line -> line.contains("snapshot loaded")).count();
    }

    private static void awaitRounds(WatchWorkload watchers) {
        long rounds = watchers.rounds();
        await().atMost(WAKEUP_TIMEOUT.multipliedBy(3)).until(() -> watchers.rounds() > rounds + 2);
    }
}
