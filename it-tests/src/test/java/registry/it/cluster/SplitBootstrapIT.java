package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.it.fixture.Cluster;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Tests bootstraps in which a firewall gives the servers different views of each other. */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
final class SplitBootstrapIT {
    @Test
    void splitVotesFormOneCluster() throws Exception {
        try (Cluster cluster = Cluster.of(4).with("bootstrap_expect", 3).prepare()) {
            List<Node> servers = startWithClosedRpcPorts(cluster);
            Node first = servers.get(0);
            Node second = servers.get(1);
            List<Node> shared = servers.subList(2, 4);
            awaitVotes(cluster, Map.of(first, shared, second, shared));
            awaitVotes(cluster, Map.of(shared.get(0), List.of(first), shared.get(1), List.of(second)));

            cluster.heal();

            assertOneCluster(cluster);
            assertThat(first.agent().log()).doesNotContain("out of their data directories");
        }
    }

    @Tag("soak")
    @Test
    void loggedAdviceRestartsBootstrapAfterVoterLosesItsData() throws Exception {
        try (Cluster cluster = Cluster.of(3).prepare()) {
            List<Node> servers = startWithClosedRpcPorts(cluster);
            Node proposer = servers.getFirst();
            awaitVotes(cluster, Map.of(proposer, servers.subList(1, 3)));
            Node lost = servers.getLast();
            lost.kill();
            lost.wipe();
            cluster.heal();
            lost.spawn();
            await().until(() -> lost.agent().log().contains("other servers are bootstrapping"));
            assertThat(proposer.agent().log()).contains("Restart a stalled bootstrap");

            cluster.kill(servers);
            for (Node server : servers) {
                for (String name : List.of("db", "format", "rows", "snapshots")) {
                    Path file = server.agent().dataDir().resolve(name);
                    Files.move(file, file.resolveSibling(name + ".old"));
                }
            }
            cluster.restart(servers);

            assertOneCluster(cluster);
        }
    }

    /** Starts the servers, and returns them ordered by Raft ID. */
    private static List<Node> startWithClosedRpcPorts(Cluster cluster) throws Exception {
        assumeTrue(cluster.hasNetwork(), "requires network namespaces");
        cluster.closePort(cluster.servers(), cluster.servers());
        cluster.servers().forEach(Node::spawn);
        cluster.awaitMembers(cluster.servers().size());
        Map<String, Node> byRaftId = new TreeMap<>();
        for (Node server : cluster.servers()) {
            await().until(server::isResponding);
            byRaftId.put(raftStat(server, "raft_id"), server);
        }
        return List.copyOf(byRaftId.values());
    }

    /** Lets each key of {@code views} poll only the listed servers, and waits for its vote. */
    private static void awaitVotes(Cluster cluster, Map<Node, List<Node>> views) {
        // The servers must not run while the firewall is being rebuilt.
        cluster.servers().forEach(Node::pause);
        cluster.heal();
        for (Node server : cluster.servers()) {
            List<Node> hidden = new ArrayList<>(cluster.servers());
            hidden.removeAll(views.getOrDefault(server, List.of()));
            cluster.closePort(hidden, List.of(server));
        }
        cluster.servers().forEach(Node::resume);
        for (Node voter : views.keySet()) {
            await().until(() -> voter.agent().log().contains("bootstrap votes are still missing"));
        }
    }

    private static void assertOneCluster(Cluster cluster) throws Exception {
        cluster.awaitLeader();
        Set<String> clusterIds = new HashSet<>();
        for (Node server : cluster.servers()) {
            await().ignoreExceptions()
                    .untilAsserted(
                            () -> assertThat(server.getJson("/v1/status/peers")).hasSameSizeAs(cluster.servers()));
            clusterIds.add(raftStat(server, "cluster_id"));
        }
        assertThat(clusterIds).singleElement().isNotEqualTo("");
    }

    private static String raftStat(Node server, String name) throws Exception {
        return server.getJson("/v1/agent/self").at("/Stats/raft/" + name).asString();
    }
}
