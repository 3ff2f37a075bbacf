package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.lang.management.ManagementFactory;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import registry.api.json.Json;
import registry.common.acl.Authorizer;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.ResolvedToken;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;

/**
 * Tests that the size of the token cache is bounded. When the default ACL policy is {@code warn}, the servers accept
 * unknown secrets. A client can then fill the cache by sending arbitrary secrets.
 */
@Tag("verify")
@Isolated("measures the heap")
class TokenCacheTest {
    /** The token secrets for which the agent has a blocking query in progress. */
    private final Set<String> watched = ConcurrentHashMap.newKeySet();

    private volatile List<String> policies = List.of();

    private ApiResponse grant(ServerRequest request) throws InterruptedException {
        if (request.minIndex() > 0) {
            watched.add(request.token());
            try {
                Thread.currentThread().join();
            } finally {
                watched.remove(request.token());
            }
        }
        String accessor = request.token().equals("valid") ? "accessor" : Authorizer.UNKNOWN_ACCESSOR;
        return ApiResponse.json(Json.write(new ResolvedToken(accessor, policies, DefaultPolicy.WARN, "")))
                .withIndex(1);
    }

    /** Queries that are still ending would distort the next test's measurement. */
    @AfterEach
    void awaitQueries() {
        await().until(watched::isEmpty);
    }

    @Test
    void tokensWithEqualPoliciesShareTheirMemory() throws Exception {
        String policy = IntStream.range(0, 1_000)
                .mapToObj("key_prefix \"config/app-%d/\" { policy = \"read\" }"::formatted)
                .collect(Collectors.joining("\n"));
        policies = List.of(policy + " #" + "x".repeat(200_000));
        int tokens = 100;
        try (var api = new TestApi(TestApi.config("{\"acl\": {\"enabled\": true}}"), this::grant)) {
            api.http.start();
            api.send("GET", "/v1/agent/checks?token=first");
            long before = liveHeapBytes();
            for (int i = 0; i < tokens; i++) {
                assertThat(api.send("GET", "/v1/agent/checks?token=" + i).status())
                        .isEqualTo(200);
            }
            await().until(() -> watched.size() > tokens);

            // A token that kept the text, the rules or a parser's buffer would take over 100 KB.
            await().until(this::liveHeapBytes, bytes -> bytes < before + tokens * 40_000L);
        }
    }

    private long liveHeapBytes() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    @Test
    void evictsInventedSecretsBeforeValidTokens() throws Exception {
        try (var api = new TestApi(TestApi.config("{\"acl\": {\"enabled\": true}}"), this::grant)) {
            api.http.start();
            api.send("GET", "/v1/agent/self?token=valid");
            api.send("GET", "/v1/agent/self?token=" + "x".repeat(10_000));
            await().until(() -> watched.contains("x".repeat(1024)));
            for (int i = 0; i < 2100; i++) {
                assertThat(api.send("GET", "/v1/agent/checks?token=" + i).status())
                        .isEqualTo(200);
            }

            await().untilAsserted(
                            () -> assertThat(watched).contains("valid", "2099").hasSize(2048));
        }
    }
}
