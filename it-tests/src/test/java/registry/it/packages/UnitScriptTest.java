package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.Launcher;

/** Tests the verdict of {@code dev/test/unit.sh}, with a script instead of Maven. */
final class UnitScriptTest {
    /** Runs a test that passes, so that its report is left over, and then the run under test. */
    private static final String SCRIPT = """
            unit=$PWD/../dev/test/unit.sh
            cd "$0"
            mkdir -p a/src/test/java
            touch a/src/test/java/ATest.java
            cat >maven <<'END'
            for argument; do reports=${argument#-Dregistry.reports=}/a; done
            mkdir -p -- "$reports"
            [ -z "$1" ] || echo "$1" >"$reports/TEST-A.xml"
            exit "$2"
            END
            sh "$unit" ATest sh maven '<testcase/>' 0
            sh "$unit" ATest#method sh maven "$1" "$2"
            """;

    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource({"<testcase/>, 0, 0", "<testcase/>, 1, 1", "<testsuite/>, 0, 2", "'', 0, 2"})
    void passesOnlyIfTestRanAndMavenSucceeded(String report, String mavenCode, int code) {
        var command = List.of("sh", "-ec", SCRIPT, directory.toString(), report, mavenCode);

        Launcher.Result result = Launcher.run(command, Map.of(), "");

        assertThat(result.exit()).as(result.all()).isEqualTo(code);
    }
}
