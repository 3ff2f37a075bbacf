package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests that {@code registry monitor} streams the agent's log. */
final class MonitorIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static Process monitor(AgentProcess agent, String option) throws IOException {
        return new ProcessBuilder(
                        List.of(
                                Launcher.registry().toString(),
                                "monitor",
                                "-http-addr=" + agent.http(),
                                option))
                .redirectErrorStream(true)
                .start();
    }

    /**
     * Reloads the agent repeatedly until the monitor prints a line that contains {@code text}, and
     * returns that line.
     */
    private static String awaitLine(AgentProcess agent, BufferedReader lines, String text)
            throws IOException {
        var worker =
                Thread.startVirtualThread(() -> {
                    while (!Thread.interrupted()) {
                        try {
                            agent.client().put("/v1/agent/reload", new byte[0], TIMEOUT);
                            Thread.sleep(Duration.ofMillis(50));
                        } catch (IOException | InterruptedException e) {
                            return;
                        }
                    }
                });
        try {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                if (line.contains(text)) {
                    return line;
                }
            }
        } finally {
            worker.interrupt();
        }
        throw new AssertionError("monitor exited before printing the expected line");
    }

    @Test
    void streamsLogUntilAgentStops() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().start()) {
            Process monitor = monitor(agent, "-log-level=info");
            try (BufferedReader lines = monitor.inputReader(UTF_8)) {
                assertThat(awaitLine(agent, lines, "reloaded"))
                        .contains("Z [INFO]  agent: reloaded");
                agent.signal("TERM");
                String all = String.join("\n", lines.lines().toList());
                assertThat(all).contains("Remote side ended the monitor!");
                assertThat(monitor.waitFor(TIMEOUT.toSeconds(), SECONDS)).isTrue();
                assertThat(monitor.exitValue()).isZero();
            } finally {
                monitor.destroyForcibly();
            }
        }
    }

    @Test
    void debugLevelLogsRequestsWithoutToken() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().start()) {
            Process monitor = monitor(agent, "-log-level=debug");
            try (BufferedReader lines = monitor.inputReader(UTF_8)) {
                awaitLine(agent, lines, "reloaded");
                agent.client().put("/v1/kv/a?flags=1&token=secret", new byte[0], TIMEOUT);
                assertThat(awaitLine(agent, lines, "/v1/kv/a"))
                        .containsPattern(
                                "method=PUT url=/v1/kv/a\\?flags=1 from=127\\.0\\.0\\.1:[0-9]+ latency=");
            } finally {
                monitor.destroyForcibly();
            }
        }
    }

    @Test
    void streamsJsonAndRejectsUnknownLevel() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().with("log_level", "err").start()) {
            Process monitor = monitor(agent, "-log-json");
            try (BufferedReader lines = monitor.inputReader(UTF_8)) {
                var line = new ObjectMapper().readTree(awaitLine(agent, lines, "reloaded"));
                assertThat(line.path("@level").asText()).isEqualTo("info");
                assertThat(agent.log()).doesNotContain("reloaded");
            } finally {
                monitor.destroyForcibly();
            }
            Launcher.Result unknown =
                    agent.cli("monitor", "-http-addr=" + agent.http(), "-log-level=nope");
            assertThat(unknown.exit()).isOne();
            assertThat(unknown.all()).contains("Bad request: Unknown log level: nope");
        }
    }
}
