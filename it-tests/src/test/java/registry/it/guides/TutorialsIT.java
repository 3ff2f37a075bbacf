package registry.it.guides;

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
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.fixture.Launcher;
import registry.it.fixture.Sandbox;
import registry.testsupport.RequiresPrograms;

/**
 * Runs the single-host tutorials and the README's example, each in one Bash session, and compares their output with the
 * output that the page shows.
 *
 * <p>In a tutorial, a {@code text} block directly after a shell block is the expected output, in which {@code ...}
 * matches any text. A shell block that is not followed by a {@code text} block must print nothing. A block marked
 * {@code sh retry} is repeated until its output matches. Any other block runs once.
 */
@RequiresPrograms({"curl", "dig", "haproxy", "jq", "python3"})
final class TutorialsIT {
    private static final Pattern STEP = Pattern.compile("(?ms)^```sh( retry)?\n(.*?)^```\n(?:\n```text\n(.*?)^```$)?");
    private static final String END_OF_STEP = "--end of step--\n";

    @TempDir
    private Path directory;

    private record Step(String commands, String output, boolean retry) {
        static Step of(MatchResult block) {
            return new Step(block.group(2), Objects.requireNonNullElse(block.group(3), ""), block.group(1) != null);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"quick-start.md", "local-cluster.md"})
    void everyStepPrintsTheDocumentedOutput(String page) throws Exception {
        String text = Files.readString(Path.of("../docs/getting-started", page));
        List<Step> steps = STEP.matcher(text).results().map(Step::of).toList();
        assertThat(steps).hasSizeGreaterThan(10);
        run(steps);
    }

    @Test
    void readmeExampleRegistersServiceAndRoutesToIt() throws Exception {
        Files.writeString(directory.resolve("web.json"), readmeBlock("json"));
        Files.writeString(directory.resolve("haproxy.yaml"), readmeBlock("yaml"));
        String[] queryAndOutput = readmeBlock("text").substring("$ ".length()).split("(?<=\n)", 2);
        String setup = """
                ip address add 10.0.0.4/32 dev lo
                echo ok >health
                python3 -m http.server 8080 --bind 0.0.0.0 >web.log 2>&1 &
                registry agent -dev -node=web1 -bind=10.0.0.4 -config-file=web.json >agent.log 2>&1 &
                echo 'data_dir: haproxy' >>haproxy.yaml
                echo 'haproxy: {config: haproxy/haproxy.cfg, socket: haproxy/admin.sock}' >>haproxy.yaml
                registry-haproxy run -exec -config haproxy.yaml >haproxy.log 2>&1 &
                """;
        run(List.of(
                new Step(setup, "", /* retry= */ false),
                new Step(queryAndOutput[0], queryAndOutput[1], /* retry= */ true),
                new Step("curl -s 127.0.0.1:80/health\n", "ok\n", /* retry= */ true),
                new Step("kill $(jobs -p); wait\n", "", /* retry= */ false)));
    }

    /** Returns the README's first code block in this language. */
    private static String readmeBlock(String language) throws IOException {
        return Files.readString(Path.of("../README.md"))
                .split("```" + language + "\n", 2)[1]
                .split("```", 2)[0];
    }

    private void run(List<Step> steps) throws Exception {
        try (Sandbox sandbox = openSandbox()) {
            Process shell = sandbox.start("bash", transcript());
            try {
                type(shell, "cd %s; PATH=%s/bin:$PATH\n".formatted(directory, Launcher.home()));
                for (Step step : steps) {
                    if (!step.retry()) {
                        verify(shell, step);
                    } else {
                        await().pollInterval(Duration.ofMillis(300)).untilAsserted(() -> verify(shell, step));
                    }
                }
                assertThat(shell.descendants())
                        .as("processes left after the cleanup")
                        .isEmpty();
            } finally {
                shell.descendants().forEach(ProcessHandle::destroyForcibly);
                shell.destroyForcibly().waitFor();
            }
        }
    }

    private void verify(Process shell, Step step) throws IOException {
        String expected = withoutTimes(step.output());
        assertThat(withoutTimes(type(shell, step.commands())))
                .as(step.commands())
                .matches(Pattern.quote(expected).replace("...", "\\E(?s:.*)\\Q"));
    }

    /** Runs the commands and returns their output, without Bash's notices about killed jobs. */
    private String type(Process shell, String commands) throws IOException {
        int start = Files.readString(transcript()).length();
        shell.getOutputStream().write((commands + "echo " + END_OF_STEP).getBytes(UTF_8));
        shell.getOutputStream().flush();
        return await().until(
                        () -> Files.readString(transcript()).substring(start), output -> output.contains(END_OF_STEP))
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
