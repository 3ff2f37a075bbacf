package registry.it.packages;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.it.fixture.Launcher;
import registry.testsupport.RequiresPrograms;

/** Tests the verdict of {@code dev/test/test-step.py} on a command that exits with code 0. */
@RequiresPrograms("python3")
final class TestStepTest {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    <testcase classname="A" name="b"/>                     | 0 | 1 passed
                    <testcase classname="A" name="b"><failure/></testcase> | 1 | FAILED A b
                    <testcase classname="A" name="b"><skipped/></testcase> | 1 | not allowed with CI=true
                    <testsuite/>                                           | 1 | ran no test
                    ''                                                     | 1 | ran no test
                    """)
    void passesOnlyIfTestsRanAndAllOfThemPassed(String report, int code, String text) {
        String script = """
                step=$PWD/../dev/test/test-step.py
                cd "$0"
                python3 "$step" unit sh -c 'mkdir "$0/a"; [ -z "$REPORT" ] || echo "$REPORT" >"$0/a/TEST-A.xml"'
                """;

        Launcher.Result result = Launcher.run(
                List.of("sh", "-ec", script, directory.toString()), Map.of("CI", "true", "REPORT", report), "");

        assertThat(result.all()).contains(text);
        assertThat(result.exit()).isEqualTo(code);
    }
}
