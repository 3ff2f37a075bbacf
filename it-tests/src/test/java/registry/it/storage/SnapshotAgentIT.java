package registry.it.storage;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.zip.GZIPInputStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Cluster;
import registry.it.fixture.Launcher;
import registry.it.fixture.Node;
import tools.jackson.databind.JsonNode;

/** Tests the periodic snapshots that servers save when {@code snapshot_agent} is configured. */
final class SnapshotAgentIT {
    @TempDir
    private Path dir;

    private List<Path> savedSnapshots() throws IOException {
        if (!Files.isDirectory(dir.resolve("saved"))) {
            return List.of();
        }
        try (var files = Files.list(dir.resolve("saved"))) {
            return files.filter(file -> file.toString().endsWith(".snap"))
                    .sorted()
                    .toList();
        }
    }

    private void awaitNewerSnapshot(Path newest) {
        Awaitility.await()
                .until(() -> !savedSnapshots().isEmpty()
                        && !savedSnapshots().getLast().equals(newest));
    }

    @Test
    void savesSnapshotsAndResumesAfterKill() throws Exception {
        try (AgentProcess agent = AgentProcess.agent()
                .with(
                        "snapshot_agent",
                        Map.of(
                                "snapshot", Map.of("interval", "1s", "retain", 2),
                                "local_storage",
                                        Map.of("path", dir.resolve("saved").toString())))
                .start()) {
            agent.client().put("/v1/kv/a", new byte[] {1}, WAIT_TIMEOUT);
            awaitNewerSnapshot(dir);
            awaitNewerSnapshot(savedSnapshots().getLast());
            agent.kill();
            Path newest = savedSnapshots().getLast();
            agent.restart();
            awaitNewerSnapshot(newest);
            Awaitility.await()
                    .until(() -> agent.get("/v1/agent/metrics").text().contains("snapshot_agent.last_success"));
            // Old snapshots are deleted after the new one appears, and the kill may have left an extra one behind.
            Awaitility.await()
                    .pollDelay(Duration.ZERO)
                    .untilAsserted(() -> assertThat(savedSnapshots()).hasSizeBetween(1, 3));
        }
        assertThat(Launcher.run(
                                "",
                                "snapshot",
                                "inspect",
                                savedSnapshots().getLast().toString())
                        .exit())
                .isZero();
    }

    @Test
    void savesSnapshotsWithoutTokenUntilQuorumIsLost() throws Exception {
        String token = "management-secret";
        try (Cluster cluster = Cluster.of(3)
                .onLoopback()
                .with("encrypt", Cluster.GOSSIP_KEY)
                .with(
                        "acl",
                        Map.of(
                                "enabled",
                                true,
                                "default_policy",
                                "deny",
                                "tokens",
                                Map.of("initial_management", token)))
                .with(
                        "snapshot_agent",
                        Map.of(
                                "snapshot", Map.of("interval", "1s"),
                                "local_storage",
                                        Map.of("path", dir.resolve("saved").toString())))
                .token(token)
                .start()) {
            awaitNewerSnapshot(dir);
            Awaitility.await().until(() -> voterCount(cluster.node("s1")) == 3);

            // Only the live server whose name sorts first saves snapshots. When that server
            // leaves, the next one must take over.
            cluster.node("s1").put("/v1/agent/leave", "");
            cluster.node("s1").agent().awaitExit(WAIT_TIMEOUT);
            Node owner = cluster.node("s2");
            Node leader = cluster.node("s3");
            Awaitility.await().until(() -> {
                if (cluster.awaitLeader().equals(owner)) {
                    owner.send("POST", "/v1/operator/raft/transfer-leader", "");
                }
                return cluster.awaitLeader().equals(leader);
            });
            leader.put("/v1/kv/acknowledged-key", "value");
            // The first snapshot may have started before the write.
            awaitNewerSnapshot(savedSnapshots().getLast());
            awaitNewerSnapshot(savedSnapshots().getLast());
            try (var archive =
                    new GZIPInputStream(Files.newInputStream(savedSnapshots().getLast()))) {
                assertThat(new String(archive.readAllBytes(), ISO_8859_1)).contains("acknowledged-key");
            }
            try (var anonymous = new RegistryClient(owner.client().agent(), null)) {
                assertThat(anonymous.get("/v1/snapshot?stale", WAIT_TIMEOUT).status())
                        .isEqualTo(403);
            }

            leader.kill();
            awaitUnconfirmedAttempt(owner.agent());
            List<Path> kept = savedSnapshots();
            awaitUnconfirmedAttempt(owner.agent());
            assertThat(savedSnapshots()).isNotEmpty().isEqualTo(kept);
        }
    }

    private static long voterCount(Node server) throws Exception {
        return server.getJson("/v1/operator/raft/configuration").findValues("Voter").stream()
                .filter(JsonNode::asBoolean)
                .count();
    }

    private static void awaitUnconfirmedAttempt(AgentProcess server) {
        int offset = server.log().length();
        Awaitility.await().until(() -> server.log().substring(offset).contains("no leader has confirmed"));
    }
}
