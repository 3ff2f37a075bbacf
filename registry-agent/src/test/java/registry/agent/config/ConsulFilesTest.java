package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.api.json.Json;
import registry.common.os.TextFiles;
import tools.jackson.databind.JsonNode;

/** Tests that the files that Consul loads also start this agent. */
class ConsulFilesTest {
    /** A value of each type. The string is also a valid duration. */
    private static final Map<String, String> VALUES = Map.of(
            "string", "\"1s\"",
            "bool", "true",
            "number", "1",
            "strings", "[\"a\"]",
            "map", "{\"a\": \"b\"}",
            "header", "{\"a\": [\"b\"]}",
            "object", "{}",
            "objects", "[{}]");

    private static final String OTHERS = """
            service { name = "other" }
            check { name = "disk" ttl = "1m" }
            """;

    @TempDir
    private Path directory;

    @Test
    void knowsEveryKeyOfConsul() {
        List<String> lines = TextFiles.resource(getClass(), "consul-1.22-keys.txt")
                .lines()
                .filter(line -> !line.startsWith("#"))
                .toList();
        var errors = new ArrayList<String>();
        for (String line : lines) {
            String[] parts = line.split(" ", 2);
            String json = VALUES.get(parts[1]);
            for (String key : List.of(parts[0].split("\\.")).reversed()) {
                json = (key.endsWith("[]") ? "{\"%s\": [%s]}" : "{\"%s\": %s}").formatted(key.replace("[]", ""), json);
            }
            JsonNode tree = Json.tree(json.getBytes(StandardCharsets.UTF_8));
            try {
                SourceValidator.check(new SourceReader.Source("f.json", null, /* isHcl= */ false, tree), _ -> {});
            } catch (ConfigException e) {
                errors.add(e.getMessage());
            }
        }
        assertThat(lines).hasSizeGreaterThan(400);
        assertThat(errors).isEmpty();
    }

    @Test
    void startsCheckWithUnknownStatusAsCritical() {
        var sources = new Sources(directory).file("f.hcl", """
                                service { name = "db" check { ttl = "1m" status = "failing" } }
                                check { name = "disk" ttl = "1m" status = "unknown" }
                                """);
        AgentConfig.Definitions definitions = sources.config().definitions();

        assertThat(definitions.services().getFirst().checks().getFirst().status())
                .isEqualTo("critical");
        assertThat(definitions.checks().getFirst().status()).isEqualTo("critical");
        assertThat(sources.warnings())
                .hasSize(2)
                .first()
                .asString()
                .startsWith("f.hcl: service.check.status: \"failing\" is not passing");
    }

    static Stream<String> unsupportedChecks() {
        return Stream.of(
                "http = \"http://a/\" interval = \"1s\" header { \"Bad Name\" = [\"x\"] }",
                "http = \"http://a/\" interval = \"1s\" method = \"G T\"",
                "os_service = \"x\" interval = \"1s\"",
                "ttl = \"1m\" namespace = \"team\"",
                "ttl = \"1m\" id = \"" + "x".repeat(256) + "\"");
    }

    static Stream<String> unsupportedServices() {
        return Stream.concat(
                unsupportedChecks().map("check { %s }"::formatted),
                Stream.of(
                        "address = \"0.0.0.0\"",
                        "ports = [{ name = \"http\" port = 80 default = true }]",
                        "partition = \"team\"",
                        "tags = [" + "\"a\",".repeat(DefinitionValidator.MAX_TAGS + 1) + "]",
                        "checks = [" + "{ ttl = \"1m\" },".repeat(DefinitionValidator.MAX_CHECKS + 1) + "]"));
    }

    @ParameterizedTest
    @MethodSource("unsupportedServices")
    void skipsUnsupportedServiceWithItsStandaloneChecks(String fields) {
        var sources = new Sources(directory)
                .file("a.hcl", "check { name = \"c\" service_id = \"web\" ttl = \"1m\" }")
                .file("b.hcl", "service { name = \"web\" %s }".formatted(fields));

        assertLoadsOnlyOthers(sources);
        assertThat(sources.warnings())
                .singleElement()
                .asString()
                .startsWith("b.hcl: service: service \"web\" is not registered: ");
        assertThatThrownBy(() -> ConfigLoader.servicesIn(List.of(directory + "/b.hcl"), _ -> {}))
                .isInstanceOf(ConfigException.class);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            address = "0.0.0.0" check { ttl = "1m" } | port = 80                     | true
            check { ttl = "1m" }                     | address = "0.0.0.0"           | false
            check { ttl = "1m" namespace = "team" }  | port = 80                     | false
            check { ttl = "1m" namespace = "team" }  | check { ttl = "1m" id = "c" } | false
            check { ttl = "1m" namespace = "team" }  | check { ttl = "1m" }          | true
            """)
    void skipsRedefinedServiceOnlyIfUnsupportedPartRemains(String first, String second, boolean isRegistered) {
        var sources = new Sources(directory)
                .file("a.hcl", "service { name = \"web\" %s }".formatted(first))
                .file("b.hcl", "service { name = \"WEB\" %s }".formatted(second));

        assertThat(sources.config().definitions().services()).hasSize(isRegistered ? 2 : 0);
        assertThat(sources.warnings()).hasSize(isRegistered ? 1 : 2);
        assertThat(sources.warnings().getFirst()).endsWith("the earlier checks are kept unless it reuses their IDs");
    }

    @Test
    void rejectsDisabledScriptInEarlierDefinitionOfService() {
        var sources = new Sources(directory)
                .file("a.hcl", "service { name = \"web\" check { args = [\"true\"] interval = \"1s\" } }")
                .file("b.hcl", "service { name = \"web\" } enable_local_script_checks = false");

        assertThat(sources.loadError()).startsWith("a.hcl: Scripts are disabled");
    }

    @ParameterizedTest
    @MethodSource("unsupportedChecks")
    void skipsServiceOfUnsupportedStandaloneCheck(String fields) {
        var sources = new Sources(directory)
                .file("a.hcl", "check { name = \"c\" service_id = \"WEB\" %s }".formatted(fields))
                .file("b.hcl", "service { name = \"web\" }");

        assertLoadsOnlyOthers(sources);
        assertThat(sources.warnings()).hasSize(2).allMatch(text -> text.contains("not registered"));
    }

    private static void assertLoadsOnlyOthers(Sources sources) {
        AgentConfig.Definitions definitions =
                sources.file("z.hcl", OTHERS).config().definitions();
        assertThat(definitions.services()).extracting(ServiceDefinition::id).containsExactly("other");
        assertThat(definitions.checks()).extracting(CheckDefinition::name).containsExactly("disk");
    }

    /** A mistake must fail a reload as in Consul, instead of deregistering a working service. */
    @Test
    void rejectsSkippedServiceThatConsulAlsoRejects() {
        String file = "service { name = \"a\" address = \"0.0.0.0\" check { tcp = \"a:1\" } }";
        assertThat(new Sources(directory).file("f.hcl", file).loadError()).contains("Interval must be > 0");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "service { name = \"a\" port = 70000 }",
                "session_ttl_min = \"0s\"",
                "default_intention_policy = \"deny\"",
                "telemetry { dogstatsd_addr = \"unix:///run/datadog.sock\" }",
                "watches { type = \"nodes\" handler_type = \"http\" http_handler_config { path = \"a/b\" } }"
            })
    void loadsUnusualValue(String file) {
        assertThat(new Sources(directory).file("f.hcl", file).load().errors()).isEmpty();
    }

    @Test
    void resolvesRecursorName() {
        assertThat(new Sources(directory)
                        .file("f.hcl", "recursors = [\"localhost:5353\"]")
                        .config()
                        .dns()
                        .recursion()
                        .servers())
                .containsExactly(new InetSocketAddress("localhost", 5353));
    }

    @Test
    void allowsTransactionAsLargeAsValue() {
        var sources = new Sources(directory).file("f.hcl", "limits { kv_max_value_size = 4194304 }");
        assertThat(sources.config().http().limits().txnMaxReqLen()).isEqualTo(4194304);
    }
}
