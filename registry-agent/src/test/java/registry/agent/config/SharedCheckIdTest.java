package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.check.CheckDefinition;

/** Tests top-level checks in different files that have the same ID. */
class SharedCheckIdTest {
    private static final String CHECK = "check { name = \"http\", service_id = \"%s\", ttl = \"1m\", notes = \"%s\" }";

    @ParameterizedTest
    @CsvSource({"api, web, first second, 0", "'', web, first second, 0", "WEB, web, second, 1", "'', '', second, 1"})
    void laterCheckReplacesOnlyOneOfTheSameService(
            String first, String second, String kept, int warnings, @TempDir Path directory) throws ConfigException {
        Sources sources = new Sources(directory)
                .file("a.hcl", "services = [{ name = \"api\" }, { name = \"web\" }]")
                .file("b.hcl", CHECK.formatted(first, "first"))
                .file("c.hcl", CHECK.formatted(second, "second"));

        assertThat(sources.config().definitions().checks())
                .extracting(CheckDefinition::notes)
                .containsExactly(kept.split(" ", -1));
        assertThat(sources.warnings()).hasSize(warnings);
    }
}
