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
    private static ServerRequest question(String name, Map<String, List<String>> params) {
        return ServerRequest.of(KvEndpoint.GET, name, params);
    }

    private static ApiResponse answer(int bytes) {
        return ApiResponse.json(new byte[bytes]);
    }

    @Test
    void anAnswerIsGoodForItsIndexAndItsQuestionAlone() {
        var cache = new ResponseCache(1 << 20);
        ApiResponse answer = answer(1);
        cache.put(question("a", Map.of("tag", List.of("x"))), null, 5, answer);
        assertThat(cache.get(question("a", Map.of("tag", List.of("x"))), null, 5)).isSameAs(answer);
        assertThat(cache.get(question("a", Map.of("tag", List.of("x"))), null, 6)).isNull();
        assertThat(cache.get(question("a", Map.of("tag", List.of("y"))), null, 5)).isNull();
        assertThat(cache.get(question("a", Map.of()), null, 5)).isNull();
        assertThat(cache.get(question("b", Map.of("tag", List.of("x"))), null, 5)).isNull();
        cache.clear();
        assertThat(cache.get(question("a", Map.of("tag", List.of("x"))), null, 5)).isNull();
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
                                            ? question(i + large, Map.of())
                                            : question("a", Map.of("tag", List.of(i + large))))
                            .toList();
            requests.forEach(request -> cache.put(request, null, 1, answer(1)));
            assertThat(cache.get(requests.getFirst(), null, 1)).isNull();
            assertThat(cache.get(requests.getLast(), null, 1)).isNotNull();
        }
    }

    @Test
    void bytesAreBounded() {
        var cache = new ResponseCache(100_000);
        for (int i = 0; i < 100; i++) {
            cache.put(question("q" + i % 20, Map.of()), null, i, answer(20_000));
        }
        assertThat(cache.get(question("q15", Map.of()), null, 95)).isNull();
        for (int i = 96; i < 100; i++) {
            assertThat(cache.get(question("q" + i % 20, Map.of()), null, i)).isNotNull();
        }
        cache.put(question("big", Map.of()), null, 1, answer(90_000));
        assertThat(cache.get(question("big", Map.of()), null, 1)).isNull();
    }
}
