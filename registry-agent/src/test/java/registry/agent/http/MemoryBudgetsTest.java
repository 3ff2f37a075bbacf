package registry.agent.http;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.agent.http.route.Route;
import registry.common.limit.ClientQuota;
import registry.common.limit.MemoryBudget;
import registry.rpc.RouteFlag;

/** Tests that the memory budgets of the HTTP API hold, and that ordinary use does not notice them. */
class MemoryBudgetsTest {

    @AutoClose
    private TestApi api;

    private final List<ClientQuota.Permit> permits = new ArrayList<>();

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start("{}", false);
    }

    private void exhaust(ClientQuota... quotas) {
        for (ClientQuota quota : quotas) {
            for (long bytes = Integer.MAX_VALUE; bytes > 0; ) {
                ClientQuota.Permit permit = quota.tryAcquire("client " + permits.size(), bytes);
                if (permit == null) {
                    bytes /= 2;
                } else {
                    permits.add(permit);
                }
            }
        }
    }

    @Test
    void everyWriteExceptCheckUpdatesIsQueuedUntilItsClientDisconnects() throws IOException {
        ClientQuota quota = api.http.writes.forWrite(0, false);
        ClientQuota renewals = api.http.writes.forWrite(0, true);
        exhaust(quota, renewals);
        List<Wire> pending = new ArrayList<>();
        for (Route route : api.http.routes().all()) {
            if (!route.method().equals("GET") && !route.is(RouteFlag.CHECK_UPDATE) && !route.is(RouteFlag.UPLOAD)) {
                pending.add(api.wire());
                pending.getLast().request(route.method(), route.path().replace("*", "x"), new byte[9]);
            }
        }
        assertThat(pending).hasSizeGreaterThan(40);
        await().until(() -> quota.queueLength() == pending.size() - 1 && renewals.queueLength() == 1);
        for (Wire wire : pending) {
            wire.close();
        }
        awaitWakeUp().until(() -> quota.queueLength() + renewals.queueLength() == 0);
        assertThat(api.servers.writes).isEmpty();
    }

    @Test
    void queuedLargeWriteDelaysNoSmallOneAndKeepsItsConnection() throws IOException {
        ClientQuota quota = api.http.writes.forWrite(Long.MAX_VALUE, false);
        exhaust(quota);
        try (Wire wire = api.wire()) {
            wire.request("PUT", "/v1/kv/large", new byte[300_000]);
            wire.get("/v1/kv/large");
            await().until(() -> quota.queueLength() == 1);
            put("/v1/kv/small", "1");
            permits.forEach(ClientQuota.Permit::close);
            assertThat(wire.response().text()).isEqualTo("true");
            assertThat(wire.response().status()).isEqualTo(200);
        }
    }

    @Test
    @Tag("verify")
    void stalledUploadsAndDownloadsDelayOnlyThemselves() throws IOException {
        String notes = "n".repeat(900_000);
        for (int n = 0; n < 8; n++) {
            put(
                    "/v1/agent/check/register",
                    "{\"Name\": \"c%d\", \"TTL\": \"1h\", \"Notes\": \"%s\"}".formatted(n, notes));
        }
        var random = new Random(1);
        Map<Wire, Integer> unsentBytes = new LinkedHashMap<>();
        for (int n = 0; n < 50; n++) {
            Wire stalled = api.wire();
            if (random.nextBoolean()) {
                int length = random.nextInt(1, 500_000);
                int sent = random.nextInt(length);
                stalled.send("PUT /v1/kv/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s"
                        .formatted(length, "x".repeat(sent)));
                unsentBytes.put(stalled, length - sent);
            } else {
                stalled.get("/v1/agent/checks");
                unsentBytes.put(stalled, 0);
            }
            String value = "v".repeat(random.nextInt(1, 500_000));
            put("/v1/kv/other", value);
            assertThat(api.servers.values.get("other")).isEqualTo(value.getBytes(UTF_8));
        }
        assertThat(api.send("GET", "/v1/agent/checks").text()).contains(notes);
        for (Wire stalled : unsentBytes.keySet()) {
            try (stalled) {
                stalled.send("x".repeat(unsentBytes.get(stalled)));
                assertThat(stalled.response().status()).isEqualTo(200);
            }
        }
    }

    @Test
    void checkResultsAndReadsNeedNoQuota() throws IOException {
        put("/v1/agent/check/register", "{\"Name\": \"c\", \"TTL\": \"1h\"}");
        exhaust(
                api.http.writes.forWrite(0, false),
                api.http.writes.forWrite(Long.MAX_VALUE, false),
                api.http.blockingQueries);
        put("/v1/agent/check/fail/c", "");
        put("/v1/agent/check/update/c", "{\"Status\": \"passing\", \"Output\": \"%s\"}".formatted("x".repeat(4096)));
        assertThat(api.local.checks().get("c").status()).isEqualTo("passing");
        assertThat(api.send("GET", "/v1/status/leader").status()).isEqualTo(200);
    }

    @Test
    void rejectsBlockingQueryOnlyIfItWouldWait() throws IOException {
        put("/v1/kv/a", "1");
        put("/v1/agent/service/register", "{\"Name\": \"web\"}");
        long index = Long.parseLong(api.send("GET", "/v1/kv/a").header("X-Consul-Index"));
        String hash = api.send("GET", "/v1/agent/service/web").header("X-Consul-Contenthash");
        exhaust(api.http.blockingQueries);
        for (String changed :
                List.of("/v1/kv/a?index=" + (index - 1), "/v1/agent/service/web?hash=old", "/v1/event/list?index=7")) {
            assertThat(api.send("GET", changed).status()).as(changed).isEqualTo(200);
        }
        for (String unchanged : List.of(
                "/v1/kv/a?index=" + index,
                "/v1/kv/a?index=" + (index + 100),
                "/v1/agent/service/web?hash=" + hash,
                "/v1/event/list?index=1")) {
            Wire.Response response = api.send("GET", unchanged);
            assertThat(response.status()).as(unchanged).isEqualTo(500);
            assertThat(response.text())
                    .isEqualTo(MemoryBudget.tooManyBlockingQueries().text());
        }
        assertThat(api.send("GET", "/v1/agent/monitor").status()).isEqualTo(500);
    }

    @Test
    void streamsLargeResponsesOfAgentRoutes() throws IOException {
        put(
                "/v1/agent/service/register",
                "{\"Name\": \"web\", \"Check\": {\"TTL\": \"1h\", \"Notes\": \"%s\"}}".formatted("n".repeat(200_000)));
        List<String> paths = List.of(
                "/v1/agent/checks",
                "/v1/agent/checks?filter=ServiceID%3D%3Dweb",
                "/v1/agent/health/service/id/web",
                "/v1/agent/health/service/name/web");
        for (String path : paths) {
            assertThat(api.send("GET", path).text()).as(path).contains("n".repeat(200_000));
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
    @Tag("verify")
    void doesNotChargeChecksForOutputThatTheyDoNotHave() throws IOException {
        api.close();
        api = TestApi.start("{\"check_output_max_size\": 1048576}");
        for (int n = 0; n < 150; n++) {
            put("/v1/agent/check/register", "{\"Name\": \"c%d\", \"TTL\": \"1h\"}".formatted(n));
        }
        String output = "x".repeat(1_000_000);
        put("/v1/agent/check/update/c0", "{\"Status\": \"passing\", \"Output\": \"%s\"}".formatted(output));
        assertThat(api.local.checks().get("c0").output()).isEqualTo(output);
    }

    private void put(String path, String body) throws IOException {
        Wire.Response response = api.send("PUT", path, body.getBytes(UTF_8));
        assertThat(response.status()).as(response::text).isEqualTo(200);
    }
}
