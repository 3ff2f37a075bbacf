package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Launcher;
import registry.it.fixture.SteadyLoad;
import registry.testsupport.RequiresPrograms;

/** Tests the {@code make run} demo by running the commands that it prints. */
@RequiresPrograms({"curl", "haproxy"})
final class MakeRunIT {
    private static final Path ROOT = Path.of("..").toAbsolutePath().normalize();
    private static final int REQUESTS_PER_SECOND = 50;

    /** Settings of the user's shell that must not affect the demo. */
    private static final Map<String, String> ENVIRONMENT = Map.of(
            "http_proxy", "http://127.0.0.1:1", "no_proxy", "", "NO_PROXY", "", "CONSUL_HTTP_ADDR", "127.0.0.1:1");

    /** Starts the demo as in a new container, where it gets the same PID as the last time. */
    private static final String START_WITH_STALE_PID_FILE =
            "mkdir -p target/run && echo $$ >target/run/run.pid && exec dev/run.sh";

    @TempDir
    private Path directory;

    private final List<Process> started = new ArrayList<>();
    private Path checkout;

    /** Creates a checkout whose path HAProxy would reject for both its length and its space. */
    @BeforeEach
    void createCheckout() throws IOException {
        checkout = directory.resolve("My Projects").resolve("x".repeat(150));
        Files.createDirectories(checkout.resolve("dev"));
        Files.createDirectories(checkout.resolve("target"));
        Files.createSymbolicLink(checkout.resolve("dev/run.sh"), ROOT.resolve("dev/run.sh"));
        Files.createSymbolicLink(checkout.resolve("target/registry"), Launcher.home());
    }

    @AfterEach
    void stop() throws Exception {
        for (Process process : started) {
            process.destroy();
            if (!process.waitFor(WAIT_TIMEOUT)) {
                process.destroyForcibly();
            }
        }
    }

    @Test
    void servesEveryRequestWhicheverHostIsKilled() throws Exception {
        Process demo;
        try (var _ = holdPort(8500);
                var _ = holdPort(8301)) {
            demo = start(Map.of());
            await().failFast(() -> assertThat(demo.isAlive()).as(output()).isTrue())
                    .untilAsserted(() -> assertThat(output()).contains("healthy instances"));
        }
        assertThat(output()).contains("port 8500 is in use", "port 8301 is in use");
        assertThat(sh("dev/run.sh", 1)).contains("already running: pid " + demo.pid());
        assertApiRejectsScriptChecks();

        int port = Integer.parseInt(printed("HAProxy +http://127.0.0.1:(\\d+)"));
        try (var load = new SteadyLoad(port, REQUESTS_PER_SECOND)) {
            runPrintedCommands();
            killWatchAndOtherHosts();
            loseAndRecoverQuorum();
            load.stop();
            assertThat(load.failures()).as(read("registry-haproxy.log")).isEmpty();
        }
        assertKillTimesOutWhileFrozen(demo);

        List<ProcessHandle> children = demo.descendants().toList();
        assertThat(children)
                .as("two agents, web1, the watch, registry-haproxy and two HAProxy processes")
                .hasSizeGreaterThanOrEqualTo(7);
        demo.destroy();
        assertExits(demo, 0, children);
    }

    private void assertApiRejectsScriptChecks() throws IOException {
        String register = """
                curl --noproxy '*' -X PUT %s/v1/agent/check/register \
                    -d '{"Name": "x", "Args": ["true"], "Interval": "1s"}'
                """;
        assertThat(sh(register.formatted(printed("Web UI +(.*)/ui/")), 0)).contains("Scripts are disabled");
    }

    /** Asserts each effect without waiting, because the commands themselves must wait. */
    private void runPrintedCommands() throws IOException {
        sh(command("Kill a backend"), 0);
        assertThat(sh(command("Find the cause"), 1)).contains("2 of 3 instances", "web2 on host2");
        sh(command("Kill a whole host"), 0);
        assertThat(sh(command("Find the cause"), 1)).contains("web3 on host3: the agent is unreachable");
        assertThat(sh(command("List the members"), 0))
                .containsPattern("host2 .* alive +server")
                .containsPattern("host3 .* failed +server");
        assertThat(sh(command("Query the catalog"), 0)).contains("web1", "web2", "web3");
        assertThat(sh(command("Send a request"), 0)).contains("Hello from web1");
        assertThat(sh("dev/run.sh start web3", 1)).contains("host3 is down");
        sh(command("Start them again"), 0);
        awaitWatch("web1 web2 web3");
        assertThat(changes()).containsSubsequence("web1 web2 web3", "web1 web3", "web1", "web1 web2", "web1 web2 web3");
    }

    /** Kills the hosts that the printed commands spare, so that one of the kills hits the leader. */
    private void killWatchAndOtherHosts() throws IOException {
        sh("kill -9 $(cat target/run/watch.pid) && dev/run.sh kill host2", 0);
        awaitWatch("web1 web3");
        assertThat(output()).as("repeated line").doesNotContainPattern("(healthy instances.*\n).*\\1");
        sh("dev/run.sh start host2", 0);

        String web1 = "server \\S+ 127\\.0\\.0\\.1:80\\d\\d(?!.*disabled)";
        assertThat(read("haproxy.cfg")).containsPattern(web1);
        assertThat(sh("dev/run.sh kill host1", 0)).contains("host1 is marked as failed");
        await().until(() -> output().contains("host2 also serves the web UI"));
        sh("curl -fs --noproxy '*' " + printed("also serves the web UI: (.*)"), 0);
        // registry-haproxy can learn of this failure only from another agent.
        await().untilAsserted(() -> assertThat(read("haproxy.cfg")).doesNotContainPattern(web1));
    }

    private void loseAndRecoverQuorum() throws IOException {
        assertThat(sh("dev/run.sh kill host3", 0)).contains("no quorum");
        assertThat(sh(command("Send a request"), 0)).contains("Hello from web2");
        assertThat(sh("dev/run.sh start host1", 0)).contains("web1 is healthy");
        awaitWatch("web1 web2");
    }

    private void assertKillTimesOutWhileFrozen(Process demo) {
        sh("sed -E 's/^(command_timeout_seconds)=.*/\\1=1/' dev/run.sh >dev/short-timeout.sh", 0);
        sh("kill -STOP " + demo.pid(), 0);
        try {
            assertThat(sh("bash dev/short-timeout.sh kill web2", 1)).contains("timed out");
        } finally {
            sh("kill -CONT " + demo.pid(), 0);
        }
    }

    @Test
    void stopsProcessesOfKilledDemoAndExitsAfterRunSeconds() throws Exception {
        Process killed = start(Map.of());
        List<ProcessHandle> orphans = awaitChildren(killed);
        killed.destroyForcibly().waitFor();

        assertExits(start(Map.of("RUN_SECONDS", "1")), 0, orphans);
        assertThat(changes()).startsWith("web1 web2 web3");
    }

    @Test
    void failsIfAgentExitsDuringStartup() throws Exception {
        Process demo = start(Map.of());
        List<ProcessHandle> children = awaitChildren(demo);
        sh("kill -9 $(cat target/run/agent2.pid)", 0);

        assertExits(demo, 1, children);
        assertThat(output()).contains("agent2 exited unexpectedly");
    }

    @Test
    void rejectsUnknownTargetAndCommandWithoutDemo() {
        assertThat(sh("dev/run.sh kill host4", 1)).contains("unknown command \"kill host4\"");
        assertThat(sh("dev/run.sh kill host3", 1)).contains("not running");
    }

    /** Binds the port, or returns an unbound socket if another process already uses it. */
    private static ServerSocket holdPort(int port) throws IOException {
        try {
            return new ServerSocket(port, 1, InetAddress.getLoopbackAddress());
        } catch (IOException inUse) {
            return new ServerSocket();
        }
    }

    private Process start(Map<String, String> variables) throws IOException {
        var builder = new ProcessBuilder("sh", "-c", START_WITH_STALE_PID_FILE)
                .directory(checkout.toFile())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("output").toFile());
        builder.environment().putAll(ENVIRONMENT);
        // Stop the demo eventually, even if this JVM is killed.
        builder.environment().put("RUN_SECONDS", "600");
        builder.environment().putAll(variables);
        Launcher.addJavaOptions(builder);
        Process process = builder.start();
        started.add(process);
        return process;
    }

    private List<ProcessHandle> awaitChildren(Process demo) {
        await().ignoreExceptions().until(() -> !read("registry-haproxy.pid").isEmpty());
        return demo.descendants().toList();
    }

    private void assertExits(Process demo, int status, List<ProcessHandle> children) throws Exception {
        assertThat(Launcher.awaitExit(demo, WAIT_TIMEOUT)).as(output()).isEqualTo(status);
        // Unlike isAlive, this is false for an orphan that has exited but has not been reaped.
        assertThat(children).noneMatch(child -> child.info().command().isPresent());
        assertThat(Path.of(read("haproxy.yaml").replaceFirst("(?s).*data_dir: (.*?)/run/.*", "$1")))
                .as("temporary directory")
                .isAbsolute()
                .doesNotExist();
    }

    /** Runs a command in the checkout, asserts its exit status, and returns its output. */
    private String sh(String command, int status) {
        List<String> shell = List.of("sh", "-c", "cd \"$0\" && " + command, checkout.toString());
        Launcher.Result result = Launcher.run(shell, ENVIRONMENT, "");
        assertThat(result.exit()).as("%s\n%s", command, result.all()).isEqualTo(status);
        return result.all();
    }

    private void awaitWatch(String instances) {
        await().untilAsserted(() -> assertThat(changes()).endsWith(instances));
    }

    private List<String> changes() throws IOException {
        return allPrinted("healthy instances: (.*)\n");
    }

    private String command(String label) throws IOException {
        return printed(label + " +(.*)");
    }

    private String printed(String regex) throws IOException {
        return allPrinted(regex).getFirst();
    }

    /** Returns the first group of each match in the demo's output. */
    private List<String> allPrinted(String regex) throws IOException {
        return Pattern.compile(regex)
                .matcher(output())
                .results()
                .map(match -> match.group(1))
                .toList();
    }

    private String output() throws IOException {
        return Files.readString(directory.resolve("output"));
    }

    private String read(String file) throws IOException {
        return Files.readString(checkout.resolve("target/run").resolve(file));
    }
}
