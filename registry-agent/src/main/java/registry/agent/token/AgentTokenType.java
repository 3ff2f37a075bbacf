package registry.agent.token;

import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** What an agent sends a token of its own for. */
public enum AgentTokenType {
    /** Requests, DNS and services without a token. */
    DEFAULT("acl_token"),
    /** The agent's own entries in the catalogue. */
    AGENT("acl_agent_token"),
    /** Lets this agent be managed while no server answers. */
    AGENT_RECOVERY("recovery", "agent_master", "master", "acl_agent_master_token"),
    /** Copies tokens from the primary datacenter. */
    REPLICATION("acl_replication_token"),
    /** Services and checks of files that have no token. */
    CONFIG_FILE_SERVICE_REGISTRATION,
    DNS;

    private final List<String> others;

    AgentTokenType(String... others) {
        this.others = List.of(others);
    }

    /** The use that a request names, in any version's words. */
    public static Optional<AgentTokenType> of(String name) {
        return Arrays.stream(values())
                .filter(use -> use.toString().equals(name) || use.others.contains(name))
                .findFirst();
    }

    @Override
    public String toString() {
        return name().toLowerCase(Locale.ROOT);
    }
}
