package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests the suggestions that the CLI returns for shell completion. TerminalIT tests the completion scripts in real
 * shells.
 */
class CompletionCommandTest {
    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
        line.on("GET /v1/catalog/services?stale=", 200, "{\"db\":[],\"web\":[],\"web\\nx\":[]}")
                .on("GET /v1/catalog/nodes?stale=", 200, "[{\"Node\":\"n1\"}]")
                .on(
                        "GET /v1/health/summary?stale=",
                        200,
                        "{\"Problems\":[{\"ID\":\"node:n3\",\"Dismissible\":true},{\"ID\":\"servers\"}]}")
                .on("GET /v1/agent/members?stale=", 200, "[{\"Name\":\"n2\"}]")
                .on("GET /v1/agent/services?stale=", 200, "{\"web-1\":{\"ID\":\"web-1\"}}")
                .on("GET /v1/kv/a?keys=&separator=%2F&stale=", 200, "[\"a/\",\"ab\"]");
    }

    private CommandLine.Result suggest(String typed) {
        return line.run(("completion -suggest -- " + typed).split(" ", -1));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    k | keygen keyring kv
                    operator raft li | list-peers
                    help kv g | get
                    nonsense k | ''
                    agent -data-dir /x -boot | -bootstrap -bootstrap-expect
                    kv get --rec | --recurse
                    status -format=j | -format=json
                    'why ' | db n1 web
                    'dismiss ' | node:n3
                    'why web ' | ''
                    services list w | web
                    watch -service w | web
                    maint -enable -service=w | -service=web-1
                    catalog services -node= | -node=n1
                    agent -node= | ''
                    force-leave n | n2
                    kv get -recurse a | a/ ab
                    kv put a a | ''
                    kv get missing | ''
                    kv get -nope a | ''
                    why -http-addr=127.0.0.1:1 w | ''
                    """)
    void suggestsCommandsFlagsAndNames(String typed, String expected) {
        String output = expected.isEmpty() ? "" : expected.replace(' ', '\n') + "\n";
        assertThat(suggest(typed)).isEqualTo(new CommandLine.Result(0, output, ""));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    consul k | '' | keygen keyring kv
                    /usr/bin/consul  operator raft li | 99 | list-peers
                    'consul tls ' | 11 | ca cert
                    consul mem -wan | 10 | members
                    consul kv get -stale -rec | x | -recurse
                    consul kv get a | '' | ''
                    consul watch -service=w | '' | ''
                    consul nonsense k | '' | ''
                    consul | 0 | ''
                    """)
    void completesOnlyCommandsAndFlagsForConsulsSetup(String typed, String cursor, String words) {
        line.variable("COMP_LINE", typed).variable("COMP_POINT", cursor);
        String output = words.isEmpty() ? "" : words.replace(' ', '\n') + "\n";

        // Bash passes three arguments. Zsh and Fish pass none.
        assertThat(line.run("consul", "current", "previous"))
                .isEqualTo(line.run())
                .isEqualTo(new CommandLine.Result(0, output, ""));
        assertThat(line.requests()).isEmpty();
    }

    @Test
    void runsCommandForCompletionScriptOfAnotherProgram() {
        line.variable("COMP_LINE", "deploy w").on("GET /v1/catalog/services", 200, "{\"web\":[]}");
        assertThat(line.run("catalog", "services").out()).isEqualTo("web\n");
    }

    @Test
    void sendsTokenFromEnvironmentOrCommandLine() {
        line.variable("CONSUL_HTTP_TOKEN", "from-environment");
        suggest("why w");
        assertThat(line.header("X-consul-token")).isEqualTo("from-environment");
        suggest("why -token from-flag w");
        assertThat(line.header("X-consul-token")).isEqualTo("from-flag");
    }

    @Test
    void rejectsUnknownShell() {
        var result = line.run("completion", "csh");
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).startsWith("The shell must be bash, zsh or fish.");
    }
}
