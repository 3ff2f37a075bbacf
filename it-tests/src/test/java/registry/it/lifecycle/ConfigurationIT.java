package registry.it.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Launcher;
import registry.it.fixture.Ports;

/**
 * Tests the agent configuration end to end: the bundled JSON schema, a configuration that was written for Consul,
 * IPv6-only addresses, and HTTPS without a certificate.
 */
final class ConfigurationIT {
    @TempDir
    private Path directory;

    @Test
    void distributionContainsJsonSchema() {
        assertThat(Launcher.home().resolve("etc/registry.schema.json"))
                .content()
                .contains("\"raft_multiplier\"");
    }

    /**
     * Starts an agent with the configuration that Consul's client library uses for its test agents. The agent also
     * loads a second file, which is initially empty. The test then replaces that file with a service definition and
     * expects an automatic reload. The new file has mode 0664, as files written by Puppet do.
     */
    @Test
    void startsWithTestConfigurationOfConsulClientLibrary() throws Exception {
        AgentPorts ports = AgentPorts.free();
        int httpsPort = Ports.free();
        Path second = Files.createFile(directory.resolve("second.json"));
        var setup = AgentProcess.agent()
                .ports(ports)
                .without("bootstrap_expect")
                .without("client_addr")
                .with("bootstrap", true)
                .with("node_id", "4aa8f50a-4b3f-4f3c-8d7e-6a5b1c2d3e4f")
                .with("node_meta", Map.of("os.name", "linux"))
                .with("performance", Map.of("raft_multiplier", 1))
                .with("datacenter", "dc2")
                .with("primary_datacenter", "dc2")
                .with("segments", null)
                .with("disable_update_check", true)
                .with("log_level", "debug")
                .with("addresses", Map.of())
                .with("acl", Map.of("tokens", Map.of()))
                .with("connect", Map.of("enabled", true, "ca_config", Map.of("cluster_id", "x")))
                .with("peering", Map.of("enabled", true))
                .with("encrypt", "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
                .with("enable_script_checks", true)
                .with("enable_debug", true)
                .with("raft_protocol", 3)
                .with("skip_leave_on_interrupt", true)
                .with("auto_reload_config", true)
                .with(
                        "ports",
                        Map.of(
                                "http", ports.http(),
                                "dns", ports.dns(),
                                "serf_lan", ports.gossip(),
                                "server", ports.rpc(),
                                "serf_wan", ports.wan(),
                                "https", httpsPort,
                                "grpc", -1,
                                "grpc_tls", -1))
                .arguments("-config-file", second.toString());
        try (AgentProcess agent = setup.start()) {
            await().untilAsserted(() -> assertThat(agent.log())
                    .containsOnlyOnce("HTTPS has no certificate")
                    .containsOnlyOnce("connect has no effect"));

            Path next = Files.createFile(directory.resolve("next"));
            Files.setPosixFilePermissions(next, PosixFilePermissions.fromString("rw-rw-r--"));
            Files.writeString(next, """
                    {"service": {"name": "web", "enableTagOverride": true, "meta": {"user.name": "ops"},
                                 "checks": [{"args": ["true"], "interval": "1s"}]}}
                    """);
            Files.move(next, second, StandardCopyOption.REPLACE_EXISTING);
            await().untilAsserted(() -> assertThat(
                            agent.get("/v1/health/service/web?passing").text())
                    .contains("\"user.name\":\"ops\""));
        }
    }

    @Test
    void runsWithIpv6Only() throws Exception {
        assumeTrue(hasIpv6(), "this host has no IPv6");
        AgentPorts ports = AgentPorts.free();
        var setup = AgentProcess.agent()
                .ports(ports)
                .reachedAt("[::1]", ports.http())
                .with("bind_addr", "::1")
                .with("client_addr", "::1")
                .with("retry_join", List.of("[::1]:" + ports.gossip()))
                .with(
                        "service",
                        new HashMap<>(Map.of(
                                "name", "web", "check", Map.of("tcp", "[::1]:" + ports.http(), "interval", "1s"))));
        try (AgentProcess agent = setup.start()) {
            assertThat(agent.get("/v1/status/leader").text()).contains("\"[::1]:" + ports.rpc() + "\"");
            await().untilAsserted(() -> assertThat(
                            agent.get("/v1/health/service/web?passing").text())
                    .contains("\"Address\":\"::1\""));
        }
    }

    private static boolean hasIpv6() {
        try (var socket = new ServerSocket(0, 1, InetAddress.ofLiteral("::1"))) {
            return socket.isBound();
        } catch (IOException e) {
            return false;
        }
    }

    @Test
    void httpsWithoutCertificateFailsValidationButAgentStarts() {
        AgentPorts ports = AgentPorts.free();
        var setup = AgentProcess.agent()
                .with(
                        "ports",
                        Map.of(
                                "http",
                                -1,
                                "serf_wan",
                                -1,
                                "https",
                                Ports.free(),
                                "dns",
                                ports.dns(),
                                "serf_lan",
                                ports.gossip(),
                                "server",
                                ports.rpc()));
        try (AgentProcess agent = setup.prepare()) {
            Launcher.Result validation = agent.cli(
                    "validate", agent.directory().resolve("agent.json").toString());
            assertThat(validation.exit()).isEqualTo(1);
            assertThat(validation.err()).contains("HTTPS has no certificate", "set cert_file and key_file");

            agent.spawn();
            await().until(() -> agent.log().contains("Consul agent running!"));
            assertThat(agent.log()).containsPattern("ERROR.*HTTPS has no certificate");
        }
    }
}
