package registry.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.kv.KvEndpoint;

class ResponseCacheTest {
    private static ServerRequest request(String name, Map<String, List<String>> params) {
        return ServerRequest.of(KvEndpoint.GET, name, params);
    }

    private static ApiResponse response(int bytes) {
        return ApiResponse.json(new byte[bytes]);
    }

    @Test
    void hitRequiresSameRequestAndIndex() {
        var cache = new ResponseCache(1 << 20);
        ApiResponse response = response(1);
        cache.put(request("a", Map.of("tag", List.of("x"))), null, 5, response);
        assertThat(cache.get(request("a", Map.of("tag", List.of("x"))), null, 5))
                .isSameAs(response);
        assertThat(cache.get(request("a", Map.of("tag", List.of("x"))), null, 6)).isNull();
        assertThat(cache.get(request("a", Map.of("tag", List.of("y"))), null, 5)).isNull();
        assertThat(cache.get(request("a", Map.of()), null, 5)).isNull();
        assertThat(cache.get(request("b", Map.of("tag", List.of("x"))), null, 5)).isNull();
        cache.clear();
        assertThat(cache.get(request("a", Map.of("tag", List.of("x"))), null, 5)).isNull();
    }

    @Test
    void countsNamesAndParametersTowardsTheLimit() {
        String large = "x".repeat(10_000);
        for (boolean inName : List.of(true, false)) {
            var cache = new ResponseCache(100_000);
            List<ServerRequest> requests =
                    IntStream.range(0, 10)
                            .mapToObj(i ->
                                    inName
                                            ? request(i + large, Map.of())
                                            : request("a", Map.of("tag", List.of(i + large))))
                            .toList();
            requests.forEach(request -> cache.put(request, null, 1, response(1)));
            assertThat(cache.get(requests.getFirst(), null, 1)).isNull();
            assertThat(cache.get(requests.getLast(), null, 1)).isNotNull();
        }
    }

    @Test
    void evictsEntriesBeyondSizeLimit() {
        var cache = new ResponseCache(100_000);
        for (int i = 0; i < 100; i++) {
            cache.put(request("q" + i % 20, Map.of()), null, i, response(20_000));
        }
        assertThat(cache.get(request("q15", Map.of()), null, 95)).isNull();
        for (int i = 96; i < 100; i++) {
            assertThat(cache.get(request("q" + i % 20, Map.of()), null, i)).isNotNull();
        }
        cache.put(request("big", Map.of()), null, 1, response(90_000));
        assertThat(cache.get(request("big", Map.of()), null, 1)).isNull();
    }
}
