package registry.agent.watch;

import java.io.IOException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.os.DurableFiles;
import registry.common.os.TextFiles;

/**
 * The ACL token in the agent's environment, for watches that have no token of their own. As in Consul's API client,
 * {@code CONSUL_HTTP_TOKEN_FILE} takes precedence over {@code CONSUL_HTTP_TOKEN}. This is often a management token, so
 * no other request may use it. This class is not thread-safe.
 */
final class EnvironmentToken {
    private static final Logger log = LoggerFactory.getLogger(EnvironmentToken.class);

    private final String file;
    private String token;

    EnvironmentToken(Map<String, String> environment) {
        file = environment.getOrDefault("CONSUL_HTTP_TOKEN_FILE", "");
        token = environment.getOrDefault("CONSUL_HTTP_TOKEN", "");
    }

    /**
     * Reads the file again, and returns the token or an empty string. An empty or unreadable file leaves the token
     * unchanged, because a watch that lost its token would pass an empty result to its handler.
     */
    String load() {
        try {
            String content = file.isEmpty() ? "" : TextFiles.read(Path.of(file)).strip();
            if (!content.isEmpty()) {
                token = content;
            }
        } catch (IOException | InvalidPathException e) {
            log.warn(
                    "failed to read CONSUL_HTTP_TOKEN_FILE for watches: file={} error=\"{}\"",
                    file,
                    DurableFiles.reason(e));
        }
        return token;
    }
}
