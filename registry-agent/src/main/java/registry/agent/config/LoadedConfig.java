package registry.agent.config;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.List;
import registry.agent.config.Setting.Effect;
import registry.agent.config.ValueType.Section;

/**
 * The result of loading all configuration sources.
 *
 * @param errors problems that disable part of the agent, such as HTTPS without a certificate. These
 *     errors make {@code registry validate} fail. The agent still starts, because its checks and
 *     DNS interface are not affected.
 * @param settings the merged values of all keys that were set, except services, checks and watches
 */
public record LoadedConfig(
        AgentConfig config, List<String> warnings, List<String> errors, ObjectNode settings) {
    /**
     * Compares this configuration with {@code next} and returns the changed keys that require a
     * restart.
     */
    public List<String> changesRequiringRestart(LoadedConfig next) {
        var changed = new ArrayList<String>();
        addChanges(SettingsTable.CONFIG, settings, next.settings, changed);
        return changed;
    }

    private static void addChanges(
            Section section, JsonNode before, JsonNode after, List<String> changed) {
        for (Setting setting : SettingsTable.settings(section)) {
            JsonNode old = before.path(setting.name());
            JsonNode changedTo = after.path(setting.name());
            if (old.equals(changedTo)) {
                continue;
            }
            if (setting.type() instanceof Section inner) {
                addChanges(inner, old, changedTo, changed);
            } else if (setting.effect() == Effect.STARTUP) {
                changed.add(setting.path());
            }
        }
    }
}
