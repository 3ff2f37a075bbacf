package registry.it;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;

/**
 * Tests importing snapshots and data directories that were written by Consul, and exporting a
 * snapshot in Consul's format.
 */
final class ConsulDataIT {
    private static final Path FILES = Path.of("../consul-data/src/test/resources/consul");
    private static final ObjectMapper JSON = new ObjectMapper();

    @TempDir private Path dir;

    private static int keys(AgentProcess agent) throws Exception {
        JsonNode keys = JSON.readTree(agent.get("/v1/kv/?keys").body());
        return keys.size();
    }

    @Test
    void restoresAndExportsConsulSnapshot() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().with("node_name", "new").start()) {
            String http = agent.http();
            agent.client().put("/v1/kv/a", new byte[] {1}, WAIT_TIMEOUT);
            byte[] snapshot = Files.readAllBytes(FILES.resolve("plain.snap"));
            Path truncated = Files.write(dir.resolve("cut.snap"), Arrays.copyOf(snapshot, 3000));
            assertThat(Launcher.run(http, "snapshot", "restore", truncated.toString()).err())
                    .contains("500 (the Consul snapshot is truncated");
            assertThat(keys(agent)).isEqualTo(1);
            Launcher.Result restored =
                    Launcher.run(
                            http, "snapshot", "restore", FILES.resolve("plain.snap").toString());
            assertThat(restored.out())
                    .isEqualTo(
                            "Restored snapshot\nImported from Consul: keys: 308, nodes whose agents have not joined yet: 1, nodes"
                                    + " without an agent: 1, prepared queries: 2, services: 3, sessions: 2\n");
            assertThat(keys(agent)).isEqualTo(308);
            String exported = dir.resolve("back.snap").toString();
            assertThat(Launcher.run(http, "snapshot", "save", "-format=consul", exported).exit())
                    .isZero();
            assertThat(Launcher.run(http, "snapshot", "inspect", exported).out())
                    .containsPattern("Made by +Consul")
                    .containsPattern("KVS +308 ");

            agent.client().put("/v1/kv/a", new byte[] {1}, WAIT_TIMEOUT);
            Path data = dataDir("plain");
            enableMaintenance(data, "_node_maintenance", "");
            enableMaintenance(data, "_service_maintenance:web-1", "web-1");
            Launcher.Result imported = Launcher.run(http, "import", data.toString());
            assertThat(imported.out())
                    .startsWith("Imported from Consul: keys: 308, ")
                    .endsWith("Registered services: 1\nRegistered checks: 3\n");
            assertThat(Launcher.run(http, "maint").out()).contains("Node:", "web-1", "new disk");
            assertThat(keys(agent)).isEqualTo(308);
            assertThat(agent.get("/v1/agent/service/web-1").text()).contains("\"Port\":8080");
        }
    }

    /** Writes the file in which Consul stores the maintenance mode of a node or service. */
    private static void enableMaintenance(Path data, String checkId, String serviceId)
            throws Exception {
        Files.writeString(
                data.resolve("checks").resolve(checkId),
                """
                {"Check":{"CheckID":"%s","Name":"Maintenance Mode","Status":"critical","Notes":"new disk",
                 "ServiceID":"%s","Type":"maintenance"},"ChkType":null,"Token":"","Source":"local"}
                """
                        .formatted(checkId, serviceId));
    }

    @Test
    void keepsMaintenanceModeOnFirstStart() throws Exception {
        Path data = dataDir("plain");
        enableMaintenance(data, "_node_maintenance", "");
        enableMaintenance(data, "_service_maintenance:web-1", "web-1");
        try (AgentProcess agent = AgentProcess.agent().dataDir(data).start()) {
            assertThat(Launcher.run(agent.http(), "maint").out())
                    .contains("Node:", "web-1", "new disk");
            Awaitility.await()
                    .untilAsserted(() ->
                            assertThat(agent.get("/v1/health/state/critical").text())
                                    .contains("_node_maintenance", "_service_maintenance:web-1"));

            assertThat(Launcher.run(agent.http(), "maint", "-disable").exit()).isZero();
            assertThat(agent.get("/v1/agent/checks").text()).doesNotContain("_node_maintenance");
        }
    }

    /** Unpacks and returns the data directory of a stopped Consul server. */
    private Path dataDir(String name) {
        Launcher.Result unpacked =
                Launcher.run(
                        List.of(
                                "tar",
                                "-xzf",
                                FILES.resolve(name + "-data-dir.tar.gz").toString(),
                                "-C",
                                dir.toString()),
                        Map.of(),
                        "");
        assertThat(unpacked.exit()).as(unpacked.err()).isZero();
        return dir.resolve(name);
    }

    @Test
    void importsConsulDataDirectoryOnFirstStart() throws Exception {
        Path data = dataDir("plain");
        // Keep the recorded check's TTL from expiring, which counts from its file's time.
        Files.setLastModifiedTime(
                data.resolve("checks/4bebaee11d2d6439206b1d5f623d71a3"),
                FileTime.from(Instant.now().plusSeconds(3600)));
        byte[] log = Files.readAllBytes(data.resolve("raft/raft.db"));
        try (AgentProcess agent = AgentProcess.agent().dataDir(data).start()) {
            assertThat(keys(agent)).isEqualTo(308);
            assertThat(agent.get("/v1/agent/self").text())
                    .contains("88ada96b-d328-722c-275e-3544b50d6acf");
            assertThat(agent.get("/v1/agent/service/web-1").text()).contains("\"Port\":8080");
            assertThat(agent.get("/v1/health/service/web?passing").text())
                    .contains("service:web-1");
            agent.client().put("/v1/kv/later", new byte[] {1}, WAIT_TIMEOUT);
            agent.kill();
            agent.restart();
            assertThat(keys(agent)).isEqualTo(309);
            assertThat(data.resolve("raft/raft.db")).hasBinaryContent(log);
        }
    }

    @Test
    void acceptsImportedTokensOnFirstStart() throws Exception {
        Map<String, Object> acl = Map.of("enabled", true, "default_policy", "deny");
        try (AgentProcess agent =
                AgentProcess.agent()
                        .dataDir(dataDir("acl"))
                        .with("acl", acl)
                        .token("11111111-2222-4333-8444-555555555555")
                        .start()) {
            assertThat(keys(agent)).isEqualTo(308);
            try (var app =
                    new RegistryClient(
                            agent.client().agent(), "aaaaaaaa-0000-4000-8000-000000000002")) {
                assertThat(app.get("/v1/kv/app/bytes", WAIT_TIMEOUT).status()).isEqualTo(200);
                assertThat(app.get("/v1/kv/empty", WAIT_TIMEOUT).status()).isEqualTo(403);
            }
        }
    }

    @Test
    void failsToStartAndImportsNothingWhileConsulStateIsUnreadable() throws Exception {
        Path data = dataDir("plain");
        byte[] log = Files.readAllBytes(data.resolve("raft/raft.db"));
        Files.write(data.resolve("raft/raft.db"), new byte[8192]);
        enableMaintenance(data, "_node_maintenance", "");
        try (AgentProcess agent = AgentProcess.agent().dataDir(data).prepare()) {
            assertThat(Launcher.awaitExit(agent.spawn(), WAIT_TIMEOUT)).isEqualTo(1);
            assertThat(agent.log())
                    .contains("failed to import Consul state")
                    .contains("is not a BoltDB file")
                    .contains("to start without that state, move");

            // The operator repairs Consul and ends the maintenance before the next attempt.
            Files.write(data.resolve("raft/raft.db"), log);
            Files.delete(data.resolve("checks/_node_maintenance"));
            agent.restart();
            assertThat(keys(agent)).isEqualTo(308);
            assertThat(agent.get("/v1/agent/checks").text())
                    .contains("service:web-1")
                    .doesNotContain("_node_maintenance");
        }
    }

    @Test
    void logsImportInstructionsWhenSeveralServersAreExpected() throws Exception {
        Path data = dataDir("plain");
        try (AgentProcess agent =
                AgentProcess.agent().dataDir(data).with("bootstrap_expect", 3).prepare()) {
            agent.spawn();
            Awaitility.await()
                    .until(() -> agent.log().contains("registry snapshot restore " + data));
            assertThat(agent.log()).contains("term 2, index 328");
        }
    }
}
