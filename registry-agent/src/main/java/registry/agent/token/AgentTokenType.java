package registry.agent.token;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** The purposes for which an agent can be configured with an ACL token. */
public enum AgentTokenType {
    /** The fallback token for requests, DNS queries and services that have no other token. */
    DEFAULT("acl_token"),
    /** The token with which the agent maintains its node in the catalog. */
    AGENT("acl_agent_token"),
    /** The token that allows operators to manage this agent while the servers are unavailable. */
    AGENT_RECOVERY("recovery", "agent_master", "master", "acl_agent_master_token"),
    /** The token for ACL replication from the primary datacenter. */
    REPLICATION("acl_replication_token"),
    /**
     * The token for registering services and checks from configuration files. It is used when the definition does not
     * specify its own token.
     */
    CONFIG_FILE_SERVICE_REGISTRATION,
    DNS;

    @SuppressWarnings("ImmutableEnumChecker") // The list is unmodifiable.
    private final List<String> aliases;

    AgentTokenType(String... aliases) {
        this.aliases = List.of(aliases);
    }

    /**
     * Returns the type with the given name, or an empty result if the name is unknown. The names used by older Consul
     * versions are also accepted.
     */
    public static Optional<AgentTokenType> of(String name) {
        return Arrays.stream(values())
                .filter(type -> type.toString().equals(name) || type.aliases.contains(name))
                .findFirst();
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
