package registry.agent.config;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import registry.agent.config.Setting.Effect;
import registry.agent.config.ValueType.Section;
import tools.jackson.core.JsonPointer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * The result of loading all configuration sources.
 *
 * @param errors problems that disable part of the agent, such as HTTPS without a certificate. These errors make
 *     {@code registry validate} fail. The agent still starts, because its checks and DNS interface are not affected.
 * @param healthWatchErrors those of the errors that concern a {@code health} watch. They also fail a reload, so that a
 *     typo does not stop a working watch.
 * @param settings the merged values of all keys that were set, except services, checks and watches
 * @param hostAtStartup the source of the node's default name and addresses, which a reload must not change
 */
public record LoadedConfig(
        AgentConfig config,
        List<String> warnings,
        List<String> errors,
        List<String> healthWatchErrors,
        ObjectNode settings,
        HostDefaults hostAtStartup) {
    private static final Pattern RPC_TLS_KEY =
            Pattern.compile("(tls\\.(defaults|internal_rpc)\\.|auto_encrypt\\.|ca_|verify_).*|(cert|key)_file");

    /**
     * Compares this configuration with {@code next} and returns the changed keys that require a restart. This includes
     * the TLS keys if the agent started without any TLS settings for RPC.
     */
    public List<String> changesRequiringRestart(LoadedConfig next) {
        boolean addsTls = !config.rpcTls().isUsed() && next.config.rpcTls().isUsed();
        return changes(next)
                .filter(setting -> setting.effect() == Effect.STARTUP
                        || (addsTls && RPC_TLS_KEY.matcher(setting.path()).matches()))
                .map(Setting::path)
                .toList();
    }

    /** Returns a copy of these settings in which the reloadable keys have their new values. */
    ObjectNode withReloadableValuesOf(LoadedConfig next) {
        ObjectNode merged = settings.deepCopy();
        for (Setting setting :
                changes(next).filter(each -> each.effect() == Effect.RELOAD).toList()) {
            JsonPointer pointer = JsonPointer.compile("/" + setting.path().replace('.', '/'));
            ObjectNode parent = merged.withObject(pointer.head());
            JsonNode value = next.settings.at(pointer);
            if (value.isMissingNode()) {
                parent.remove(setting.name());
            } else {
                parent.set(setting.name(), value);
            }
        }
        return merged;
    }

    private Stream<Setting> changes(LoadedConfig next) {
        return changes(SettingsTable.CONFIG, settings, next.settings);
    }

    private static Stream<Setting> changes(Section section, JsonNode before, JsonNode after) {
        return SettingsTable.settings(section).stream()
                .filter(each -> !before.path(each.name()).equals(after.path(each.name())))
                .flatMap(each -> each.type() instanceof Section inner
                        ? changes(inner, before.path(each.name()), after.path(each.name()))
                        : Stream.of(each));
    }
}
