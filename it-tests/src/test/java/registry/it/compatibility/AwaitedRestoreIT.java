package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Dns;
import registry.it.fixture.Node;
import registry.it.fixture.NodeLogs;

/** Tests servers that start on Consul's data directory without importing its cluster state. */
@ExtendWith(NodeLogs.class)
@Execution(ExecutionMode.CONCURRENT)
final class AwaitedRestoreIT {
    private static final String SNAPSHOT = Path.of("../registry-server/src/test/resources/consul/plain.snap")
            .toAbsolutePath()
            .toString();

    @TempDir
    private Path dir;

    /** Creates the layout of Consul 1.20 and later. */
    private static void addConsulState(Path dataDir) throws IOException {
        Files.createDirectories(dataDir.resolve("raft/wal"));
    }

    private static Path marker(AgentProcess agent) {
        return agent.dataDir().resolve("consul-import");
    }

    private static void awaitRequestForRestore(AgentProcess agent) {
        await().ignoreExceptions()
                .until(() -> agent.get("/v1/health/summary").text().contains("waiting for a restore"));
    }

    @Test
    void clusterWithNewHostAsLeaderServesNoDataUntilRestore() throws Exception {
        try (Cluster cluster = Cluster.of(2).later(1).onLoopback().prepare()) {
            Node migrated = cluster.node("s1");
            Node newHost = cluster.node("s2");
            Node late = cluster.node("s3");
            List<Node> initial = List.of(migrated, newHost);
            addConsulState(migrated.agent().dataDir());
            addConsulState(late.agent().dataDir());
            initial.forEach(Node::spawn);
            initial.forEach(node -> awaitRequestForRestore(node.agent()));
            await().until(() -> cluster.awaitLeader().equals(newHost)
                    || migrated.send("POST", "/v1/operator/raft/transfer-leader", "")
                            .isOk());
            await().until(() -> cluster.awaitLeader().equals(newHost));
            assertServesNoData(initial);
            assertThat(marker(migrated.agent())).exists();

            assertThat(migrated.cli("snapshot", "restore", SNAPSHOT).exit()).isZero();
            cluster.kill(initial);
            cluster.restart(cluster.nodes());

            for (Node node : cluster.nodes()) {
                await().untilAsserted(() -> {
                    assertThat(node.getJson("/v1/kv/?keys&stale")).hasSize(308);
                    assertThat(marker(node.agent())).doesNotExist();
                });
            }
        }
    }

    /** Sends the requests concurrently, because each one first waits as it does for a leader. */
    private static void assertServesNoData(List<Node> nodes) throws Exception {
        List<Callable<Response>> requests = new ArrayList<>();
        for (Node node : nodes) {
            for (String path : List.of("kv/a", "kv/a?stale", "health/service/web?stale", "session/list", "snapshot")) {
                requests.add(() -> node.get("/v1/" + path));
            }
            requests.add(() -> node.send("PUT", "/v1/kv/a?cas=0", "default"));
        }
        try (var threads = Executors.newVirtualThreadPerTaskExecutor();
                var dns = nodes.getLast().openDnsSocket()) {
            List<Future<Response>> responses =
                    requests.stream().map(threads::submit).toList();
            assertThatThrownBy(() -> Dns.lookup(dns, "web.service.consul", WAIT_TIMEOUT))
                    .hasMessageContaining("response code 2");
            for (Future<Response> response : responses) {
                assertThat(response.get().status()).isEqualTo(500);
                assertThat(response.get().text()).startsWith("No cluster leader");
            }
        }
    }

    @Test
    void singleServerWaitsAcrossRestartsUntilOperatorRemovesConsulsState() throws Exception {
        addConsulState(dir);
        Files.createDirectory(dir.resolve("services"));
        Files.writeString(dir.resolve("services/a"), "{\"Service\": {\"ID\": \"web\", \"Service\": \"web\"}}");
        try (AgentProcess agent = AgentProcess.agent().dataDir(dir).prepare()) {
            agent.spawn();
            awaitRequestForRestore(agent);
            assertThat(agent.cli("status").all()).contains("registry snapshot restore FILE", "To start empty");
            await().until(() -> agent.getJson("/v1/agent/services").has("web"));
            agent.put("/v1/agent/service/deregister/web", "");

            agent.kill();
            agent.spawn();
            awaitRequestForRestore(agent);

            agent.kill();
            Files.move(dir.resolve("raft"), dir.resolve("raft.consul"));
            agent.restart();
            assertThat(agent.get("/v1/kv/a").status()).isEqualTo(404);
            assertThat(agent.getJson("/v1/agent/services")).isEmpty();
            assertThat(marker(agent)).doesNotExist();
        }
    }
}
