package registry.it.lifecycle;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/** Tests behavior that only the native executable has. */
@Tag("native")
final class NativeExecutableIT {
    private static final String EXECUTABLE = Launcher.home() + "/runtime/bin/registry";

    @Test
    void runsWithAesAndClmul() {
        Launcher.Result result = generateKeyOn("Westmere");
        assertThat(result.out()).as(result.err()).matches("[A-Za-z0-9+/]{43}=\n");
    }

    @Test
    void namesTheRequiredInstructionsOnAnOlderCpu() {
        Launcher.Result result = generateKeyOn("Nehalem");
        assertThat(result.exit()).isEqualTo(1);
        assertThat(result.err()).contains("CPU features", "AES", "CLMUL");
    }

    @Test
    void sbomsNameTheJavaRuntime() {
        for (String program : List.of("registry-cli", "registry-haproxy")) {
            assertThat(Launcher.home().resolve("lib/" + program + ".cdx.json"))
                    .content(UTF_8)
                    .containsPattern("cpe:2.3:a:oracle:openjdk:[0-9.]+:");
        }
    }

    /** Java threads would keep serving requests while a destructor runs. */
    @Test
    void exitsWithoutRunningDestructors(@TempDir Path directory) {
        String script = "cc -shared -fPIC -xc -o \"$0\" - && LD_PRELOAD=$0 exec \"$1\" -cp '' registry.cli.Main keygen";
        String library = "#include <unistd.h>\n__attribute__((destructor)) void end() { _exit(9); }";
        var command = List.of("sh", "-c", script, directory + "/library.so", EXECUTABLE);
        Launcher.Result result = Launcher.run(command, Map.of(), library);
        assertThat(result.exit()).as(result.err()).isZero();
    }

    /** The hang that {@code UninterruptibleMonitors} prevents is a race, so the test repeats. */
    @Test
    void acceptsWritesAfterManyWatchersDisconnectTogether() throws Exception {
        byte[] watch = "GET /v1/kv/a?index=999999 HTTP/1.1\r\nHost: localhost\r\n\r\n".getBytes(UTF_8);
        try (AgentProcess agent = AgentProcess.agent()
                .environment("REGISTRY_JAVA_OPTS", "-Djdk.virtualThreadScheduler.parallelism=2")
                .start()) {
            for (int round = 0; round < 50; round++) {
                var watchers = new ArrayList<Socket>();
                try {
                    for (int i = 0; i < 1_500; i++) {
                        // Each client stays below the limit on its connections.
                        InetAddress client = InetAddress.ofLiteral("127.0.0." + (100 + i / 100));
                        watchers.add(new Socket("127.0.0.1", agent.httpPort(), client, 0));
                    }
                    // Monitors are contended while the agent is still starting these queries.
                    for (Socket watcher : watchers) {
                        watcher.getOutputStream().write(watch);
                    }
                } finally {
                    for (Socket watcher : watchers) {
                        watcher.close();
                    }
                }
                awaitIdle(agent);
                assertThat(agent.put("/v1/kv/b", "disconnected")).contains("true");
            }
        }
    }

    private static void awaitIdle(AgentProcess agent) {
        var previous = new AtomicReference<Duration>();
        await("the agent is idle")
                .pollInterval(Duration.ofMillis(100))
                .until(() -> agent.stats().cpu(), cpu -> cpu.equals(previous.getAndSet(cpu)));
    }

    /** Uses an emulated CPU. Westmere and Nehalem are both x86-64-v2, and neither has AVX. */
    private static Launcher.Result generateKeyOn(String cpu) {
        String script = "qemu-x86_64 -cpu $0 \"$1\" -cp '' registry.cli.Main keygen";
        return Launcher.run(List.of("sh", "-c", script, cpu, EXECUTABLE), Map.of(), "");
    }
}
