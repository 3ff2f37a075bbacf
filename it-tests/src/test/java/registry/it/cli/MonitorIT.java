package registry.it.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.io.BufferedReader;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.SharedAgentExtension;
import tools.jackson.databind.ObjectMapper;

/** Tests that {@code registry monitor} streams the agent's log. */
final class MonitorIT {
    private static Process monitor(AgentProcess agent, String option) throws IOException {
        return new ProcessBuilder(
                        List.of(Launcher.registry().toString(), "monitor", "-http-addr=" + agent.http(), option))
                .redirectErrorStream(true)
                .start();
    }

    /**
     * Reloads the agent repeatedly until the monitor prints a line that contains {@code text}, and returns that line.
     */
    private static String awaitLine(AgentProcess agent, BufferedReader lines, String text) throws IOException {
        var worker = Thread.startVirtualThread(() -> {
            while (!Thread.interrupted()) {
                try {
                    agent.send("PUT", "/v1/agent/reload", "");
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
                assertThat(awaitLine(agent, lines, "reloaded")).contains("Z [INFO]  agent: reloaded");
                agent.signal("TERM");
                String all = String.join("\n", lines.lines().toList());
                assertThat(all).contains("The agent closed the log stream.");
                assertThat(monitor.waitFor(WAIT_TIMEOUT)).isTrue();
                assertThat(monitor.exitValue()).isZero();
            } finally {
                monitor.destroyForcibly();
            }
        }
    }

    @Test
    @ExtendWith(SharedAgentExtension.class)
    void debugLevelLogsRequestsWithoutToken(AgentProcess agent) throws Exception {
        Process monitor = monitor(agent, "-log-level=debug");
        try (BufferedReader lines = monitor.inputReader(UTF_8)) {
            awaitLine(agent, lines, "reloaded");
            agent.send("PUT", "/v1/kv/monitored?flags=1&token=secret", "");
            assertThat(awaitLine(agent, lines, "/v1/kv/monitored"))
                    .containsPattern("method=PUT url=/v1/kv/monitored\\?flags=1 from=127\\.0\\.0\\.1:[0-9]+ latency=");

            monitor.toHandle().destroy();
            assertThat(Launcher.awaitExit(monitor, WAIT_TIMEOUT))
                    .as("status after SIGTERM")
                    .isZero();
        } finally {
            monitor.destroyForcibly();
        }
    }

    @Test
    @ExtendWith(SharedAgentExtension.class)
    void exitsAfterItsReader(AgentProcess agent) throws Exception {
        Process monitor = monitor(agent, "-log-level=debug");
        try {
            monitor.getInputStream().close();
            await().until(() -> agent.get("/v1/status/leader").isOk() && !monitor.isAlive());
            assertThat(monitor.exitValue()).isZero();
        } finally {
            monitor.destroyForcibly();
        }
    }

    @Test
    void streamsJsonAndRejectsUnknownLevel() throws Exception {
        try (AgentProcess agent = AgentProcess.agent().with("log_level", "err").start()) {
            Process monitor = monitor(agent, "-log-json");
            try (BufferedReader lines = monitor.inputReader(UTF_8)) {
                var line = new ObjectMapper().readTree(awaitLine(agent, lines, "reloaded"));
                assertThat(line.path("@level").asString()).isEqualTo("info");
                assertThat(agent.log()).doesNotContain("reloaded");
            } finally {
                monitor.destroyForcibly();
            }
            Launcher.Result unknown = agent.cli("monitor", "-http-addr=" + agent.http(), "-log-level=nope");
            assertThat(unknown.exit()).isOne();
            assertThat(unknown.all()).contains("Bad request: Unknown log level: nope");
        }
    }
}
