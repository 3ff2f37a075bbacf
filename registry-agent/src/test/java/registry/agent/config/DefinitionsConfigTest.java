package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.api.ServiceAddress;
import registry.api.Weights;

/** Tests how {@link ConfigLoader} reads service, check and watch definitions. */
class DefinitionsConfigTest {
    @TempDir
    private Path directory;

    private Sources sources;

    @BeforeEach
    void createSources() {
        sources = new Sources(directory);
    }

    @Test
    void collectsServicesAndChecksFromAllSources() throws ConfigException {
        sources.file("a.json", "{\"service\": {\"name\": \"a\"}, \"check\": {\"name\": \"ca\", \"ttl\": \"1m\"}}")
                .file(
                        "b.json",
                        "{\"service\": {\"name\": \"b\"}, \"services\": [{\"name\": \"c\"}, {\"name\": \"d\"}]}")
                .file("c.json", "{\"checks\": [{\"name\": \"cb\", \"ttl\": \"1m\"}]}");
        AgentConfig.Definitions definitions = sources.config().definitions();
        assertThat(definitions.services()).extracting(ServiceDefinition::name).containsExactly("a", "c", "d", "b");
        assertThat(definitions.checks()).extracting(CheckDefinition::name).containsExactly("ca", "cb");
    }

    @Test
    void keepsDefinitionsOfDuplicateIdInOrderAndWarns() throws ConfigException {
        sources.file("a.json", "{\"service\": {\"name\": \"web\", \"port\": 1}}")
                .file("b.json", "{\"service\": {\"id\": \"WEB\", \"name\": \"other\", \"port\": 2}}");
        assertThat(sources.config().definitions().services())
                .extracting(ServiceDefinition::port)
                .containsExactly(1, 2);
        assertThat(sources.warnings())
                .containsExactly("service \"WEB\" is defined in both a.json and b.json; the latter definition is used");
        assertThat(sources.path("b.json").warnings())
                .as("reading a file twice adds no warning")
                .hasSize(1);
    }

    @Test
    void convertsLegacyScriptCheckToShellCommand() throws ConfigException, IOException {
        try (var in = DefinitionsConfigTest.class.getResourceAsStream("web.json")) {
            sources.file("web.json", new String(in.readAllBytes(), StandardCharsets.UTF_8));
        }
        ServiceDefinition service = sources.config().definitions().services().getFirst();
        assertThat(service.id()).isEqualTo("web");
        assertThat(service.name()).isEqualTo("web");
        assertThat(service.tags()).containsExactly("blue");
        assertThat(service.port()).isEqualTo(80);
        CheckDefinition check = service.checks().getFirst();
        assertThat(check.args()).containsExactly("/bin/sh", "-c", "pgrep nginx >/dev/null");
        assertThat(check.interval()).isEqualTo(Duration.ofSeconds(10));
        assertThat(check.type()).isEqualTo("script");
    }

    @Test
    void parsesAllServiceFields() throws ConfigException {
        sources.file("s.json", """
                {"service": {"id": "w1", "name": "web", "tags": ["a", "b"], "address": "10.0.0.1", "port": 80, "kind": "x",
                  "meta": {"k": "v"}, "tagged_addresses": {"wan": {"address": "1.2.3.4", "port": 81}},
                  "weights": {"passing": 5, "warning": 2}, "enable_tag_override": true, "token": "t",
                  "check": {"http": "http://x", "interval": "10s"},
                  "checks": [{"tcp": "x:1", "interval": "1m", "timeout": "1s"}]}}
                """);
        ServiceDefinition service = sources.config().definitions().services().getFirst();
        assertThat(service.id()).isEqualTo("w1");
        assertThat(service.weights()).isEqualTo(new Weights(5, 2));
        assertThat(service.taggedAddresses()).containsEntry("wan", new ServiceAddress("1.2.3.4", 81));
        assertThat(service.enableTagOverride()).isTrue();
        assertThat(service.token()).isEqualTo("t");
        assertThat(service.checks()).extracting(CheckDefinition::type).containsExactly("tcp", "http");
    }

    @Test
    void acceptsTaggedAddressesInSingleElementLists() throws ConfigException {
        sources.file("s.json", """
                {"service": [{"name": "web", "tagged_addresses": [{"wan": [{"address": "1.2.3.4", "port": 81}]}]}]}
                """);
        ServiceDefinition service = sources.config().definitions().services().getFirst();
        assertThat(service.taggedAddresses()).containsEntry("wan", new ServiceAddress("1.2.3.4", 81));
    }

    @Test
    void parsesAllCheckFields() throws ConfigException {
        sources.file("c.json", """
                {"check": {"id": "i", "name": "n", "notes": "o", "service_id": "s", "token": "t", "status": "passing",
                  "http": "https://x", "method": "PUT", "header": {"X": ["a", "b"]}, "body": "b", "tls_skip_verify": true,
                  "interval": "1m30s", "timeout": "500ms", "success_before_passing": 2, "failures_before_critical": 3,
                  "deregister_critical_service_after": "1h", "output_max_size": 10}}
                """);
        CheckDefinition check = sources.config().definitions().checks().getFirst();
        assertThat(check.serviceId()).isEqualTo("s");
        assertThat(check.status()).isEqualTo("passing");
        assertThat(check.kindMembers())
                .hasToString("{Body=\"b\", Header={\"X\":[\"a\",\"b\"]}, HTTP=\"https://x\", Method=\"PUT\"}");
        assertThat(check.tlsSkipVerify()).isTrue();
        assertThat(check.interval()).isEqualTo(Duration.ofSeconds(90));
        assertThat(check.timeout()).isEqualTo(Duration.ofMillis(500));
        assertThat(check.successBeforePassing()).isEqualTo(2);
        assertThat(check.failuresBeforeCritical()).isEqualTo(3);
        assertThat(check.deregisterCriticalServiceAfter()).isEqualTo(Duration.ofHours(1));
        assertThat(check.outputMaxSize()).isEqualTo(10);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{\"check\": {\"name\": \"c\", \"ServiceID\": \"s\", \"ttl\": \"1m\"}}",
                "{\"check\": {\"name\": \"c\", \"ScriptArgs\": [\"true\"], \"interval\": \"1m\"}}",
                "{\"check\": {\"name\": \"c\", \"args\": [\"true\"], \"DockerContainerID\": \"x\", \"interval\": \"1m\"}}",
                "{\"check\": {\"name\": \"c\", \"http\": \"http://x\", \"TLSSkipVerify\": true, \"interval\": \"1m\"}}",
                "{\"check\": {\"name\": \"c\", \"script_args\": [\"true\"], \"interval\": \"1m\"}}",
                "{\"check\": {\"name\": \"c\", \"dockerContainerId\": \"x\", \"script\": \"true\", \"interval\": \"1m\"}}",
                "{\"check\": {\"name\": \"c\", \"CheckID\": \"x\", \"ttl\": \"1m\"}}",
                "{\"check\": {\"name\": \"c\", \"ttl\": \"1m\", \"DeregisterCriticalServiceAfter\": \"1h\"}}"
            })
    void acceptsAliasesOfCheckFields(String file) throws ConfigException {
        assertThat(sources.file("a.json", file).config().definitions().checks()).hasSize(1);
    }

    @Test
    void formatFlagAllowsSingleHclBlockInListWhateverTheFileName() {
        sources.format("hcl").file("consul.conf", """
                        services { name = "web" checks { ttl = "1m" } }
                        checks { name = "disk" ttl = "1m" }
                        watches { type = "nodes" args = ["true"] }
                        """);

        AgentConfig.Definitions definitions = sources.config().definitions();

        assertThat(definitions.services().getFirst().checks()).hasSize(1);
        assertThat(definitions.checks()).hasSize(1);
        assertThat(definitions.watches()).hasSize(1);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    type="checks" args=["x"] %s | service=""
                    type="checks" args=["x"] %s | state="" service="" filter="" datacenter="" token=""
                    type="checks" args=["x"] state="critical" %s | service=""
                    type="checks" args=["x"] service="web" %s | state=""
                    type="nodes" args=["x"] %s | handler="" handler_type=""
                    type="health" args=["x"] %s | risk_delay=""
                    type="nodes" handler_type="http" http_handler_config { path="http://a" %s } | method="" timeout=""
                    type="health" handler_type="http" http_handler_config { path="http://a" %s } | timeout=""
                    """)
    void emptyWatchParameterIsSameAsAbsentOne(String watch, String emptyParameters) {
        sources.file("a.hcl", "watches { %s }".formatted(watch.formatted("")))
                .file("b.hcl", "watches { %s }".formatted(watch.formatted(emptyParameters)));

        List<WatchDefinition> watches = sources.config().definitions().watches();

        assertThat(watches).hasSize(2).containsOnly(watches.getFirst());
    }

    @Test
    void schemeOfWatchHandlerIsCaseInsensitive() {
        sources.file("a.hcl", """
                watches { type = "nodes" handler_type = "http" http_handler_config { path = "HTTPS://a/" } }
                """);

        assertThat(sources.config().definitions().watches()).hasSize(1);
    }

    @Test
    void ignoresServiceMeshWatchesWithWarning() throws ConfigException {
        sources.file("w.json", """
                {"watches": [{"type": "connect_roots", "args": ["x"]}, {"type": "nodes", "args": ["x"]}]}
                """);
        assertThat(sources.config().definitions().watches())
                .extracting(WatchDefinition::type)
                .containsExactly("nodes");
        assertThat(sources.warnings())
                .containsExactly(
                        "w.json: watches[0] has no effect: watches of type connect_roots require a service mesh");
    }

    @Test
    void usesConsulDefaultsForOmittedDefinitionFields() throws ConfigException {
        sources.file("a.hcl", """
                service { name = "a" weights { warning = 5 } }
                check { id = "web-alias" alias_service = "a" }
                """);
        AgentConfig.Definitions definitions = sources.config().definitions();
        assertThat(definitions.services().getFirst().weights()).isEqualTo(new Weights(1, 5));
        assertThat(definitions.checks().getFirst().name()).isEqualTo("web-alias");
    }

    /**
     * A group-writable file must not cause a warning, because the Puppet module for Consul writes each definition file
     * with mode 0664.
     */
    @ParameterizedTest
    @CsvSource({"rw-rw-r--, false", "rw-rw----, false", "rw-r---w-, true", "rw-rw-rw-, true"})
    void acceptsScriptChecksAndWarnsIfFileIsWorldWritable(String mode, boolean warned) throws Exception {
        sources.file("w.json", "{\"check\": {\"name\": \"c\", \"args\": [\"true\"], \"interval\": \"1m\"}}")
                .mode("w.json", mode);
        assertThat(sources.config().definitions().checks()).hasSize(1);
        assertThat(sources.warnings())
                .isEqualTo(
                        warned
                                ? List.of(
                                        "w.json: the file is world-writable, so any local user can run commands as the agent; to fix this: chmod o-w w.json")
                                : List.of());
    }

    @Test
    void rejectsScriptChecksWhenDisabled() throws ConfigException {
        sources.file(
                        "w.json",
                        "{\"service\": {\"name\": \"a\", \"check\": {\"args\": [\"true\"], \"interval\": \"1m\"}}}")
                .flags("{\"enable_local_script_checks\": false}");
        assertThat(sources.loadError())
                .isEqualTo(
                        "w.json: Scripts are disabled on this agent; to enable, configure 'enable_script_checks' or 'enable_local_script_checks' to true");
        assertThat(sources.flags("{\"enable_script_checks\": true}")
                        .config()
                        .definitions()
                        .services())
                .hasSize(1);
    }
}
