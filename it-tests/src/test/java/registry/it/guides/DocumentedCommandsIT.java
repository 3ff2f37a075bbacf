package registry.it.guides;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.Launcher;
import registry.it.fixture.Sandbox;
import registry.testsupport.RequiresPrograms;

/**
 * Runs every documentation code block that is marked {@code sh run}. The blocks run unchanged on a host with one server
 * and the service {@code web}. A block that appears on several pages runs once.
 */
@RequiresPrograms({"curl", "dig", "jq"})
final class DocumentedCommandsIT {
    private static final Pattern BLOCK =
            Pattern.compile("^( *)```sh run\n(.*?)^ *```$", Pattern.DOTALL | Pattern.MULTILINE);

    private static final String SETTINGS = """
            data_dir         = "/tmp/registry"
            server           = true
            bootstrap_expect = 1
            bind_addr        = "127.0.0.1"
            ui_config { enabled = true }
            """;

    private static final String WEB = """
            {"service": {"name": "web", "port": 8500, "check": {"tcp": "127.0.0.1:8500", "interval": "1s"}}}
            """;

    /** The timeout for running one code block. The slowest block starts a cluster of four agents. */
    private static final Duration BLOCK_TIMEOUT = Duration.ofMinutes(3);

    @TempDir
    private Path directory;

    @Test
    void everyDocumentedBlockSucceeds() throws Exception {
        try (Sandbox sandbox = Sandbox.open()) {
            Path web = Files.writeString(directory.resolve("web.json"), WEB);
            sh(sandbox, "rm -rf /etc/consul.d; install -D -m 644 " + web + " /etc/consul.d/web.json");
            Path settings = Files.writeString(directory.resolve("server.hcl"), SETTINGS);
            sh(
                    sandbox,
                    "ln -sf %s /usr/local/bin/registry; mkdir /tmp/guide; install -m 644 %s /etc/consul.d"
                            .formatted(Launcher.registry(), settings));
            Process agent = sandbox.start(
                    "registry agent -node guide -config-dir /etc/consul.d", directory.resolve("agent.log"));
            try {
                await().until(() -> sandbox.sh("registry why web").exit() == 0);
                sh(sandbox, "cd /tmp/guide; registry snapshot save backup.snap");
                Set<String> executed = new HashSet<>();
                for (Path page : pages()) {
                    for (String block : blocks(page)) {
                        if (executed.add(block)) {
                            sh(sandbox, "cd /tmp/guide; PATH=/usr/local/bin:$PATH; " + block);
                        }
                    }
                }
                assertThat(executed).hasSizeGreaterThan(25);
            } finally {
                agent.destroy();
                agent.waitFor();
            }
        } catch (IOException noSandbox) {
            Assumptions.abort(noSandbox.getMessage());
        }
    }

    private static List<Path> pages() throws IOException {
        try (var files = Files.walk(Path.of("../docs"))) {
            return files.filter(file -> file.toString().endsWith(".md"))
                    .sorted()
                    .toList();
        }
    }

    private static List<String> blocks(Path page) throws IOException {
        return BLOCK.matcher(Files.readString(page))
                .results()
                .map((MatchResult block) -> block.group(2).replaceAll("(?m)^" + block.group(1), ""))
                .toList();
    }

    private void sh(Sandbox sandbox, String script) throws IOException, InterruptedException {
        Path file = Files.writeString(directory.resolve("block.sh"), script);
        Path output = directory.resolve("block.log");
        Process shell = sandbox.start("bash -e " + file + " </dev/null", output);
        try {
            boolean succeeded = shell.waitFor(BLOCK_TIMEOUT) && shell.exitValue() == 0;
            assertThat(succeeded).as("%s\n%s", script, Files.readString(output)).isTrue();
        } finally {
            shell.descendants().forEach(ProcessHandle::destroyForcibly);
            shell.destroyForcibly();
        }
    }
}
