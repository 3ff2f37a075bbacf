package registry.it.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.testsupport.Prerequisites;
import registry.testsupport.RequiresPrograms;
import tools.jackson.databind.JsonNode;

/** Runs the CLI in a pseudo-terminal against an agent with default-deny ACLs. */
final class TerminalIT {
    private static final String TOKEN = "root";
    private static final String BEGINNING_OF_LINE = "\u0001";

    /** A key that would be split or executed if a completion script did not quote it. */
    private static final String UNSAFE_KEY = "app/a b$(echo injected)";

    private static AgentProcess agent;

    @TempDir
    private Path directory;

    @BeforeAll
    static void startAgent() {
        agent = AgentProcess.agent().denyByDefault("initial_management", TOKEN).start();
        cli("services", "register", "-name=web");
        cli("kv", "put", UNSAFE_KEY, "1");
        await().until(() -> run("why", "web").exit() == 0);
    }

    @AfterAll
    static void stopAgent() {
        agent.close();
    }

    private static Launcher.Result run(String... args) {
        List<String> command = Stream.concat(Stream.of(Launcher.registry().toString()), Stream.of(args))
                .toList();
        return Launcher.run(command, Map.of("CONSUL_HTTP_ADDR", agent.http(), "CONSUL_HTTP_TOKEN", TOKEN), "");
    }

    private static String cli(String... args) {
        Launcher.Result result = run(args);
        assertThat(result.exit()).as(result.err()).isZero();
        return result.out();
    }

    private Map<String, String> environment() {
        return Map.of(
                "CONSUL_HTTP_ADDR",
                agent.http(),
                "CONSUL_HTTP_TOKEN",
                TOKEN,
                "PATH",
                Launcher.registry().getParent() + ":" + System.getenv("PATH"),
                "HOME",
                directory.toString(),
                "SHELL",
                "/bin/sh",
                "TERM",
                "xterm",
                "NO_COLOR",
                "");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = ';',
            quoteCharacter = '`',
            value = {
                "bash --norc -i; source <(registry completion bash)",
                "zsh -f -i; bindkey -e && autoload compinit && compinit -u -D && source <(registry completion zsh)",
                "fish --no-config -i; registry completion fish | source"
            })
    void tabCompletesCommandsFlagsNamesAndFiles(String shell, String setup) throws IOException {
        Files.createFile(directory.resolve("backup.snap"));
        Process process = startInTerminal(shell);
        try (Writer keyboard = process.outputWriter()) {
            keyboard.write(setup + "\r");
            assertCompletes(keyboard, "wh\tw\t", "why", "web");
            assertCompletes(keyboard, "catalog services -node=n\t-ta\t", "catalog", "services", "-node=n1", "-tags");
            assertCompletes(keyboard, "kv get ap\ta\t", "kv", "get", UNSAFE_KEY);
            assertCompletes(keyboard, "snapshot save bac\t", "snapshot", "save", "backup.snap");
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "bash --norc -i, true",
        "zsh -f -i, bindkey -e && autoload compinit bashcompinit && compinit -u -D && bashcompinit"
    })
    void tabCompletesCommandsAndFlagsWithConsulsSetup(String shell, String setup) throws IOException {
        Process process = startInTerminal(shell);
        try (Writer keyboard = process.outputWriter()) {
            keyboard.write(setup + "; complete -C " + Launcher.registry() + " registry\r");
            assertCompletes(keyboard, "kv g\t-rec\t", "kv", "get", "-recurse");
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }

    private Process startInTerminal(String shell) throws IOException {
        Prerequisites.requirePrograms("script", shell.split(" ")[0]);
        var builder = new ProcessBuilder("script", "-qec", shell, "/dev/null")
                .directory(directory.toFile())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("screen").toFile());
        Launcher.removeConsulVariables(builder);
        builder.environment().putAll(environment());
        return builder.start();
    }

    /**
     * Types arguments after {@code registry} and asserts that the shell completes them to the expected words. To
     * capture those words, this method inserts a {@code printf} command at the start of the line. That command writes
     * the words to a file.
     */
    private void assertCompletes(Writer keyboard, String typed, String... expected) throws IOException {
        Path words = directory.resolve("words");
        Files.deleteIfExists(words);
        keyboard.write("registry " + typed + BEGINNING_OF_LINE + "printf >words '%s\\n' \r");
        keyboard.flush();
        await().until(() -> Files.exists(words) && Files.size(words) > 0);
        await().untilAsserted(
                        () -> assertThat(Files.readAllLines(words).stream().skip(1))
                                .as(Files.readString(directory.resolve("screen")))
                                .containsExactly(expected));
    }

    @Test
    @RequiresPrograms("script")
    void usesColorOnlyIfStandardOutputIsTerminal() {
        assertThat(inTerminal("registry members")).contains("\u001b[32malive\u001b[0m");
        assertThat(inTerminal("registry members | cat")).contains("alive").doesNotContain("\u001b");
    }

    private String inTerminal(String command) {
        return Launcher.run(List.of("script", "-qec", command, "/dev/null"), environment(), "")
                .out();
    }

    @Test
    void whyExitsWithUnknownForMisspelledService() {
        Launcher.Result result = run("why", "wbe");
        assertThat(result.exit()).isEqualTo(3);
        assertThat(result.err()).contains("Did you mean \"web\"?");
    }

    @Test
    void statusAndWhyAgreeUntilDepartedNodeIsDismissed() throws Exception {
        agent.put("/v1/catalog/register", """
                {"Node": "db1", "Address": "192.0.2.1", "Service": {"Service": "db", "Port": 5432}}
                """);
        assertThat(cli("services", "list")).containsPattern("db +db +db1 +192.0.2.1:5432 +passing");
        assertThat(cli("services", "list", "db").lines()).hasSize(2);
        assertThat(cli("why", "db1")).startsWith("Node db1 is healthy: 1 instance, 0 checks");

        agent.put("/v1/catalog/deregister", "{\"Node\": \"db1\"}");
        for (String command : List.of("status", "why db", "why db1")) {
            Launcher.Result result = run(command.split(" "));
            assertThat(result.out()).contains("Node db1 has left", "registry dismiss node:db1");
            assertThat(result.exit()).as(command).isEqualTo(2);
        }

        cli("dismiss", "node:db1");
        assertThat(run("status").out()).doesNotContain("db1");
        assertThat(run("why", "db").exit()).isEqualTo(3);
        assertThat(run("dismiss", "node:db1").exit()).isEqualTo(1);
    }

    @Test
    void inspectsSnapshotAsJson() {
        String file = directory.resolve("backup.snap").toString();
        String saved = cli("snapshot", "save", file);
        JsonNode json =
                Json.tree(cli("snapshot", "inspect", file, "-format=json").getBytes(UTF_8));
        assertThat(saved).endsWith(" to index " + json.at("/Meta/Index").asLong() + "\n");
        assertThat(json.path("Stats")
                        .valueStream()
                        .mapToLong(table -> table.path("Sum").asLong())
                        .sum())
                .isPositive()
                .isEqualTo(json.path("TotalSize").asLong());
    }
}
