package registry.it.docs;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import registry.it.fixture.Launcher;
import registry.it.fixture.OpenApi;

/**
 * Checks that the generated pages in {@code docs/reference} match their sources. With
 * {@code -Dregistry.updateReference=true}, which {@code make reference} sets, the test rewrites the pages instead.
 */
final class ReferenceIT {
    private static final Path REPOSITORY = Path.of("..");
    private static final Path REFERENCE = REPOSITORY.resolve("docs/reference");

    @Test
    void commandPagesMatchTheHelpTexts() throws IOException {
        assertCurrent("cli.md", commandPage("registry.cli.ManualPages"));
        assertCurrent("haproxy-cli.md", commandPage("registry.haproxy.ManualPages"));
    }

    @Test
    void agentConfigurationPageMatchesTheSettingsTable() throws IOException {
        assertCurrent("agent-configuration.md", new AgentConfigurationPage(REPOSITORY).render());
    }

    @Test
    void haproxyConfigurationPageMatchesTheSchema() throws IOException {
        assertCurrent("haproxy-configuration.md", new HaproxyConfigurationPage(REPOSITORY).render());
    }

    @Test
    void httpApiPagesMatchTheOpenApiDocument() throws IOException {
        Map<String, String> pages = new HttpApiPages(OpenApi.read(REPOSITORY)).render();
        for (Map.Entry<String, String> page : pages.entrySet()) {
            assertCurrent(page.getKey(), page.getValue());
        }
        try (var files = Files.list(REFERENCE.resolve("http-api"))) {
            assertThat(files.map(file -> "http-api/" + file.getFileName()))
                    .as("delete the pages of tags that no longer exist")
                    .isSubsetOf(pages.keySet());
        }
    }

    @Test
    void metricsPageMatchesTheMetricTablesAndAlerts() throws IOException {
        assertCurrent("metrics.md", new MetricsPage(REPOSITORY).render());
    }

    private static String commandPage(String generatorClass) {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        String classPath = Launcher.home().resolve("lib") + "/*";
        Launcher.Result result = Launcher.run(
                List.of(java, "-XX:TieredStopAtLevel=1", "-cp", classPath, generatorClass, "markdown"), Map.of(), "");
        assertThat(result.exit()).as(result.all()).isZero();
        return result.out();
    }

    private static void assertCurrent(String page, String expected) throws IOException {
        Path file = REFERENCE.resolve(page);
        if (Boolean.getBoolean("registry.updateReference")) {
            Files.createDirectories(file.getParent());
            Files.writeString(file, expected);
        }
        assertThat(file)
                .as("docs/reference/%s is out of date; run `make reference`", page)
                .hasContent(expected);
    }
}
