package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import registry.api.json.Json;
import registry.cli.CommandLine.Result;
import tools.jackson.databind.JsonNode;

/** Tests {@code validate -from-consul}. */
class MigrationCheckTest {
    @TempDir
    private Path directory;

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    /** Checks a client agent that passes without warnings, after adding settings and flags. */
    private Result check(String hcl, String flags) throws IOException {
        Files.writeString(directory.resolve("base.hcl"), """
                bind_addr = "127.0.0.1" node_name = "n1" retry_join = ["127.0.0.2"] data_dir = "%s/data"
                encrypt_verify_incoming = false acl_default_policy = "allow"
                """.formatted(directory));
        Files.writeString(directory.resolve("consul.env"), "");
        Files.writeString(directory.resolve("site.hcl"), hcl);
        return run("-from-consul %s %s".formatted(directory, flags));
    }

    private Result run(String arguments) {
        return line.run(("validate " + arguments).strip().split(" +", -1));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    ''                               | ''                          | Supported | base.hcl: bind_addr
                    ''                               | -server -bootstrap-expect 3 | Supported | command line: server
                    ''                               | -server                     | Warnings  | bootstrap_expect is not set
                    ''                               | -hcl=server=true            | Warnings  | bootstrap_expect is not set
                    ''                               | -data-dir=                  | Warnings  | data_dir is not set
                    ''                               | -raft-protocol=2            | Ignored   | raft_protocol
                    ''                               | -segment=a                  | Rejected  | remove this setting
                    bootstrap_expect = 3             | ''                          | Rejected  | requires 'server = true'
                    bootstrap_expect = 3             | -server                     | Unchecked | WAN join is one-way
                    retry_join_wan = ["127.0.0.3"]   | -server -bootstrap          | Warnings  | WAN join is one-way
                    encrypt = "i0P+gFTkLPg0h53eNYjydg==" | -server -bootstrap      | Supported | encrypt
                    acl_datacenter = "dc0" enable_acl_replication = true | -server -bootstrap          | Rejected  | servers of dc0 in retry_join_wan
                    retry_join = ["provider=azure"]  | ''                          | Rejected  | use exec=
                    retry_join = ["provider=gce tag_value=a credentials_file=b"] | '' | Rejected | credentials_file
                    ''                               | -retry-join=exec=false      | Unchecked | exec=false
                    gossip_lan { suspicion_mult = 6 } | ''                         | Supported | gossip_lan.suspicion_mult
                    gossip_lan { gossip_nodes = 5 }  | ''                          | Ignored   | gossip_lan.gossip_nodes
                    gossip_lan { probe_interval = "soon" } | ''                    | Rejected  | gossip_lan.probe_interval
                    gossip_lan { suspicion_mult = 1.5 }    | ''                    | Rejected  | gossip_lan.suspicion_mult: 1.5, expected an integer
                    encrypt_verify_incoming = true   | -retry-join=203.0.113.1     | Rejected  | has no gossip key
                    enable_syslog = true             | ''                          | Warnings  | enable_syslog has no effect
                    limits { rpc_rate = 5 }          | ''                          | Warnings  | not rate limited
                    connect { enabled = true }       | ''                          | Unchecked | connectAware
                    ui = true                        | ''                          | Unchecked | allowed_hosts
                    ports { http = -1 https = 8501 } | ''                          | Rejected  | set cert_file and key_file
                    primary_gateways = ["127.0.0.3"] | ''                          | Rejected  | needs the service mesh
                    service { name = "a" connect { sidecar_service {} } } | ''     | Rejected  | service.connect needs the service mesh
                    service { name = "a" connect { native = false } }     | ''     | Supported | service.name
                    service { name = "a" port = 1 kind = "mesh-gateway" } | ''     | Rejected  | service.kind needs the service mesh
                    service { name = "a" port = 1 kind = "" }             | ''     | Supported | service.kind
                    """)
    void reportsSettingInItsSection(String hcl, String flags, String section, String text) throws IOException {
        Result result = check(hcl, flags + " -format=json");

        JsonNode report = Json.tree(result.out().getBytes(StandardCharsets.UTF_8));
        assertThat(report.path(section).toString()).contains(text);
        for (String problems : List.of("Warnings", "Rejected")) {
            assertThat(report.path(problems)).hasSize(problems.equals(section) ? 1 : 0);
        }
        assertThat(result.code()).isEqualTo(section.equals("Rejected") ? 1 : 0);
        assertThat(report.path("Valid").asBoolean()).isEqualTo(result.code() == 0);
        assertThat(result.err()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "true,  -server -datacenter=dc2, 1",
        "true,  -server -datacenter=dc2 -retry-join-wan=127.0.0.3, 0",
        "true,  -server -datacenter=dc2 -retry-join-wan=exec=false, 0",
        "true,  -server -datacenter=dc2 -join-wan=127.0.0.3, 0",
        "true,  -server -datacenter=dc1, 0",
        "true,  -datacenter=dc2, 0",
        "false, -server -datacenter=dc2, 0"
    })
    void rejectsSecondaryServerThatCannotReplicateAcls(boolean acls, String flags, int code) throws IOException {
        Result result = check(
                "primary_datacenter = \"DC1\" bootstrap = %s acl { enabled = %s }"
                        .formatted(flags.contains("-server"), acls),
                flags);

        assertThat(result.code()).isEqualTo(code);
        assertThat(result.out().contains("List the servers of dc1")).isEqualTo(code == 1);
    }

    /** KEY, SECONDARY and REPLICATION stand for the settings of that name. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    3 | ''                        | ''       | Set acl.tokens.initial_management
                    3 | acl_master_token = "a"    | ''       | ''
                    3 | acl { enabled = false }   | ''       | ''
                    3 | ''                        | format   | ''
                    1 | ''                        | ''       | ''
                    1 | ''                        | raft/wal | Set acl.tokens.initial_management
                    1 | acl_master_token = "a"    | raft/wal | ''
                    3 | SECONDARY KEY acl_master_token = "a" | '' | Set acl.tokens.replication
                    3 | SECONDARY REPLICATION     | ''       | authenticated connection
                    3 | SECONDARY REPLICATION KEY | ''       | ''
                    """)
    void rejectsServerOnWhichNoTokenCouldRestore(int servers, String hcl, String entry, String rejection)
            throws IOException {
        Files.createDirectories(directory.resolve("data").resolve(entry));
        Files.writeString(directory.resolve("data/node-id"), "");
        Files.writeString(
                directory.resolve("z.hcl"),
                hcl.replace("SECONDARY", "primary_datacenter = \"dc0\" retry_join_wan = [\"127.0.0.1\"]")
                        .replace("REPLICATION", "acl_replication_token = \"b\"")
                        .replace("KEY", "encrypt_verify_incoming = true encrypt = \"i0P+gFTkLPg0h53eNYjydg==\""));

        Result result = check("acl { enabled = true }", "-server -bootstrap-expect=" + servers);

        assertThat(result.code()).as(result.out()).isEqualTo(rejection.isEmpty() ? 0 : 1);
        assertThat(result.out()).contains(rejection);
        assertThat(result.out().contains("WAL log format")).isEqualTo(entry.equals("raft/wal"));
    }

    @ParameterizedTest
    @CsvSource({"1, '', true", "3, '', true", "3, acl { enabled = false }, false"})
    void warnsAboutMissingAclSettingIfConsulStateIsUnreadable(int servers, String hcl, boolean warns)
            throws IOException {
        Files.createDirectories(directory.resolve("data/raft/wal"));

        Result result = check(hcl, "-server -bootstrap-expect=" + servers);

        assertThat(result.code()).as(result.out()).isZero();
        assertThat(result.out().replaceAll("\\s+", " ").contains("has ever used ACLs"))
                .isEqualTo(warns);
    }

    @ParameterizedTest
    @CsvSource({"server = true, true", "server = true connect { enabled = false }, false", "'', false"})
    void mentionsMeshOnlyIfConsulMayRunIt(String hcl, boolean mentions) throws IOException {
        assertThat(check(hcl, "").out().contains("service mesh")).isEqualTo(mentions);
    }

    @ParameterizedTest
    @CsvSource({
        "'', true",
        "-server -bootstrap-expect=3, true",
        "-server -bootstrap, false",
        "-join=127.0.0.2, false",
        "-retry-join=127.0.0.2, false"
    })
    void warnsIfAgentHasNothingToJoin(String flags, boolean warns) {
        Result result = run("-from-consul -bind=127.0.0.1 " + flags);

        assertThat(result.code()).isZero();
        assertThat(result.out().contains("retry_join is not set")).isEqualTo(warns);
    }

    @ParameterizedTest
    @CsvSource({
        "-retry-join=consul.service.consul, true",
        "-retry-join=s1.node.dc1.CONSUL.:8301 -join=s2.node.consul, true",
        "-retry-join=consul.service.site -domain=site., true",
        "-retry-join=consul.service.site -alt-domain=site, true",
        "-retry-join=consul.service.consul -domain=site, false",
        "-retry-join=consul.service.consul -join=127.0.0.2, false",
        "-retry-join=consul.service.consul -retry-join=exec=false, false",
        "-retry-join=consul.service.consul -server -bootstrap, false",
        "-retry-join=consul, false",
        "-retry-join=s1.myconsul, false",
        "-retry-join=s1.consul.example.org., false"
    })
    void warnsIfAllJoinAddressesAreInOwnDomain(String flags, boolean warns) {
        Result result = run("-from-consul -bind=127.0.0.1 -hcl=encrypt_verify_incoming=false " + flags);

        assertThat(result.code()).isZero();
        assertThat(result.out().contains("Only a running cluster resolves")).isEqualTo(warns);
    }

    /** Returns a warning, a configuration that causes it, and overrides that each prevent it. */
    static Stream<Arguments> settingWarnings() {
        return Stream.of(
                warning(
                        "keyring command in every datacenter",
                        "server=true retry_join_wan=[`127.0.0.3`] encrypt=`i0P+gFTkLPg0h53eNYjydg==`",
                        "encrypt=``",
                        "server=false"),
                warning(
                        "silent for more than 35s fails",
                        "gossip_lan{probe_interval=`5s` suspicion_mult=6 probe_timeout=`501ms`}",
                        "gossip_lan{probe_timeout=`500ms`}"),
                warning(
                        "the tolerated pause is limited to 2m0s",
                        "gossip_lan{suspicion_mult=120}",
                        "gossip_lan{suspicion_mult=119}"),
                warning(
                        "Set tls_server_name",
                        "enable_agent_tls_for_checks=true server_name=`a`",
                        "enable_agent_tls_for_checks=false"),
                warning(
                        "stores all global tokens",
                        "server=true retry_join_wan=[`127.0.0.3`] primary_datacenter=`dc0` bootstrap=true acl{enabled=true}",
                        "acl{enable_token_replication=true}",
                        "enable_acl_replication=true",
                        "acl_replication_token=`a`",
                        "acl{enabled=false}",
                        "datacenter=`dc0`",
                        "server=false bootstrap=false"),
                warning(
                        "regardless of acl.token_ttl",
                        "acl{enabled=true} acl_down_policy=`deny`",
                        "acl{down_policy=`extend-cache`}",
                        "acl{enabled=false}"),
                warning(
                        "node, agent and session rules",
                        "acl{enabled=true} acl_enforce_version_8=false",
                        "acl_enforce_version_8=true",
                        "acl{enabled=false}"),
                warning(
                        "7 seconds without a leader",
                        "performance{rpc_hold_timeout=`8s`}",
                        "performance{rpc_hold_timeout=`7000ms`}"),
                warning(
                        "without a drain period",
                        "server=true performance{leave_drain_time=`6s`}",
                        "performance{leave_drain_time=`5s`}",
                        "server=false"),
                warning(
                        "new random node ID",
                        "disable_host_node_id=false",
                        "disable_host_node_id=true",
                        "node_id=`88ada96b-d328-722c-275e-3544b50d6acf`"),
                warning(
                        "\"service:a\" connects to port 8502 (ports.grpc)",
                        "ports{grpc=8502} service{name=`a` check{tcp=`[::1]:8502` interval=`1s`}}",
                        "ports{grpc=-1}",
                        "ports{grpc=850}",
                        "ports{grpc=502}"),
                warning(
                        "\"a\" connects to port 8503 (ports.grpc_tls)",
                        "ports{grpc_tls=8503} check{name=`a` grpc=`localhost:8503/b` interval=`1s`}",
                        "check{name=`a` http=`http://localhost/b:8503` interval=`1s`}"),
                warning(
                        "all services of this node out of DNS",
                        "check{name=`a` ttl=`121s`}",
                        "check{name=`a` ttl=`2m`}",
                        "check{name=`a` ttl=`25h` status=`passing`}",
                        "check{name=`a` ttl=`25h` status=`warning`}"),
                warning(
                        "service \"a\" out of DNS",
                        "service{name=`a` check{ttl=`25h` status=`critical`}}",
                        "service{name=`a` check{tcp=`localhost:80` interval=`25h`}}"));
    }

    /** Backticks in the HCL stand for double quotes. */
    private static Arguments warning(String text, String hcl, String... overrides) {
        return Arguments.of(
                text,
                hcl.replace('`', '"'),
                Stream.of(overrides).map(override -> override.replace('`', '"')).toList());
    }

    @ParameterizedTest
    @MethodSource("settingWarnings")
    void warnsOnlyIfHostUsesAffectedFeature(String text, String hcl, List<String> overrides) throws IOException {
        assertThat(check(hcl, "").out())
                .containsSubsequence("Warnings:", text, "PASSED WITH WARNINGS")
                .containsOnlyOnce(text);
        for (String override : overrides) {
            Files.writeString(directory.resolve("z-override.hcl"), override);
            assertThat(check(hcl, "").out()).as(override).contains("PASSED").doesNotContain(text);
        }
    }

    @Test
    void endsWithRejectionsAndVerdict() throws IOException {
        String harmless = "raft_protocol = 2 ports { grpc = 8502 } acl { token_ttl = \"1s\" }";

        assertThat(check(harmless, "").out())
                .startsWith("Ignored settings: acl.token_ttl, ports.grpc, raft_protocol\n\n")
                .endsWith("\nPASSED: This check found nothing that would stop this host.\n");
        assertThat(check(harmless, "-syslog -server").out().lines().toList().getLast())
                .startsWith("PASSED WITH WARNINGS: Review the 2 warnings");
        assertThat(check(harmless, "-syslog -segment=a").out())
                .containsSubsequence("Not checked:", "Warnings:", "Rejected:", "segment", "FAILED:")
                .endsWith("Fix the problem under \"Rejected\", and repeat this check.\n");
        try (Stream<Path> files = Files.list(directory)) {
            assertThat(files).hasSize(3);
        }
    }

    @Test
    void printsOnlyFailuresWithQuiet() throws IOException {
        assertThat(check("", "-quiet -syslog")).isEqualTo(new Result(0, "", ""));
        assertThat(check("", "-quiet -segment=a").out()).contains("FAILED");
    }

    @Test
    void drawsNoConclusionsFromPartOfTheConfiguration() throws IOException {
        Result result = check("server = true prts = 1", "-bootstrap-expect=3");

        assertThat(result.code()).isOne();
        assertThat(result.out())
                .contains("invalid config key prts", "Everything else")
                .doesNotContain("requires 'server = true'");
    }

    @Test
    void failsIfDirectoryHasNoConfiguration() {
        Result result = run("-from-consul -config-dir " + directory);

        assertThat(result.code()).isOne();
        assertThat(result.out()).contains("no agent settings").doesNotContain("registry setup");
    }

    @Test
    void plainValidateRejectsAgentFlags() {
        Result result = run("-server " + directory);

        assertThat(result.code()).isOne();
        assertThat(result.err()).contains("-server requires -from-consul");
    }
}
