package registry.it.consistency;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;

import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import registry.common.client.RegistryClient;
import registry.it.faults.ActiveFaults;
import registry.it.faults.ReplicaChecker;
import registry.it.faults.WatchWorkload;
import registry.test.Agent;
import registry.test.TestClusterExtension;

/**
 * Verifies that a server installs a snapshot after it has fallen behind the leader's compacted log. The blocking
 * queries on that server must wake up, and no index may decrease.
 */
final class SnapshotInstallIT {
    private static final int VALUE_BYTES = 100_000;

    @RegisterExtension
    static final TestClusterExtension cluster =
            TestClusterExtension.of(3, "-config=src/test/resources/frequent-snapshots.hcl");

    @Test
    void wakesBlockingQueriesWhenServerInstallsSnapshot() throws Exception {
        Agent leader = cluster.awaitLeader();
        Agent lagging = cluster.servers().stream()
                .filter(agent -> agent != leader)
                .findFirst()
                .orElseThrow();
        List<URI> agents = new ArrayList<>(List.of(leader.http()));
        cluster.agents().stream()
                .filter(agent -> agent != leader)
                .map(Agent::http)
                .forEach(agents::add);
        var activeFaults = new ActiveFaults();
        try (var watchers = new WatchWorkload(agents, activeFaults, WAKEUP_TIMEOUT)) {
            watchers.start();
            awaitRounds(watchers);

            activeFaults.begin(List.of());
            lagging.isolate();
            fillLog();
            cluster.heal();
            await().until(() -> lagging.log().contains("snapshot loaded"));
            activeFaults.clear();
            awaitRounds(watchers);

            activeFaults.begin(List.of());
            lagging.kill();
            fillLog();
            lagging.start();
            activeFaults.clear();
            awaitRounds(watchers);

            watchers.stop();
            assertThat(watchers.violations()).isEmpty();
            Map<String, RegistryClient> servers = cluster.servers().stream()
                    .collect(Collectors.toMap(Agent::name, server -> new RegistryClient(server.http(), null)));
            assertThat(ReplicaChecker.differences(servers)).isEmpty();
            System.out.printf("snapshot installation: %d watch rounds%n", watchers.rounds());
        }
    }

    /**
     * Writes 8 MB to the Raft log, so that the leader compacts it. The writes overwrite the same ten keys, which keeps
     * the stored data at 1 MB.
     */
    private static void fillLog() {
        var random = new Random(1);
        for (int i = 0; i < 80; i++) {
            var value = new byte[VALUE_BYTES];
            random.nextBytes(value);
            cluster.putKey("fill/" + i % 10, value);
        }
    }

    private static void awaitRounds(WatchWorkload watchers) {
        long rounds = watchers.rounds();
        await().until(() -> watchers.rounds() > rounds + 2);
    }
}
