package registry.it;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the {@code make run} demo. The demo must start even if a default port is in use, serve
 * every request while one backend is killed, fail over to a second datacenter, and leave no
 * processes behind when it is stopped.
 */
@Tag("jvm")
final class MakeRunIT {
    private static final Path ROOT = Path.of("..").toAbsolutePath().normalize();
    private static final Pattern FRONTEND_PORT =
            Pattern.compile("HAProxy +http://127\\.0\\.0\\.1:(\\d+)/");
    private static final Pattern API_PORT =
            Pattern.compile("HTTP API +http://127\\.0\\.0\\.1:(\\d+)/");
    private static final int REQUESTS_PER_SECOND = 50;

    /** Starts the demo as in a new container, where it gets the same PID as the last time. */
    private static final String START_WITH_STALE_PID_FILE =
            "mkdir -p target/run && echo $$ >target/run/run.pid && exec dev/run.sh";

    @TempDir private Path directory;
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
            if (!process.waitFor(20, SECONDS)) {
                process.destroyForcibly();
            }
        }
    }

    @Test
    void survivesKilledBackendAndStopsAllProcesses() throws Exception {
        Path output = directory.resolve("run.log");
        Process run;
        int frontendPort;
        try (ServerSocket holder = holdApiPort()) {
            run = run(output, "1");
            frontendPort = awaitPort(run, output, FRONTEND_PORT);
            assertThat(awaitPort(run, output, API_PORT)).isNotEqualTo(8500);
            assertThat(Files.readString(output))
                    .as("port is held by this test: %s", holder.isBound())
                    .contains("port 8500 is in use");
        }
        Launcher.Result second =
                Launcher.run(List.of(checkout.resolve("dev/run.sh").toString()), Map.of(), "");
        assertThat(second.err()).contains("already running: pid " + run.pid());
        List<ProcessHandle> children = run.descendants().toList();
        assertThat(children)
                .as("agent, registry-haproxy, HAProxy and three backends")
                .hasSizeGreaterThanOrEqualTo(6);
        try (var load = new SteadyLoad(frontendPort, REQUESTS_PER_SECOND)) {
            await().until(() -> load.hasSeen("Hello from backend 2\n", 0));
            ProcessHandle.of(pid("backend-2")).orElseThrow().destroyForcibly();
            long killed = System.nanoTime();
            await().until(() -> Files.readString(output).contains("backend-2 has exited"));
            await().pollDelay(1, SECONDS).until(() -> true);
            assertThat(load.hasSeen("Hello from backend 2\n", killed + 1_000_000_000L))
                    .as("killed backend still responds after a second")
                    .isFalse();

            long restarted = System.nanoTime();
            Process restart =
                    new ProcessBuilder("dev/run.sh", "start", "2")
                            .directory(checkout.toFile())
                            .start();
            assertThat(restart.waitFor()).isZero();
            await().pollInterval(10, MILLISECONDS)
                    .until(() -> load.hasSeen("Hello from backend 2\n", restarted));
            long recoveryMillis = (System.nanoTime() - restarted) / 1_000_000;
            load.stop();
            System.out.printf(
                    "make run: backend killed at %d requests/s: %d of %d requests failed, "
                            + "recovered after %d ms%n",
                    REQUESTS_PER_SECOND, load.failures().size(), load.sent(), recoveryMillis);
            assertThat(load.failures()).as(logs()).isEmpty();
        }
        run.destroy();
        assertThat(run.waitFor(20, SECONDS)).as("demo exited").isTrue();
        assertThat(children).as("child processes after shutdown").noneMatch(ProcessHandle::isAlive);
        String config = Files.readString(checkout.resolve("target/run/haproxy.yaml"));
        assertThat(Path.of(config.replaceFirst("(?s).*data_dir: (.*?)/run/.*", "$1")))
                .as("temporary directory")
                .isAbsolute()
                .doesNotExist();
    }

    /** Binds port 8500, or returns an unbound socket if another process already uses that port. */
    private static ServerSocket holdApiPort() throws IOException {
        try {
            return new ServerSocket(8500, 1, InetAddress.getLoopbackAddress());
        } catch (IOException inUse) {
            return new ServerSocket();
        }
    }

    @Tag("soak")
    @Test
    void failsOverToSecondDatacenter() throws Exception {
        Path output = directory.resolve("run.log");
        Process run = run(output, "2");
        int frontendPort = awaitPort(run, output, FRONTEND_PORT);
        try (var load = new SteadyLoad(frontendPort, REQUESTS_PER_SECOND)) {
            await().until(() -> load.hasSeen("Hello from backend 3\n", 0));
            long killed = System.nanoTime();
            List<ProcessHandle> backends = new ArrayList<>();
            for (int number = 1; number <= 3; number++) {
                backends.add(ProcessHandle.of(pid("backend-" + number)).orElseThrow());
            }
            backends.forEach(ProcessHandle::destroyForcibly);
            // Wait for the killed backends to exit. Until then, their sockets still accept
            // connections, which never get a response.
            await().until(() -> backends.stream().noneMatch(ProcessHandle::isAlive));
            int sentBeforeExit = load.sent();
            await().until(() -> load.hasSeen("Hello from backend 6\n", killed + 1_000_000_000L));
            load.stop();
            assertThat(load.failuresAfter(sentBeforeExit)).as(logs()).isEmpty();
        }
        run.destroy();
        assertThat(run.waitFor(20, SECONDS)).as("demo exited").isTrue();
    }

    private Process run(Path output, String sites) throws IOException {
        var builder =
                new ProcessBuilder("sh", "-c", START_WITH_STALE_PID_FILE)
                        .directory(checkout.toFile())
                        .redirectErrorStream(true)
                        .redirectOutput(output.toFile());
        builder.environment().put("RUN_SECONDS", "90");
        builder.environment().put("SITES", sites);
        Process process = builder.start();
        started.add(process);
        return process;
    }

    private static int awaitPort(Process run, Path output, Pattern pattern) {
        await().failFast(() -> !run.isAlive())
                .untilAsserted(() ->
                        assertThat(Files.readString(output))
                                .contains("Press Ctrl-C to stop the demo"));
        try {
            Matcher matcher = pattern.matcher(Files.readString(output));
            assertThat(matcher.find()).isTrue();
            return Integer.parseInt(matcher.group(1));
        } catch (IOException e) {
            throw new IllegalStateException(e);
        }
    }

    private long pid(String name) throws IOException {
        return Long.parseLong(
                Files.readString(checkout.resolve("target/run/" + name + ".pid")).strip());
    }

    private String logs() throws IOException {
        return Files.readString(checkout.resolve("target/run/registry-haproxy.log"));
    }
}
