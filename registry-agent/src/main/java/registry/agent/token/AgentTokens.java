package registry.agent.token;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.os.DiskIo;
import registry.common.os.DurableFiles;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/**
 * This agent's ACL tokens. Tokens set through the HTTP API override those in the configuration. They last until the
 * next reload or restart, unless persistence is enabled. This class is thread-safe.
 */
public final class AgentTokens {
    private static final Logger log = LoggerFactory.getLogger(AgentTokens.class);
    private static final String TOKENS_FILE = "acl-tokens.json";
    private static final String NODE_SECRET_FILE = "acl-node-secret";

    /**
     * The name of a marker file. It exists if this agent last ran with ACLs as a server, or learned from the servers
     * that they are enabled.
     */
    private static final String ACL_MARKER_FILE = "acl-enabled";

    private final Path file;
    private final Path aclMarker;

    private final String nodeSecret;

    // These maps are never modified, only replaced, so requests can read them without locking.
    private volatile Map<AgentTokenType, String> overrides = Map.of();
    private volatile Config config;

    /**
     * The token settings.
     *
     * @param secrets the configured secrets; an empty string means no token
     * @param persist whether tokens that are set through the HTTP API are stored in an owner-only file in the data
     *     directory
     */
    public record Config(Map<AgentTokenType, String> secrets, boolean persist) {}

    /**
     * Loads the persisted tokens, and creates the node secret if it does not exist.
     *
     * @throws IOException if an existing file cannot be read or the node secret cannot be written
     */
    public AgentTokens(Path dataDir, Config config) throws IOException {
        this.file = dataDir.resolve(TOKENS_FILE);
        this.aclMarker = dataDir.resolve(ACL_MARKER_FILE);
        this.config = config;
        this.nodeSecret = nodeSecret(dataDir.resolve(NODE_SECRET_FILE));
        if (config.persist()) {
            overrides = read(file, config);
        }
    }

    /**
     * Loads or creates the node secret, which is the secret of this node's automatically generated token. The secret
     * must survive restarts, because the servers accept only the first secret that they see for a node.
     */
    private static String nodeSecret(Path file) throws IOException {
        String stored = Files.exists(file) ? Files.readString(file).strip() : "";
        if (!stored.isEmpty()) {
            return stored;
        }
        String generated = UUID.randomUUID().toString();
        DurableFiles.replace(file, generated.getBytes(StandardCharsets.UTF_8));
        return generated;
    }

    /** Returns whether a token of the given type is stored in a data directory. Changes nothing. */
    public static boolean isPersisted(Path dataDir, AgentTokenType type) throws IOException {
        return read(dataDir.resolve(TOKENS_FILE), new Config(Map.of(), true)).containsKey(type);
    }

    private static Map<AgentTokenType, String> read(Path file, Config settings) throws IOException {
        if (!Files.exists(file)) {
            return Map.of();
        }
        JsonNode stored;
        try {
            stored = Json.mapper().readTree(Files.readAllBytes(file));
        } catch (JacksonException malformed) {
            // The parser's message can quote a secret.
            throw new IOException(file + ": expected a JSON object with tokens in double quotes");
        }
        var loaded = new EnumMap<AgentTokenType, String>(AgentTokenType.class);
        for (Map.Entry<String, JsonNode> field : stored.properties()) {
            String secret = field.getValue().asString("");
            AgentTokenType.of(field.getKey()).filter(type -> !secret.isEmpty()).ifPresent(type -> {
                loaded.put(type, secret);
                if (!settings.secrets().getOrDefault(type, "").isEmpty()) {
                    log.warn(
                            "token set through the HTTP API overrides the token in the configuration; to remove the "
                                    + "override, set an empty token through the API: type={}",
                            type);
                }
            });
        }
        return Map.copyOf(loaded);
    }

    /** Returns whether the servers have ACLs enabled, as last recorded by this agent. */
    public boolean isAclEnabled() {
        return Files.exists(aclMarker);
    }

    /** Returns what {@link #isAclEnabled} would return in a data directory. */
    public static boolean wasAclEnabled(Path dataDir) {
        return Files.exists(dataDir.resolve(ACL_MARKER_FILE));
    }

    /** Persists whether ACLs are enabled, for use at the next startup. A failure is only logged. */
    public void setAclEnabled(boolean enabled) {
        try {
            DiskIo.run(() -> {
                if (!enabled) {
                    Files.deleteIfExists(aclMarker);
                } else if (!isAclEnabled()) {
                    DurableFiles.replace(aclMarker, new byte[0]);
                }
            });
        } catch (IOException e) {
            log.warn("failed to update the marker file that records whether ACLs are enabled: file={}", aclMarker, e);
        }
    }

    /**
     * Returns the secret of this node's automatically generated token. Only the secret's digest is published through
     * gossip.
     */
    public String nodeSecret() {
        return nodeSecret;
    }

    /**
     * Returns the secret for a token type, or empty if there is none. The agent, DNS and service registration tokens
     * fall back to the default token.
     */
    public Optional<String> secret(AgentTokenType type) {
        String secret = overrides.get(type);
        if (secret == null) {
            secret = config.secrets().getOrDefault(type, "");
        }
        if (!secret.isEmpty()) {
            return Optional.of(secret);
        }
        return switch (type) {
            case AGENT, DNS, CONFIG_FILE_SERVICE_REGISTRATION -> secret(AgentTokenType.DEFAULT);
            default -> Optional.empty();
        };
    }

    /**
     * Sets a token, and persists it if persistence is enabled.
     *
     * @param secret the new secret, or an empty string to revert to the configured token
     * @throws IOException if the token cannot be persisted, in which case the previous token stays in effect
     */
    public synchronized void set(AgentTokenType type, String secret) throws IOException {
        var next = new EnumMap<AgentTokenType, String>(AgentTokenType.class);
        next.putAll(overrides);
        if (secret.isEmpty()) {
            next.remove(type);
        } else {
            next.put(type, secret);
        }
        if (config.persist()) {
            write(next);
        }
        overrides = Map.copyOf(next);
    }

    private void write(Map<AgentTokenType, String> tokens) throws IOException {
        var byName = new TreeMap<String, String>();
        tokens.forEach((type, secret) -> byName.put(type.toString(), secret));
        DurableFiles.replace(file, Json.writePretty(byName));
    }

    /**
     * Applies the settings of a reloaded configuration, and loads the persisted tokens if it turns persistence on.
     *
     * @throws IOException if the persisted tokens cannot be read, in which case nothing is changed
     */
    public synchronized void reload(Config next) throws IOException {
        if (!next.persist()) {
            overrides = Map.of();
        } else if (!config.persist()) {
            overrides = DiskIo.call(() -> read(file, next));
        }
        config = next;
    }
}
