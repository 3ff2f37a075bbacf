package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;

/** Tests that the PID file and the sockets belong to the agent that has locked the data directory. */
final class PidFileIT {
    @TempDir
    private Path directory;

    @Test
    void secondAgentChangesNoFileOfRunningOrRecoveringAgent() throws Exception {
        Path pidFile = directory.resolve("node/agent.pid");
        Path socket = directory.resolve("node/http.sock");
        AgentProcess.Builder client = AgentProcess.agent()
                .with("server", false)
                .without("bootstrap_expect")
                .dataDir(directory.resolve("node/state"))
                .with("pid_file", pidFile.toString())
                .with("addresses", Map.of("http", "unix://" + socket));
        try (AgentProcess first = client.prepare();
                AgentProcess second = client.prepare()) {
            startUntil(first, "agent started");
            assertLockedOut(second, first);
            assertThat(pidFile).hasContent(Long.toString(first.pid()));
            assertThat(first.cli("members", "-http-addr=unix://" + socket).exit())
                    .isZero();

            stop(first);
            assertThat(pidFile).doesNotExist();

            Files.delete(first.dataDir().resolve("db/CURRENT"));
            startUntil(first, "the database is damaged");
            assertLockedOut(second, first);
            assertThat(pidFile).hasContent(Long.toString(first.pid()));
        }
    }

    @Test
    void developmentAgentLeavesFileOfRealAgentWhicheverStartsFirst() throws Exception {
        Path pidFile = directory.resolve("agent.pid");
        try (AgentProcess development = AgentProcess.agent()
                        .arguments("-dev")
                        .with("pid_file", pidFile.toString())
                        .start();
                AgentProcess real = AgentProcess.agent()
                        .with("pid_file", pidFile.toString())
                        .start()) {
            stop(development);
            assertThat(pidFile).hasContent(Long.toString(real.pid()));

            development.restart();
            assertThat(pidFile).hasContent(Long.toString(real.pid()));
            stop(development);
            assertThat(pidFile).hasContent(Long.toString(real.pid()));

            stop(real);
            assertThat(pidFile).doesNotExist();
        }
    }

    private static void stop(AgentProcess agent) {
        agent.signal("TERM");
        agent.awaitExit(WAIT_TIMEOUT);
    }

    private static void startUntil(AgentProcess agent, String message) {
        agent.spawn();
        await().until(() -> !agent.isAlive() || agent.log().contains(message));
        assertThat(agent.log()).contains(message);
    }

    private static void assertLockedOut(AgentProcess agent, AgentProcess owner) {
        agent.spawn();
        assertThat(agent.awaitExit(WAIT_TIMEOUT)).isOne();
        assertThat(agent.log()).contains("is in use by process " + owner.pid());
    }
}
