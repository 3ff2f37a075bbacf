package registry.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Verifies that {@code force-leave} removes a failed node from both the catalog and the Raft configuration. */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
final class ForceLeaveIT {
    private static final Launcher.Result SUCCESS = new Launcher.Result(0, "", "");

    @Test
    void prunedServerIsRemovedFromRaft() throws Exception {
        try (Cluster cluster = start(Cluster.of(3))) {
            Node operator = cluster.node("s1");
            cluster.node("s3").kill();
            awaitHealth(operator, "s3", "critical");
            await().until(() -> operator.cli("members", "-status=failed").out().contains("s3"));

            assertThat(operator.cli("force-leave", "-prune", "s3")).isEqualTo(SUCCESS);

            await().ignoreExceptions().untilAsserted(() -> {
                assertThat(raftPeers(operator)).containsExactlyInAnyOrder("s1", "s2");
                assertThat(catalogNodes(operator)).containsExactly("s1", "s2");
            });
            assertThat(operator.get("/v1/agent/members").text()).doesNotContain("\"s3\"");
        }
    }

    @Test
    void removesNodesThatFailedBeforeAllOthersRestarted() throws Exception {
        try (Cluster cluster = start(Cluster.of(3).clients(1))) {
            Node operator = cluster.node("s1");
            List<Node> survivors = List.of(operator, cluster.node("s2"));
            operator.put("/v1/catalog/register", "{\"Node\": \"external\", \"Address\": \"192.0.2.1\"}");
            cluster.kill(List.of(cluster.node("s3"), cluster.node("c1")));
            awaitHealth(operator, "s3", "critical");
            awaitHealth(operator, "c1", "critical");
            cluster.kill(survivors);
            cluster.restart(survivors);
            awaitHealth(operator, "s3", "critical");
            assertThat(operator.get("/v1/agent/members").text()).doesNotContain("\"s3\"", "\"c1\"");
            assertThat(raftPeers(operator)).contains("s3");

            assertThat(operator.cli("force-leave", "c1")).isEqualTo(SUCCESS);
            assertThat(operator.cli("force-leave", "-prune", "s3")).isEqualTo(SUCCESS);

            assertThat(operator.cli("force-leave", "external").err()).contains("No node found with name 'external'");
            assertThat(raftPeers(operator)).containsExactlyInAnyOrder("s1", "s2");
            assertThat(catalogNodes(operator)).containsExactly("external", "s1", "s2");

            cluster.restart(List.of(cluster.node("s3")));
            awaitHealth(operator, "s3", "passing");
            await().ignoreExceptions().until(() -> raftPeers(operator).contains("s3"));
        }
    }

    private static Cluster start(Cluster.Builder builder) {
        Cluster cluster = builder.onLoopback().start();
        try {
            cluster.nodes().forEach(node -> awaitHealth(cluster.node("s1"), node.name(), "passing"));
            return cluster;
        } catch (RuntimeException e) {
            cluster.close();
            throw e;
        }
    }

    private static void awaitHealth(Node observer, String node, String status) {
        await().ignoreExceptions()
                .until(() -> observer.getJson("/v1/health/node/" + node)
                        .findValuesAsString("Status")
                        .equals(List.of(status)));
    }

    private static List<String> raftPeers(Node observer) throws IOException, InterruptedException {
        return observer.getJson("/v1/operator/raft/configuration").findValuesAsString("Node");
    }

    private static List<String> catalogNodes(Node observer) throws IOException, InterruptedException {
        return observer.getJson("/v1/catalog/nodes").findValuesAsString("Node");
    }
}
