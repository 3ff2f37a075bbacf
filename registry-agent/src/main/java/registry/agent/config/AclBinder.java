package registry.agent.config;

import java.util.EnumMap;
import java.util.Map;
import java.util.function.Consumer;
import registry.agent.config.AgentConfig.Acl;
import registry.agent.token.AgentTokenType;
import registry.agent.token.AgentTokens;
import registry.common.acl.DefaultPolicy;
import registry.server.config.AclConfig;

/**
 * Converts the {@code acl} section and the equivalent top-level keys of older Consul versions to the ACL configuration.
 */
record AclBinder(Settings settings, Settings acl, boolean devMode, Consumer<String> warnings) {
    Acl bind() {
        boolean hasAclDatacenter = !settings.getString("acl_datacenter").isEmpty();
        boolean enabled = acl.getBoolean("enabled", hasAclDatacenter);
        if (hasAclDatacenter && !enabled) {
            warnings.accept("ACLs are disabled, because acl.enabled = false overrides acl_datacenter: "
                    + "set acl.enabled to true, or remove acl_datacenter");
        }
        String defaultPolicy = text("default_policy", "acl_default_policy");
        DefaultPolicy policy = DefaultPolicy.of(defaultPolicy).orElse(null);
        if (policy == null) {
            throw new ConfigException(
                    "invalid ACL default policy \"%s\", expected allow, deny or warn".formatted(defaultPolicy));
        }
        boolean omitted = !enabled && !acl.has("enabled");
        if (!devMode) {
            boolean hasPolicy = acl.has("default_policy") || settings.has("acl_default_policy");
            ConfigException.throwIf(
                    enabled && !hasPolicy && settings.getBoolean("server"),
                    "ACLs are enabled on this server, but acl.default_policy is not set. Set it to \"deny\", or to "
                            + "\"allow\" to let clients without a token read and write all data, as Consul does by default");
            ConfigException.throwIf(
                    omitted && policy != DefaultPolicy.ALLOW,
                    "acl.default_policy is \"%s\", but acl.enabled is not set. Set acl.enabled to true, or set it to "
                            + "false to run without ACLs",
                    policy);
        }
        boolean keyListPolicy =
                acl.getBoolean("enable_key_list_policy", settings.getBoolean("acl_enable_key_list_policy"));
        Settings tokenSettings = acl.section("tokens");
        String management = tokenSettings.getString("initial_management", settings.getString("acl_master_token"));
        String keyRequiringAcls = policy != DefaultPolicy.ALLOW
                ? "default_policy"
                : keyListPolicy ? "enable_key_list_policy" : management.isEmpty() ? "" : "tokens.initial_management";
        if (omitted && !keyRequiringAcls.isEmpty()) {
            warnings.accept(
                    "acl.%s has no effect because ACLs are not enabled: set acl.enabled to true, or set it to false to run without ACLs"
                            .formatted(keyRequiringAcls));
        }
        String downPolicyName = text("down_policy", "acl_down_policy");
        DownPolicy downPolicy = DownPolicy.of(downPolicyName)
                .orElseThrow(() -> new ConfigException("invalid ACL down policy \"%s\"".formatted(downPolicyName)));
        Map<AgentTokenType, String> tokens = new EnumMap<>(AgentTokenType.class);
        for (AgentTokenType type : AgentTokenType.values()) {
            String token = tokenSettings.getString(type.toString());
            tokens.put(type, token.isEmpty() ? legacyToken(type) : token);
        }
        return new Acl(
                new AclConfig(enabled, omitted, policy, management, false, keyListPolicy),
                downPolicy,
                new AgentTokens.Config(Map.copyOf(tokens), acl.getBoolean("enable_token_persistence")));
    }

    private String text(String key, String legacyKey) {
        return acl.has(key) || !settings.has(legacyKey) ? acl.getString(key) : settings.getString(legacyKey);
    }

    private String legacyToken(AgentTokenType type) {
        return switch (type) {
            case DEFAULT -> settings.getString("acl_token");
            case AGENT -> settings.getString("acl_agent_token");
            case AGENT_RECOVERY -> settings.getString("acl_agent_master_token");
            case REPLICATION -> settings.getString("acl_replication_token");
            default -> "";
        };
    }
}
