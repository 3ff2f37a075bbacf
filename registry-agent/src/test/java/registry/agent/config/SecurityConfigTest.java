package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.agent.token.AgentTokenType;
import registry.common.acl.DefaultPolicy;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;
import registry.rpc.transport.TransportTls;
import registry.server.config.AclConfig;

/** Tests how {@link ConfigLoader} reads the settings for TLS and ACLs. */
class SecurityConfigTest {
    @TempDir
    private Path directory;

    private Sources sources;

    @BeforeEach
    void createSources() {
        sources = new Sources(directory);
    }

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

    @Test
    void explicitFalseOverridesLegacyAclKeys() {
        sources.file("a.hcl", "acl_datacenter = \"dc1\" acl_enable_key_list_policy = true");
        assertThat(sources.config().acl().server().enabled()).isTrue();
        assertThat(sources.warnings()).isEmpty();

        sources.file("b.hcl", "acl { enable_key_list_policy = false }");
        assertThat(sources.config().acl().server()).isEqualTo(AclConfig.enabledWith(DefaultPolicy.ALLOW));

        sources.file("c.hcl", "acl { enabled = false }");
        assertThat(sources.config().acl().server().enabled()).isFalse();
        assertThat(sources.warnings()).singleElement().asString().contains("overrides acl_datacenter");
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
        var wan = sources.file("f.hcl", file + " acl_default_policy=\"allow\"")
                .config()
                .wan();
        assertThat(wan.primary()).isEqualTo(primary);
        assertThat(wan.replicationProblem().isPresent()).isEqualTo(hasProblem);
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
}
