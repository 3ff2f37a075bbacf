package registry.agent.config;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ConfigEncodingTest {
    @ParameterizedTest
    @ValueSource(strings = {"a.hcl", "a.json"})
    void rejectsFileThatIsNotUtf8(String name, @TempDir Path directory) throws IOException {
        Path file = Files.writeString(directory.resolve(name), "{\n\"node_meta\": {\"site\": \"Büro\"}}", ISO_8859_1);

        assertThatThrownBy(() -> new SourceReader("", _ -> {}).read(file.toString()))
                .isInstanceOf(ConfigException.class)
                .hasMessage("failed to parse %s: line 2 is not valid UTF-8; save the file as UTF-8", file);
    }
}
