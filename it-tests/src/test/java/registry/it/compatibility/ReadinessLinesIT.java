package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import registry.it.fixture.AgentPorts;
import registry.it.fixture.AgentProcess;

/** Acts like a fixture that waits for a log line and then sends its requests without retries. */
final class ReadinessLinesIT {
    private static final String RUNNING = "agent: Consul agent running!";
    private static final String ELECTED = "New leader elected";
    private static final String ACQUIRED = "cluster leadership acquired";
    private static final String SYNCED = "agent: Synced node info";
    private static final String TOKEN = "management-secret";

    @Test
    void devAgentIsUsableAfterFirstLeaderLine() throws Exception {
        try (AgentProcess agent = withoutStderr()
                .arguments("-dev")
                .without("log_level")
                .with("services", List.of(Map.of("name", "web")))
                .prepare()) {
            agent.spawn();

            awaitLine(agent, ACQUIRED);
            assertThat(agent.get("/v1/catalog/services").text()).contains("consul", "web");
            assertThat(agent.put("/v1/session/create", "")).contains("ID");

            await().until(() -> agent.log()
                            .lines()
                            .filter(line -> line.endsWith("agent: Node info in sync"))
                            .count()
                    == 2);
            assertThat(agent.log())
                    .containsOnlyOnce(ACQUIRED)
                    .contains("agent: Synced service: service=web\n")
                    .containsSubsequence(
                            "\n==> Consul agent running!\n",
                            RUNNING,
                            "agent.server: " + ACQUIRED,
                            "agent.server: New leader elected: payload=n1",
                            "consul: New leader elected: n1",
                            SYNCED + "\n",
                            "agent: Synced service 'consul'\n");
        }
    }

    @Test
    void agentsStartInSequenceAndReportLeadersWithoutAgentToken() throws Exception {
        AgentPorts ports = AgentPorts.free();
        try (AgentProcess first = member("s1", ports).ports(ports).prepare();
                AgentProcess second = member("s2", ports).prepare();
                AgentProcess client = member("c1", ports)
                        .with("server", false)
                        .without("bootstrap_expect")
                        .prepare()) {
            for (AgentProcess agent : List.of(first, client)) {
                agent.spawn();
                awaitLine(agent, RUNNING);
                assertThat(agent.get("/v1/status/leader").text()).doesNotContain("127.0.0.1");
            }
            assertThat(first.log() + client.log()).doesNotContain(ELECTED, ACQUIRED, "Synced");

            second.spawn();
            List<AgentProcess> agents = List.of(second, first, client);
            for (AgentProcess agent : agents) {
                awaitLine(agent, (agent.equals(client) ? "agent.client: " : "agent.server: ") + ELECTED);
                assertThat(agent.put("/v1/kv/color", "blue")).contains("true");
            }

            assertThat(client.log()).doesNotContain(SYNCED);
            client.put("/v1/agent/token/agent", "{\"Token\": \"" + TOKEN + "\"}");
            awaitLine(client, SYNCED);
            assertThat(client.put("/v1/session/create", "")).contains("ID");

            assertThat(first.send("POST", "/v1/operator/raft/transfer-leader", "")
                            .status())
                    .isEqualTo(200);
            for (AgentProcess agent : agents) {
                awaitLine(agent, ELECTED + ": payload=s1");
                awaitLine(agent, ELECTED + ": payload=s2");
                assertThat(agent.log().contains(ACQUIRED)).isEqualTo(!agent.equals(client));
            }
        }
    }

    private static AgentProcess.Builder member(String name, AgentPorts seedPorts) {
        return withoutStderr()
                .with("node_name", name)
                .with("bootstrap_expect", 2)
                .with("retry_join", List.of("127.0.0.1:" + seedPorts.gossip()))
                .denyByDefault("initial_management", TOKEN);
    }

    private static AgentProcess.Builder withoutStderr() {
        return AgentProcess.agent().commandPrefix(List.of("sh", "-c", "exec \"$@\" 2>/dev/null", "sh"));
    }

    private static void awaitLine(AgentProcess agent, String line) {
        await().pollInterval(Duration.ofMillis(10))
                .untilAsserted(() -> assertThat(agent.log()).contains(line));
    }
}
