package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HealthWatchConfigTest {
    @TempDir
    private Path dir;

    @ParameterizedTest
    @ValueSource(
            strings = {
                "",
                "arg = [\"true\"]",
                "args = [\"true\"], service = \"web\"",
                "handler_type = \"mail\"",
                "handler_type = \"http\"",
                "handler_type = \"http\", http_handler_config { path = \"WEBHOOK_URL\" }",
                "handler_type = \"http\", http_handler_config { path = \"https://\" }",
                "handler_type = \"http\", http_handler_config { path = \"http://a\", timeout = \"x\" }"
            })
    void invalidWatchFailsValidationAndReloadButNotStartup(String parameters) throws IOException {
        String config = """
                data_dir = "data"
                bind_addr = "127.0.0.1"
                watches = [
                  { type = "health", args = ["true"] },
                  { type = "health", %s },
                  { type = "nodes", args = ["true"] },
                ]
                """;
        Path file = Files.writeString(dir.resolve("agent.hcl"), config.formatted(parameters));
        List<String> paths = List.of(file.toString());
        ConfigSources sources = ConfigSources.files(paths, "");

        LoadedConfig started = ConfigLoader.load(sources);

        assertThat(started.config().definitions().watches())
                .extracting(WatchDefinition::type)
                .containsExactly("health", "nodes");
        assertThat(ConfigLoader.validate(paths, "").errors())
                .singleElement()
                .asString()
                .contains("agent.hcl", "watches[1]");
        assertThatThrownBy(() -> ConfigLoader.reload(sources, started)).hasMessageContaining("watches[1]");
    }
}
