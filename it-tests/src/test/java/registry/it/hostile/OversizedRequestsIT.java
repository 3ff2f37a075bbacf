package registry.it.hostile;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.WAIT_TIMEOUT;

import java.net.URLEncoder;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import registry.api.json.Json;
import registry.common.client.RegistryClient;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;
import registry.it.fixture.Dns;

/**
 * Tests how a client agent and a server handle oversized input. Long, unique names in anonymous requests must not
 * accumulate in memory, so the tests send enough names to fill the heap if the names were retained. An oversized
 * service registration must be rejected without blocking other services.
 */
final class OversizedRequestsIT {
    private static final String ROOT = "root";

    /** A character outside Latin-1. Java stores any string that contains it with two bytes per character. */
    private static final String WIDE = "\u0100";

    private static AgentProcess server;
    private static AgentProcess client;
    private static int serverDnsPort;

    @BeforeAll
    static void start() throws Exception {
        AgentPorts ports = AgentPorts.free();
        serverDnsPort = ports.dns();
        server = AgentProcess.agent()
                .ports(ports)
                .denyByDefault("initial_management", ROOT)
                .environment("REGISTRY_HEAP", "96m")
                .start();
        client = AgentProcess.agent()
                .with("node_name", "c1")
                .with("server", false)
                .without("bootstrap_expect")
                .with("retry_join", List.of("127.0.0.1:" + ports.gossip()))
                .with(
                        "services",
                        List.of(
                                Map.of("name", "oversized", "tags", List.of("x".repeat(40_000)), "token", ROOT),
                                Map.of("name", "web", "token", ROOT)))
                .denyByDefault("agent", ROOT)
                .environment("REGISTRY_HEAP", "96m")
                .start();
        await().until(() -> client.get("/v1/catalog/nodes").isOk());
    }

    @AfterAll
    static void stop() {
        client.close();
        server.close();
    }

    @AfterEach
    void legitimateWriteStillSucceeds() throws Exception {
        assertThat(client.client().put("/v1/kv/key", new byte[1], WAIT_TIMEOUT).text())
                .isEqualTo("true");
        assertThat(server.log() + client.log()).doesNotContain("OutOfMemoryError");
    }

    private static RegistryClient anonymous(AgentProcess agent) {
        return new RegistryClient(agent.client().agent(), null);
    }

    @Test
    void survivesDeniedRequestsWithLongNames() throws Exception {
        try (RegistryClient attacker = anonymous(client)) {
            for (int i = 0; i < 60; i++) {
                byte[] session = ("{\"Node\":\"" + i + WIDE + "a".repeat(1_000_000) + "\"}").getBytes(UTF_8);
                assertThat(attacker.put("/v1/session/create", session, WAIT_TIMEOUT)
                                .status())
                        .isEqualTo(403);
            }
        }
    }

    @Test
    void survivesReadsWithLongParameters() throws Exception {
        String tag = URLEncoder.encode(WIDE, UTF_8) + "a".repeat(60_000);
        try (RegistryClient attacker = anonymous(server)) {
            for (int i = 0; i < 800; i++) {
                assertThat(attacker.get("/v1/health/service/x?tag=" + i + tag, WAIT_TIMEOUT)
                                .text())
                        .isEqualTo("[]");
            }
        }
    }

    @Test
    void survivesBodiesWithLongFieldNames() throws Exception {
        String suffix = WIDE + "a".repeat(40_000);
        try (RegistryClient attacker = anonymous(server)) {
            for (int i = 0; i < 60; i++) {
                String body = IntStream.range(20 * i, 20 * i + 20)
                        .mapToObj(field -> "\"" + field + suffix + "\":1")
                        .collect(Collectors.joining(",", "{", "}"));
                assertThat(attacker.put("/v1/session/create", body.getBytes(UTF_8), WAIT_TIMEOUT)
                                .text())
                        .contains("unknown field");
            }
        }
    }

    /** Each check repeats its service's tags, so a few small writes make a huge response. */
    @Test
    void failsDnsQueryWhoseDataIsTooLargeToDecode() throws Exception {
        List<String> tags = IntStream.range(0, 4000)
                .mapToObj(i -> WIDE + Integer.toString(i, 36))
                .toList();
        var checks = IntStream.range(0, 30)
                .mapToObj(i -> Map.of("CheckID", "c" + i, "Name", "c", "ServiceID", "bloated", "Status", "passing"))
                .toList();
        for (int i = 0; i < 7; i++) {
            var entry = Map.of(
                    "Node",
                    "n" + i + "-external",
                    "Address",
                    "10.0.0.1",
                    "Service",
                    Map.of("Service", "bloated", "Tags", tags),
                    "Checks",
                    checks);
            assertThat(server.client()
                            .put("/v1/catalog/register", Json.write(entry), WAIT_TIMEOUT)
                            .text())
                    .isEqualTo("true");
        }
        server.client().put("/v1/agent/token/dns", Json.write(Map.of("Token", ROOT)), WAIT_TIMEOUT);

        assertThat(server.get("/v1/health/service/bloated").body().length)
                .as("the size of the response, which the server may buffer")
                .isLessThan(7 << 20);
        assertThatThrownBy(() -> Dns.addresses(serverDnsPort, "bloated.service.consul"))
                .hasMessageStartingWith("DNS response code 2 ");
        assertThat(Dns.addresses(serverDnsPort, "n0-external.node.consul")).containsExactly("10.0.0.1 0");
    }

    @Test
    void rejectedServiceDoesNotBlockOtherServices() throws Exception {
        await().until(() -> client.log().contains("Invalid Tags"));
        await().untilAsserted(
                        () -> assertThat(client.get("/v1/catalog/services").text())
                                .contains("web")
                                .doesNotContain("oversized"));
    }

    @Test
    void agentRejectsRegistrationThatServersWouldReject() throws Exception {
        byte[] service = ("{\"Name\":\"api\",\"Address\":\"" + "a".repeat(5000) + "\"}").getBytes(UTF_8);
        RegistryClient.Response response = client.client().put("/v1/agent/service/register", service, WAIT_TIMEOUT);
        assertThat(response.status()).isEqualTo(400);
        assertThat(response.text()).startsWith("Invalid Address").endsWith("(5000 > 4096 characters)");
    }
}
