package registry.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.FileOutputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.Pipe;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;
import registry.cli.terminal.Progress;
import registry.cli.terminal.Terminal;
import registry.common.cli.StandardOutput;
import registry.server.fsm.Fsm;
import registry.server.snapshot.ArchiveInfo;
import registry.server.snapshot.SnapshotArchive;
import registry.server.state.State;
import tools.jackson.databind.JsonNode;

/** Tests color, progress and JSON output, and the exit codes of {@code why}. */
class OutputTest {
    private static final String RED = "\u001b[31m";
    private static final String GREEN = "\u001b[32m";
    private static final String YELLOW = "\u001b[33m";
    private static final String RESET = "\u001b[0m";
    private static final String ERASE_LINE = "\r\u001b[K";
    private static final String WEB_SUMMARY = "GET /v1/health/summary?service=web";

    @TempDir
    private Path directory;

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    private static String summary(String state, boolean hasLeader) {
        return """
        {"State":"down","Message":"1 problem","Leader":%s,"Complete":true,"Problems":[
         {"Kind":"checks_failing","Subject":"service","Name":"db","State":"down","Title":"db is down","Services":["db"]},
         {"Kind":"checks_failing","Subject":"service","Name":"web","State":"%s","Title":"web is %2$s","Services":["web"]}],
         "ServiceStates":[{"Name":"web","State":"%2$s","Title":"web is %2$s"}]}
        """.formatted(hasLeader, state);
    }

    private JsonNode json(int expectedCode, String... args) {
        var result = line.run(args);
        assertThat(result.code()).as(result.err()).isEqualTo(expectedCode);
        return Json.tree(result.out().getBytes(UTF_8));
    }

    @ParameterizedTest
    @CsvSource({
        "healthy,true,0",
        "degraded,true,1",
        "flapping,true,1",
        "maintenance,true,1",
        "down,true,2",
        "healthy,false,2"
    })
    void whyExitsWithStateOfRequestedService(String state, boolean hasLeader, int code) {
        line.on(WEB_SUMMARY, 200, summary(state, hasLeader));
        assertThat(line.run("why", "web").code()).isEqualTo(code);
        JsonNode json = json(code, "why", "web", "-format=json");
        assertThat(json.path("State").asString()).isEqualTo(state);
        assertThat(json.path("Problems").findValuesAsString("Name")).containsExactly("web");
    }

    @Test
    void whyExitsWithUnknownIfSummaryHasNoStateForName() {
        String noProblems = "{\"State\":\"healthy\",\"Leader\":true,\"Complete\":%s,\"Problems\":[]}";
        line.on(WEB_SUMMARY, 500, "rpc error");
        assertThat(line.run("why", "web").code()).as("failed request").isEqualTo(3);
        line.on(WEB_SUMMARY, 200, noProblems.formatted(true));
        assertThat(line.run("why", "web").code()).as("never registered").isEqualTo(3);
        line.on(
                "GET /v1/health/history?limit=1000&service=web&stale=&states=",
                200,
                "[{\"Node\":\"n1\",\"ServiceID\":\"web\"}]");
        var deregistered = line.run("why", "web");
        assertThat(deregistered.out()).contains("web was deregistered on n1");
        assertThat(deregistered.code())
                .as("not down, because status is healthy")
                .isEqualTo(3);
        line.on(WEB_SUMMARY, 200, noProblems.formatted(false));
        assertThat(line.run("why", "web").code()).as("filtered by ACLs").isEqualTo(3);
    }

    @ParameterizedTest
    @CsvSource({"down, 2", "degraded, 1", "melting, 3"})
    void showsProblemOfNewerAgentWithItsSeverity(String state, int code) {
        line.on("GET /v1/health/summary", 200, """
                {"State":"%s","Message":"on fire","Leader":true,"Problems":[{"Kind":"fire","Subject":"rack",
                 "State":"%1$s","Title":"on fire","Heat":9,"Symptoms":[{"Subject":"rack"}]}]}
                """.formatted(state));

        var result = line.run("status");

        assertThat(result.out()).isEqualTo("on fire\n");
        assertThat(result.code()).isEqualTo(code);
        assertThat(json(code, "status", "-format=json").at("/Problems/0/Kind").asString())
                .isEqualTo("fire");
    }

    @Test
    void colorsStatesOnTerminal() {
        line.tty(true, true)
                .on("GET /v1/health/summary", 200, summary("degraded", true))
                .on(WEB_SUMMARY, 200, summary("healthy", true))
                .on(
                        "GET /v1/agent/members?segment=_all",
                        200,
                        "[{\"Name\":\"failed\",\"Status\":4},{\"Name\":\"a\\u001b\",\"Status\":1}]");
        assertThat(line.run("status").out().lines())
                .containsExactly(
                        RED + "1 problem" + RESET,
                        "",
                        RED + "db is down" + RESET,
                        "",
                        YELLOW + "web is degraded" + RESET);
        assertThat(line.run("why", "web").out()).isEqualTo(GREEN + "web is healthy" + RESET + "\n");
        String members = line.run("members").out();
        assertThat(members).contains("\na? ", "\nfailed ", GREEN + "alive" + RESET, RED + "failed" + RESET);
        assertThat(line.run("status", "-format=json").out()).doesNotContain("\u001b");
        assertThat(members.replaceAll("\u001b\\[\\d+m", ""))
                .isEqualTo(line.tty(false, true).run("members").out());
    }

    @ParameterizedTest
    @CsvSource({"NO_COLOR,1", "TERM,dumb"})
    void environmentDisablesColor(String variable, String value) {
        line.tty(true, true).variable(variable, value).on(WEB_SUMMARY, 200, summary("down", true));
        assertThat(line.run("why", "web").out()).isEqualTo("web is down\n");
    }

    @Test
    void showsAndErasesProgressOfSlowImport() {
        line.tty(false, true).on("PUT /v1/kv/a", 200, "true").respondAfterError("Imported 0 of 1 keys");
        var result = line.run("kv", "import", "[{\"key\":\"a\",\"value\":\"\"}]");
        assertThat(result.out()).isEqualTo("Imported: a\n");
        assertThat(result.err()).startsWith(ERASE_LINE + "Imported ").endsWith(ERASE_LINE);
    }

    @Test
    void erasesProgressBeforePrintingError() {
        line.tty(true, true).on("GET /v1/snapshot", 500, "disk failure").respondAfterError("Saving snapshot: 0B (");
        assertThat(line.run("snapshot", "save", directory.resolve("backup.snap").toString())
                        .err())
                .contains("s)" + ERASE_LINE + "Error saving snapshot");
    }

    @Test
    void showsNoProgressWithoutTerminal() {
        // The terminal below is not interactive, so it must never show progress. Progress normally
        // appears after a delay. To wait out that delay, run an export on a second, interactive
        // terminal. The stub agent responds only after the export has drawn its progress twice.
        var terminal = new Terminal(System.in, System.out, System.err, Map.of(), false, false);
        var wasDrawn = new AtomicBoolean();
        try (var _ = Progress.start(terminal, () -> String.valueOf(wasDrawn.getAndSet(true)))) {
            line.tty(false, true).respondAfterError("s)" + ERASE_LINE + "Exported 0 keys");
            assertThat(line.run("kv", "export").out()).isEqualTo("[]\n");
        }
        assertThat(wasDrawn).isFalse();
    }

    @Test
    void printsMaintenanceAndKeyringAsJson() {
        line.on("GET /v1/agent/checks", 200, "{\"a\":{\"CheckID\":\"http\"},\"b\":{\"CheckID\":\"_node_maintenance\"}}")
                .on("GET /v1/operator/keyring", 200, "[{\"NumNodes\":3}]");
        assertThat(json(0, "maint", "-format=json").findValuesAsString("CheckID"))
                .containsExactly("_node_maintenance");
        assertThat(json(0, "keyring", "-list", "-format=json")).hasToString("[{\"NumNodes\":3}]");
    }

    @Test
    void printsAclCheckAsJson() {
        line.on("GET /v1/acl/token/self?expanded=", 200, """
                {"AgentACLDefaultPolicy":"deny","ExpandedPolicies":[{"Name":"p","Rules":"acl = \\"read\\""}]}
                """);
        assertThat(json(0, "acl", "check", "acl:read", "-format=json")
                        .path("Policy")
                        .asString())
                .isEqualTo("p");
        assertThat(json(2, "acl", "check", "key:read", "x", "-format=json"))
                .hasToString("{\"Allowed\":false,\"Policy\":null,\"Rule\":null}");
    }

    @Test
    void printsValidationAsJson() throws IOException {
        String file = Files.writeString(
                        directory.resolve("agent.json"), "{\"server\": true, \"bind_addr\": \"127.0.0.1\"}")
                .toString();
        assertThat(json(1, "validate", file, "-format=json"))
                .hasToString("{\"Errors\":[\"data_dir cannot be empty\"],\"Valid\":false,\"Warnings\":[]}");
        assertThat(json(
                                0,
                                "validate",
                                "-from-consul",
                                "-format=json",
                                "-config-format=json",
                                Files.writeString(directory.resolve("consul"), "{\"bind_addr\": \"127.0.0.1\"}")
                                        .toString())
                        .path("Supported"))
                .hasSize(1);
    }

    @Test
    void snapshotDecodeEscapesControlCharactersWithoutLosingThem() throws IOException {
        Path snapshot = directory.resolve("backup.snap");
        try (var archive = Files.newOutputStream(snapshot)) {
            var info = new ArchiveInfo("a\u009bb\u200dc", 7, 1, SnapshotArchive.VERSION, "dc1", "n1", "cluster");
            SnapshotArchive.write(info, State.empty(), Fsm.TABLES, archive);
        }

        assertThat(line.run("snapshot", "decode", snapshot.toString()).out()).contains("a\\u009bb\\u200dc");
    }

    @ParameterizedTest
    @CsvSource({
        "kv export, 1",
        "kv get k, 1",
        "kv get -recurse -format=json k, 1",
        "snapshot decode SNAPSHOT, 1",
        "monitor, 0",
        "-help, 0"
    })
    void failsOnFullDiskButOnlyBackupFailsIfReaderHasExited(String command, int codeWithoutReader) throws Exception {
        Path snapshot = directory.resolve("backup.snap");
        try (var archive = Files.newOutputStream(snapshot)) {
            var info = new ArchiveInfo("1-7-0", 7, 1, SnapshotArchive.VERSION, "dc1", "n1", "cluster");
            SnapshotArchive.write(info, State.empty(), Fsm.TABLES, archive);
        }
        String[] args = command.replace("SNAPSHOT", snapshot.toString()).split(" ");
        serveKey();
        Pipe pipe = Pipe.open();
        pipe.source().close();

        try (var full = new StandardOutput(new FileOutputStream("/dev/full"));
                var unread = new StandardOutput(Channels.newOutputStream(pipe.sink()))) {
            var onFullDisk = line.runWith(InputStream.nullInputStream(), full, args);
            assertThat(onFullDisk.code()).isOne();
            assertThat(onFullDisk.err()).isEqualTo("Error writing to standard output: No space left on device\n");
            assertThat(line.runWith(InputStream.nullInputStream(), unread, args))
                    .isEqualTo(new CommandLine.Result(codeWithoutReader, "", ""));
        }
    }

    @ParameterizedTest
    @CsvSource({"kv export", "kv get k", "kv get -recurse k"})
    void smallBackupSucceedsIfReaderExitsAfterFirstWrite(String command) throws IOException {
        serveKey();
        Pipe pipe = Pipe.open();
        var head = new FilterOutputStream(Channels.newOutputStream(pipe.sink())) {
            @Override
            public void write(byte[] bytes, int offset, int length) throws IOException {
                out.write(bytes, offset, length);
                pipe.source().close();
            }
        };

        try (var output = new StandardOutput(head)) {
            assertThat(line.runWith(InputStream.nullInputStream(), output, command.split(" ")))
                    .isEqualTo(new CommandLine.Result(0, "", ""));
        }
    }

    private void serveKey() {
        for (String path : List.of("kv/?complete=&recurse=", "kv/k", "kv/k?recurse=", "agent/monitor?loglevel=INFO")) {
            line.on("GET /v1/" + path, 200, "[{\"Key\": \"k\", \"Value\": \"dg==\"}]");
        }
    }
}
