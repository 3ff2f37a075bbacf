package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.ProcessStats;
import registry.it.fixture.Sandbox;
import registry.it.fixture.SharedAgentExtension;

/**
 * Tests the lifecycle of the agent process, including startup, startup failures, signal handling, leaving the cluster
 * and exit codes.
 */
@ExtendWith(SharedAgentExtension.class)
final class LifecycleIT {

    @Test
    void serverExitsWithZeroOnSignal() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().start()) {
            agent.put("/v1/kv/before", "the end");
            agent.signal("TERM");
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isZero();
            // Change bootstrap_expect and the datacenter, as an operator would before adding more
            // servers. The standalone server must keep its data.
            agent.reconfigure("bootstrap_expect", 3);
            agent.reconfigure("datacenter", "dc2");
            agent.restart();
            await().until(() -> agent.get("/v1/catalog/node/n1").text().contains("\"Datacenter\":\"dc2\""));
            assertThat(agent.get("/v1/kv/before?raw").text()).isEqualTo("the end");
            agent.signal("INT");
            assertThat(agent.awaitExit(WAIT_TIMEOUT))
                    .as("exit code after SIGINT")
                    .isZero();
        }
    }

    /**
     * The agent must keep idle connections open. Clients pool their connections and report an error if the agent has
     * closed one.
     */
    @Test
    @Tag("soak")
    void keepsIdleConnectionOpen(AgentProcess agent) throws Exception {
        try (var socket = new Socket(InetAddress.getLoopbackAddress(), agent.httpPort())) {
            socket.setSoTimeout(65_000);
            assertThatThrownBy(() -> socket.getInputStream().read()).isInstanceOf(SocketTimeoutException.class);
        }
    }

    /** Without {@code retry_join_wan}, the agent must not start any WAN federation threads or open the WAN port. */
    @Test
    void startsNoWanResourcesInSingleDatacenter(AgentProcess agent) throws Exception {
        // The agent starts another transport, with its own timer thread, for each remote datacenter that it connects
        // to. Reading the names fails if any thread exits during the read.
        await().ignoreExceptionsInstanceOf(IOException.class)
                .untilAsserted(
                        () -> assertThat(ProcessStats.threadNames(agent.pid())).containsOnlyOnce("transport-timer"));
        assertThat(ProcessStats.listeningPorts(agent.pid()))
                .as("HTTP, DNS, gossip, server")
                .hasSize(4);
    }

    @Test
    void leavesOnSigtermWithLeaveOnTerminate() {
        try (AgentProcess agent =
                fastLeavingAgent().with("leave_on_terminate", true).start()) {
            agent.signal("TERM");
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isEqualTo(0);
        }
    }

    /**
     * A package upgrade replaces the bundled runtime and restarts the agent, whose sessions and services must be
     * preserved. An update of the host's Java must not affect SIGTERM. The test simulates both by deleting the agent's
     * {@code java} executable.
     */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void leavesOnTerminateUnlessBundledRuntimeWasReplaced(boolean isBundled, @TempDir Path home) throws Exception {
        Path jdk = Path.of(System.getProperty("java.home"));
        Path runtime = home.resolve("runtime");
        Path java = Files.createDirectories(runtime.resolve("bin")).resolve("java");
        Files.copy(jdk.resolve("bin/java"), java, StandardCopyOption.COPY_ATTRIBUTES);
        Files.createSymbolicLink(runtime.resolve("lib"), jdk.resolve("lib"));
        if (isBundled) {
            Files.createSymbolicLink(home.resolve("lib"), Launcher.home().resolve("lib"));
        }
        try (AgentProcess agent = fastLeavingAgent()
                .with("leave_on_terminate", true)
                .environment("REGISTRY_JAVA", runtime.toString())
                .start()) {
            Files.delete(java);
            agent.signal("TERM");
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isZero();
            assertThat(agent.log()).contains("signal=terminated graceful=" + !isBundled);
        }
    }

    @Test
    void leavesGracefullyOnLeaveCommand() {
        try (AgentProcess agent = fastLeavingAgent().start()) {
            Launcher.Result result = agent.cli("leave");
            assertThat(result.all()).contains("Graceful leave complete");
            assertThat(result.exit()).isZero();
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isEqualTo(0);
        }
    }

    /**
     * The agent must handle signals even if it was started with those signals ignored, as happens under nohup and in a
     * script's background job.
     */
    @Test
    void handlesSignalsThatParentIgnores(@TempDir Path directory) throws Exception {
        Path wrapper = directory.resolve("starter");
        Files.writeString(wrapper, "#!/bin/sh\ntrap '' HUP INT\nexec %s \"$@\"\n".formatted(Launcher.registry()));
        assertThat(wrapper.toFile().setExecutable(true)).isTrue();
        Path definitions = Files.createDirectory(directory.resolve("consul.d"));
        try (AgentProcess agent = AgentProcess.agent()
                .command(wrapper)
                .arguments("-config-dir", definitions.toString())
                .start()) {
            Files.writeString(definitions.resolve("web.json"), "{\"service\": {\"name\": \"web\"}}");
            agent.signal("HUP");
            await().untilAsserted(() ->
                    assertThat(agent.get("/v1/agent/service/web").status()).isEqualTo(200));
            agent.signal("INT");
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isZero();
        }
    }

    /**
     * The agent must defer signals that arrive during startup. Configuration management tools may start an agent, write
     * another configuration file and request a reload immediately.
     */
    @Test
    void defersSignalsDuringStartup() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().with("log_level", "err").prepare()) {
            agent.spawn();
            Path status = Path.of("/proc/" + agent.pid() + "/status");
            await().pollInterval(Duration.ofMillis(1))
                    .until(() -> Files.readString(status).matches("(?s).*Sig(Ign|Cgt):\\s+\\w+[13579bdf]\n.*"));
            // SIGUSR1 is ignored until the agent installs its handler, which sets bit 0x200 of
            // SigCgt. Send at least one signal after that, even if the agent is already ready.
            boolean catchesUsr1 = false;
            while (!catchesUsr1 || !agent.isReady()) {
                catchesUsr1 = Files.readString(status).matches("(?s).*SigCgt:\\s+\\w+[2367abef]\\w\\w\n.*");
                agent.signal("HUP");
                agent.signal("USR1");
            }
            await().until(() -> agent.log().contains("runtime.num_threads': "));
            assertThat(agent.isAlive()).isTrue();
        }
    }

    /**
     * The agent must keep working while its standard output is blocked. Output can block when Docker's log driver waits
     * for an unavailable server, or when a user presses Ctrl-S. The test also renames the log file, as logrotate does,
     * and verifies that the agent reopens the file on SIGHUP.
     */
    @Test
    void keepsWorkingWhenStdoutIsBlocked(@TempDir Path directory) throws Exception {
        Path wrapper = directory.resolve("starter");
        // Fill the pipe before the agent writes its first line.
        Files.writeString(wrapper, """
                #!/bin/sh
                mkfifo %1$s/pipe
                exec 3<>%1$s/pipe
                head -c 65536 /dev/zero >&3
                exec %2$s "$@" >&3 2>&3
                """.formatted(directory, Launcher.registry()));
        assertThat(wrapper.toFile().setExecutable(true)).isTrue();
        Path file = directory.resolve("agent.log");
        try (AgentProcess agent = AgentProcess.agent()
                .command(wrapper)
                .with("log_file", file.toString())
                .start()) {
            Files.move(file, directory.resolve("agent.log.1"));
            agent.signal("HUP");
            await().until(() -> Files.exists(file) && Files.readString(file).contains("reloaded"));
            agent.signal("TERM");
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).isZero();
        }
    }

    @Test
    void ignoresSigpipe(AgentProcess agent) throws Exception {
        agent.signal("PIPE");
        assertThat(agent.get("/v1/status/leader").status()).isEqualTo(200);
        assertThat(agent.isAlive()).isTrue();
    }

    @Test
    void reportsRequiredJavaVersionWhenJavaIsMissing() throws Exception {
        Sandbox sandbox;
        try {
            sandbox = Sandbox.open();
        } catch (IOException e) {
            Assumptions.abort(e.getMessage());
            return;
        }
        try (sandbox) {
            String hide = "mkdir -p /usr/lib/jvm && mount -t tmpfs none /usr/lib/jvm; unset JAVA_HOME REGISTRY_JAVA; ";
            // Put only the tools that the launcher needs on the PATH, to hide any installed Java.
            String path =
                    "mkdir /tmp/bin; for c in sh readlink; do ln -s $(command -v $c) /tmp/bin/$c; done; export PATH=/tmp/bin; ";
            Launcher.Result result = sandbox.sh(hide + path + Launcher.registry() + " agent -dev");
            assertThat(result.err()).contains("needs Java 25");
            assertThat(result.err().lines()).hasSize(1);
            assertThat(result.exit()).isEqualTo(1);
        }
    }

    @Test
    void reportsPortThatIsInUse() throws Exception {
        try (var holder = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            int taken = holder.getLocalPort();
            AgentPorts free = AgentPorts.free();
            var httpTaken = new AgentPorts(taken, free.dns(), free.gossip(), free.rpc(), free.wan());
            var gossipTaken = new AgentPorts(free.http(), free.dns(), taken, free.rpc(), free.wan());
            for (AgentPorts ports : List.of(httpTaken, gossipTaken)) {
                String output = startupError(AgentProcess.agent().ports(ports));
                assertThat(output).as(ports.toString()).contains(Integer.toString(taken));
            }
        }
    }

    @Test
    void failsToStartWhenDataDirectoryIsInUse(AgentProcess first) {
        assertThat(startupError(AgentProcess.agent().dataDir(first.dataDir())))
                .contains(first.dataDir().toString());
        assertThat(first.isReady()).as("first agent is still ready").isTrue();
    }

    @Test
    void failsToStartWithUnknownConfigKey() {
        assertThat(startupError(AgentProcess.agent().with("nonsense", true))).contains("nonsense");
    }

    @Test
    void printsVersionWithoutStartingJava(AgentProcess agent) {
        assertThat(agent.cli("version", "-format=json").out()).contains("\"Version\"");
        Launcher.Result result = Launcher.run(
                List.of(Launcher.registry().toString(), "version"), Map.of("REGISTRY_JAVA", "/nonexistent"), "");
        assertThat(result.exit()).as(result.err()).isZero();
        assertThat(result.out()).isEqualTo(agent.cli("version").out()).isNotBlank();
    }

    private static AgentProcess.Builder fastLeavingAgent() {
        return AgentProcess.agent().with("performance", Map.of("raft_multiplier", 1));
    }

    /** Starts an agent, asserts that it exits with code 1 without printing a stack trace, and returns its output. */
    private static String startupError(AgentProcess.Builder setup) {
        try (AgentProcess agent = setup.prepare()) {
            agent.spawn();
            assertThat(agent.awaitExit(WAIT_TIMEOUT)).as(agent.log()).isEqualTo(1);
            List<String> output = new ArrayList<>(agent.log().lines().toList());
            assertThat(output).as("no stack trace").noneMatch(line -> line.startsWith("\tat "));
            return String.join("\n", output);
        }
    }
}
