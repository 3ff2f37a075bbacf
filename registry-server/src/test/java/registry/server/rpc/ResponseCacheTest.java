package registry.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.common.acl.CompiledPolicy.ALL;

import java.lang.ref.WeakReference;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import registry.common.acl.CompiledPolicy;
import registry.common.acl.DefaultPolicy;
import registry.common.acl.ResolvedToken;
import registry.rpc.ApiResponse;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.kv.KvEndpoint;

class ResponseCacheTest {
    private static ServerRequest request(String name, Map<String, List<String>> params) {
        return ServerRequest.of(KvEndpoint.GET, Credential.NONE, name, params);
    }

    private static ApiResponse response(int bytes) {
        return ApiResponse.json(new byte[bytes]);
    }

    @Test
    void hitRequiresSameRequestAndIndex() {
        var cache = new ResponseCache(1 << 20);
        ApiResponse response = response(1);
        cache.put(request("a", Map.of("tag", List.of("x"))), ALL, 5, response);
        assertThat(cache.get(request("a", Map.of("tag", List.of("x"))), ALL, 5)).isSameAs(response);
        assertThat(cache.get(request("a", Map.of("tag", List.of("x"))), ALL, 6)).isNull();
        assertThat(cache.get(request("a", Map.of("tag", List.of("y"))), ALL, 5)).isNull();
        assertThat(cache.get(request("a", Map.of()), ALL, 5)).isNull();
        assertThat(cache.get(request("b", Map.of("tag", List.of("x"))), ALL, 5)).isNull();
        cache.clear();
        assertThat(cache.get(request("a", Map.of("tag", List.of("x"))), ALL, 5)).isNull();
    }

    @Test
    void entryServesEqualRulesWithoutKeepingThemInMemory() {
        var cache = new ResponseCache(1 << 20);
        ServerRequest request = request("a", Map.of());
        CompiledPolicy rules = rules("read");
        cache.put(request, rules, 1, response(1));
        var reference = new WeakReference<>(rules);
        rules = null;

        await().until(() -> {
            System.gc();
            return reference.refersTo(null);
        });

        assertThat(cache.get(request, rules("read"), 1)).isNotNull();
        assertThat(cache.get(request, rules("deny"), 1)).isNull();
    }

    private static CompiledPolicy rules(String access) {
        String policy = "key \"cached\" { policy = \"%s\" }".formatted(access);
        return new ResolvedToken("id", List.of(policy), DefaultPolicy.DENY, "").rules();
    }

    @Test
    void countsNamesAndParametersTowardsTheLimit() {
        String large = "x".repeat(10_000);
        for (boolean inName : List.of(true, false)) {
            var cache = new ResponseCache(100_000);
            List<ServerRequest> requests = IntStream.range(0, 10)
                    .mapToObj(i ->
                            inName ? request(i + large, Map.of()) : request("a", Map.of("tag", List.of(i + large))))
                    .toList();
            requests.forEach(request -> cache.put(request, ALL, 1, response(1)));
            assertThat(cache.get(requests.getFirst(), ALL, 1)).isNull();
            assertThat(cache.get(requests.getLast(), ALL, 1)).isNotNull();
        }
    }

    @Test
    void evictsEntriesBeyondSizeLimit() {
        var cache = new ResponseCache(100_000);
        for (int i = 0; i < 100; i++) {
            cache.put(request("q" + i % 20, Map.of()), ALL, i, response(20_000));
        }
        assertThat(cache.get(request("q15", Map.of()), ALL, 95)).isNull();
        for (int i = 96; i < 100; i++) {
            assertThat(cache.get(request("q" + i % 20, Map.of()), ALL, i)).isNotNull();
        }
        cache.put(request("big", Map.of()), ALL, 1, response(90_000));
        assertThat(cache.get(request("big", Map.of()), ALL, 1)).isNull();
    }
}
