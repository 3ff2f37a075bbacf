package registry.agent.http;

import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.config.AgentConfig;
import registry.agent.config.TestConfigs;
import registry.agent.http.route.AclCache;
import registry.agent.token.AgentTokens;
import registry.api.ApiException;
import registry.rpc.ServerClient;

/** Tests how a client agent without an {@code acl} block learns that ACLs are enabled. */
class AclStatusTest {
    /** The servers deny the anonymous token if it has an unreadable policy. */
    @Test
    void enablesAclsWhenServersDenyAnonymousToken(@TempDir Path dataDir) throws IOException {
        ServerClient servers =
                _ -> {
                    throw new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied");
                };
        AgentConfig config = TestConfigs.load("{}", false);
        var tokens = new AgentTokens(dataDir, config.acl().tokens());
        try (var executor = Executors.newVirtualThreadPerTaskExecutor()) {
            var cache = new AclCache(servers, tokens, config, executor);
            cache.start();
            try {
                await().until(cache::isEnabled);
            } finally {
                executor.shutdownNow();
            }
        }
    }
}
