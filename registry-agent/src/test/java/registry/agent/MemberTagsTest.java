package registry.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigException;
import registry.agent.config.ConfigLoader;
import registry.agent.config.ConfigSources;
import registry.agent.config.TestConfigs;
import registry.api.json.Json;

class MemberTagsTest {
    private static AgentConfig config(String settings) throws ConfigException {
        var flags = Json.mapper().createObjectNode().put("bind_addr", "127.0.0.1");
        flags.put("data_dir", "/nonexistent").put("node_name", "n1");
        return ConfigLoader.load(new ConfigSources(false, List.of(), "", List.of(settings), flags))
                .config();
    }

    @Test
    void aclsTagReflectsWhetherAclsAreEnabled() throws ConfigException {
        assertThat(MemberTags.of(config("{}"), "id")).containsEntry("acls", "0");
        assertThat(MemberTags.of(config("{\"acl\": {\"enabled\": true}}"), "id"))
                .containsEntry("acls", "1");
    }

    @Test
    void omitsTagsOfDisabledSettings() {
        String settings = "{\"bootstrap_expect\": %d, \"ports\": {\"serf_wan\": %d}}";

        assertThat(MemberTags.of(TestConfigs.load(settings.formatted(3, 8302), true), "id"))
                .containsEntry("expect", "3")
                .containsEntry("wan_join_port", "8302");
        assertThat(MemberTags.of(TestConfigs.load(settings.formatted(0, -1), true), "id"))
                .doesNotContainKeys("expect", "bootstrap", "wan_join_port");
    }
}
