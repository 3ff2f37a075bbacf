package registry.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the commands of the quick start guide in one Bash session and compares their output with the
 * output that the guide shows.
 *
 * <p>A {@code text} block directly after a shell block is the expected output, in which {@code ...}
 * matches any text. A shell block that is not followed by a {@code text} block must print nothing.
 * A block marked {@code sh retry} is repeated until its output matches. Any other block runs once.
 */
final class QuickStartIT {
    private static final Path PAGE = Path.of("../docs/getting-started/quick-start.md");
    private static final Pattern STEP =
            Pattern.compile("(?ms)^```sh( retry)?\n(.*?)^```\n(?:\n```text\n(.*?)^```$)?");
    private static final String END_OF_STEP = "--end of step--\n";

    @TempDir private Path directory;

    @Test
    void everyStepPrintsTheDocumentedOutput() throws Exception {
        List<MatchResult> steps = STEP.matcher(Files.readString(PAGE)).results().toList();
        assertThat(steps).hasSizeGreaterThan(10);
        try (Sandbox sandbox = openSandbox()) {
            Process shell = sandbox.start("bash", transcript());
            try {
                type(shell, "cd %s; PATH=%s/bin:$PATH\n".formatted(directory, Launcher.home()));
                for (MatchResult step : steps) {
                    if (step.group(1) == null) {
                        verify(shell, step);
                    } else {
                        await().pollInterval(Duration.ofMillis(300))
                                .untilAsserted(() -> verify(shell, step));
                    }
                }
                assertThat(shell.descendants()).as("processes left after the cleanup").isEmpty();
            } finally {
                shell.descendants().forEach(ProcessHandle::destroyForcibly);
                shell.destroyForcibly().waitFor();
            }
        }
    }

    private void verify(Process shell, MatchResult step) throws IOException {
        String expected = withoutTimes(Objects.requireNonNullElse(step.group(3), ""));
        assertThat(withoutTimes(type(shell, step.group(2))))
                .as(step.group(2))
                .matches(Pattern.quote(expected).replace("...", "\\E(?s:.*)\\Q"));
    }

    /** Runs the commands and returns their output, without Bash's notices about killed jobs. */
    private String type(Process shell, String commands) throws IOException {
        int start = Files.readString(transcript()).length();
        shell.getOutputStream().write((commands + "echo " + END_OF_STEP).getBytes(UTF_8));
        shell.getOutputStream().flush();
        return await().until(
                        () -> Files.readString(transcript()).substring(start),
                        output -> output.contains(END_OF_STEP))
                .replace(END_OF_STEP, "")
                .replaceAll("(?m)^bash: line \\d+: +\\d+ (Killed|Terminated).*\n", "");
    }

    private static String withoutTimes(String output) {
        return output.replaceAll("\\d\\d:\\d\\d:\\d\\d, \\w+ ago", "TIME");
    }

    private Path transcript() {
        return directory.resolve("transcript");
    }

    private static Sandbox openSandbox() throws IOException {
        try {
            return Sandbox.open();
        } catch (IOException e) {
            return Assumptions.abort(e.getMessage());
        }
    }
}
