package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.it.guides.TutorialShell.Step;
import registry.testsupport.RequiresPrograms;

/**
 * Runs the single-host tutorials and the README's example, each in one {@link TutorialShell}. A shell block for which
 * the page shows no output must print nothing.
 */
@RequiresPrograms({"curl", "dig", "haproxy", "jq", "python3"})
final class TutorialsIT {
    @TempDir
    private Path directory;

    @ParameterizedTest
    @ValueSource(strings = {"quick-start.md", "local-cluster.md"})
    void everyStepPrintsTheDocumentedOutput(String page) throws Exception {
        List<Step> steps = Step.allOf(page);
        assertThat(steps).hasSizeGreaterThan(10);
        run(steps);
    }

    /** {@code DistributionHaproxyIT} runs the same YAML with the default paths and a separately started HAProxy. */
    @Test
    void readmeExampleRegistersServiceAndRoutesToIt() throws Exception {
        Files.writeString(directory.resolve("web.json"), readmeBlock("json"));
        Files.writeString(directory.resolve("haproxy.yaml"), readmeBlock("yaml"));
        String setup = """
                echo ok >health
                python3 -m http.server 8080 --bind 0.0.0.0 >web.log 2>&1 &
                registry agent -dev -node=web1 -config-file=web.json >agent.log 2>&1 &
                echo 'data_dir: haproxy' >>haproxy.yaml
                echo 'haproxy: {config: haproxy/haproxy.cfg, socket: haproxy/admin.sock}' >>haproxy.yaml
                registry-haproxy run -exec -config haproxy.yaml >haproxy.log 2>&1 &
                """;
        run(List.of(
                Step.once(setup),
                Step.until("curl -s 127.0.0.1:80/health\n", "ok\n"),
                Step.once("kill $(jobs -p); wait\n")));
    }

    /** Returns the README's first code block in this language. */
    private static String readmeBlock(String language) throws IOException {
        return Files.readString(Path.of("../README.md"))
                .split("```" + language + "\n", 2)[1]
                .split("```", 2)[0];
    }

    private void run(List<Step> steps) throws IOException {
        try (var shell = new TutorialShell(directory)) {
            for (Step step : steps) {
                shell.verify(step);
            }
            assertThat(shell.process().descendants())
                    .as("processes left after the cleanup")
                    .isEmpty();
        }
    }
}
