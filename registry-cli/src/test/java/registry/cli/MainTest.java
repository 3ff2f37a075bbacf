package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.api.json.Json;
import registry.cli.agent.AgentCommand;
import registry.common.cli.Flags;
import registry.server.rpc.FieldLimits;

/**
 * Tests the output and exit codes of CLI commands against a stub agent. The comparison with the recorded output of
 * Consul's CLI is in ConformanceIT.
 */
class MainTest {
    @TempDir
    private Path directory;

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    private void check(CommandLine.Result result, int code, String out, String err) {
        assertThat(result).isEqualTo(new CommandLine.Result(code, out, err));
    }

    private String write(String name, String text) throws IOException {
        Path file = directory.resolve(name);
        Files.writeString(file, text);
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
        return file.toString();
    }

    // Output formats.

    @Test
    void listPeersShowsReplicationLag() {
        line.on("GET /v1/operator/raft/configuration", 200, """
                        {"Servers": [
                          {"ID": "i1", "Node": "n1", "Address": "a:1", "Leader": true, "ProtocolVersion": "3", "Voter": true},
                          {"ID": "i2", "Node": "n2", "Address": "b:1", "Leader": false, "ProtocolVersion": "3", "Voter": true}]}
                        """)
                .on(
                        "GET /v1/operator/autopilot/state",
                        200,
                        "{\"Leader\":\"i1\",\"Servers\":{\"i1\":{\"LastIndex\":12},\"i2\":{\"LastIndex\":11}}}");
        check(line.run("operator", "raft", "list-peers"), 0, """
                Node  ID  Address  State     Voter  RaftProtocol  Commit Index  Trails Leader By
                n1    i1  a:1      leader    true   3             12            -
                n2    i2  b:1      follower  true   3             11            1 commit
                """, "");
        line.on("GET /v1/operator/autopilot/state", 500, "No cluster leader");
        assertThat(line.run("operator", "raft", "list-peers").out())
                .contains("n2    i2  b:1      follower  true   3             -             -\n");
    }

    @Test
    void emptyConnectionFlagsFallBackToVariables(@TempDir Path home) throws IOException {
        Path token = Files.writeString(home.resolve("token"), "secret");
        line.variable("CONSUL_HTTP_TOKEN_FILE", token.toString()).on("PUT /v1/kv/k", 200, "true");

        assertThat(line.run("kv", "put", "-http-addr=", "-token-file=", "k", "v")
                        .code())
                .isZero();
        assertThat(line.header("X-consul-token")).isEqualTo("secret");
    }

    @Test
    void registersTaggedIpv6AddressWithoutBrackets() {
        line.run("services", "register", "-name=web", "-tagged-address=wan=[2001:db8::1]:80");

        assertThat(line.requests().getFirst()).contains("\"wan\":{\"Address\":\"2001:db8::1\",\"Port\":80}");
    }

    @Test
    void registersEveryDefinitionOfServiceAndDeregistersItOnce() throws IOException {
        String first = write("a.hcl", "service { name = \"web\" check { ttl = \"1m\" } }");
        String second = write("b.hcl", "service { name = \"WEB\" port = 80 }");
        line.on("PUT /v1/agent/service/register", 200, "").on("PUT /v1/agent/service/deregister/web", 200, "");

        assertThat(line.run("services", "register", first, second).out().lines())
                .containsExactly("Registered service: web", "Registered service: WEB");
        assertThat(line.run("services", "deregister", first, second))
                .isEqualTo(new CommandLine.Result(0, "Deregistered service: web\n", ""));
    }

    @Test
    void registersMetadataWithEmptyValue() throws IOException {
        line.run("services", "register", write("a.hcl", "service { name = \"web\" meta { canary = \"\" } }"));

        assertThat(line.requests().getFirst()).contains("\"Meta\":{\"canary\":\"\"}");
    }

    @Test
    void registerIgnoresTokenInFile() throws IOException {
        line.run("services", "register", "-token=valid", write("a.hcl", "service { name = \"web\" token = \"old\" }"));

        assertThat(line.header("X-consul-token")).isEqualTo("valid");
        assertThat(line.requests().getFirst()).contains("\"Name\":\"web\"").doesNotContain("Token");
    }

    @Test
    void writesEveryByteOfValueToPipe() {
        byte[] value = new byte[256];
        for (int i = 0; i < value.length; i++) {
            value[i] = (byte) i;
        }
        String pairs = "[{\"Key\": \"k\", \"Value\": \"%s\"}]"
                .formatted(Base64.getEncoder().encodeToString(value));
        line.on("GET /v1/kv/k", 200, pairs).on("GET /v1/kv/k?recurse=", 200, pairs);
        for (String flags : List.of("--", "-recurse", "-detailed", "-recurse -detailed")) {
            line.run(("kv get " + flags + " k").split(" "));
            assertThat(line.rawOutput()).as(flags).containsSequence(value);
        }
    }

    /** Service names and keys are untrusted and must not control the user's terminal. */
    @Test
    void sanitizesControlCharactersInNames() {
        String name = "x\\u001b]0;T\\u0007\\u009b31m\\u202ey";
        line.on("GET /v1/catalog/services", 200, "{\"%s\": [\"%s\"]}".formatted(name, name))
                .on("GET /v1/kv/?keys=&separator=%2F", 200, "[\"%s\"]".formatted(name))
                .on("GET /v1/kv/?recurse=", 200, "[{\"Key\": \"%s\", \"Value\": \"YQobWzJK\"}]".formatted(name));
        String shown = "x?]0;T??31m?y";
        assertThat(line.run("catalog", "services").out()).isEqualTo(shown + "\n");
        assertThat(line.run("catalog", "services", "-tags").out()).isEqualTo(shown + "      " + shown + "\n");
        assertThat(line.run("kv", "get", "-keys", "").out()).isEqualTo(shown + "\n");
        assertThat(line.run("kv", "get", "-recurse", "").out()).startsWith(shown + ":");
        assertThat(line.tty(true, false).run("kv", "get", "-recurse", "").out()).isEqualTo(shown + ":a\n?[2J\n");
        assertThat(line.run("catalog", "services", "-format=json").out())
                .contains("\"x\\u001b]0;T\\u0007\\u009b31m\\u202ey\"");
        // "kv export" escapes the control characters instead of replacing them, so that "kv
        // import" restores the original key.
        line.on("GET /v1/kv/?complete=&recurse=", 200, "[{\"Key\": \"%s\"}]".formatted(name));
        assertThat(line.run("kv", "export", "").out()).contains("\"x\\u001B]0;T\\u0007\\u009b31m\\u202ey\"");
    }

    @Test
    void replacesNewlineInServiceName() {
        line.on("GET /v1/catalog/services", 200, "{\"web\\ndb\": []}");
        assertThat(line.run("catalog", "services").out()).isEqualTo("web?db\n");
    }

    @Test
    void printsUsageCounts() {
        line.on(
                "GET /v1/operator/usage",
                200,
                "{\"Usage\":{\"dc1\":{\"Nodes\":3,\"Services\":2,\"ServiceInstances\":4}}}");
        check(
                line.run("operator", "usage", "instances"),
                0,
                "Datacenter  Nodes  Services  Service instances\ndc1         3      2         4\n",
                "");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "members | /v1/agent/members?segment=_all | [{\"Name\":\"n1\",\"Status\":1}]",
                "catalog nodes | /v1/catalog/nodes | [{\"Node\":\"n1\"}]",
                "catalog services | /v1/catalog/services | {\"web\":[\"a\"]}",
                "catalog datacenters | /v1/catalog/datacenters | [\"dc1\"]",
                "checks history c | /v1/health/history?check=c | [{\"To\":\"passing\"}]",
                "operator autopilot get-config | /v1/operator/autopilot/configuration | {\"MinQuorum\":0}",
                "kv get -recurse a | /v1/kv/a?recurse= | [{\"Key\":\"a\"}]"
            })
    void printsResponseAsJson(String command, String request, String response) {
        line.on("GET " + request, 200, response);
        var words = new ArrayList<>(List.of(command.split(" ")));
        // Insert the flag between the command name and any positional arguments.
        int at = Math.min(words.size(), words.contains("history") ? 2 : words.contains("get") ? 2 : 3);
        words.add(at, "-format=json");
        var result = line.run(words.toArray(String[]::new));
        assertThat(result.code()).as(result.err()).isZero();
        assertThat(Json.tree(result.out().getBytes(StandardCharsets.UTF_8)))
                .isEqualTo(Json.tree(response.getBytes(StandardCharsets.UTF_8)));
        words.set(at, "-format=xml");
        assertThat(line.run(words.toArray(String[]::new)).err())
                .startsWith("Invalid format, valid formats are: pretty, json\n");
    }

    @Test
    void listsNodeOnceForEachInstanceOfService() {
        String instances = """
                [{"Node":"a","ServiceID":"web-1"},{"Node":"a","ServiceID":"web-2"},{"Node":"b","ServiceID":"web-1"}]
                """;
        line.on("GET /v1/catalog/service/web", 200, instances);

        assertThat(line.run("catalog", "nodes", "-service=web").out().lines().map(row -> row.split(" ", 2)[0]))
                .containsExactly("Node", "a", "a", "b");
        assertThat(line.run("catalog", "nodes", "-service=web", "-format=json").out())
                .isEqualToIgnoringWhitespace(instances);
    }

    @ParameterizedTest
    @CsvSource({"failed, 0", "fail, 0", "ail, 0", "'', 0", "^ail, 2", "alive, 2"})
    void membersSearchesStatusForExpression(String expression, int code) {
        line.on("GET /v1/agent/members?segment=_all", 200, "[{\"Name\":\"n1\",\"Status\":4}]");

        assertThat(line.run("members", "-status=" + expression).code()).isEqualTo(code);
    }

    // Version and agent startup.

    @Test
    void printsVersionAsJson() {
        assertThat(line.run("version", "-format=json").out()).contains("    \"Version\": \"1.9.8\",\n");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "-data-dir=dd -bind=127.0.0.1 -encrypt=x | ==> encrypt has invalid key: illegal base64 data",
                "-data-dir=dd extra | ==> Unexpected extra arguments: [extra]"
            })
    void reportsAgentStartupError(String words, String error) {
        var all = new ArrayList<>(List.of("agent"));
        all.addAll(List.of(words.split(" ")));
        var result = line.run(all.toArray(String[]::new));
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).startsWith(error + "\n");
        assertThat(result.out()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "agent -retry-join provider=aws secret_access_key=pw4711",
        "agent -retry-join-wan=exec=list pw4711",
        "agent extra -retry-join exec=list pw4711",
        "validate -from-consul -retry-join provider=aws secret_access_key=pw4711 .",
        "validate -from-consul -format=json -retry-join-wan=exec=list pw4711",
        "validate -from-consul . -retry-join exec=list pw4711",
        "validate secret_access_key=pw4711 provider=aws"
    })
    void hidesExtraArgumentsThatMayBelongToAutoJoinEntry(String words) {
        var result = line.run(words.split(" "));
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).contains("entry in quotes").doesNotContain("4711");
        assertThat(result.out()).isEmpty();
    }

    @Test
    void validatesQuotedAutoJoinEntry(@TempDir Path empty) {
        var result = line.run(
                "validate",
                "-from-consul",
                "-bind=127.0.0.1",
                "-data-dir=" + empty,
                "-retry-join=exec=list pw4711",
                "-hcl=encrypt_verify_incoming=false",
                empty.toString());
        assertThat(result.out()).contains("PASSED").doesNotContain("4711");
    }

    @ParameterizedTest
    @CsvSource({
        "join|provider=aws secret_access_key=pw4711",
        "join|exec=list|pw4711",
        "setup|-client|-join=provider=aws secret_access_key=pw4711"
    })
    void rejectsAutoJoinEntryAsAddressWithoutPrintingIt(String words) {
        var result = line.run(words.split("\\|"));
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).contains("retry_join").doesNotContain("4711");
    }

    @Test
    void suggestsDevModeAndSetupOnlyIfAgentHasNoArguments() {
        var bare = line.run("agent");
        assertThat(bare.code()).isEqualTo(1);
        assertThat(bare.err())
                .startsWith("==> data_dir cannot be empty\n")
                .contains("registry agent -dev", "registry setup");

        check(line.run("agent", "-bind=127.0.0.1"), 1, "", "==> data_dir cannot be empty\n");
    }

    @Test
    void everyCommandHasSpecAndAction() {
        assertThat(Main.COMMANDS.names())
                .filteredOn(name -> !Main.COMMANDS.isGroup(name))
                .containsExactlyInAnyOrderElementsOf(Main.ACTIONS.keySet());
    }

    @Test
    void mapsAgentFlagsToConfigKeys() throws Exception {
        var flags = Main.COMMANDS.flags("agent");
        flags.parse(
                List.of(
                        "-server",
                        "-bootstrap-expect",
                        "1",
                        "-data-dir",
                        "/tmp/consul",
                        "-node=agent-one",
                        "-config-dir",
                        "d",
                        "-config-file=f",
                        "-http-port=1",
                        "-node-meta=a:b:c",
                        "-node-meta",
                        "k",
                        "-join=x",
                        "-join=y",
                        "-dev"),
                Flags.Trailing.NONE);
        var sources = AgentCommand.sources(flags);
        assertThat(sources.devMode()).isTrue();
        assertThat(sources.paths()).containsExactly("d", "f");
        assertThat(sources.flags())
                .hasToString(
                        "{\"server\":true,\"bootstrap_expect\":1,\"data_dir\":\"/tmp/consul\",\"node_name\":\"agent-one\",\"ports\":{\"http\":1},\"node_meta\":{\"a\":\"b:c\",\"k\":\"\"},\"start_join\":[\"x\",\"y\"]}");
    }

    @Test
    void joinSucceedsIfOneAddressResponds() {
        line.on("PUT /v1/agent/join/127.0.0.1:1", 500, "1 error occurred:\n\t* Failed to join 127.0.0.1: x\n\n")
                .on("PUT /v1/agent/join/127.0.0.1:2", 200, "");
        assertThat(line.run("join", "127.0.0.1:1", "127.0.0.1:2").out())
                .isEqualTo("Successfully joined cluster by contacting 1 nodes.\n");
    }

    @Test
    void printsCheckHistoryAsTable() {
        line.on("GET /v1/health/history?check=x", 200, "[]").on("GET /v1/health/history?check=disk&node=n2", 200, """
                        [{"Time":"2026-01-02T10:00:02.000Z","Node":"n2","From":"passing","To":"","Output":""},
                         {"Time":"2026-01-02T10:00:01.000Z","Node":"n2","From":"","To":"passing","Output":"fine"}]\
                        """);
        check(line.run("checks", "history", "x"), 0, "", "No status changes are recorded for check \"x\".\n");
        check(line.run("checks", "history", "-node=n2", "disk"), 0, """
                Time                      Node  From     To       Output
                2026-01-02T10:00:01.000Z  n2    -        passing  fine
                2026-01-02T10:00:02.000Z  n2    passing  -
                """, "");
    }

    // KV commands.

    @Test
    void importPreservesTrailingSlash() throws IOException {
        // A key's trailing slash is preserved when a prefix is added.
        line.on("PUT /v1/kv/x/cli/?flags=3", 200, "true");
        String folder = write("folder.json", "[{\"key\":\"cli/\",\"flags\":3,\"value\":\"\"}]");
        for (String prefix : List.of("x", "x/", "/x")) {
            check(line.run("kv", "import", "-prefix=" + prefix, "@" + folder), 0, "Imported: x/cli/\n", "");
        }
    }

    @Test
    @SuppressWarnings("InputStreamSlowMultibyteRead") // The input is a few bytes.
    void importKeepsCopyOfStandardInputPrivate() {
        line.on("PUT /v1/kv/cli/a?flags=5", 200, "true");
        byte[] json = pairs("cli/a", 5, "secret").getBytes(StandardCharsets.UTF_8);
        List<String> modes = new ArrayList<>();
        var endOfInput = new InputStream() {
            @Override
            public int read() throws IOException {
                Path temp = Path.of(System.getProperty("java.io.tmpdir"));
                try (var copies = Files.newDirectoryStream(temp, "registry-import-*")) {
                    for (Path copy : copies) {
                        if (copy.toFile().length() == json.length) {
                            modes.add(PosixFilePermissions.toString(Files.getPosixFilePermissions(copy)));
                        }
                    }
                }
                return -1;
            }
        };
        var input = new SequenceInputStream(new ByteArrayInputStream(json), endOfInput);
        check(line.runWith(input, "kv", "import", "-"), 0, "Imported: cli/a\n", "");
        assertThat(modes).containsOnly("rw-------");
    }

    @Test
    void importsKvApiResponse() {
        line.on("PUT /v1/kv/cli/a?flags=5", 200, "true");
        check(line.run("kv", "import", pairs("cli/a", 5, "v1")), 0, "Imported: cli/a\n", "");
        assertThat(line.requests()).containsExactly("PUT /v1/kv/cli/a?flags=5 v1");
    }

    @Test
    void stripsLeadingSlashFromKey() {
        line.on("GET /v1/kv/cli/a", 200, pairs("cli/a", 5, "v1"));
        check(line.run("kv", "get", "/cli/a"), 0, "v1\n", "");
    }

    @ParameterizedTest
    @CsvSource({
        "kv get app//key, app/key",
        "kv get //key, key",
        "kv get -recurse app/./, app/",
        "kv export app/old/../, app/",
        "kv put app//key v, app/key",
        "kv delete -recurse app//, app/",
        "lock locks//job true, locks/job/",
        "lock -n=2 ./job true, job/",
        "watch -type=key -key=app//key, app/key",
        "watch -type=keyprefix -prefix=/app// true, app/"
    })
    void namesNormalizedKeyBeforeAnyRequest(String command, String normalized) {
        var result = line.run(command.split(" "));

        assertThat(result.code()).isOne();
        assertThat(result.err()).contains("The normalized key is \"" + normalized + "\".");
        assertThat(line.requests()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"app/", ".env", "app/.lock", "a..b/...", "app./b"})
    void acceptsKeyWithDotsInItsSegments(String key) {
        assertThat(line.on("PUT /v1/kv/" + key, 200, "true")
                        .run("kv", "put", key)
                        .code())
                .isZero();
    }

    @Test
    void putAcquiresLock() {
        line.on("PUT /v1/kv/l?acquire=s", 200, "true");
        check(line.run("kv", "put", "-acquire", "-session=s", "l"), 0, "Success! Lock acquired on: l\n", "");
    }

    @Test
    void escapesKeysLikeGo() {
        line.on("PUT /v1/kv/a%20b/%C3%A4%3F%25+=", 200, "true");
        check(line.run("kv", "put", "a b/ä?%+="), 0, "Success! Data written to: a b/ä?%+=\n", "");
    }

    @Test
    void lockShortensDefaultSessionName() {
        line.run("lock", "job", "echo " + "x".repeat(2 * FieldLimits.MAX_NAME_LENGTH));

        byte[] body = line.requests().getFirst().split(" ", 3)[2].getBytes(StandardCharsets.UTF_8);
        assertThat(Json.tree(body).path("Name").asString())
                .startsWith("Consul lock for 'echo x")
                .hasSize(FieldLimits.MAX_NAME_LENGTH);
    }

    @Test
    void lockReadsConsistentlyDespiteStaleFlag() {
        line.on("PUT /v1/session/create?stale=", 200, "{\"ID\":\"s\"}");

        line.run("lock", "-stale", "job", "true");

        assertThat(line.requests())
                .filteredOn(request -> request.startsWith("GET"))
                .containsOnly("GET /v1/kv/job/.lock?consistent=");
    }

    // Usage errors.

    /**
     * The command must suggest alternatives even if it is given Consul's {@code snapshot agent} flags, which this CLI
     * does not define.
     */
    @Test
    void snapshotAgentSuggestsAlternatives() {
        var result = line.run("snapshot", "agent", "-interval=1h", "-local-path=/backups");
        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).contains("snapshot save FILE", "cron", "snapshot_agent");
    }

    @Test
    void acceptsFlagsAfterArguments() {
        line.on("GET /v1/health/history?check=disk&node=n2", 200, "[]");
        assertThat(line.run("checks", "history", "disk", "-node=n2", "-format=json")
                        .out())
                .isEqualTo("[]\n");
        assertThat(line.run("help", "why").out()).startsWith("Usage: consul why [options]");
    }

    @Test
    void printsAdviceForAclAndLeaderErrors() {
        line.on("GET /v1/kv/x", 403, "Permission denied");
        assertThat(line.run("kv", "get", "x").err()).contains("set CONSUL_HTTP_TOKEN");
        line.on("GET /v1/kv/x", 403, "ACL not found");
        assertThat(line.run("kv", "get", "x").err()).contains("The token does not exist");
        line.on("GET /v1/kv/x", 403, "ACL not found: auth method \"m\" not found");
        assertThat(line.run("kv", "get", "x").err()).doesNotContain("token");
        line.on("GET /v1/catalog/datacenters", 500, "No cluster leader")
                .on(
                        "GET /v1/health/summary",
                        200,
                        "{\"Leader\":false,\"Problems\":[{\"Title\":\"No leader\",\"Detail\":\"start s1\"}]}");
        assertThat(line.run("catalog", "datacenters").err()).endsWith("\nNo leader: start s1\n");
    }

    @Test
    void validatesServiceDefinitionWithoutAgentSettings() throws IOException {
        String service = "\"service\": {\"name\": \"web\", \"check\": {\"args\": [\"true\"], \"interval\": \"%s\"}}";
        String valid = write("web.json", "{" + service.formatted("10s") + "}");
        check(line.run("validate", valid), 0, "Configuration is valid!\n", "");

        var invalid = line.run("validate", write("bad.json", "{" + service.formatted("often") + "}"));
        assertThat(invalid.code()).isEqualTo(1);
        assertThat(invalid.err()).contains("bad.json", "often");

        String withSettings = write("agent.json", "{\"server\": true, \"bind_addr\": \"127.0.0.1\"}");
        check(line.run("validate", valid, withSettings), 1, "", "Config validation failed: data_dir cannot be empty\n");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    -enable -service=web -wait=1s | require -service and -reason
                    -disable -service=web -wait=1s | require -service and -reason
                    -enable -reason=r -min-passing=1 | require -service and -reason
                    -service=web -reason=r -wait=1s | require -enable or -disable
                    -disable -service=web -reason=r -min-passing=1 | -min-passing requires -enable
                    -enable -service=web -reason=r -wait=5 | Invalid -wait "5"
                    -enable -service=web -reason=r -min-passing=-1 | Invalid -min-passing "-1"
                    -enable -service=web -reason=r -wait=1s -stale | cannot be combined with -stale
                    -enable -service=web -reason=r -wait=1s -datacenter=dc2 | not defined: -datacenter
                    -disable -service=web -reason=r | Reason may only be provided with -enable
                    """)
    void maintRejectsInvalidFlagsBeforeAnyRequest(String flags, String error) {
        var result = line.run(("maint " + flags).split(" "));
        assertThat(result.code()).isOne();
        assertThat(result.err()).contains(error);
        assertThat(line.requests()).isEmpty();
    }

    @Test
    void maintWithoutWaitFlagsSucceedsIfChecksAreUnreadable() {
        String enable = "PUT /v1/agent/service/maintenance/web?enable=true&reason=r";
        String disable = "PUT /v1/agent/service/maintenance/web?enable=false";
        line.on(enable, 200, "").on(disable, 200, "");
        assertThat(line.run("maint", "-enable", "-service=web", "-reason=r").out())
                .isEqualTo("Service maintenance is now enabled for \"web\"\n");
        assertThat(line.run("maint", "-disable", "-service=web").out())
                .isEqualTo("Service maintenance is now disabled for \"web\"\n");
        assertThat(line.requests()).containsExactly(enable, "GET /v1/agent/checks", disable);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    web | disk | _service_maintenance:web | deploy  | true
                    WEB | ''   | _service_maintenance:web | deploy  | true
                    ''  | disk | _node_maintenance        | deploy  | true
                    ''  | disk | _node_maintenance        | DEFAULT | true
                    web | disk | _service_maintenance:web | disk    | false
                    web | disk | _service_maintenance:db  | deploy  | false
                    web | disk | _node_maintenance        | deploy  | false
                    ''  | ''   | _node_maintenance        | DEFAULT | false
                    """)
    void maintNamesEarlierReasonThatStaysInEffect(
            String service, String reason, String id, String earlier, boolean warns) {
        String notes = earlier.replace(
                "DEFAULT",
                "Maintenance mode is enabled for this node, but no reason was provided. This is a default message.");
        String path = service.isEmpty() ? "maintenance" : "service/maintenance/" + service;
        line.on("PUT /v1/agent/" + path + "?enable=true" + (reason.isEmpty() ? "" : "&reason=" + reason), 200, "")
                .on(
                        "GET /v1/agent/checks",
                        200,
                        "{\"%1$s\": {\"CheckID\": \"%1$s\", \"Notes\": \"%2$s\"}}".formatted(id, notes));

        var result = line.run("maint", "-enable", "-service=" + service, "-reason=" + reason);

        assertThat(result.code()).isZero();
        assertThat(result.err()).matches(warns ? "Warning: .* stays in effect: " + notes + "\n" : "");
    }

    @ParameterizedTest
    @CsvSource({"healthy,0", "degraded,1", "maintenance,1", "flapping,1", "down,2", "unknown,3"})
    void statusUsesNagiosExitCodes(String state, int code) {
        line.on("GET /v1/health/summary", 200, """
                {"State": "%s", "Message": "it is so", "Leader": true, "Complete": true, "Problems": []}
                """.formatted(state));
        check(line.run("status"), code, "it is so\n", "");
    }

    @ParameterizedTest
    @CsvSource({"status,404", "why web,404", "why -node=n1,404", "status,500", "why web,403"})
    void suspectsConsulOnlyIfSummaryIsNotFound(String command, int status) {
        line.on("GET /v1/health/summary", status, "");
        line.on("GET /v1/health/summary?service=web", status, "");

        CommandLine.Result result = line.run(command.split(" "));

        assertThat(result.code()).isEqualTo(3);
        assertThat(result.err().contains(line.address() + " is probably Consul"))
                .isEqualTo(status == 404);
    }

    @Test
    void listsSessionsWithLockedKeys() {
        line.on("GET /v1/session/list", 200, "[{\"ID\":\"s\",\"Name\":\"job\",\"Node\":\"n1\",\"TTL\":\"10s\"}]");
        String head = "ID  Name  Node  TTL  Holds\n";
        line.on("GET /v1/kv/?locked=&recurse=", 404, "");
        check(line.run("session", "list"), 0, head + "s   job   n1    10s\n", "");
        line.on(
                "GET /v1/kv/?locked=&recurse=",
                200,
                "[{\"Key\":\"a\",\"Session\":\"s\"},{\"Key\":\"b\",\"Session\":\"s\"}]");
        check(line.run("session", "list"), 0, head + "s   job   n1    10s  a, b\n", "");
    }

    @Test
    void confirmsDestructionOnlyOfExistingSession() {
        line.on("PUT /v1/session/destroy/s", 200, "true").on("GET /v1/session/info/s", 200, "[]");
        check(line.run("session", "destroy", "s"), 0, "", "Warning: session \"s\" does not exist\n");

        line.on("GET /v1/session/info/s", 200, "[{\"ID\":\"s\"}]");
        check(line.run("session", "destroy", "s"), 0, "Session destroyed: s\n", "");
    }

    @Test
    void failsToDestroySessionThatAclsHide() {
        line.on("PUT /v1/session/destroy/s", 403, "Permission denied").on("GET /v1/session/info/s", 200, "[]");

        var result = line.run("session", "destroy", "s");

        assertThat(result.code()).isOne();
        assertThat(result.err()).contains("Permission denied");
    }

    @Test
    void registerWarnsOfSkippedFile() throws IOException {
        String service = write("web.hcl", "service { name = \"web\" }");
        String skipped = write("api.conf", "service { name = \"api\" }");
        line.on("PUT /v1/agent/service/register", 200, "");

        var result = line.run("services", "register", service, skipped);

        assertThat(result.code()).isZero();
        assertThat(result.out()).isEqualTo("Registered service: web\n");
        assertThat(result.err()).startsWith("Warning: skipping file " + skipped);
    }

    @ParameterizedTest
    @CsvSource({"register", "deregister"})
    void warnsIfFilesDefineNoService(String command) throws IOException {
        String file = write("check.hcl", "check { name = \"disk\" ttl = \"1m\" }");

        check(line.run("services", command, file), 0, "", "Warning: no service is defined in " + file + "\n");
    }

    @Test
    void importFailsIfAgentAcceptsNoRegistration() throws IOException {
        Files.createDirectory(directory.resolve("services"));
        assertThat(line.run("import", directory.toString()).code())
                .as("nothing to register")
                .isZero();
        write("services/web", "{\"Service\": {\"ID\": \"web\", \"Service\": \"web\"}}");

        line.on("PUT /v1/agent/service/register", 403, "Permission denied");
        assertThat(line.run("import", directory.toString()).code()).isOne();
        line.on("PUT /v1/agent/service/register", 200, "");
        assertThat(line.run("import", directory.toString()).code()).isZero();
    }

    /** With the operator's token, the checks would stop reaching the catalog when that token is deleted. */
    @Test
    void importKeepsTokenOfService() throws IOException {
        Files.createDirectory(directory.resolve("services"));
        write("services/web", "{\"Token\": \"own\", \"Service\": {\"Service\": \"web\"}}");
        line.on("PUT /v1/agent/service/register", 200, "");

        assertThat(line.run("import", "-token=operator", directory.toString()).code())
                .isZero();
        assertThat(line.requests()).anyMatch(request -> request.contains("\"Token\":\"own\""));
    }

    // Connection settings.

    /** Each token names its source. An empty string stands for an empty file or value. */
    @ParameterizedTest
    @CsvSource({
        "flag-file, flag, variable-file, flag-file",
        "         , flag, variable-file, flag",
        "         ,     , variable-file, variable-file",
        "         , ''  , variable-file, variable-file",
        "''       , flag, variable-file, flag",
        "''       ,     , variable-file, variable",
        "         ,     , ''           , variable"
    })
    void choosesTokenLikeConsul(String flagFile, String flag, String variableFile, String expected) throws IOException {
        line.variable("CONSUL_HTTP_TOKEN", "variable")
                .variable("CONSUL_HTTP_TOKEN_FILE", write("a", variableFile + "\n"));
        var args = new ArrayList<>(List.of("kv", "get", "k"));
        if (flagFile != null) {
            args.add("-token-file=" + write("b", flagFile));
        }
        if (flag != null) {
            args.add("-token=" + flag);
        }

        line.run(args.toArray(String[]::new));

        assertThat(line.header("X-consul-token")).isEqualTo(expected);
    }

    @Test
    void loginCreatesTokenFileThatEnvironmentNames() throws IOException {
        Path sink = directory.resolve("token");
        line.variable("CONSUL_HTTP_TOKEN_FILE", sink.toString()).on("POST /v1/acl/login", 200, "{\"SecretID\":\"s\"}");

        check(
                line.run(
                        "login",
                        "-method=m",
                        "-bearer-token-file=" + write("jwt", "a.b.c"),
                        "-token-sink-file=" + sink),
                0,
                "",
                "");
        assertThat(sink).hasContent("s");
    }

    @Test
    void honorsConsulEnvironmentVariables() throws IOException {
        line.on("GET /v1/kv/x", 200, pairs("x", 0, "v")).on("GET /v1/kv/x?dc=dc2&stale=", 200, pairs("x", 0, "v"));
        line.variable("CONSUL_HTTP_TOKEN", "secret").variable("CONSUL_HTTP_AUTH", "me:pw");
        check(line.run("kv", "get", "x"), 0, "v\n", "");
        assertThat(line.header("X-consul-token")).isEqualTo("secret");
        assertThat(line.header("Authorization")).isEqualTo("Basic bWU6cHc=");
        line.variable("CONSUL_HTTP_TOKEN_FILE", write("token", " filed\n"));
        line.run("kv", "get", "x");
        assertThat(line.header("X-consul-token")).isEqualTo("filed");
        line.run("kv", "get", "-token=given", "x");
        assertThat(line.header("X-consul-token")).isEqualTo("given");
        check(line.run("kv", "get", "-datacenter=dc2", "-stale", "x"), 0, "v\n", "");
        check(line.run("kv", "get", "-namespace=default", "-partition=default", "x"), 0, "v\n", "");
        String address = line.address();
        line.variable("CONSUL_HTTP_ADDR", "127.0.0.1:1");
        check(line.run("kv", "get", "-http-addr=http://" + address, "x"), 0, "v\n", "");
        String port = address.substring(address.lastIndexOf(':'));
        for (String form : List.of(port, "http://" + port, "[127.0.0.1]" + port)) {
            check(line.run("kv", "get", "-http-addr=" + form, "x"), 0, "v\n", "");
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "-namespace=team | -namespace=team: only \"default\" is supported",
                "-partition=team | -partition=team: only \"default\" is supported",
                "-http-addr=ftp://x | Error connecting to Consul agent: \"ftp://x\": expected HOST:PORT, http://HOST:PORT, https://HOST:PORT or unix:///PATH",
                "-http-addr=me:pw@x:1 | Error connecting to Consul agent: \"me:***@x:1\": the address must not contain credentials; set CONSUL_HTTP_AUTH instead",
                "-http-addr=http://me:pw@x:y | Error connecting to Consul agent: \"http://me:***@x:y\": expected HOST:PORT, http://HOST:PORT, https://HOST:PORT or unix:///PATH",
                "-http-addr=unix:///none/x | 'Error querying Consul agent: Get \"unix:///none/x/v1/kv/x\": dial unix /none/x: connect: no such file or directory\nCheck that the agent is running, or set its address with -http-addr.'",
                "-client-cert=x | Error connecting to Consul agent: -client-cert and -client-key must be used together"
            })
    void rejectsInvalidConnectionFlags(String option, String error) {
        check(line.run("kv", "get", option, "x"), 1, "", error + "\n");
    }

    private static String pairs(Object... keysFlagsAndValues) {
        var pairs = new ArrayList<String>();
        for (int at = 0; at < keysFlagsAndValues.length; at += 3) {
            String value = (String) keysFlagsAndValues[at + 2];
            String encoded = value.isEmpty()
                    ? "null"
                    : "\""
                            + Base64.getEncoder()
                                    .encodeToString(value.getBytes(java.nio.charset.StandardCharsets.UTF_8))
                            + "\"";
            pairs.add(
                    "{\"LockIndex\":0,\"Key\":\"%s\",\"Flags\":%s,\"Value\":%s,\"CreateIndex\":325,\"ModifyIndex\":325}"
                            .formatted(keysFlagsAndValues[at], keysFlagsAndValues[at + 1], encoded));
        }
        return "[" + String.join(",", pairs) + "]";
    }

    @ParameterizedTest
    @CsvSource({
        "acl set-agent-token default -h, acl set-agent-token",
        "maint -enable web --help, maint",
        "help acl set-agent-token default, acl set-agent-token",
        "help lock jobs true, lock"
    })
    void requestForHelpDoesNotRunCommand(String words, String command) {
        assertThat(line.run(words.split(" ")).out()).startsWith("Usage: consul " + command);
        assertThat(line.requests()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"kv delete -- -h", "lock jobs df -h"})
    void helpFlagIsArgumentAfterDoubleDashOrInChildCommand(String words) {
        assertThat(line.run(words.split(" ")).out()).isEmpty();
        assertThat(line.requests()).isNotEmpty();
    }

    @Test
    void printsHelpOfCommandWhereverHelpFlagIs() {
        for (String command : Main.ACTIONS.keySet()) {
            List<String> words = List.of(command.split(" "));
            for (int position = 0; position < words.size(); position++) {
                var args = new ArrayList<>(words);
                args.add(position, "--help");
                assertThat(line.run(args.toArray(String[]::new)).out())
                        .as("%s", args)
                        .startsWith("Usage: consul " + command);
            }
        }
        for (String unknown : List.of("sh", "", "+agent")) {
            assertThat(line.run("--help", unknown).out())
                    .isEqualTo(line.run("--help").out());
        }
    }
}
