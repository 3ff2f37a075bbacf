package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.Launcher;
import registry.it.fixture.Launcher.Result;
import registry.testsupport.RequiresPrograms;

/** Runs Maven's test plugins on a copy of the parent POM, which has no tests of its own. */
@RequiresPrograms("mvn")
final class SkipTestsIT {
    // To resolve a short name such as "surefire:test", Maven would download other plugins.
    private static final String UNIT_TESTS = "org.apache.maven.plugins:maven-surefire-plugin:test";
    private static final String INTEGRATION_TESTS = "org.apache.maven.plugins:maven-failsafe-plugin:integration-test";

    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource({"-DskipTests, true", "-DskipUnitTests, false"})
    void optionSkipsUnitTestsAndOnlySkipTestsSkipsIntegrationTests(String option, boolean skipsIntegrationTests)
            throws IOException {
        Path pom = Files.copy(Path.of("../pom.xml"), directory.resolve("pom.xml"));

        Result result = Launcher.run(
                List.of("mvn", "-B", "-N", "-f", pom.toString(), option, UNIT_TESTS, INTEGRATION_TESTS),
                Map.of("JAVA_HOME", System.getProperty("java.home")),
                "");

        assertThat(result.exit()).as(result.all()).isZero();
        assertThat(result.out().split(":integration-test ", -1))
                .as(result.all())
                .extracting(output -> output.contains("Tests are skipped"))
                .containsExactly(true, skipsIntegrationTests);
    }
}
