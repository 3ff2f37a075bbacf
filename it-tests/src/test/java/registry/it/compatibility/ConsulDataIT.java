package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.common.client.RegistryClient;
import registry.common.client.RegistryClient.Response;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Tests importing snapshots and data directories that were written by Consul, and exporting a snapshot in Consul's
 * format.
 */
final class ConsulDataIT {
    private static final Path FILES = Path.of("../registry-server/src/test/resources/consul");
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String IMPORTED_TOKEN = "11111111-2222-4333-8444-555555555555";

    @TempDir
    private Path dir;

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
            assertThat(Launcher.run(http, "snapshot", "restore", truncated.toString())
                            .err())
                    .contains("500 (the Consul snapshot is truncated");
            assertThat(keys(agent)).isEqualTo(1);
            Launcher.Result restored = Launcher.run(
                    http, "snapshot", "restore", FILES.resolve("plain.snap").toString());
            assertThat(restored.out())
                    .isEqualTo(
                            "Restored snapshot\nImported from Consul: keys: 308, nodes whose agents have not joined yet: 1, nodes"
                                    + " without an agent: 1, prepared queries: 2, services: 3, sessions: 2\n");
            assertThat(keys(agent)).isEqualTo(308);
            String exported = dir.resolve("back.snap").toString();
            assertThat(Launcher.run(http, "snapshot", "save", "-format=consul", exported)
                            .exit())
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

    @Test
    void restoredNodesBelongToTheTargetDatacenter() throws Exception {
        String key = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=";
        Path data = dataDirWithoutDatacenters();
        AgentPorts westPorts = AgentPorts.free();
        try (AgentProcess west = AgentProcess.agent()
                        .ports(westPorts)
                        .with("datacenter", "west")
                        .with("encrypt", key)
                        .start();
                AgentProcess east = AgentProcess.agent()
                        .with("datacenter", "east")
                        .with("encrypt", key)
                        .with("retry_join_wan", List.of("127.0.0.1:" + westPorts.rpc()))
                        .start()) {
            Awaitility.await()
                    .until(() -> east.get("/v1/catalog/datacenters").text().contains("west"));

            Launcher.Result remote = east.cli(
                    "snapshot",
                    "restore",
                    "-datacenter=west",
                    data.resolve("old.snap").toString());
            Launcher.Result local = east.cli("snapshot", "restore", data.toString());

            assertThat(List.of(remote.exit(), local.exit()))
                    .as(remote.err() + local.err())
                    .containsOnly(0);
            assertThat(List.of(west, east))
                    .extracting(agent ->
                            Set.copyOf(agent.getJson("/v1/catalog/nodes").findValuesAsString("Datacenter")))
                    .containsExactly(Set.of("west"), Set.of("east"));
        }
    }

    /**
     * Returns a data directory whose nodes have no datacenter, as in the snapshots of Consul 1.7. It also contains the
     * same state as the archive {@code old.snap}.
     */
    private Path dataDirWithoutDatacenters() {
        Path data = dataDir("plain");
        String script = """
                mkdir "$1/raft/snapshots/newest"
                tar -xzf "$0" -C "$1/raft/snapshots/newest"
                cd "$1/raft/snapshots/newest"
                LC_ALL=C sed -i s/Datacenter/Unknownkey/g state.bin
                sed -i 's/"Index":[0-9]*/"Index":1000/' meta.json
                sha256sum meta.json state.bin >SHA256SUMS
                tar -czf ../../../old.snap meta.json state.bin SHA256SUMS
                """;
        Launcher.Result edited = Launcher.run(
                List.of("sh", "-ec", script, FILES.resolve("plain.snap").toString(), data.toString()), Map.of(), "");
        assertThat(edited.exit()).as(edited.err()).isZero();
        return data;
    }

    /** Writes the file in which Consul stores the maintenance mode of a node or service. */
    private static void enableMaintenance(Path data, String checkId, String serviceId) throws Exception {
        Files.writeString(data.resolve("checks").resolve(checkId), """
                {"Check":{"CheckID":"%s","Name":"Maintenance Mode","Status":"critical","Notes":"new disk",
                 "ServiceID":"%s","Type":"maintenance"},"ChkType":null,"Token":"","Source":"local"}
                """.formatted(checkId, serviceId));
    }

    @Test
    void keepsMaintenanceModeOnFirstStart() throws Exception {
        Path data = dataDir("plain");
        enableMaintenance(data, "_node_maintenance", "");
        enableMaintenance(data, "_service_maintenance:web-1", "web-1");
        try (AgentProcess agent = AgentProcess.agent().dataDir(data).start()) {
            assertThat(Launcher.run(agent.http(), "maint").out()).contains("Node:", "web-1", "new disk");
            Awaitility.await()
                    .untilAsserted(() -> assertThat(
                                    agent.get("/v1/health/state/critical").text())
                            .contains("_node_maintenance", "_service_maintenance:web-1"));

            assertThat(Launcher.run(agent.http(), "maint", "-disable").exit()).isZero();
            assertThat(agent.get("/v1/agent/checks").text()).doesNotContain("_node_maintenance");
        }
    }

    /** Unpacks and returns the data directory of a stopped Consul server. */
    private Path dataDir(String name) {
        Launcher.Result unpacked = Launcher.run(
                List.of("tar", "-xzf", FILES.resolve(name + "-data-dir.tar.gz").toString(), "-C", dir.toString()),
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
            assertThat(agent.get("/v1/agent/self").text()).contains("88ada96b-d328-722c-275e-3544b50d6acf");
            assertThat(agent.get("/v1/agent/service/web-1").text()).contains("\"Port\":8080");
            assertThat(agent.get("/v1/health/service/web?passing").text()).contains("service:web-1");
            agent.client().put("/v1/kv/later", new byte[] {1}, WAIT_TIMEOUT);
            agent.kill();
            agent.restart();
            assertThat(keys(agent)).isEqualTo(309);
            assertThat(data.resolve("raft/raft.db")).hasBinaryContent(log);

            agent.kill();
            Files.write(data.resolve("raft/raft.db"), Arrays.copyOf(log, log.length + 1));
            agent.spawn();
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).as(agent.logTail()).isEqualTo(1);
            assertThat(agent.log()).contains("Consul has written");
        }
    }

    @Test
    void importOfClusterWithAclsNeedsExplicitSetting() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().dataDir(dataDir("acl")).prepare()) {
            Path config = Files.writeString(dir.resolve("server.hcl"), """
                    server = true
                    bootstrap_expect = 1
                    bind_addr = "127.0.0.1"
                    data_dir = "%s"
                    """.formatted(agent.dataDir()));
            Launcher.Result check = agent.cli("validate", "-from-consul", config.toString());
            assertThat(check.exit()).isEqualTo(1);
            assertThat(check.out()).containsIgnoringWhitespaces("Consul's data is from a cluster with ACLs");

            agent.spawn();
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).as(agent.logTail()).isEqualTo(1);
            assertThat(agent.log()).contains("acl.enabled is not set, but the snapshot is from a cluster with ACLs");

            agent.reconfigure("acl", Map.of("enabled", false));
            assertThat(keys(agent.restart())).isEqualTo(308);
        }
    }

    @Test
    void acceptsImportedTokensOnFirstStart() throws Exception {
        Map<String, Object> acl = Map.of("enabled", true, "default_policy", "deny");
        try (AgentProcess agent = AgentProcess.agent()
                .dataDir(dataDir("acl"))
                .with("acl", acl)
                .token(IMPORTED_TOKEN)
                .start()) {
            assertThat(keys(agent)).isEqualTo(308);
            try (var app = new RegistryClient(agent.client().agent(), "aaaaaaaa-0000-4000-8000-000000000002")) {
                assertThat(app.get("/v1/kv/app/bytes", WAIT_TIMEOUT).status()).isEqualTo(200);
                assertThat(app.get("/v1/kv/empty", WAIT_TIMEOUT).status()).isEqualTo(403);
            }
        }
    }

    /** The second datacenter has been migrated already, and forwards its clients' requests. */
    @Test
    void servesNobodyUntilImportSucceedsAfterCrash() throws Exception {
        Path data = dataDir("acl");
        // The import blocks while it reads this file from a pipe.
        Path meta = data.resolve("raft/snapshots/2-330-1797528724055/meta.json");
        Path savedMeta = Files.move(meta, dir.resolve("meta.json"));
        assertThat(Launcher.run(List.of("mkfifo", meta.toString()), Map.of(), "")
                        .exit())
                .isZero();
        AgentPorts ports = AgentPorts.free();
        AgentPorts remotePorts = AgentPorts.free();
        try (AgentProcess server = federated("dc1", ports, remotePorts)
                        .dataDir(data)
                        .with("acl", Map.of("enabled", true, "default_policy", "deny"))
                        .token(IMPORTED_TOKEN)
                        .prepare();
                AgentProcess remote = federated("dc2", remotePorts, ports)
                        .denyByDefault("initial_management", IMPORTED_TOKEN)
                        .start();
                var anonymous = new RegistryClient(remote.client().agent(), null)) {
            Callable<Response> bootstrap = () -> anonymous.put("/v1/acl/bootstrap?dc=dc1", new byte[0], WAIT_TIMEOUT);
            Callable<Response> read = () -> remote.get("/v1/kv/app/bytes?dc=dc1");
            List<Callable<Response>> requests =
                    List.of(bootstrap, read, () -> anonymous.get("/v1/health/service/web?dc=dc1&stale", WAIT_TIMEOUT));

            server.spawn();
            awaitRejectionByImport(requests);
            assertThat(remote.get("/v1/health/summary?dc=dc1").text())
                    .contains("may be starting")
                    .doesNotContain("retry_join");
            server.kill();

            Files.move(savedMeta, meta, StandardCopyOption.REPLACE_EXISTING);
            for (String start : List.of("import", "ordinary restart")) {
                server.spawn();
                assertThat(Awaitility.await()
                                .until(bootstrap, response -> response.status() != 500)
                                .text())
                        .as(start)
                        .contains("no longer allowed");
                assertThat(Awaitility.await()
                                .until(read, response -> response.status() != 500)
                                .status())
                        .as(start)
                        .isEqualTo(200);
                server.kill();
            }
        }
    }

    private static AgentProcess.Builder federated(String datacenter, AgentPorts ports, AgentPorts others) {
        return AgentProcess.agent()
                .ports(ports)
                .with("datacenter", datacenter)
                .with("primary_datacenter", datacenter)
                .with("encrypt", "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
                .with("retry_join_wan", List.of("127.0.0.1:" + others.rpc()))
                .with("retry_interval_wan", "1s");
    }

    /** Repeats the requests until they reach the importing server, and fails if one is served. */
    private static void awaitRejectionByImport(List<Callable<Response>> requests) {
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            Awaitility.await().until(() -> {
                List<Response> responses = threads.invokeAll(requests).stream()
                        .map(Future::resultNow)
                        .toList();
                assertThat(responses).extracting(Response::status).containsOnly(500);
                return responses.stream().allMatch(response -> response.text().contains("still importing"));
            });
        }
    }

    @Test
    void waitsForRestoreIfConsulStateIsUnreadable() throws Exception {
        Path data = dataDir("plain");
        byte[] log = Files.readAllBytes(data.resolve("raft/raft.db"));
        Files.write(data.resolve("raft/raft.db"), new byte[8192]);
        try (AgentProcess agent = AgentProcess.agent().dataDir(data).prepare()) {
            agent.spawn();
            Awaitility.await()
                    .ignoreExceptions()
                    .until(() -> agent.get("/v1/health/summary").text().contains("waiting for a restore"));
            assertThat(agent.log()).contains("failed to import Consul state").contains("is not a BoltDB file");

            Files.write(data.resolve("raft/raft.db"), log);
            assertThat(agent.cli("snapshot", "restore", data.toString()).exit()).isZero();
            assertThat(keys(agent)).isEqualTo(308);
            assertThat(agent.get("/v1/agent/checks").text()).contains("service:web-1");
        }
    }

    @Test
    void logsImportInstructionsWhenSeveralServersAreExpected() throws Exception {
        Path data = dataDir("plain");
        try (AgentProcess agent =
                AgentProcess.agent().dataDir(data).with("bootstrap_expect", 3).prepare()) {
            agent.spawn();
            Awaitility.await().until(() -> agent.log().contains("registry snapshot restore " + data));
            assertThat(agent.log()).contains("term 2, index 328");
        }
    }
}
