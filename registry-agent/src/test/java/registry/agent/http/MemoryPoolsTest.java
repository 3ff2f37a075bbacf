package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import registry.agent.http.route.Route;
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryPool;
import registry.rpc.RouteFlag;

/** Tests the HTTP API while memory pools are exhausted. The pools belong to the whole process. */
@Isolated
class MemoryPoolsTest {

    private static final Set<String> PROBES = Set.of("/v1/status/leader", "/v1/agent/ready");

    @AutoClose private TestApi api;
    private final List<ClientQuota.Permit> permits = new ArrayList<>();

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start("{}", false);
    }

    @AfterEach
    void release() {
        permits.forEach(ClientQuota.Permit::close);
    }

    private void exhaust(MemoryPool... pools) {
        for (MemoryPool pool : pools) {
            for (long bytes = pool.clientShare(); bytes > 0; ) {
                ClientQuota.Permit permit = pool.tryReserve("client " + permits.size(), bytes);
                if (permit == null) {
                    bytes /= 2;
                } else {
                    permits.add(permit);
                }
            }
        }
    }

    @Test
    void everyRouteExceptProbesIsChargedToPool() throws IOException {
        exhaust(MemoryPool.HTTP_READS, MemoryPool.HTTP_WRITES, MemoryPool.HTTP_CHECK_UPDATES);
        // Send all requests first, because each of them waits for memory before it is rejected.
        Map<Route, Wire> pending = new LinkedHashMap<>();
        for (Route route : api.http.routes().all()) {
            pending.put(route, api.wire());
            pending.get(route).request(route.method(), route.path().replace("*", "x"), null);
        }
        assertThat(pending).hasSizeGreaterThan(100);
        for (Route route : pending.keySet()) {
            try (Wire wire = pending.get(route)) {
                Wire.Response response = wire.response();
                if (PROBES.contains(route.path())) {
                    assertThat(response.text()).as(route.path()).doesNotContain("memory");
                    continue;
                }
                MemoryPool pool =
                        route.is(RouteFlag.CHECK_UPDATE)
                                ? MemoryPool.HTTP_CHECK_UPDATES
                                : route.method().equals("GET")
                                        ? MemoryPool.HTTP_READS
                                        : MemoryPool.HTTP_WRITES;
                assertThat(response.status() + " " + response.text())
                        .as("%s %s", route.method(), route.path())
                        .isEqualTo("503 " + pool.exhausted().text());
            }
        }
    }

    @Test
    void checkResultsAndProbeNeedNoOtherPool() throws IOException {
        put("/v1/agent/check/register", "{\"Name\": \"c\", \"TTL\": \"1h\"}");
        exhaust(
                MemoryPool.HTTP_READS,
                MemoryPool.HTTP_WRITES,
                MemoryPool.HTTP_HEADERS,
                MemoryPool.HTTP_BODIES,
                MemoryPool.HTTP_BLOCKING,
                MemoryPool.HTTP_STREAMS);
        put("/v1/agent/check/fail/c", "");
        put(
                "/v1/agent/check/update/c",
                "{\"Status\": \"passing\", \"Output\": \"%s\"}".formatted("x".repeat(4096)));
        assertThat(api.local.checks().get("c").status()).isEqualTo("passing");
        assertThat(api.send("GET", "/v1/status/leader").status()).isEqualTo(200);
    }

    @Test
    void rejectsBlockingQueryOnlyIfItWouldWait() throws IOException {
        put("/v1/kv/a", "1");
        put("/v1/agent/service/register", "{\"Name\": \"web\"}");
        long index = Long.parseLong(api.send("GET", "/v1/kv/a").header("X-Consul-Index"));
        String hash = api.send("GET", "/v1/agent/service/web").header("X-Consul-Contenthash");
        exhaust(MemoryPool.HTTP_BLOCKING);
        for (String changed :
                List.of(
                        "/v1/kv/a?index=" + (index - 1),
                        "/v1/agent/service/web?hash=old",
                        "/v1/event/list?index=7")) {
            assertThat(api.send("GET", changed).status()).as(changed).isEqualTo(200);
        }
        for (String unchanged :
                List.of(
                        "/v1/kv/a?index=" + index,
                        "/v1/kv/a?index=" + (index + 100),
                        "/v1/agent/service/web?hash=" + hash,
                        "/v1/event/list?index=1")) {
            Wire.Response response = api.send("GET", unchanged);
            assertThat(response.status()).as(unchanged).isEqualTo(429);
            assertThat(response.text()).isEqualTo(MemoryPool.HTTP_BLOCKING.exhausted().text());
        }
        assertThat(api.send("GET", "/v1/agent/monitor").status()).isEqualTo(503);
    }

    @Test
    void streamsLargeResponsesOfAgentRoutes() throws IOException {
        put(
                "/v1/agent/service/register",
                "{\"Name\": \"web\", \"Check\": {\"TTL\": \"1h\", \"Notes\": \"%s\"}}"
                        .formatted("n".repeat(200_000)));
        List<String> paths =
                List.of(
                        "/v1/agent/checks",
                        "/v1/agent/checks?filter=ServiceID%3D%3Dweb",
                        "/v1/agent/health/service/id/web",
                        "/v1/agent/health/service/name/web");
        for (String path : paths) {
            assertThat(api.send("GET", path).text()).as(path).contains("n".repeat(200_000));
        }
        exhaust(MemoryPool.HTTP_STREAMS);
        List<Wire> pending = new ArrayList<>();
        for (String path : paths) {
            pending.add(api.wire());
            pending.getLast().get(path);
        }
        for (Wire wire : pending) {
            try (wire) {
                assertThat(wire.response().text())
                        .isEqualTo(MemoryPool.HTTP_STREAMS.exhausted().text());
            }
        }
    }

    @Test
    void checkCanOnlyLowerOutputLimit() throws IOException {
        for (int size : List.of(10, 1 << 20)) {
            put(
                    "/v1/agent/check/register",
                    "{\"Name\": \"c\", \"TTL\": \"1h\", \"OutputMaxSize\": %d}".formatted(size));
            put("/v1/agent/check/pass/c?note=" + "x".repeat(9_000), "");
            assertThat(api.local.checks().get("c").output())
                    .endsWith("(captured %d of 9000 bytes)".formatted(Math.min(size, 4096)));
        }
    }

    @Test
    void chargesChecksForOutputThatTheyDoNotHaveYet() throws IOException {
        api.close();
        // Two such checks fit in the pool, but not three.
        api =
                TestApi.start(
                        "{\"check_output_max_size\": %d}"
                                .formatted(MemoryPool.LOCAL_STATE.size() / 10));
        String service = "{\"Name\": \"%s\", \"Check\": {\"TTL\": \"1h\"}}";
        String register = "/v1/agent/service/register";
        put(register, service.formatted("a"));
        put(register, service.formatted("b"));
        Wire.Response rejected = api.send("PUT", register, service.formatted("c").getBytes(UTF_8));
        assertThat(rejected.text()).contains("not enough heap memory", "REGISTRY_HEAP=");
        assertThat(api.local.services()).containsOnlyKeys("a", "b");

        put(register, service.formatted("b"));
        put("/v1/agent/service/maintenance/b?enable=true", "");
        put("/v1/agent/service/deregister/a", "");
        put(register, service.formatted("c"));
    }

    private void put(String path, String body) throws IOException {
        Wire.Response response = api.send("PUT", path, body.getBytes(UTF_8));
        assertThat(response.status()).as(response::text).isEqualTo(200);
    }
}
