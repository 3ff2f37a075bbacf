package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.cli.Flags;
import registry.common.os.TextFiles;

/** Tests the commands and flags that Consul added after 1.9. */
class ConsulCommandsTest {
    private static final String CLIENT_FLAGS =
            "http-addr= token= token-file= ca-file= ca-path= client-cert= client-key= tls-server-name=";
    private static final String ID = "166423ba-beff-2100-7671-580838a3ad2e";
    private static final String DNS = "{'TemplateName':'builtin/dns'}";
    private static final String WEB = "{'TemplateName':'builtin/service','TemplateVariables':{'Name':'web'}}";

    @AutoClose
    private CommandLine line;

    @TempDir
    private Path directory;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    @Test
    void everyCommandAndFlagIsDefinedOrReportedAsUnsupported() {
        List<String> commands = TextFiles.resource(getClass(), "consul-1.22-commands.txt")
                .lines()
                .filter(each -> !each.startsWith("#"))
                .toList();
        var unknown = new ArrayList<String>();
        for (String command : commands) {
            String[] parts = command.replace("+client", CLIENT_FLAGS).split(": ?", 2);
            if (!Main.ACTIONS.containsKey(parts[0])) {
                var result = line.run(parts[0].split(" "));
                assertThat(result.code()).as(parts[0]).isEqualTo(1);
                assertThat(result.err()).as(parts[0]).containsIgnoringCase("not supported");
                continue;
            }
            Flags flags = CommandLine.flags(parts[0]);
            for (String flag : parts[1].isEmpty() ? List.<String>of() : List.of(parts[1].split(" "))) {
                String name = flag.replace("=", "");
                if (!flags.names().contains(name) || flags.takesValue(name) != flag.endsWith("=")) {
                    unknown.add(parts[0] + " -" + flag);
                }
            }
        }
        assertThat(commands).hasSizeGreaterThan(100);
        assertThat(unknown).isEmpty();
    }

    @Test
    void unsupportedFlagFailsBeforeAnyRequest() {
        var result = line.run("force-leave", "-wan", "s1.dc2");

        assertThat(result.code()).isEqualTo(1);
        assertThat(result.err()).startsWith("-wan is not supported: there is no WAN pool");
        assertThat(line.requests()).isEmpty();
    }

    @Test
    void ignoredFlagPrintsWarning() {
        var result = line.on("GET /v1/config/a", 200, "[]").run("config", "list", "-kind=a", "-filter=x");

        assertThat(result.code()).isZero();
        assertThat(result.err()).startsWith("Warning: -filter has no effect: ");
        assertThat(line.run("-autocomplete-install").code()).isZero();
    }

    @ParameterizedTest
    @ValueSource(strings = {"CONSUL_NAMESPACE", "CONSUL_PARTITION"})
    void rejectsTenancyFromEnvironment(String variable) {
        var result = line.variable(variable, "team").run("kv", "delete", "-recurse", "a");

        assertThat(result.err()).startsWith(variable + "=team: only \"default\" is supported");
        assertThat(line.requests()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "token create -templated-policy builtin/service -var name:web | " + WEB,
                "token create -templated-policy builtin/service -var name:web -var name:a:b | "
                        + WEB
                        + ",{'TemplateName':'builtin/service','TemplateVariables':{'Name':'a:b'}}",
                "role create -name r -templated-policy builtin/dns | " + DNS,
                "token update -id ID -append-templated-policy builtin/service -var name:web | " + WEB + "," + DNS,
                "role update -id ID -append-templated-policy builtin/dns | " + DNS,
                "token update -id ID -description d | " + DNS,
                "token update -id ID -replace-templated-policy builtin/service -var Name:web | " + WEB,
                "role update -id ID -replace-templated-policy builtin/service -var name:web | " + WEB
            })
    void attachesTemplatedPolicies(String command, String expected) {
        String existing = json("{'Name':'r','TemplatedPolicies':[" + DNS + "]}");
        line.on("GET /v1/acl/token/" + ID, 200, existing).on("GET /v1/acl/role/" + ID, 200, existing);

        line.run(("acl " + command.replace("ID", ID)).split(" "));

        assertThat(line.requests().getLast()).contains(json("'TemplatedPolicies':[" + expected + "]"));
    }

    @Test
    void readsTemplateVariableInLowercase() {
        String role = json("{'Name':'r','TemplatedPolicies':[" + WEB.replace("'Name'", "'name'") + "]}");
        line.on("GET /v1/acl/role/" + ID, 200, role).on("PUT /v1/acl/role/" + ID, 200, role);

        var result = line.run(
                "acl", "role", "update", "-id=" + ID, "-append-templated-policy=builtin/service", "-var=name:web");

        assertThat(line.requests().getLast()).containsOnlyOnce("builtin/service");
        assertThat(result.out()).contains("Name: web");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "TemplatedPolicy 'builtin/service' { Name = 'web' }\nTemplatedPolicy 'builtin/dns' {}",
                "{'TemplatedPolicy': {'builtin/service': [{'name': 'web'}], 'builtin/dns': [{}]}}"
            })
    void readsTemplatedPoliciesFromFile(String text) throws IOException {
        Path file = Files.writeString(directory.resolve("policies"), json(text));

        line.run("acl", "token", "create", "-templated-policy-file", file.toString());

        assertThat(line.requests().getLast()).contains(json("[" + WEB + "," + DNS + "]"));
    }

    @Test
    void previewsTemplatedPolicy() {
        line.on("POST /v1/acl/templated-policy/preview/builtin/node", 200, json("{'Rules':'the rules'}"));

        var result = line.run("acl", "templated-policy", "preview", "-name=builtin/node", "-var=name:n1");

        assertThat(result.out()).endsWith("Rules:\nthe rules\n");
        assertThat(line.requests().getLast()).endsWith(json("{'Name':'n1'}"));
    }

    @Test
    void showsRulesOfExpandedToken() {
        line.on(
                "GET /v1/acl/token/self?expanded=",
                200,
                json("{'ExpandedPolicies':[{'Name':'p','Rules':'a\\nb'}],'AgentACLDefaultPolicy':'deny'}"));

        assertThat(line.run("acl", "token", "read", "-self", "-expanded").out())
                .endsWith("   Policy Name: p\n      a\n      b\nDefault Policy: deny\n");
    }

    private static String json(String text) {
        return text.replace('\'', '"');
    }
}
