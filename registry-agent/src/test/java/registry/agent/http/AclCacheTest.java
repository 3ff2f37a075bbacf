package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import registry.agent.config.AgentConfig;
import registry.agent.config.TestConfigs;
import registry.agent.http.route.AclCache;
import registry.agent.token.AgentTokens;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.Permission;
import registry.common.acl.ResolvedToken;
import registry.common.acl.Resource;
import registry.common.task.VirtualClock;
import registry.rpc.ApiResponse;
import registry.rpc.ServerClient;

class AclCacheTest {
    private static final Permission READ_AGENT = Permission.read(Resource.AGENT, "n1");

    private final VirtualClock clock = new VirtualClock();

    @AutoClose
    private AclCache cache;

    @TempDir
    private Path dataDir;

    private AgentTokens tokens;

    /** The servers deny the anonymous token if it has an unreadable policy. */
    @Test
    void enablesAclsWhenServersDenyAnonymousToken() throws IOException {
        cache = newCache("{}", _ -> {
            throw new ApiException(ApiException.Kind.FORBIDDEN, "Permission denied");
        });

        cache.start();

        // The cache enforces ACLs first, and then saves the setting for the next startup.
        await().until(tokens::isAclEnabled);
        assertThat(cache.isEnabled()).isTrue();
    }

    @Test
    void deniesExpiredTokenWhenServersAreUnreachable() throws IOException {
        var rules = List.of("agent_prefix \"\" { policy = \"read\" }");
        String expiry = clock.now().plusSeconds(60).toString();
        byte[] token = Json.write(new ResolvedToken("a", rules, DefaultPolicy.DENY, expiry));
        var calls = new AtomicInteger();
        cache = newCache("{\"acl\": {\"enabled\": true}}", _ -> {
            if (calls.incrementAndGet() > 1) {
                throw ApiException.noLeader();
            }
            return ApiResponse.json(token);
        });
        cache.load("short");
        await().until(() -> calls.get() > 1);

        clock.advance(Duration.ofSeconds(60));
        assertThat(cache.allows("short", READ_AGENT, () -> {})).isTrue();

        clock.advance(Duration.ofMillis(1));
        assertThat(cache.allows("short", READ_AGENT, () -> {})).isFalse();
    }

    @Test
    void evictsIdleTokenOnlyAfterItsLastRequestHasEnded() throws IOException {
        byte[] token = Json.write(new ResolvedToken("a", List.of(), DefaultPolicy.ALLOW, ""));
        var refreshes = new Semaphore(1);
        var refreshThread = new AtomicReference<Thread>();
        cache = newCache("{\"acl\": {\"enabled\": true}}", _ -> {
            refreshThread.set(Thread.currentThread());
            refreshes.acquire();
            return ApiResponse.json(token).withIndex(1);
        });
        cache.load("secret");
        Closeable first = cache.retain("secret");
        Closeable second = cache.retain("secret");
        await().until(refreshes::hasQueuedThreads);

        first.close();
        clock.advance(Duration.ofHours(1));
        refreshes.release();
        await().until(() -> refreshes.availablePermits() == 0 && refreshes.hasQueuedThreads());

        second.close();
        refreshes.release();
        await().until(() -> !refreshThread.get().isAlive());
    }

    private AclCache newCache(String json, ServerClient servers) throws IOException {
        AgentConfig config = TestConfigs.load(json, false);
        tokens = new AgentTokens(dataDir, config.acl().tokens());
        return new AclCache(servers, tokens, config, clock);
    }
}
