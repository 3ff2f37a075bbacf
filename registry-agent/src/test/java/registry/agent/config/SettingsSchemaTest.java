package registry.agent.config;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import org.junit.jupiter.api.Test;

class SettingsSchemaTest {
    @Test
    void describesRangesAndReferencesSharedDefinitions() {
        JsonNode schema = new SettingsSchema().schema();
        assertThat(schema.at("/properties/performance/properties/raft_multiplier")
                        .toString())
                .startsWith("{\"type\":\"integer\",\"minimum\":1,\"maximum\":10,");
        assertThat(schema.at("/properties/services/items/$ref").asText()).isEqualTo("#/$defs/service");
        assertThat(schema.at("/$defs/service/properties/checks/items/$ref").asText())
                .isEqualTo("#/$defs/check");
    }
}
