package registry.agent.token;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.EnumMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.json.Json;
import registry.common.os.DiskIo;
import registry.common.os.DurableFiles;

/**
 * This agent's own tokens: those of the configuration, and over them those set over HTTP, which are
 * kept in a file of the data directory that only its owner may read. Used by any thread.
 */
public final class AgentTokens {
    private static final Logger log = LoggerFactory.getLogger(AgentTokens.class);
    private static final String FILE = "acl-tokens.json";
    private static final String NODE_FILE = "acl-node-secret";

    /** Is there while the servers have access control. */
    private static final String MARK = "acl-enabled";

    private final Path file;
    private final Path mark;

    private final String nodeSecret;

    // Read for each request without a lock; the maps never change.
    private volatile Map<AgentTokenType, String> set = Map.of();
    private volatile Map<AgentTokenType, String> configured;

    /**
     * @param configured secrets; empty for none
     * @throws IOException when a file is there and can't be read, or can't be made
     */
    public AgentTokens(Path dataDir, Map<AgentTokenType, String> configured) throws IOException {
        this.file = dataDir.resolve(FILE);
        this.mark = dataDir.resolve(MARK);
        this.configured = configured;
        this.nodeSecret = nodeSecret(dataDir.resolve(NODE_FILE));
        if (Files.exists(file)) {
            read();
        }
    }

    /** The servers bind the node to the first secret that they hear of, so it is kept. */
    private static String nodeSecret(Path file) throws IOException {
        String kept = Files.exists(file) ? Files.readString(file).strip() : "";
        if (!kept.isEmpty()) {
            return kept;
        }
        String made = UUID.randomUUID().toString();
        DurableFiles.replace(file, made.getBytes(StandardCharsets.UTF_8));
        return made;
    }

    private void read() throws IOException {
        JsonNode kept = Json.mapper().readTree(Files.readAllBytes(file));
        var known = new EnumMap<AgentTokenType, String>(AgentTokenType.class);
        for (Map.Entry<String, JsonNode> member : kept.properties()) {
            String secret = member.getValue().asText();
            AgentTokenType.of(member.getKey())
                    .filter(use -> !secret.isEmpty())
                    .ifPresent(use -> {
                        known.put(use, secret);
                        if (!configured.getOrDefault(use, "").isEmpty()) {
                            log.warn(
                                    "the token set over HTTP is used, not that of the configuration: use={}",
                                    use);
                        }
                    });
        }
        set = Map.copyOf(known);
    }

    /** Whether the servers had access control when this agent last heard of it. */
    public boolean areNeeded() {
        return Files.exists(mark);
    }

    /** Remembers that for the next start, when servers may be out of reach. */
    public void setNeeded(boolean needed) {
        try {
            if (needed) {
                DiskIo.run(() -> Files.write(mark, new byte[0]));
            } else {
                DiskIo.run(() -> Files.deleteIfExists(mark));
            }
        } catch (IOException e) {
            log.warn("can't keep whether access control is on: file={}", mark, e);
        }
    }

    /** The secret of this node's token, whose digest the other members have to know. */
    public String nodeSecret() {
        return nodeSecret;
    }

    /** The secret for a use, or what stands in for it; empty for none. */
    public String secret(AgentTokenType use) {
        String own = set.get(use);
        if (own == null) {
            own = configured.getOrDefault(use, "");
        }
        if (!own.isEmpty()) {
            return own;
        }
        return switch (use) {
            case AGENT -> nodeSecret;
            case DNS, CONFIG_FILE_SERVICE_REGISTRATION -> secret(AgentTokenType.DEFAULT);
            default -> "";
        };
    }

    /**
     * Changes a secret for good.
     *
     * @param secret empty to use that of the configuration again
     * @throws IOException when it can't be kept; nothing has changed then
     */
    public synchronized void set(AgentTokenType use, String secret) throws IOException {
        var next = new EnumMap<AgentTokenType, String>(AgentTokenType.class);
        next.putAll(set);
        if (secret.isEmpty()) {
            next.remove(use);
        } else {
            next.put(use, secret);
        }
        write(next);
        set = Map.copyOf(next);
    }

    private void write(Map<AgentTokenType, String> tokens) throws IOException {
        var named = new TreeMap<String, String>();
        tokens.forEach((use, secret) -> named.put(use.toString(), secret));
        DurableFiles.replace(file, Json.writePretty(named));
    }

    /** Takes over the tokens of a configuration that was loaded again. */
    public void reload(Map<AgentTokenType, String> next) {
        configured = next;
    }
}
