package registry.it.diagnosis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/** Tests that failures of snapshots and notifications appear in the health summary. */
final class AgentWarningsIT {
    @TempDir
    private Path dir;

    @Test
    void reportsFailuresWithoutSecretsUntilTheyEnd() throws Exception {
        Path uploadFails = dir.resolve("upload-fails");
        Path handlerFails = Files.createFile(dir.resolve("handler-fails"));
        String command = "echo hunter2; test ! -e ";
        var invalid = Map.of(
                "type", "health", "handler_type", "http", "http_handler_config", Map.of("path", "example.org/hunter2"));
        var snapshots = Map.of("snapshot", Map.of("interval", "1s"), "command", command + uploadFails);
        try (AgentProcess agent = AgentProcess.agent()
                .with("watches", List.of(invalid))
                .with("snapshot_agent", snapshots)
                .start()) {
            awaitSummary(agent, "a health watch is misconfigured");
            Launcher.Result reload = agent.cli("reload");
            assertThat(reload.exit()).isNotZero();
            assertThat(reload.err()).contains("watches[0]", "must be an http or https URL");

            agent.reconfigure("watches", List.of(Map.of("type", "health", "handler", command + handlerFails)));
            assertThat(agent.cli("reload").exit()).isZero();
            awaitSummary(agent, "the handler of a health watch is failing");
            Files.createFile(uploadFails);
            awaitSummary(agent, "scheduled snapshots are failing");
            Launcher.Result status = agent.cli("status");
            assertThat(status.exit()).isEqualTo(1);
            assertThat(status.out()).contains("snapshots", "handler").doesNotContain("misconfigured");

            Files.delete(uploadFails);
            Files.delete(handlerFails);
            awaitSummary(agent, "\"Problems\":[]");
        }
    }

    private static void awaitSummary(AgentProcess agent, String text) {
        String summary = await().until(() -> agent.get("/v1/health/summary").text(), body -> body.contains(text));
        assertThat(summary).doesNotContain("hunter2");
    }
}
