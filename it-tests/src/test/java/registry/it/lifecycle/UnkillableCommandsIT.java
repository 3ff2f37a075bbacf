package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.junit.jupiter.api.parallel.ExecutionMode.CONCURRENT;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import registry.api.json.Json;
import registry.common.harness.CleanupReaper;
import registry.common.os.ProcessTrees;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/**
 * Tests commands that hang and cannot be killed. They switch to another user, and their parent lacks {@code CAP_KILL},
 * so the kernel rejects its signals as it does after {@code sudo}.
 */
@Execution(CONCURRENT)
final class UnkillableCommandsIT {
    private static final List<String> WITHOUT_CAP_KILL = List.of("setpriv", "--bounding-set=-kill", "--inh-caps=-kill");
    private static final String BLOCKED = "could not be killed";

    @TempDir
    private Path directory;

    private final List<HungCommand> commands = new ArrayList<>();
    private final List<ProcessHandle> processes = new ArrayList<>();

    /** A script that hangs until it is released, and succeeds from then on. */
    private final class HungCommand {
        final Path script = directory.resolve("command" + commands.size());
        private final Path pids = Path.of(script + ".pids");

        HungCommand() throws IOException {
            Files.createFile(pids);
            writeScript(script, """
                    [ -e $0.released ] && echo 127.0.0.1:1 && exit
                    exec setpriv --reuid=65534 sh -c 'echo $$ >&3; exec sleep 600' 3>>$0.pids
                    """);
            commands.add(this);
        }

        List<String> pids() throws IOException {
            return Files.readAllLines(pids);
        }

        void awaitRuns(int count) {
            await().until(() -> pids().size() >= count);
        }

        void assertOnlyRunIsReported(Callable<String> output) throws Exception {
            awaitRuns(1);
            String report = "(?s).*" + BLOCKED + "[^\n]*[=,]" + pids().getFirst() + "\\b.*";
            await().until(() -> pids().size() > 1 || output.call().matches(report));
            assertThat(pids()).as("runs of %s", script).hasSize(1);
        }

        void release() throws IOException {
            Files.writeString(Path.of(script + ".released"), "");
            for (String pid : pids()) {
                ProcessHandle.of(Long.parseLong(pid)).ifPresent(ProcessHandle::destroyForcibly);
            }
            Files.writeString(pids, "");
        }
    }

    @BeforeEach
    void requireRoot() {
        assumeTrue("root".equals(System.getProperty("user.name")), "only root can switch users");
    }

    @AfterEach
    void killProcesses() throws IOException {
        processes.forEach(ProcessTrees::kill);
        for (HungCommand command : commands) {
            command.release();
        }
    }

    @Test
    void checkFailsWithoutStartingUntilSurvivorExits() throws Exception {
        List<String> scripts = List.of(
                "exec COMMAND",
                "COMMAND; true",
                "setsid COMMAND >/dev/null 2>&1; true",
                "(COMMAND &) | cat",
                "(timeout 600 COMMAND &) | cat");
        try (AgentProcess agent = agent().start()) {
            var daemon = new HungCommand();
            register(agent, "daemon", daemon.script + " & sleep 0.2", "10m", 0);
            for (String script : scripts) {
                String path = new HungCommand().script.toString();
                register(agent, path, script.replace("COMMAND", path), "1s", 3);
            }
            for (HungCommand command : commands.subList(1, commands.size())) {
                String id = command.script.toString();
                command.assertOnlyRunIsReported(() -> output(agent, id));
                awaitStatus(agent, id, "critical");
                assertThat(agent.log()).contains("failed to kill command");
                command.release();
                awaitStatus(agent, id, "passing");
            }
            daemon.awaitRuns(3);
            awaitStatus(agent, "daemon", "passing");
        }
    }

    @Test
    void survivorOfReplacedCheckBlocksNewRegistrationsAndReloads() throws Exception {
        var command = new HungCommand();
        String script = command.script.toString();
        try (AgentProcess agent = agent().start()) {
            register(agent, "first", script, "10m", 0);
            command.awaitRuns(1);
            register(agent, "first", script, "1s", 0);
            command.assertOnlyRunIsReported(() -> output(agent, "first"));

            agent.put("/v1/agent/check/deregister/first", "");
            register(agent, "tolerant", script, "1s", 1000);
            awaitStatus(agent, "tolerant", "warning");

            reloadFileCheck(agent, script, "1s");
            command.assertOnlyRunIsReported(() -> output(agent, "file"));

            command.release();
            awaitStatus(agent, "tolerant", "passing");
            awaitStatus(agent, "file", "passing");
            assertThat(agent.log()).containsOnlyOnce("failed to kill command");
        }
    }

    @Test
    void runOfEditedCheckFailsNoCheckWithinItsTimeoutAndIsNotStartedAgain() throws Exception {
        var command = new HungCommand();
        String script = command.script.toString();
        try (AgentProcess agent = agent().start()) {
            reloadFileCheck(agent, script, "10m");
            command.awaitRuns(1);
            reloadFileCheck(agent, script, "11m");
            register(agent, "untouched", script, "10m", 0);

            // Three failures of a check with a short timeout show that the others have had time to fail.
            register(agent, "short", script, "1s", 3);
            awaitStatus(agent, "short", "critical");
            for (String id : List.of("file", "untouched")) {
                assertThat(check(agent, id).path("Status").asString())
                        .as(output(agent, id))
                        .isEqualTo("passing");
            }

            register(agent, "during-reloads", script, "1s", 3);
            var minutes = new AtomicInteger(11);
            await().pollInterval(Duration.ofMillis(500)).until(() -> {
                reloadFileCheck(agent, script, minutes.incrementAndGet() + "m");
                return check(agent, "during-reloads").path("Status").asString().equals("critical");
            });
            assertThat(command.pids()).hasSize(1);

            command.release();
            for (String id : List.of("file", "untouched")) {
                await().until(() -> output(agent, id).contains("127.0.0.1:1"));
            }
        }
    }

    @Test
    @Tag("soak")
    @RequiresPrograms("haproxy")
    void survivorsBlockSnapshotsLookupsAndValidationsButNotNotifications() throws Exception {
        var upload = new HungCommand();
        var lookup = new HungCommand();
        var validation = new HungCommand();
        var notification = new HungCommand();
        var cliNotification = new HungCommand();
        var handler = new HungCommand();
        var snapshots = Map.of("snapshot", Map.of("interval", "2s"), "command", upload.script.toString());
        var watches = List.of(
                Map.of("type", "health", "handler", notification.script.toString()),
                Map.of("type", "nodes", "handler", handler.script.toString()));
        try (AgentProcess server = agent().with("snapshot_agent", snapshots)
                        .with("watches", watches)
                        .start();
                AgentProcess client = agent().with("server", false)
                        .without("bootstrap_expect")
                        .admitOtherHosts()
                        .with("retry_join", List.of("exec=" + lookup.script))
                        .with("retry_interval", "1s")
                        .prepare()) {
            client.spawn();
            start(
                    Launcher.registry(),
                    "watch",
                    "-http-addr=" + server.http(),
                    "-type=health",
                    cliNotification.script.toString());
            Path controllerLog = startController(server, validation);

            lookup.assertOnlyRunIsReported(client::log);
            lookup.release();
            await().until(() -> client.log().contains("discovered join addresses"));

            validation.assertOnlyRunIsReported(() -> Files.readString(controllerLog));
            validation.release();

            upload.assertOnlyRunIsReported(server::log);
            upload.release();
            await().until(() -> server.log().contains("saved snapshot: id="));
            await().until(() -> Files.exists(directory.resolve("admin.sock")));

            notification.awaitRuns(2);
            cliNotification.awaitRuns(2);
            assertThat(handler.pids()).hasSize(1);
            assertThat(server.log()).doesNotContain("Failed to run watch handler");
        }
    }

    private Path startController(AgentProcess agent, HungCommand validation) throws IOException {
        Path binary = directory.resolve("haproxy");
        writeScript(binary, "[ \"$2\" != -c ] || " + validation.script + "\nexec haproxy \"$@\"\n");
        String config = """
                agents: ["http://%s"]
                data_dir: data
                haproxy: {binary: %s, config: haproxy.cfg, socket: admin.sock}
                services:
                  web: {bind: "127.0.0.1:%d"}
                """.formatted(agent.http(), binary, Ports.free());
        Path file = Files.writeString(directory.resolve("haproxy.yaml"), config);
        return start(Launcher.registryHaproxy(), "run", "-exec", "-config=" + file);
    }

    /** Starts a process, and returns its log file. */
    private Path start(Path executable, String... args) throws IOException {
        var command = new ArrayList<>(WITHOUT_CAP_KILL);
        command.add(executable.toString());
        command.addAll(List.of(args));
        Path log = directory.resolve(executable.getFileName() + ".log");
        var builder = new ProcessBuilder(command).redirectErrorStream(true);
        Launcher.removeConsulVariables(builder);
        Process process = builder.redirectOutput(log.toFile()).start();
        CleanupReaper.killOnExit(process);
        processes.add(process.toHandle());
        return log;
    }

    private static void writeScript(Path file, String script) throws IOException {
        Files.writeString(file, "#!/bin/sh\n" + script);
        assertThat(file.toFile().setExecutable(true)).isTrue();
    }

    private static AgentProcess.Builder agent() {
        return AgentProcess.agent().commandPrefix(WITHOUT_CAP_KILL).with("enable_script_checks", true);
    }

    private static void register(
            AgentProcess agent, String id, String script, String timeout, int failuresBeforeCritical) throws Exception {
        var check = Json.mapper()
                .createObjectNode()
                .put("Name", id)
                .putPOJO("Args", List.of("sh", "-c", script))
                .put("Status", "passing")
                .put("Interval", "1s")
                .put("Timeout", timeout)
                .put("FailuresBeforeWarning", Math.min(1, failuresBeforeCritical))
                .put("FailuresBeforeCritical", failuresBeforeCritical);
        agent.put("/v1/agent/check/register", Json.write(check));
    }

    private static void reloadFileCheck(AgentProcess agent, String script, String timeout) throws Exception {
        List<String> args = List.of("sh", "-c", script);
        agent.reconfigure(
                "check",
                Map.of("name", "file", "args", args, "interval", "1s", "timeout", timeout, "status", "passing"));
        agent.put("/v1/agent/reload", "");
    }

    private static JsonNode check(AgentProcess agent, String id) throws Exception {
        return agent.getJson("/v1/agent/checks").path(id);
    }

    private static String output(AgentProcess agent, String id) throws Exception {
        return check(agent, id).path("Output").asString();
    }

    private static void awaitStatus(AgentProcess agent, String id, String status) {
        await().untilAsserted(() ->
                assertThat(check(agent, id).path("Status").asString()).as(id).isEqualTo(status));
    }
}
