package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests empty values of flags, and combinations in which a flag would have no effect. */
class FlagValuesTest {
    private static final String ID = "166423ba-beff-2100-7671-580838a3ad2e";
    private static final String OBJECT = """
            {"ID": "%s", "Name": "n", "Description": "d", "DisplayName": "x", "TokenLocality": "global",
             "Selector": "s", "BindType": "role", "BindName": "r", "TemplatedPolicies": [{"TemplateName": "builtin/dns"}]}
            """.formatted(ID);

    @TempDir
    private Path directory;

    private record Outcome(CommandLine.Result result, List<String> requests) {}

    /** Runs a command. ID stands for the ID of every object, and FILE for a service definition. */
    private Outcome run(String command) throws IOException {
        Path file = Files.writeString(directory.resolve("web.hcl"), "service { name = \"web\" }");
        try (var line = new CommandLine()) {
            for (String path : List.of(
                    "token/" + ID, "role/" + ID, "policy/" + ID, "binding-rule/" + ID, "auth-method/n", "token")) {
                line.on("GET /v1/acl/" + path, 200, OBJECT).on("PUT /v1/acl/" + path, 200, OBJECT);
            }
            line.on("GET /v1/acl/binding-rules", 200, "[" + OBJECT + "]")
                    .on("GET /v1/agent/self", 200, "{}")
                    .on("PUT /v1/agent/maintenance?enable=true", 200, "")
                    .on("PUT /v1/kv/k", 200, "true")
                    .on("GET /v1/catalog/node/n1", 200, "null")
                    .on("GET /v1/health/service/web", 200, "[]");
            var result = line.run(
                    command.replace("ID", ID).replace("FILE", file.toString()).split(" "));
            return new Outcome(result, line.requests());
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    acl token read          | -id=                            | -accessor-id=ID
                    acl token create        | -templated-policy=              | -policy-name=p
                    acl token update        | -description=                   | -id=ID
                    acl token update        | -replace-templated-policy=      | -id=ID
                    acl token update        | -replace-templated-policy-file= | -id=ID
                    acl role update         | -name= -description=            | -id=ID
                    acl auth-method update  | -description= -display-name=    | -name=n
                    acl auth-method update  | -token-locality=                | -name=n
                    acl binding-rule update | -description= -bind-name=       | -id=ID
                    acl binding-rule update | -bind-type=                     | -id=ID
                    lock                    | -name=                          | job true
                    monitor                 | -log-level=                     | --
                    services register       | -name= -address=                | FILE
                    watch                   | -passingonly=                   | -type=service -service=web
                    """)
    void emptyValueMeansNotSet(String command, String emptyFlags, String others) throws IOException {
        Outcome expected = run(command + " " + others);

        assertThat(expected.requests()).isNotEmpty();
        assertThat(run(command + " " + emptyFlags + " " + others)).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource({"policy, description, Description", "binding-rule, selector, Selector"})
    void emptyValueClearsField(String kind, String flag, String field) throws IOException {
        assertThat(run("acl %s update -id=ID -%s=".formatted(kind, flag))
                        .requests()
                        .getLast())
                .contains("\"" + field + "\":\"\"");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    acl token create -policy-name=p -expires-ttl= | Invalid -expires-ttl
                    acl auth-method create -name=n -type=jwt -max-token-ttl= | Invalid -max-token-ttl
                    acl auth-method update -name=n -max-token-ttl= | Invalid -max-token-ttl
                    operator autopilot set-config -last-contact-threshold= | Invalid -last-contact-threshold
                    operator autopilot set-config -server-stabilization-time= | Invalid -server-stabilization-time
                    kv delete -cas -modify-index=00 k | Cannot delete a key that does not exist
                    acl token update -id=ID -policy-name=a -append-policy-name=b | Cannot combine -policy-name with -append-policy-name
                    acl token update -id=ID -role-name=a -append-role-id=ID | Cannot combine -role-name with -append-role-id
                    acl token update -id=ID -node-identity=a:b -append-node-identity=c:d | Cannot combine -node-identity
                    acl check -self -id=ID acl:read | Specify either -self or
                    keyring -datacenter=dc2 -use=KEY | not defined: -datacenter
                    maint -datacenter=dc2 -enable | not defined: -datacenter
                    reload -datacenter=dc2 | not defined: -datacenter
                    join -datacenter=dc2 host | not defined: -datacenter
                    info -datacenter=dc2 | not defined: -datacenter
                    monitor -datacenter=dc2 | not defined: -datacenter
                    debug -datacenter=dc2 -duration=1s | not defined: -datacenter
                    catalog nodes web | Too many arguments (expected 0, got 1)
                    catalog services web | Too many arguments (expected 0, got 1)
                    catalog datacenters dc2 | Too many arguments (expected 0, got 1)
                    logout SECRET | Too many arguments (expected 0, got 1)
                    """)
    void changesNothingAfterInvalidFlags(String command, String error) throws IOException {
        Outcome outcome = run(command);

        assertThat(outcome.result().code()).isOne();
        assertThat(outcome.result().err()).contains(error);
        assertThat(outcome.requests()).allMatch(request -> request.startsWith("GET"));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    maint -enable                   | web               | takes no arguments
                    acl token create -policy-name=p | true -secret=4711 | takes no arguments
                    acl token update -id=ID         | -var=name:web     | -var has no effect
                    kv put k                        | -session=s        | -session has no effect
                    kv put k                        | -modify-index=1   | -modify-index has no effect
                    catalog services -node=n1       | -node-meta=a=b    | -node-meta has no effect
                    """)
    void warnsOfWordsThatConsulIgnores(String command, String ignored, String warning) throws IOException {
        Outcome plain = run(command);
        Outcome outcome = run(command + " " + ignored);

        assertThat(plain.result().err()).doesNotContain("Warning");
        assertThat(outcome.result().code()).isZero();
        assertThat(outcome.result().err()).contains(warning).doesNotContain("4711");
        assertThat(outcome.requests()).isEqualTo(plain.requests());
    }

    @ParameterizedTest
    @CsvSource({"-recurse, keys=", "-recurse=false, keys=&separator=%2F", "-recurse -separator=., keys=&separator=."})
    void listsKeysAtEveryDepthWithRecurse(String flags, String query) throws IOException {
        assertThat(run("kv get -keys app " + flags).requests()).containsExactly("GET /v1/kv/app?" + query);
    }
}
