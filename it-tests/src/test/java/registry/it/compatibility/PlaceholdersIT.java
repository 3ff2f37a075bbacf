package registry.it.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import registry.it.fixture.AgentProcess;
import tools.jackson.databind.JsonNode;

/** Tests that an agent reports absent and disabled features in the form that Consul does. */
final class PlaceholdersIT {
    @Test
    void reportsDisabledFeaturesAsConsulDoes() throws Exception {
        try (AgentProcess agent = AgentProcess.agent()
                .arguments("-serf-wan-port=-1", "-dns-port=-1")
                .denyByDefault("initial_management", "root")
                .token("root")
                .start()) {
            JsonNode self = agent.getJson("/v1/agent/self");
            assertThat(self.at("/DebugConfig/DNSAddrs")).hasToString("[]");
            assertThat(self.at("/Stats/raft/last_contact").asString()).isEqualTo("0");
            assertThat(agent.getJson("/v1/agent/members?wan=1").findValuesAsString("Port"))
                    .containsExactly("0");
            assertThat(agent.getJson("/v1/acl/replication").path("LastError").asString())
                    .isEqualTo("0001-01-01T00:00:00Z");

            assertBlocks(agent, "config/service-defaults", 200, "[]");
            assertBlocks(agent, "config/a/b", 404, "Config entry not found for \"a\" / \"b\"");
            assertBlocks(agent, "catalog/gateway-services/a", 200, "null");
            assertBlocks(agent, "peerings", 200, "[]");
        }
    }

    private static void assertBlocks(AgentProcess agent, String path, int status, String body) throws Exception {
        long start = System.nanoTime();
        var response = agent.get("/v1/" + path + "?index=1&wait=200ms");

        assertThat(Duration.ofNanos(System.nanoTime() - start)).as(path).isGreaterThanOrEqualTo(Duration.ofMillis(200));
        assertThat(response.status()).isEqualTo(status);
        assertThat(response.text()).isEqualTo(body);
        assertThat(response.header("X-Consul-Index")).contains("1");
        assertThat(response.header("X-Consul-KnownLeader")).contains("true");
        assertThat(response.header("X-Consul-LastContact")).contains("0");
    }
}
