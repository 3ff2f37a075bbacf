package registry.agent.config;

import java.nio.file.Path;
import java.util.Optional;
import registry.agent.token.AgentTokens;
import registry.server.config.AclConfig;

/**
 * Detects a server that has lost its ACL settings since it last ran. {@code AclRules} covers a new server, whose data
 * directory does not show whether the cluster has ACLs.
 */
public final class AclOmissionCheck {
    private AclOmissionCheck() {}

    /** Returns the reason and the remedies if the agent must not start in the directory. Changes nothing. */
    public static Optional<String> error(AgentConfig config, Path dataDir) {
        return config.node().server() && config.acl().server().omitted() && AgentTokens.wasAclEnabled(dataDir)
                ? Optional.of(AclConfig.omissionError("this server last ran with ACLs"))
                : Optional.empty();
    }
}
