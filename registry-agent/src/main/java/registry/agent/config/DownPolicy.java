package registry.agent.config;

import java.util.Optional;

/** The value of {@code acl.down_policy}: how the agent authorizes requests while the servers are unreachable. */
public enum DownPolicy {
    /** Keeps the last known permissions of cached tokens. */
    EXTEND_CACHE,
    ALLOW,
    DENY;

    /** Parses the setting. Tokens are always refreshed in the background, so the two cache policies are the same. */
    static Optional<DownPolicy> of(String name) {
        return switch (name) {
            case "extend-cache", "async-cache" -> Optional.of(EXTEND_CACHE);
            case "allow" -> Optional.of(ALLOW);
            case "deny" -> Optional.of(DENY);
            default -> Optional.empty();
        };
    }
}
