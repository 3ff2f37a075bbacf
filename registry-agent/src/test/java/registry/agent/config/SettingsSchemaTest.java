package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

class SettingsSchemaTest {
    @Test
    void describesRangesAndReferencesSharedDefinitions() {
        JsonNode schema = new SettingsSchema().schema();
        assertThat(schema.at("/properties/performance/properties/raft_multiplier")
                        .toString())
                .startsWith("{\"type\":\"integer\",\"minimum\":1,\"maximum\":10,");
        assertThat(schema.at("/properties/services/items/$ref").asString()).isEqualTo("#/$defs/service");
        assertThat(schema.at("/$defs/service/properties/checks/items/$ref").asString())
                .isEqualTo("#/$defs/check");
    }
}
