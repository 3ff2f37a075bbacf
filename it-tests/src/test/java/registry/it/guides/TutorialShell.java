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
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;
import registry.it.fixture.Launcher;
import registry.it.fixture.Sandbox;

/**
 * A root Bash session on a sandboxed host, into which a test types the steps of a tutorial.
 *
 * <p>In a tutorial, a {@code text} block directly after a shell block is the expected output, in which {@code ...}
 * matches any text. A block marked {@code retry} is repeated until its output matches. Any other block runs once.
 */
final class TutorialShell implements AutoCloseable {
    private static final Pattern STEP =
            Pattern.compile("(?ms)^```sh((?: web\\d)*)( retry)?\n(.*?)^```\n(?:\n```text\n(.*?)^```$)?");
    private static final String END_OF_STEP = "--end of step--\n";

    private final Sandbox sandbox;
    private final Path transcript;
    private final Process bash;

    /**
     * A shell block of a tutorial.
     *
     * @param hosts the hosts that the block names; empty in a tutorial for one host
     * @param output the expected output; empty if the page shows none
     */
    record Step(List<String> hosts, String commands, String output, boolean retry) {
        static Step once(String commands) {
            return new Step(List.of(), commands, "", /* retry= */ false);
        }

        static Step until(String commands, String output) {
            return new Step(List.of(), commands, output, /* retry= */ true);
        }

        static List<Step> allOf(String page) throws IOException {
            return STEP.matcher(Files.readString(Path.of("../docs/getting-started", page)))
                    .results()
                    .map(Step::of)
                    .toList();
        }

        private static Step of(MatchResult block) {
            return new Step(
                    Stream.of(block.group(1).split(" ")).skip(1).toList(),
                    block.group(3),
                    Objects.requireNonNullElse(block.group(4), ""),
                    block.group(2) != null);
        }
    }

    /** Opens a session in {@code directory}, or skips the test if this machine does not allow a sandbox. */
    TutorialShell(Path directory) throws IOException {
        sandbox = openSandbox();
        transcript = Files.createTempFile(directory, "transcript", "");
        bash = sandbox.start("unshare --uts bash", transcript);
        type("cd %s; PATH=%s/bin:$PATH\n".formatted(directory, Launcher.home()));
    }

    /** Returns the Bash process. */
    ProcessHandle process() {
        return bash.toHandle();
    }

    /** Runs a step, and asserts that it prints exactly the expected output. */
    void verify(Step step) throws IOException {
        if (step.retry()) {
            await().pollInterval(Duration.ofMillis(300)).untilAsserted(() -> verifyOnce(step));
        } else {
            verifyOnce(step);
        }
    }

    private void verifyOnce(Step step) throws IOException {
        String expected = withoutTimes(step.output());
        assertThat(withoutTimes(type(step.commands())))
                .as(step.commands())
                .matches(Pattern.quote(expected).replace("...", "\\E(?s:.*)\\Q"));
    }

    /** Runs the commands and returns their output, without Bash's notices about killed jobs. */
    String type(String commands) throws IOException {
        int start = Files.readString(transcript).length();
        bash.getOutputStream().write((commands + "echo " + END_OF_STEP).getBytes(UTF_8));
        bash.getOutputStream().flush();
        return await().until(() -> Files.readString(transcript).substring(start), text -> text.contains(END_OF_STEP))
                .replace(END_OF_STEP, "")
                .replaceAll("(?m)^bash: line \\d+: +\\d+ (Killed|Terminated).*\n", "");
    }

    private static String withoutTimes(String output) {
        return output.replaceAll("\\d\\d:\\d\\d:\\d\\d, \\w+ ago", "TIME");
    }

    private static Sandbox openSandbox() {
        try {
            return Sandbox.open();
        } catch (IOException e) {
            return Assumptions.abort(e.getMessage());
        }
    }

    @Override
    public void close() {
        try (sandbox) {
            bash.descendants().forEach(ProcessHandle::destroyForcibly);
            bash.destroyForcibly().onExit().join();
        }
    }
}
