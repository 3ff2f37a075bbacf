package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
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
import registry.common.identity.FailureTimeouts;
import registry.common.net.HostPort;
import registry.server.config.ServerConfig;

/** Tests default values, the merging of files and flags, reloads, and the errors for invalid input. */
class ConfigLoaderTest {
    @TempDir
    private Path directory;

    private Sources sources;

    @BeforeEach
    void createSources() {
        sources = new Sources(directory);
    }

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

    @Test
    void emptyPathDoesNotLoadWorkingDirectory() {
        assertThat(ConfigLoader.validate(List.of(""), "").errors())
                .containsExactly("config: Open failed on . open : no such file or directory");
    }

    @Test
    void emptyRecursorStrategyIsSequential() {
        sources.file("a.hcl", "dns_config { recursor_strategy = \"\" }");

        assertThat(sources.config().dns().recursion().randomOrder()).isFalse();
    }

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
                "{\"ports\": {\"http\": -3000000000}} | failed to parse f.json: ports.http: -3000000000, expected a port from 1 to 65535, or -1 to disable it",
                "{\"ports\": 1} | failed to parse f.json: ports: a number, expected an object",
                "{\"node_meta\": {\"a\": 1}} | failed to parse f.json: node_meta.a: a number, expected a string",
                "[] | failed to parse f.json: a list, expected an object",
                "{\"watches\": [{\"type\": \"nodes\", \"args\": [\"x\"], \"handler_type\": \"http\", \"http_handler_config\": {\"path\": \"http://a\"}}]} | failed to parse f.json: watches[0]: Only one watch handler allowed",
                "{\"watches\": [{\"type\": \"service\", \"service\": \"a\", \"args\": [\"x\"], \"tag\": 2}]} | failed to parse f.json: watches[0]: Expecting tag to be a string or []string",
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
                "{\\n  \"a\": 1,\\n} | failed to parse f.json: unexpected character ('}' (code 125)): was expecting double-quote to start property name (line 3, column 1)",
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

    @Test
    void serverBuilderHasTheSameDefaultsAsTheSettings() {
        assertThat(TestConfigs.load("{}", true).server()).isEqualTo(ServerConfig.Options.of(_ -> {}));
    }
}
