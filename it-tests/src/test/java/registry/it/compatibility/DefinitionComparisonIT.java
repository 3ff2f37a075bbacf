package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import tools.jackson.databind.JsonNode;

/**
 * Gives registry and a real Consul the same {@link DefinitionFiles}, and compares their services and checks after the
 * start, after each edit and reload, and after a restart.
 */
final class DefinitionComparisonIT {
    private static final List<String> SERVICE_FIELDS =
            List.of("ID", "Service", "Port", "Address", "Tags", "Meta", "Weights");

    /**
     * Omits the status, which depends on timing, and the type, which Consul 1.7.3 leaves empty in standalone checks.
     * Also omits the service's name and tags, which Consul's agent does not update in the checks of a replaced
     * definition.
     */
    private static final List<String> CHECK_FIELDS = List.of("CheckID", "Name", "ServiceID", "Notes");

    @TempDir
    private Path directory;

    @Test
    void filesDefineSameServicesAndChecksAsInConsul() throws Exception {
        compare(1, 60);
    }

    @Tag("soak")
    @Test
    void filesDefineSameServicesAndChecksAsInConsulWithNewSeed() throws Exception {
        compare(Long.getLong("registry.seed", 1), 1000);
    }

    private void compare(long seed, int reloads) throws Exception {
        var files = new DefinitionFiles(directory, seed);
        try (AgentProcess ours = start(Launcher.registry());
                AgentProcess consul = start(Launcher.consul())) {
            assertSameDefinitions(ours, consul, "the start", files);
            for (int reload = 1; reload <= reloads; reload++) {
                files.edit();
                reload(ours, consul);
                assertSameDefinitions(ours, consul, "reload " + reload, files);
            }

            ours.kill();
            files.edit();
            ours.restart();
            reload(consul);
            assertSameDefinitions(ours, consul, "a restart", files);
        }
    }

    private AgentProcess start(Path executable) {
        return ComparedAgents.start(AgentProcess.agent()
                .command(executable)
                .with("enable_script_checks", true)
                .arguments("-config-dir=" + directory));
    }

    private static void reload(AgentProcess... agents) throws Exception {
        for (AgentProcess agent : agents) {
            agent.put("/v1/agent/reload", "");
        }
    }

    private static void assertSameDefinitions(
            AgentProcess ours, AgentProcess consul, String step, DefinitionFiles files) throws Exception {
        assertThat(definitions(ours))
                .as("after %s with these files:%n%s", step, files)
                .containsExactlyInAnyOrderElementsOf(definitions(consul));
    }

    private static List<List<JsonNode>> definitions(AgentProcess agent) throws Exception {
        var rows = new ArrayList<List<JsonNode>>();
        for (JsonNode service : agent.getJson("/v1/agent/services")) {
            rows.add(SERVICE_FIELDS.stream().map(service::required).toList());
        }
        for (JsonNode check : agent.getJson("/v1/agent/checks")) {
            rows.add(CHECK_FIELDS.stream().map(check::required).toList());
        }
        return rows;
    }
}
