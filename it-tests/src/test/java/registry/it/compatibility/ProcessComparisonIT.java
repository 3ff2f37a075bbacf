package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;

/**
 * Compares what child processes and process tools see of registry and of a real Consul, when each is started through a
 * link. "Processes" in {@code docs/reference/consul-compatibility.md} lists the differences, which this test omits.
 */
final class ProcessComparisonIT {
    /** Names that are common in scripts, and names that the launcher changes for the JVM. */
    private static final String VARIABLES =
            "name=a home=b jar=c cache=d REGISTRY_HOST_PORT=5000 LC_ALL= LANGUAGE==de JAVA_TOOL_OPTIONS=-Xbad";

    private static final String PROBE = """
            { env | grep -Ev '^(_|PWD|SHLVL|CONSUL_INDEX)='
              ulimit -Sa; umask; nice; pwd; grep ^SigBlk /proc/self/status
              readlink /proc/self/fd/0 | tr -d 0-9
              tr '\\0' '\\n' </proc/$$/cmdline | head -1
              kill -ALRM $PPID; cat /proc/$PPID/comm
              tr '\\0' '\\n' </proc/$PPID/cmdline | head -2
            } | sed "s|^|${0##*/}: |" >"$0.new"
            mv "$0.new" "$0"
            """;

    @TempDir
    private Path directory;

    @Test
    void childrenSeeSameSettingsAndParentAsWithConsul() throws IOException {
        Path consul = Launcher.consul();
        assertThat(observe(Launcher.registry()))
                .contains("check: home=b", "handler: home=b")
                .containsExactlyInAnyOrderElementsOf(observe(consul));
    }

    private List<String> observe(Path executable) throws IOException {
        Path link = directory.resolve("consul");
        Files.deleteIfExists(link);
        Files.createSymbolicLink(link, executable.toAbsolutePath());
        Path outputs = Files.createTempDirectory(directory, "outputs");
        Path check = outputs.resolve("check");
        Path handler = outputs.resolve("handler");
        String starter = "ulimit -Sn 1000; exec env -i PATH=\"$PATH\" JAVA_HOME=\"$JAVA_HOME\" %s \"$0\" \"$@\""
                .formatted(VARIABLES);
        AgentProcess.Builder builder = AgentProcess.agent()
                .commandPrefix(List.of("sh", "-c", starter))
                .command(link)
                .with("enable_local_script_checks", true)
                .with("check", Map.of("name", "c", "interval", "1s", "args", probe(check)))
                .with("watches", List.of(Map.of("type", "nodes", "args", probe(handler))));
        try (AgentProcess _ = ComparedAgents.start(builder)) {
            await().until(() -> Stream.of(check, handler).allMatch(Files::exists));
            var lines = new ArrayList<>(Files.readAllLines(check));
            lines.addAll(Files.readAllLines(handler));
            return lines;
        }
    }

    private static List<String> probe(Path output) {
        return List.of("sh", "-c", PROBE, output.toString());
    }
}
