package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/** Tests where an agent with {@code -dev} keeps its files. {@code HarmlessCommandsIT} gives it a real server's data. */
final class DevModeIT {
    @TempDir
    private Path directory;

    private static AgentProcess.Builder dev(Path dataDir) {
        return AgentProcess.agent().arguments("-dev").dataDir(dataDir);
    }

    @Test
    void agentsShareMissingDataDirectoryAndAlwaysStartEmpty() throws Exception {
        Path data = directory.resolve("new/data");
        Path temp = Files.createDirectory(directory.resolve("it's ?odd#"));
        Path pidFile = data.resolve("agent.pid");
        try (AgentProcess first = dev(data)
                        .with("pid_file", pidFile.toString())
                        .with("log_file", data + "/agent.log")
                        .with("addresses", Map.of("http", "127.0.0.1 unix://" + data.resolve("http.sock")))
                        .environment("TMPDIR", temp.toString())
                        .start();
                AgentProcess second = dev(data)
                        .with("pid_file", pidFile.toString())
                        .environment("TMPDIR", directory.resolve("missing").toString())
                        .start()) {
            assertThat(data.toFile().list()).containsExactlyInAnyOrder("agent.pid", "agent.log", "http.sock");
            assertThat(Files.getPosixFilePermissions(data)).isEqualTo(PosixFilePermissions.fromString("rwx------"));
            await().untilAsserted(() -> {
                assertThat(first.log()).containsOnlyOnce("data_dir is ignored").contains("path=" + temp + "/");
                assertThat(second.log()).contains("path=/tmp/registry-dev-");
            });
            assertThat(temp).isNotEmptyDirectory();

            first.put("/v1/kv/a", "1");
            first.put("/v1/agent/service/register", "{\"Name\": \"web\"}");
            assertThat(second.get("/v1/kv/a").status()).isEqualTo(404);

            stop(second);
            assertThat(pidFile).hasContent(Long.toString(first.pid()));

            // The killed agent leaves its PID file and its temporary directory behind.
            first.kill();
            String[] leftovers = temp.toFile().list();
            first.restart();
            assertThat(pidFile).hasContent(Long.toString(first.pid()));
            assertThat(first.get("/v1/kv/a").status()).isEqualTo(404);
            assertThat(first.getJson("/v1/agent/services")).isEmpty();

            stop(first);
            assertThat(temp.toFile().list()).isEqualTo(leftovers);
            assertThat(data.toFile().list()).containsExactly("agent.log");
        }
    }

    @Test
    void startsIfDataDirectoryCannotBeCreated() throws Exception {
        Path file = Files.writeString(directory.resolve("file"), "kept");
        try (AgentProcess agent = dev(file).start()) {
            stop(agent);
        }
        assertThat(file).hasContent("kept");
    }

    @Test
    void namesRemedyIfNoTemporaryDirectoryIsWritable() {
        Launcher.Result result = Launcher.run(
                List.of(Launcher.registry().toString(), "agent", "-dev"),
                Map.of("TMPDIR", "/sys", "REGISTRY_JAVA_OPTS", "-Djava.io.tmpdir=/sys"),
                "");

        assertThat(result.exit()).isOne();
        assertThat(result.all()).contains("set TMPDIR to a writable directory");
    }

    /** The documentation of Consul's image starts a development cluster in this way. */
    @Test
    void restartedFirstServerRejoinsDevelopmentCluster() throws Exception {
        AgentPorts ports = AgentPorts.free();
        List<String> join = List.of("127.0.0.1:" + ports.gossip());
        try (AgentProcess first =
                        dev(directory).with("node_name", "a").ports(ports).start();
                AgentProcess second = dev(directory)
                        .with("node_name", "b")
                        .with("retry_join", join)
                        .start();
                AgentProcess third = dev(directory)
                        .with("node_name", "c")
                        .with("retry_join", join)
                        .start()) {
            await().until(() -> third.getJson("/v1/status/peers").size() == 3);
            first.put("/v1/kv/price", "42");

            first.kill();
            first.restart();

            second.put("/v1/agent/join/" + join.getFirst(), "");
            await().until(() -> first.get("/v1/kv/price?raw").text().equals("42"));
        }
    }

    private static void stop(AgentProcess agent) {
        agent.signal("TERM");
        assertThat(agent.awaitExit(WAIT_TIMEOUT)).isZero();
    }
}
