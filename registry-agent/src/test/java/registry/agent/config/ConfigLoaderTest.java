package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.check.CheckDefinition;
import registry.agent.token.AgentTokenType;
import registry.api.ServiceAddress;
import registry.api.Weights;
import registry.common.acl.DefaultPolicy;
import registry.common.identity.FailureTimeouts;
import registry.common.net.HostPort;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.rpc.transport.TransportTls;
import registry.server.config.AclConfig;
import registry.server.config.ServerConfig;

class ConfigLoaderTest {
    @TempDir
    private Path directory;

    private Sources sources;

    @BeforeEach
    void createSources() {
        sources = new Sources(directory);
    }

    // The following tests cover default values.

    @Test
    void usesConsulDefaults() throws ConfigException {
        AgentConfig config = sources.config();
        assertThat(config.node().server()).isFalse();
        assertThat(config.server().bootstrapExpect()).isZero();
        assertThat(config.node().datacenter()).isEqualTo("dc1");
        assertThat(config.node().name()).isEqualTo("here");
        assertThat(config.addresses().bind()).isEqualTo("0.0.0.0");
        assertThat(config.addresses().advertise()).isEqualTo("10.0.0.7");
        assertThat(config.http().addresses()).containsExactly("127.0.0.1");
        assertThat(config.ports()).isEqualTo(new AgentConfig.Ports(8600, 8500, -1, 8301, 8302, 8300));
        assertThat(config.addresses().tagged())
                .containsExactlyInAnyOrderEntriesOf(
                        Map.of("lan", "10.0.0.7", "lan_ipv4", "10.0.0.7", "wan", "10.0.0.7", "wan_ipv4", "10.0.0.7"));
        assertThat(config.process().leaveOnTerminate()).isTrue();
        assertThat(config.process().skipLeaveOnInterrupt()).isFalse();
        assertThat(config.checks().enableScripts()).isFalse();
        assertThat(config.checks().enableLocalScripts()).isTrue();
        assertThat(config.checks().updateInterval()).isEqualTo(Duration.ofMinutes(5));
        assertThat(config.checks().outputMaxSize()).isEqualTo(4096);
        assertThat(config.queries().defaultTime()).isEqualTo(Duration.ofMinutes(5));
        assertThat(config.queries().maxTime()).isEqualTo(Duration.ofMinutes(10));
        assertThat(config.gossip().reconnectTimeout()).isEqualTo(Duration.ofHours(72));
        assertThat(config.server().electionTimeoutMillis()).isEqualTo(1_000);
        assertThat(config.log().level()).isEqualTo("INFO");
        assertThat(config.http().limits().kvMaxValueSize()).isEqualTo(524288);
    }

    @Test
    void serverDoesNotLeaveOnSignalsByDefault() throws ConfigException {
        AgentConfig config =
                sources.flags("{\"server\": true, \"bootstrap_expect\": 1}").config();
        assertThat(config.process().leaveOnTerminate()).isFalse();
        assertThat(config.process().skipLeaveOnInterrupt()).isTrue();
        assertThat(config.server().bootstrapExpect()).isEqualTo(1);
    }

    @Test
    void devModeRunsSingleServerOnLoopbackWithoutDataDirectory() throws ConfigException {
        AgentConfig config = sources.dev().host().config();
        assertThat(config.node().devMode()).isTrue();
        assertThat(config.node().server()).isTrue();
        assertThat(config.server().bootstrapExpect()).isEqualTo(1);
        assertThat(config.node().dataDir()).isNull();
        assertThat(config.addresses().bind()).isEqualTo("127.0.0.1");
        assertThat(config.addresses().advertise()).isEqualTo("127.0.0.1");
        assertThat(config.log().level()).isEqualTo("DEBUG");
    }

    @Test
    void devModeIgnoresSnapshotAgentAndWarnsAboutDataDirectory() throws ConfigException {
        sources.dev().file("site.hcl", "data_dir = \"/etc/passwd\"\nsnapshot_agent { command = \"upload\" }");
        assertThat(sources.config().snapshotAgent()).isNull();
        assertThat(sources.reload(sources.load()).config().snapshotAgent()).isNull();
        assertThat(sources.warnings())
                .satisfiesExactly(
                        warning -> assertThat(warning).startsWith("data_dir is ignored with -dev"),
                        warning -> assertThat(warning).startsWith("snapshot_agent is ignored with -dev"));
    }

    @ParameterizedTest
    @CsvSource({"db, true", "serf, true", "node-id, false", "agent.pid, false"})
    void devModeIgnoresJoinAddressesOnlyWithDataDirectoryOfRealAgent(String file, boolean isReal, @TempDir Path dataDir)
            throws Exception {
        Files.createFile(dataDir.resolve(file));
        sources.file("site.hcl", "retryJoin = [\"10.0.0.1\"]\ndata_dir = \"%s\"".formatted(dataDir));
        assertThat(sources.config().gossip().retryJoin()).containsExactly("10.0.0.1");

        assertThat(sources.dev().config().gossip().joinsOthers()).isEqualTo(!isReal);
        assertThat(sources.warnings().stream().anyMatch(warning -> warning.startsWith("retry_join is ignored")))
                .isEqualTo(isReal);
    }

    /** A loop of symbolic links stands in for a missing permission, which would not stop root. */
    @Test
    void devModeIgnoresJoinAddressesIfParentOfDataDirectoryCannotBeSearched(@TempDir Path directory) throws Exception {
        Path parent = Files.createSymbolicLink(directory.resolve("loop"), Path.of("loop"));
        sources.file("site.hcl", "retry_join = [\"10.0.0.1\"]\ndata_dir = \"%s/data\"".formatted(parent));

        assertThat(sources.dev().config().gossip().joinsOthers()).isFalse();
    }

    // The following tests cover how configuration files and flags are read and merged.

    @Test
    void mergesDirectoryFilesInByteOrderThenFlags() throws ConfigException {
        sources.write("d/10.json", "{\"node_name\": \"ten\", \"log_level\": \"warn\", \"datacenter\": \"a\"}")
                .write("d/9.json", "{\"node_name\": \"nine\", \"datacenter\": \"b\"}")
                .write("d/B.json", "{\"datacenter\": \"upper\"}")
                .write("d/a.json", "{\"datacenter\": \"lower\"}")
                .write("d/sub/z.json", "{\"datacenter\": \"below\"}")
                .path("d")
                .flags("{\"log_level\": \"err\"}");
        AgentConfig config = sources.config();
        assertThat(config.node().name()).isEqualTo("nine");
        assertThat(config.node().datacenter()).isEqualTo("lower");
        assertThat(config.log().level()).isEqualTo("ERR");
    }

    @Test
    void appendsListsAndMergesMaps() throws ConfigException {
        sources.file(
                        "a.json",
                        "{\"retry_join\": [\"a\"], \"node_meta\": {\"x\": \"1\", \"y\": \"1\"}, \"ports\": {\"http\": 1}}")
                .file("b.json", "{\"retry_join\": [\"b\"], \"node_meta\": {\"y\": \"2\"}, \"ports\": {\"dns\": 2}}")
                .flags("{\"retry_join\": [\"c\"]}");
        AgentConfig config = sources.config();
        assertThat(config.gossip().retryJoin())
                .as("addresses from flags come first")
                .containsExactly("c", "a", "b");
        assertThat(config.node().meta()).containsExactlyInAnyOrderEntriesOf(Map.of("x", "1", "y", "2"));
        assertThat(config.ports().http()).isEqualTo(1);
        assertThat(config.ports().dns()).isEqualTo(2);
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
    void warnsAboutNodeNameThatIsNoDnsLabel() throws ConfigException {
        sources.file("a.json", "{\"node_name\": \"web-1\"}");
        assertThat(sources.warnings()).isEmpty();
        sources.file("b.json", "{\"node_name\": \"web 1\"}");
        assertThat(sources.warnings()).singleElement().asString().startsWith("node_name \"web 1\" is not a DNS label");
    }

    @Test
    void skipsUnknownExtensionsWithConsulWarning() throws ConfigException {
        sources.write("d/30.txt", "no").path("d");
        assertThat(new Sources(directory)
                        .write("e/ca.pem", "x")
                        .write("e/consul.env", "x")
                        .path("e")
                        .warnings())
                .containsExactly(
                        "skipping files e/ca.pem, e/consul.env, extension must be .hcl or .json, or config format must be set");
        assertThat(sources.warnings())
                .containsExactly(
                        "skipping file d/30.txt, extension must be .hcl or .json, or config format must be set");
    }

    @Test
    void configFormatOverridesFileExtension() throws ConfigException {
        assertThat(sources.file("a.conf", "{\"node_name\": \"x\"}")
                        .format("json")
                        .config()
                        .node()
                        .name())
                .isEqualTo("x");
    }

    @Test
    void mergesHclAndJsonFilesInNameOrder() throws ConfigException {
        sources.write("d/1.json", "{\"node_name\": \"one\", \"datacenter\": \"dc1\"}")
                .write("d/2.hcl", """
                        node_name = "two"
                        service {
                          name = "web" port = 80 tags = ["a"]
                          meta { version = "1" }
                          check { name = "alive" tcp = "127.0.0.1:80" interval = "10s" }
                          checks { name = "also" ttl = "10s" }
                        }
                        watches { type = "nodes", args = ["true"] }
                        """)
                .write("d/3.json", "{\"service\": {\"name\": \"db\", \"port\": 5432}}")
                .write("d/4.hcl", "{\"datacenter\": \"json-in-hcl\"}")
                .path("d");
        AgentConfig config = sources.config();
        assertThat(config.node().name()).isEqualTo("two");
        assertThat(config.node().datacenter()).isEqualTo("json-in-hcl");
        assertThat(config.definitions().services())
                .extracting(ServiceDefinition::name)
                .containsExactly("web", "db");
        assertThat(config.definitions().services().getFirst().meta()).containsEntry("version", "1");
        assertThat(config.definitions().services().getFirst().checks()).hasSize(2);
        assertThat(config.definitions().watches()).hasSize(1);
    }

    @Test
    void concatenatesRepeatedListsOnlyInHclFiles() throws ConfigException {
        String json = "{\"services\": [{\"name\": \"%s\"}], \"services\": [{\"name\": \"%s\"}]}";
        sources.write("d/1.hcl", "services = [{ name = \"a\" }] services = [{ name = \"b\" }]")
                .write("d/2.hcl", json.formatted("c", "d"))
                .write("d/3.json", json.formatted("e", "f"))
                .path("d");

        assertThat(sources.config().definitions().services())
                .extracting(ServiceDefinition::name)
                .containsExactly("a", "b", "c", "d", "f");
    }

    @Test
    void reportsLocationOfHclErrors() {
        assertThat(sources.file("a.hcl", "server = true\nservice {\n name = web }\n")
                        .loadError())
                .isEqualTo(
                        "failed to parse a.hcl:3:9: found a word, expected a value; strings must be in double quotes");
        assertThat(new Sources(directory).file("b.hcl", "foo = 1\n").loadError())
                .isEqualTo("failed to parse b.hcl: 1 error occurred:\n\t* invalid config key foo\n\n");
        assertThat(new Sources(directory)
                        .file("c.hcl", "service { name = \"a\" }\nservice { name = \"b\" }")
                        .loadError())
                .isEqualTo("failed to parse c.hcl: 1 error(s) decoding:\n\n* 'service' expected a map, got 'slice'");
        assertThat(new Sources(directory).format("yaml").loadError())
                .isEqualTo("-config-format must be either 'hcl' or 'json'");
    }

    @Test
    void matchesKeysCaseInsensitively() throws ConfigException {
        sources.file(
                "a.json",
                "{\"Node_Name\": \"n\", \"SERVICE\": {\"Name\": \"w\", \"PORT\": 80, \"Meta\": {\"A\": \"b\"}}}");
        AgentConfig config = sources.config();
        assertThat(config.node().name()).isEqualTo("n");
        assertThat(config.definitions().services().getFirst().port()).isEqualTo(80);
        assertThat(config.definitions().services().getFirst().meta()).containsEntry("A", "b");
    }

    @Test
    void ignoresEmptyFiles() throws ConfigException {
        sources.file("a.json", "").file("b.hcl", "").file("c.json", " \n").file("d.json", "null");
        assertThat(sources.config().node().name()).isEqualTo("here");
        assertThat(sources.warnings()).isEmpty();
    }

    @Test
    void reloadReadsChangedFiles() throws ConfigException {
        sources.file("a.json", "{\"service\": {\"name\": \"one\"}}");
        assertThat(sources.config().definitions().services()).hasSize(1);
        sources.write("a.json", "{\"services\": [{\"name\": \"one\"}, {\"name\": \"two\"}]}");
        assertThat(sources.config().definitions().services()).hasSize(2);
    }

    @Test
    void listsChangesThatRequireRestart() throws ConfigException {
        sources.file("a.json", "{\"ports\": {\"http\": 1}, \"log_level\": \"info\", \"domain\": \"a\"}");
        LoadedConfig before = sources.load();
        sources.write(
                "a.json",
                "{\"ports\": {\"http\": 2}, \"log_level\": \"warn\", \"domain\": \"a\", \"service\": {\"name\": \"x\"}}");
        assertThat(before.changesRequiringRestart(sources.load())).containsExactly("ports.http");
    }

    @Test
    void reloadAppliesOnlyReloadableKeys() {
        String tls = "ca_file = \"/a\" cert_file = \"/c\" key_file = \"/k\" ";
        LoadedConfig running =
                sources.file("a.hcl", tls + "locality { zone = \"z\" }").load();
        sources.write("a.hcl", tls + """
                        datacenter = "dc2" domain = "other" verify_server_hostname = true
                        dns_config { soa { retry = 7 } } acl { tokens { default = "t" } }
                        """);

        LoadedConfig next = sources.reload(running);

        assertThat(running.changesRequiringRestart(next)).containsExactly("datacenter", "domain");
        assertThat(next.config().rpcTls().serverName()).isEqualTo("server.dc1.consul");
        assertThat(next.config().dns().soa().retry()).isEqualTo(7);
        assertThat(next.config().node().locality()).isNull();
        assertThat(next.config().acl().tokens().secrets()).containsValue("t");
    }

    @Test
    void addingRpcTlsRequiresRestart() {
        LoadedConfig running = sources.file("a.hcl", "").load();
        sources.write("a.hcl", "ca_file = \"/a\" verify_outgoing = true log_level = \"warn\"");
        assertThat(running.changesRequiringRestart(sources.reload(running)))
                .containsExactly("ca_file", "verify_outgoing");
    }

    // The following tests cover service, check and watch definitions, and invalid input.

    @Test
    void convertsLegacyScriptCheckToShellCommand() throws ConfigException, IOException {
        try (var in = ConfigLoaderTest.class.getResourceAsStream("web.json")) {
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

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"ports\": {\"htp\": 1}} | ports.htp (did you mean http?)",
                "{\"services\": [{\"name\": \"a\", \"Tag\": \"x\"}]} | services[0].Tag",
                "{\"foo\": 1} | foo",
                "{\"_comment\": \"x\"} | _comment"
            })
    void rejectsUnknownKeyWithConsulMessage(String file, String key) {
        assertThat(sources.file("f.json", file).loadError())
                .isEqualTo("failed to parse f.json: 1 error occurred:\n\t* invalid config key " + key + "\n\n");
    }

    @Test
    void reportsAllUnknownKeysTogether() {
        assertThat(sources.file("f.json", "{\"foo\": 1, \"bar\": 2}").loadError())
                .isEqualTo(
                        "failed to parse f.json: 2 errors occurred:\n\t* invalid config key foo\n\t* invalid config key bar\n\n");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"service\": {\"port\": 1}} | failed to parse f.json: service: Missing service name",
                "{\"service\": {\"name\": \"a\", \"port\": \"80\"}} | failed to parse f.json: service.port: \"80\", expected a port from 0 to 65535",
                "{\"service\": {\"name\": \"a\", \"tags\": \"x\"}} | failed to parse f.json: service.tags: a string, expected a list of strings",
                "{\"service\": {\"name\": \"a\", \"tags\": [1]}} | failed to parse f.json: service.tags[0]: a number, expected a string",
                "{\"service\": [{}, {}]} | failed to parse f.json: service: a list, expected an object (use \"services\" for a list)",
                "{\"services\": {}} | failed to parse f.json: services: an object, expected a list of objects",
                "{\"service\": {\"name\": \"a\", \"weights\": {\"passing\": 0}}} | failed to parse f.json: service: Invalid Weights: Passing must be greater than 0",
                "{\"service\": {\"name\": \"a\", \"meta\": {\"a b\": \"c\"}}} | failed to parse f.json: service: Invalid Service Meta: Couldn't load metadata pair ('a b', 'c'): Key contains invalid characters",
                "{\"services\": [{\"name\": \"a\", \"check\": {\"http\": \"x\"}}]} | failed to parse f.json: services[0]: Invalid check: Interval must be > 0 for Script, HTTP, or TCP checks",
                "{\"check\": {\"name\": \"a\"}} | failed to parse f.json: check: Invalid check: TTL must be > 0 for TTL checks",
                "{\"check\": {\"ttl\": \"1m\"}} | failed to parse f.json: check: Missing check name",
                "{\"check\": {\"name\": \"a\", \"ttl\": 10}} | failed to parse f.json: check.ttl: 10, expected a duration string such as \"10s\"",
                "{\"checks\": [{\"name\": \"a\", \"tcp\": \"x\", \"interval\": \"10\"}]} | failed to parse f.json: checks[0].interval: missing unit in duration \"10\", expected a number with a unit as in \"10s\" or \"1m30s\"",
                "{\"check\": {\"name\": \"a\", \"script\": \"x\", \"args\": [\"y\"], \"interval\": \"1s\"}} | failed to parse f.json: check: expected \"args\" or \"script\", not both",
                "{\"server\": \"yes\"} | failed to parse f.json: server: \"yes\", expected true or false",
                "{\"ports\": {\"http\": 65536}} | failed to parse f.json: ports.http: 65536, expected a port from 1 to 65535, or -1 to disable it",
                "{\"ports\": 1} | failed to parse f.json: ports: a number, expected an object",
                "{\"node_meta\": {\"a\": 1}} | failed to parse f.json: node_meta.a: a number, expected a string",
                "[] | failed to parse f.json: a list, expected an object",
                "{\"watches\": [{\"type\": \"nope\"}]} | failed to parse f.json: watches[0]: Unsupported watch type: nope",
                "{\"watches\": [{\"type\": \"nodes\"}]} | failed to parse f.json: watches[0]: the watch has no handler; set args to run a command, or set handler_type to \"http\" and configure http_handler_config",
                "{\"watches\": [{\"type\": \"nodes\", \"args\": [\"x\"], \"prefix\": \"a\"}]} | failed to parse f.json: watches[0]: Invalid parameters: [prefix]"
            })
    void reportsFileKeyAndValueOfInvalidSetting(String file, String expectedError) {
        assertThat(sources.file("f.json", file).loadError()).isEqualTo(expectedError);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{\"service\": | failed to parse f.json: unexpected end of JSON input",
                "# a comment\\n{} | failed to parse f.json: unexpected character ('#' (code 35)): expected a valid value",
                "{\\n  \"a\": 1,\\n} | failed to parse f.json: unexpected character ('}' (code 125)): was expecting double-quote to start field name (line 3, column 1)",
                "{\\n \"server\": true\\n | failed to parse f.json: unexpected end of JSON input (line 3, column 1)"
            })
    void reportsLineOfMalformedJson(String text, String expectedError) {
        assertThat(sources.file("f.json", text.replace("\\n", "\n")).loadError())
                .startsWith(expectedError);
    }

    @Test
    void rejectsDeepNestingAndTrailingJson() {
        assertThat(sources.file("f.json", "{\"telemetry\": " + "[".repeat(2000) + "]".repeat(2000) + "}")
                        .loadError())
                .startsWith("failed to parse f.json: document nesting depth");
        assertThat(new Sources(directory).file("g.json", "{} {}").loadError())
                .startsWith("failed to parse g.json: trailing token");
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

    @Test
    void hclFragmentsOverrideFlags() throws ConfigException {
        sources.file("a.json", "{\"domain\": \"file\"}").flags("{\"domain\": \"flag\"}");
        assertThat(sources.config().dns().domain()).isEqualTo("flag");
        assertThat(sources.fragment("domain = \"fragment\"").config().dns().domain())
                .isEqualTo("fragment");
    }

    @Test
    void acceptsBootstrapWithBootstrapExpectOne() throws ConfigException {
        String one = "{\"server\": true, \"bootstrap\": true, \"bootstrap_expect\": 1}";
        assertThat(sources.flags(one).config().server().bootstrapExpect()).isEqualTo(1);
        assertThat(sources.dev().config().server().bootstrapExpect()).isEqualTo(1);
    }

    @Test
    void disablesZeroAndNegativePorts() throws ConfigException {
        sources.file("a.json", "{\"ports\": {\"http\": 0, \"dns\": -2, \"serf_wan\": 8301}}");
        assertThat(sources.config().ports()).isEqualTo(new AgentConfig.Ports(-1, -1, -1, 8301, 8301, 8300));
    }

    /** Consul's documentation defines zero as "use the default" for these settings. */
    @Test
    void treatsZeroAsDefaultWhereConsulDoes() throws ConfigException {
        AgentConfig config = sources.file("z.json", """
                                {"performance": {"raft_multiplier": 0}, "http_config": {"max_header_bytes": 0},
                                 "limits": {"txn_max_req_len": 0, "http_max_conns_per_client": -1}}
                                """).config();
        assertThat(config.server().electionTimeoutMillis()).isEqualTo(1_000);
        assertThat(config.http().maxHeaderBytes()).isEqualTo(1 << 20);
        assertThat(config.http().limits().txnMaxReqLen()).isEqualTo(1048576);
    }

    @ParameterizedTest
    @CsvSource({
        "'', 5000, false",
        "probe_interval=`5s` suspicion_mult=6, 35000, false",
        "probe_interval=`1500ms`, 7500, false",
        "suspicion_mult=5, 6000, false",
        "probe_interval=`100ms`, 5000, false",
        "probe_interval=`0s` suspicion_mult=0, 5000, false",
        "probe_timeout=`9s` gossip_interval=`9s` gossip_nodes=9 retransmit_mult=9, 5000, false",
        "probe_interval=`24s`, 120000, false",
        "probe_interval=`24001ms`, 120000, true",
        "probe_interval=`2000000h` suspicion_mult=9223372036854775807, 120000, true"
    })
    void derivesToleratedPauseFromGossipLan(String keys, long millis, boolean warns) {
        LoadedConfig loaded = sources.file("z.hcl", "gossip_lan {" + keys.replace('`', '"') + "}")
                .load();

        var expected = new FailureTimeouts(Duration.ofMillis(millis));
        assertThat(loaded.config().gossip().failureTimeouts()).isEqualTo(expected);
        assertThat(loaded.config().serverConfig(directory, "id", false).failureTimeouts())
                .isEqualTo(expected);
        assertThat(loaded.warnings().toString().contains("limited to 2m0s")).isEqualTo(warns);
    }

    // The following tests cover script checks and file permissions.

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

    // The following tests cover errors that prevent startup.

    @Test
    void startupErrorsMatchConsul() throws IOException {
        assertThat(new Sources(directory).noDataDir().loadError()).isEqualTo("data_dir cannot be empty");
        assertThat(new Sources(directory).path("nope.json").loadError())
                .isEqualTo("config: Open failed on nope.json. open nope.json: no such file or directory");
        Files.writeString(directory.resolve("plain"), "");
        assertThat(new Sources(directory)
                        .flags("{\"data_dir\": \"" + directory.resolve("plain") + "\"}")
                        .loadError())
                .isEqualTo("data_dir \"plain\" is not a directory");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "{\"bootstrap_expect\": 3} | 'bootstrap_expect > 0' requires 'server = true'",
                "{\"bootstrap\": true} | 'bootstrap = true' requires 'server = true'",
                "{\"server\": true, \"bootstrap\": true, \"bootstrap_expect\": 3} | 'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive",
                "{\"server\": true, \"bootstrap_expect\": -1} | bootstrap_expect cannot be -1. Must be greater than or equal to zero",
                "{\"datacenter\": \"bad dc\"} | datacenter can only contain lowercase alphanumeric, - or _ characters. received: \"bad dc\"",
                "{\"bind_addr\": \"\"} | bind_addr cannot be empty",
                "{\"bind_addr\": \"1.2.3\"} | bind_addr: \"1.2.3\" is not an IP address",
                "{\"advertise_addr\": \"0.0.0.0\"} | Advertise address cannot be 0.0.0.0, :: or [::]",
                "{\"advertise_addr\": \"host\"} | advertise_addr: \"host\" is not an IP address",
                "{\"client_addr\": \"127.0.0.1 localhost\"} | client_addr: \"localhost\" is not an IP address",
                "{\"node_id\": \"x\"} | node_id: \"x\" is not a UUID",
                "{\"node_meta\": {\"consul-x\": \"y\"}} | node_meta invalid: Couldn't load metadata pair ('consul-x', 'y'): Key prefix 'consul-' is reserved for internal use",
                "{\"performance\": {\"raft_multiplier\": 11}} | performance.raft_multiplier cannot be 11. Must be between 1 and 10",
                "{\"reconnect_timeout\": \"10ms\"} | reconnect_timeout must be >= 1s, is 10ms",
                "{\"gossip_lan\": {\"probe_interval\": \"-1s\"}} | gossip_lan.probe_interval must be >= 0s, is -1s",
                "{\"gossip_lan\": {\"suspicion_mult\": -1}} | gossip_lan.suspicion_mult cannot be -1. Must be at least 0",
                "{\"session_ttl_min\": \"999ms\"} | session_ttl_min must be >= 1s, is 999ms",
                "{\"log_level\": \"loud\"} | Invalid log level: loud. Valid log levels are: TRACE, DEBUG, INFO, WARN, ERR",
                "{\"check_output_max_size\": 0} | check_output_max_size must be at least 1; set discard_check_output to store no output",
                "{\"http_config\": {\"allow_write_http_from\": [\"x\"]}} | http_config.allow_write_http_from: invalid CIDR address: x",
                "{\"encrypt\": \"AAECAwQF\"} | encrypt has invalid key: key size must be 16, 24 or 32 bytes",
                "{\"serf_lan_allowed_cidrs\": [\"10.0.0.0/40\"]} | serf_lan_allowed_cidrs: invalid CIDR address: 10.0.0.0/40",
                "{\"encrypt\": \"no key\"} | encrypt has invalid key: illegal base64 data",
                "{\"ports\": {\"http\": 8600}} | ports.dns and ports.http are both 8600; they must use different ports",
                "{\"ports\": {\"serf_lan\": 0}} | ports.serf_lan cannot be disabled, because other agents connect to this port",
                "{\"retry_interval\": \"-1s\"} | retry_interval must be >= 0s, is -1s"
            })
    void rejectsInvalidAndConflictingSettings(String flags, String expectedError) {
        assertThat(sources.flags(flags).loadError()).isEqualTo(expectedError);
    }

    // The following tests cover security settings.

    @Test
    void parsesRpcTlsSettings() throws ConfigException {
        var tls = sources.file(
                        "f.json",
                        "{\"ca_file\": \"/ca\", \"cert_file\": \"/c\", \"key_file\": \"/k\", \"verify_incoming_rpc\": true, \"verify_server_hostname\": true}")
                .config()
                .rpcTls();
        assertThat(tls.isUsed()).isTrue();
        assertThat(tls.verifyIncoming()).isTrue();
        assertThat(tls.verifyOutgoing()).as("implied by verify_server_hostname").isTrue();
        assertThat(tls.serverName()).isEqualTo("server.dc1.consul");
        assertThat(tls.caPath()).hasToString("/ca");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"verify_incoming\": true} | verify_incoming set",
                "{\"verify_outgoing\": true} | verify_outgoing set",
                "{\"verify_server_hostname\": true} | verify_outgoing set",
            })
    void rejectsIncompleteTlsSettings(String file, String text) {
        assertThat(sources.file("f.json", file).loadError()).startsWith(text);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"audit\": {\"enabled\": true}} | audit.enabled: there is no audit log",
                "{\"partition\": \"x\"} | partition: there are no admin partitions",
                "{\"segment\": \"x\"} | segment: there are no network segments",
                "{\"acl\": {\"enabled\": true, \"msp_disable_bootstrap\": true}} | acl.msp_disable_bootstrap: bootstrapping ACLs through the HTTP API cannot be disabled",
                "{\"auto_config\": {\"enabled\": true}} | auto_config.enabled: automatic configuration of client agents by the servers is not supported"
            })
    void rejectsUnsupportedSecuritySettings(String file, String reason) {
        assertThat(sources.file("f.json", file).loadError())
                .isEqualTo("failed to parse f.json: %s; remove this setting to start the agent".formatted(reason));
    }

    /** Consul starts with each of these files, although the setting protects nothing. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "acl { default_policy = \"deny\" } | acl.default_policy has no effect because ACLs are not enabled",
                "acl { default_policy = \"warn\" } | acl.default_policy has no effect because ACLs are not enabled",
                "acl_default_policy = \"deny\" acl_master_token = \"x\" | acl.default_policy has no effect",
                "acl { enable_key_list_policy = true } | acl.enable_key_list_policy has no effect",
                "acl { tokens { master = \"x\" } } | acl.tokens.initial_management has no effect",
                "verify_incoming_https = true | have no effect because HTTPS is disabled",
                "tls { https { verify_incoming = true } } | have no effect because HTTPS is disabled",
                "cert_file = \"x\" | cert_file and key_file have no effect unless both are set",
                "tls { https { key_file = \"x\" } } | cert_file and key_file have no effect unless both are set",
                "limits { request_limits { mode = \"enforcing\" } } | limits.request_limits.mode has no effect"
            })
    void warnsAboutSecuritySettingsThatHaveNoEffect(String file, String warning) {
        assertThat(sources.file("f.hcl", file).warnings())
                .singleElement()
                .asString()
                .contains(warning);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{\"encrypt\": \"\", \"verify_incoming\": false, \"ports\": {\"https\": -1}, \"tls\": {\"defaults\": {\"verify_incoming\": false}}}",
                "{\"acl\": {\"enabled\": false, \"default_policy\": \"deny\", \"tokens\": {\"agent\": \"x\"}}, \"primary_datacenter\": \"dc1\", \"partition\": \"default\"}",
                "{\"connect\": {\"enabled\": false, \"ca_provider\": \"consul\"}, \"config_entries\": {\"bootstrap\": []}, \"segments\": null}",
                "{\"segments\": [], \"raft_protocol\": 3, \"ports\": {\"serf_wan\": -1}, \"auto_encrypt\": {\"tls\": false}}",
                "{\"recursors\": [\"\", \" 1.1.1.1 \"], \"serf_lan_allowed_cidrs\": [\" 10.0.0.0/8\"], \"retry_max\": -1}",
                "{\"ports\": {\"http\": 8501, \"https\": 8501}, \"addresses\": {\"http\": \"127.0.0.1\", \"https\": \"10.0.0.7\"}, \"cert_file\": \"/c\", \"key_file\": \"/k\"}",
                "{\"domain\": [\"a\"], \"server\": [true], \"node_meta\": [{\"a\": \"b\"}]}",
                "{\"disable_update_check\": true, \"disable_remote_exec\": true, \"disable_host_node_id\": true}",
                "{\"disable_update_check\": false, \"performance\": {\"rpc_hold_timeout\": \"7s\"}, \"acl\": {\"token_ttl\": \"30s\"}}"
            })
    void acceptsHarmlessSettingsWithoutWarning(String file) throws ConfigException {
        assertThat(sources.file("f.json", file).warnings()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"telemetry\": {\"circonus_api_url\": \"x\"}} | telemetry.circonus_api_url has no effect: the Circonus integration is not supported",
                "{\"connect\": {\"enabled\": true, \"ca_config\": {\"cluster_id\": \"x\"}}} | connect has no effect: there is no service mesh",
                "{\"disable_remote_exec\": false} | disable_remote_exec has no effect: there is no remote execution",
                "{\"connect\": {\"enabled\": true}, \"ports\": {\"grpc\": 8502, \"https\": -1}} | connect, ports.grpc have no effect: there is no service mesh",
                "{\"auto_config\": {\"authorization\": {\"enabled\": true}}} | auto_config.authorization has no effect: automatic configuration of client agents by the servers is not supported",
                "{\"server_rejoin_age_max\": \"8760h\"} | server_rejoin_age_max has no effect: a server can rejoin after any amount of downtime",
                "{\"atlas_join\": true, \"atlas_token\": \"x\"} | atlas_join, atlas_token have no effect: the Atlas service no longer exists",
                "{\"retry_join_ec2\": {\"tag_key\": \"a\"}} | retry_join_ec2 has no effect: use a provider=aws entry in retry_join",
                "{\"snapshot_agent\": {\"login\": {\"auth_method\": \"a\"}}} | snapshot_agent.login has no effect: the servers save scheduled snapshots without a separate snapshot agent",
                "{\"service\": {\"name\": \"a\", \"connect\": {\"sidecar_service\": {}}}} | service.connect has no effect: there is no service mesh",
                "{\"service\": {\"name\": \"a\", \"connect\": {\"sidecar_service\": {\"port\": 1}}}} | service.connect has no effect: there is no service mesh"
            })
    void warnsAboutSettingsWithoutEffect(String file, String warning) throws ConfigException {
        assertThat(sources.file("f.json", file).warnings()).containsExactly("f.json: " + warning);
    }

    /** Uses the settings that Consul's deployment guide recommends for clients and servers. */
    @Test
    void autoEncryptNeedsNoCertificateOnClients() throws ConfigException {
        sources.file("a.json", "{\"ca_file\": \"/ca\", \"auto_encrypt\": {\"tls\": true}}");
        assertThat(sources.config().rpcTls().verifyOutgoing()).isTrue();
        assertThat(sources.warnings()).isEmpty();
        sources.file("verify.json", "{\"verify_incoming\": true}");
        assertThat(sources.config().rpcTls().verifyOutgoing())
                .as("a client agent accepts no incoming RPC connections")
                .isTrue();
        assertThat(sources.flags("{\"server\": true}").loadError()).startsWith("verify_incoming set");
        assertThat(new Sources(directory)
                        .file("b.json", "{\"auto_encrypt\": {\"tls\": true}}")
                        .loadError())
                .startsWith("verify_outgoing set");
        assertThat(new Sources(directory)
                        .file("c.json", "{\"auto_encrypt\": {\"allow_tls\": true}}")
                        .config()
                        .rpcTls()
                        .allowAgents())
                .isTrue();
    }

    @Test
    void parsesInternalRpcTlsSection() throws ConfigException {
        var tls = sources.file("f.hcl", """
                                ca_file = "/old"
                                tls {
                                  defaults { ca_path = "/ca" ca_file = "" cert_file = "/c" key_file = "/k" verify_incoming = true verify_outgoing = true }
                                  internal_rpc { cert_file = "/rpc" verify_outgoing = false tls_min_version = "TLSv1_3" }
                                }
                                """).config().rpcTls();
        assertThat(tls)
                .isEqualTo(new TransportTls.Config(
                        TlsFile.of("ca_path", Path.of("/ca")),
                        Path.of("/rpc"),
                        Path.of("/k"),
                        true,
                        false,
                        false,
                        "",
                        true,
                        List.of()));
    }

    @Test
    void httpsTlsSectionOverridesDefaults() throws ConfigException {
        var file = sources.file("f.hcl", """
                        ca_file = "/old"
                        cert_file = "/old" key_file = "/old"
                        tls_cipher_suites = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
                        ports { https = 8501 }
                        client_addr = "127.0.0.1 ::1"
                        tls {
                          defaults { cert_file = "/c" key_file = "/k" tls_min_version = "TLSv1_3" }
                          https { cert_file = "/https" verify_incoming = true }
                        }
                        """);
        assertThat(file.warnings()).isEmpty();
        assertThat(file.config().https())
                .isEqualTo(new AgentConfig.Https(
                        List.of("127.0.0.1", "::1"),
                        new TlsFiles(
                                new TlsFile("ca_file", Path.of("/old")),
                                new TlsFile("cert_file", Path.of("/https")),
                                new TlsFile("key_file", Path.of("/k"))),
                        true,
                        true,
                        List.of("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"),
                        Duration.ofSeconds(5)));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "{\"ports\": {\"https\": 1}, \"verify_incoming_https\": true} | verify_incoming set for HTTPS, but this node has no CA certificate: set ca_file",
                "{\"ports\": {\"https\": 8500}} | ports.http and ports.https are both 8500; they must use different ports",
                "{\"ports\": {\"https\": 1}, \"addresses\": {\"https\": \"unix:///s\"}} | addresses.https: \"unix:///s\": Unix sockets are supported only for plain HTTP, in addresses.http"
            })
    void rejectsInvalidHttpsSettings(String file, String expectedError) {
        assertThat(sources.file("f.json", file).loadError()).contains(expectedError);
    }

    @Test
    void warnsWhenPlainHttpBypassesClientCertificates() throws ConfigException {
        String https =
                "{\"ports\": {\"https\": 8501}, \"ca_file\": \"/a\", \"cert_file\": \"/c\", \"key_file\": \"/k\", \"verify_incoming_https\": true}";
        assertThat(sources.file("f.json", https).warnings()).isEmpty();
        assertThat(sources.flags("{\"client_addr\": \"127.0.0.1 10.0.0.7\"}").warnings())
                .singleElement()
                .asString()
                .contains("HTTP on 10.0.0.7 accepts any client");
    }

    /**
     * Each of these keys enables the web UI. The key {@code ui_dir} comes from old Consul versions, which served the
     * web UI from a directory.
     */
    @ParameterizedTest
    @ValueSource(strings = {"ui_dir = \"/opt/ui\"", "ui_config { dir = \"/ui\" }", "ui = true"})
    void enablesWebUiWithAnyOfItsKeys(String file) throws ConfigException {
        assertThat(sources.file("f.hcl", file).config().ui().enabled()).isTrue();
        assertThat(sources.warnings()).isEmpty();
    }

    @Test
    void parsesTelemetrySettings() throws ConfigException {
        AgentConfig.Telemetry defaults = sources.config().telemetry();
        assertThat(defaults)
                .isEqualTo(new AgentConfig.Telemetry(
                        Duration.ZERO, "here", "consul", true, AgentConfig.MetricsTargets.NONE));
        sources.file("t.json", """
                {"telemetry": {"prometheus_retention_time": "30s", "disable_hostname": true,
                               "metrics_prefix": "registry", "disable_compat_1.9": true,
                               "statsd_address": "x:1"}}
                """);
        assertThat(sources.warnings()).isEmpty();
        assertThat(sources.config().telemetry())
                .isEqualTo(new AgentConfig.Telemetry(
                        Duration.ofSeconds(30),
                        "",
                        "registry",
                        false,
                        new AgentConfig.MetricsTargets(new HostPort("x", 1), null, null, List.of())));
        assertThat(sources.file("u.json", "{\"telemetry\": {\"prometheus_retention_time\": \"-1s\"}}")
                        .loadError())
                .contains("telemetry.prometheus_retention_time");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{'acl': {'enabled': true, 'default_policy': 'deny', 'tokens': {'initial_management': 'm', 'agent': 'a'}}}",
                "{'acl': {'enabled': true, 'default_policy': 'deny', 'tokens': {'master': 'm', 'agent': 'a'}}}",
                "{'acl_datacenter': 'dc1', 'acl_default_policy': 'deny', 'acl_master_token': 'm', 'acl_agent_token': 'a'}",
                "{'acl': {'enabled': true, 'default_policy': 'deny', 'tokens': {'master': 'm', 'agent': 'a'}}, 'acl_master_token': 'x', 'acl_agent_token': 'x'}"
            })
    void acceptsLegacyAndCurrentAclKeys(String file) throws ConfigException {
        var acl = sources.file("f.json", file.replace('\'', '"')).config().acl();
        assertThat(acl.server())
                .isEqualTo(AclConfig.enabledWith(DefaultPolicy.DENY).withInitialManagement("m"));
        assertThat(acl.tokens().secrets()).containsEntry(AgentTokenType.AGENT, "a");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    server=true  acl{enabled=true} primary_datacenter="DC0"      | dc0 | true
                    server=true  acl{enabled=true} primary_datacenter="DC1"      | ''  | false
                    server=false acl{enabled=true} primary_datacenter="dc0"      | ''  | false
                    server=true  primary_datacenter="dc0"                        | ''  | false
                    server=true  acl_datacenter="dc0"                            | dc0 | true
                    server=true  acl_datacenter="dc0" primary_datacenter="dc1"   | ''  | false
                    server=true  acl_datacenter="dc0" retry_join_wan=["1.2.3.4"] | dc0 | false
                    """)
    void recognizesSecondaryWithOrWithoutJoinList(String file, String primary, boolean hasProblem)
            throws ConfigException {
        var wan = sources.file("f.hcl", file).config().wan();
        assertThat(wan.primary()).isEqualTo(primary);
        assertThat(wan.replicationProblem().isPresent()).isEqualTo(hasProblem);
    }

    @Test
    void reportListsSupportedIgnoredAndRejectedKeys() throws ConfigException {
        sources.write("d/a.hcl", """
                        bind_addr = "10.0.0.1"
                        acl { enabled = true tokens { default = "x" } }
                        connect { enabled = true }
                        """)
                .write("d/b.json", "{\"services\": [{\"name\": \"web\", \"prt\": 80}]}")
                .write("d/c.json", "{\"service\": {\"name\": \"db\"}}");
        ConfigLoader.Report report = ConfigLoader.report(
                ConfigSources.files(List.of(directory.resolve("d").toString()), ""));
        assertThat(report.rejected()).singleElement().asString().contains("b.json", "services[0].prt");
        assertThat(report.ignored()).containsExactly("connect");
        assertThat(report.supported())
                .anySatisfy(line -> assertThat(line).endsWith("a.hcl: bind_addr"))
                .anySatisfy(line -> assertThat(line).endsWith("c.json: service.name"));
    }

    // The following tests cover bind, advertise and client addresses.

    @Test
    void requiresExplicitAddressWithMultiplePrivateAddresses() throws ConfigException {
        sources.host("10.0.0.1/8", "10.0.0.2/8");
        assertThat(sources.loadError())
                .isEqualTo(
                        "Multiple private IPv4 addresses found (10.0.0.1, 10.0.0.2): set bind_addr or advertise_addr");
        assertThat(sources.flags("{\"bind_addr\": \"10.0.0.2\"}")
                        .config()
                        .addresses()
                        .advertise())
                .isEqualTo("10.0.0.2");
    }

    @Test
    void requiresExplicitAddressWithoutPrivateAddress() throws ConfigException {
        sources.host();
        assertThat(sources.loadError()).isEqualTo("No private IPv4 address found: set bind_addr or advertise_addr");
        AgentConfig config = sources.flags("{\"advertise_addr\": \"8.8.8.8\", \"advertise_addr_wan\": \"::1\"}")
                .config();
        assertThat(config.addresses().advertise()).isEqualTo("8.8.8.8");
        sources.flags("{\"tagged_addresses\": {\"lan\": \"1.1.1.1\", \"x\": \"y\"}}");
        assertThat(sources.config().addresses().tagged())
                .containsEntry("lan", "8.8.8.8")
                .containsEntry("x", "y");
        assertThat(config.addresses().tagged()).containsEntry("wan_ipv6", "::1").containsEntry("lan_ipv4", "8.8.8.8");
    }

    @Test
    void normalizesIpv6Address() throws ConfigException {
        sources.flags("{\"advertise_addr\": \"[FD00:0::1]\"}");
        assertThat(sources.config().addresses().advertise()).isEqualTo("fd00::1");
    }

    @Test
    void acceptsMultipleClientAddresses() throws ConfigException {
        sources.flags("{\"client_addr\": \"127.0.0.1 [::1]\"}");
        assertThat(sources.config().http().addresses()).containsExactly("127.0.0.1", "::1");
        sources.flags("{\"addresses\": {\"http\": \"0.0.0.0\"}}");
        assertThat(sources.config().http().addresses()).containsExactly("0.0.0.0");
        assertThat(sources.config().dns().addresses()).containsExactly("127.0.0.1", "::1");
    }

    @ParameterizedTest
    @CsvSource({
        "10.1.2.3, true",
        "172.16.0.1, true",
        "172.32.0.1, false",
        "192.168.1.1, true",
        "100.64.0.1, true",
        "100.128.0.1, false",
        "192.0.2.2, true",
        "8.8.8.8, false",
        "127.0.0.2, false",
        "169.254.1.1, false"
    })
    void advertisesOnlyPrivateIpv4AddressByDefault(String address, boolean isPrivate) throws ConfigException {
        sources.host(address);
        if (isPrivate) {
            assertThat(sources.config().addresses().advertise()).isEqualTo(address);
        } else {
            assertThat(sources.loadError()).startsWith("No private IPv4 address found:");
        }
    }

    @Test
    void ipv6OnlyHostAdvertisesPublicAddress() throws ConfigException {
        sources.flags("{\"bind_addr\": \"[::]\"}").host("fe80::1/64", "2a00::7/64");
        assertThat(sources.config().addresses().bind()).isEqualTo("::");
        assertThat(sources.config().addresses().advertise()).isEqualTo("2a00::7");
        assertThat(sources.config().addresses().tagged()).containsEntry("lan_ipv6", "2a00::7");
        sources.host("2a00::7/64", "2a00::8/64");
        assertThat(sources.loadError()).startsWith("Multiple public IPv6 addresses found (2a00::7, 2a00::8):");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "advertise_addr_wan = %s",
                "advertise_addr_ipv4 = %s",
                "advertise_addr_ipv6 = %s",
                "advertise_addr_wan_ipv4 = %s",
                "advertise_addr_wan_ipv6 = %s",
                "retry_join = [%s]",
                "retry_join_wan = [%s]",
                "recursors = [%s]"
            })
    void leavesOptionalAddressUnsetIfTemplateMatchesNothing(String setting) {
        sources.host("10.0.0.1/24").file("a.hcl", "server = true");
        AgentConfig unset = sources.config();

        sources.file("b.hcl", setting.formatted("\"{{ GetInterfaceIP `vpn0` }}\""));

        assertThat(sources.config()).usingRecursiveComparison().isEqualTo(unset);
        assertThat(sources.load().warnings())
                .containsOnlyOnce(
                        setting.split(" ", -1)[0]
                                + ": {{ GetInterfaceIP `vpn0` }}: no address of this host matches the template, so it has no effect");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "bind_addr = %s",
                "advertise_addr = %s",
                "client_addr = %s",
                "serf_lan = %s",
                "addresses { http = %s }"
            })
    void rejectsRequiredAddressIfTemplateMatchesNothing(String setting) {
        sources.host("10.0.0.1/24").file("a.hcl", setting.formatted("\"{{ GetInterfaceIP `vpn0` }}\""));

        assertThat(sources.loadError()).endsWith("no address of this host matches the template");
    }

    @Test
    void expandsAddressTemplates() throws ConfigException {
        sources.host("10.0.0.1/24", "10.9.0.1/24", "8.8.8.8/24").file("a.hcl", """
                        bind_addr = "{{ GetPrivateIP }}"
                        advertise_addr = "{{ GetPublicIP }}"
                        advertise_addr_wan = "{{ GetInterfaceIP \\"eth1\\" }}"
                        client_addr = "127.0.0.1 {{ GetPrivateInterfaces | join \\"address\\" \\" \\" }}"
                        addresses { dns = "{{ GetInterfaceIP `eth1` }}" }
                        serf_lan = "{{ GetPrivateIP }}"
                        recursors = ["{{ GetInterfaceIP `eth1` }}", "10.9.0.1"]
                        retry_join = ["{{ GetPrivateIPs }}"]
                        """);
        AgentConfig config = sources.config();
        assertThat(config.addresses().bind()).isEqualTo("10.0.0.1");
        assertThat(config.addresses().serfLan()).isEqualTo("10.0.0.1");
        assertThat(config.addresses().advertise()).isEqualTo("8.8.8.8");
        assertThat(config.addresses().tagged()).containsEntry("wan", "10.9.0.1");
        assertThat(config.http().addresses()).containsExactly("127.0.0.1", "10.0.0.1", "10.9.0.1");
        assertThat(config.dns().addresses()).containsExactly("10.9.0.1");
        assertThat(config.dns().recursion().servers()).containsExactly(new InetSocketAddress("10.9.0.1", 53));
        assertThat(config.gossip().retryJoin()).containsExactly("10.0.0.1", "10.9.0.1");
    }

    @Test
    void separatesCloudAutoJoinEntriesAndSkipsUnusableOnes() throws ConfigException {
        sources.file("a.json", """
                {"retry_join": ["provider=aws tag_key=a secret_access_key=hush", "10.0.0.2",
                                "provider=azure secret_access_key=hush", "exec=list provider=x {{.IP}}"],
                 "start_join": ["exec=list"]}
                """);
        AgentConfig.Gossip gossip = sources.config().gossip();
        assertThat(gossip.retryJoin()).containsExactly("10.0.0.2");
        assertThat(gossip.startJoin()).isEmpty();
        assertThat(gossip.autoJoin()).hasToString("[provider=aws tag_key=a, exec=list]");
        assertThat(sources.warnings())
                .containsExactly(
                        "start_join[0]: cloud auto-join entry is skipped: move provider= and exec= entries to retry_join",
                        "retry_join[2]: cloud auto-join entry is skipped: found provider \"azure\", expected aws or gce. "
                                + "Correct the entry, or use exec= with a command that prints the addresses");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "acl { tokens = \"hush\" }",
                "check { header = \"Authorization: hush\" }",
                "check { header { Authorization = \"hush\" } }"
            })
    void redactsSecretThatIsGivenInsteadOfObjectOrList(String hcl) {
        assertThat(sources.file("a.hcl", hcl).loadError())
                .contains(": a string, expected")
                .doesNotContain("hush");
    }

    @Test
    void warnsWhenClientAddressIsEmpty() throws ConfigException {
        sources.flags("{\"client_addr\": \"\", \"addresses\": {\"dns\": \"127.0.0.1\"}}");
        assertThat(sources.config().http().addresses()).isEmpty();
        assertThat(sources.config().dns().addresses()).containsExactly("127.0.0.1");
        assertThat(sources.warnings()).containsExactly("client_addr is empty: http will not listen on any address");
    }

    @Test
    void httpsWithoutCertificateIsAnErrorOnlyWhenThereIsNoPlainHttpPort() throws ConfigException {
        sources.file(
                "a.json", "{\"ca_file\": \"/ca\", \"auto_encrypt\": {\"tls\": true}, \"ports\": {\"https\": 8501}}");
        assertThat(sources.warnings()).singleElement().asString().startsWith("HTTPS has no certificate");
        assertThat(sources.load().errors()).isEmpty();

        sources.file("b.json", "{\"ports\": {\"http\": -1}}");
        assertThat(sources.warnings()).isEmpty();
        assertThat(sources.load().errors()).singleElement().asString().contains("set cert_file and key_file");

        sources.file("c.json", "{\"cert_file\": \"/cert\", \"key_file\": \"/key\"}");
        assertThat(sources.load().errors()).isEmpty();
    }

    @Test
    void serverBuilderHasTheSameDefaultsAsTheSettings() {
        assertThat(TestConfigs.load("{}", true).server()).isEqualTo(ServerConfig.Options.of(_ -> {}));
    }
}
