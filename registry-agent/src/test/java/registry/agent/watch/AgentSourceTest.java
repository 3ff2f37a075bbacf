package registry.agent.watch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import org.junit.jupiter.api.Test;
import registry.agent.config.WatchDefinition;
import registry.common.client.RegistryClient;
import tools.jackson.databind.node.JsonNodeFactory;

class AgentSourceTest {
    @Test
    void connectionLimitDoesNotMakeNodeLookRemoved() throws Exception {
        var plan = WatchPlan.of(new WatchDefinition("health", JsonNodeFactory.instance.objectNode()));
        try (var agent = new FakeAgent();
                var client = new RegistryClient(agent.uri(), "")) {
            var source = new AgentSource(client, plan, "");

            agent.set(1, 403, "Permission denied");
            assertThat(source.hasNode("web1")).isFalse();

            agent.set(1, 429, "Too many connections");
            assertThatIOException().isThrownBy(() -> source.hasNode("web1"));
        }
    }
}
