package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.agent.config.TestConfigs;
import registry.agent.log.AgentLog;
import registry.api.ApiException;
import registry.api.json.Json;
import registry.common.net.PercentEncoding;
import registry.rpc.IgnoredParams;
import tools.jackson.databind.DatabindException;

/**
 * Tests the middleware that applies to every request, such as path decoding, {@code Host} header validation,
 * compression and error responses.
 */
class DispatcherTest {
    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start("""
                        {"http_config": {"response_headers": {"Access-Control-Allow-Origin": "*"},
                                         "block_endpoints": ["/v1/agent/self"]}}
                        """);
    }

    /**
     * A write to a key with a non-canonical path must be rejected instead of being redirected to the normalized path. A
     * client that followed the redirect would drop the body of a PUT, or delete a different key.
     */
    @Test
    void rejectsWritesToNonCanonicalKeys() throws IOException {
        for (String method : List.of("PUT", "DELETE")) {
            for (String key : List.of("/lead", "a//b", "a/../b")) {
                var response = api.send(method, "/v1/kv/" + key);
                assertThat(response.status()).isEqualTo(400);
                assertThat(response.text()).contains("X-Registry-Path: exact");
            }
        }
    }

    @Test
    void deregistersIdsWithSpecialCharacters() throws IOException {
        for (String id : List.of(
                "a/b",
                "a%2Fb",
                "100%",
                "a b",
                "ü☃",
                "a//b",
                "../x",
                "a/./b",
                "..",
                "/lead",
                "trail/",
                "a?b=c#d",
                "a+b",
                "tab\tx",
                "deregister",
                "%zz")) {
            deregister(id, PercentEncoding.path(id));
            deregister(id, PercentEncoding.query(id).replace("+", "%20"));
        }
    }

    private void deregister(String id, String path) throws IOException {
        var body = Json.write(Map.of("ID", id, "Name", "web", "Check", Map.of("TTL", "1m")));
        assertThat(api.send("PUT", "/v1/agent/service/register", body).status()).isEqualTo(200);
        for (String request : List.of(
                "GET /v1/agent/service/",
                "PUT /v1/agent/check/pass/service:",
                "PUT /v1/agent/check/deregister/service:",
                "PUT /v1/agent/service/deregister/")) {
            String[] words = request.split(" ");
            assertThat(api.send(words[0], words[1] + path).status())
                    .as(request + id)
                    .isEqualTo(200);
        }
        assertThat(api.send("GET", "/v1/agent/services").text()).isEqualTo("{}");
    }

    @Test
    void rejectsMalformedPercentEncoding() throws IOException {
        assertThat(api.send("GET", "/v1/kv/a%zz").status()).isEqualTo(400);
        assertThat(api.send("GET", "/v1/kv/a%ff").status()).isEqualTo(400);
        assertThat(api.send("GET", "/v1/catalog/nodes?x=%e9").status()).isEqualTo(200);
        var response = api.send("GET", "/v1/catalog/nodes?token=%zz");
        assertThat(response.status()).isEqualTo(500);
        assertThat(response.body()).isEmpty();
        assertThat(response.header("Vary")).isEqualTo("Accept-Encoding");
    }

    @Test
    void decodesSpecialCharactersInKeys() throws IOException {
        assertThat(api.send("PUT", "/v1/kv/sp%20ace%2Fcaf%C3%A9;x=%25", new byte[] {1})
                        .text())
                .isEqualTo("true");
        assertThat(api.servers.values).containsOnlyKeys("sp ace/café;x=%");
        assertThat(api.send("GET", "/v1/kv/sp%20ace/caf%C3%A9;x=%25?raw").body())
                .containsExactly(1);
    }

    /**
     * The web UI must be able to show any key that another client has written, so it needs a way to bypass path
     * normalization.
     */
    @Test
    void skipsPathCleaningWithExactHeader() throws IOException {
        for (String key : List.of("a/..//b", "line\nbreak", "\u202ex")) {
            api.servers.values.put(key, new byte[] {1});
            String target = "/v1/kv/" + PercentEncoding.query(key) + "?raw";
            assertThat(api.send("GET", target).status()).isNotEqualTo(200);
            assertThat(api.send("GET", target, "X-Registry-Path: exact").body())
                    .as(key)
                    .containsExactly(1);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "/v1/kv/none,             header, 200, 404",
        "/v1/agent/service/none,  header, 200, 404",
        "/v1/kv/none,             other,  404,",
        "/v1/kv/none?index=wrong, header, 400,",
        "/v1/agent/services,      header, 200,"
    })
    void movesOnlyExpectedStatusToHeader(String target, String option, int status, String moved) throws IOException {
        Wire.Response response = api.send("GET", target, "X-Registry-Status: " + option);

        assertThat(response.status()).isEqualTo(status);
        assertThat(response.header("X-Registry-Status")).isEqualTo(moved);
        assertThat(response.header("Cache-Control")).isEqualTo(moved == null ? null : "no-store");
    }

    /**
     * Go clients copy the configured address into the {@code Host} header unchanged. For example,
     * {@code CONSUL_HTTP_ADDR=:8500} results in {@code Host: :8500}.
     */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                ":8500|200",
                "''|200",
                "[127.0.0.1]:8500|200",
                "x:y|200",
                "[::1]|200",
                "agent.example:8500|403",
                "a,b|200",
                "x y|400",
                "a/b|400",
                "{a}|400"
            })
    void validatesHostHeaderLikeGo(String host, int status) throws IOException {
        assertThat(api.send("GET", "/v1/status/leader", "Host: " + host).status())
                .isEqualTo(status);
    }

    /** A proxy may replace the {@code Connection} header and still forward {@code Upgrade}. */
    @ParameterizedTest
    @CsvSource({"keep-alive", "Upgrade"})
    void ignoresUpgradeHeader(String connection) throws IOException {
        var response = api.send("GET", "/v1/status/leader", "Upgrade: h2c", "Connection: " + connection);
        assertThat(response.status()).isEqualTo(200);
    }

    /** Some clients, such as Python's {@code http.client}, send the path without escaping it. */
    @Test
    void treatsUnescapedNumberSignAsPartOfKey() throws IOException {
        assertThat(api.send("PUT", "/v1/kv/a#b", new byte[] {1}).status()).isEqualTo(200);
        assertThat(api.send("GET", "/v1/kv/a").status()).isEqualTo(404);
        assertThat(api.send("GET", "/v1/kv/a#b?raw").body()).containsExactly(1);
    }

    @Test
    void rejectsRequestWithoutHostHeader() throws IOException {
        try (Wire wire = api.wire()) {
            wire.send("GET /v1/status/leader HTTP/1.1\r\n\r\n");
            assertThat(wire.response().status()).isEqualTo(400);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "/v1/session/list?ns=default&partition=default,200",
        "/v1/health/service/web?merge-central-config&peer=&partition=,200",
        "/v1/catalog/nodes?peer=other,400",
        "/v1/catalog/services?partition=other,400",
        "/v1/health/service/web?sg=group,400"
    })
    void rejectsPeersAndNonDefaultPartitions(String target, int status) throws IOException {
        assertThat(api.send("GET", target).status()).isEqualTo(status);
    }

    @Test
    void compressesLargeResponsesWhenGzipIsAccepted() throws IOException {
        api.servers.body = ("[\"" + "z".repeat(1396) + "\"]").getBytes(StandardCharsets.UTF_8);
        assertThat(api.servers.body).hasSize(1400);
        var zipped = api.send("GET", "/v1/catalog/nodes", "Accept-Encoding: deflate, gzip;q=0.5");
        assertThat(zipped.header("Content-Encoding")).isEqualTo("gzip");
        assertThat(new GZIPInputStream(new ByteArrayInputStream(zipped.body())).readAllBytes())
                .isEqualTo(api.servers.body);
        for (String header : new String[] {"X: y", "Accept-Encoding: gzip;q=0", "Accept-Encoding: br"}) {
            var plain = api.send("GET", "/v1/catalog/nodes", header);
            assertThat(plain.header("Content-Encoding")).isNull();
            assertThat(plain.body()).isEqualTo(api.servers.body);
        }
        api.servers.body = ("[\"" + "z".repeat(1395) + "\"]").getBytes(StandardCharsets.UTF_8);
        assertThat(api.send("GET", "/v1/catalog/nodes", "Accept-Encoding: gzip").header("Content-Encoding"))
                .isNull();
    }

    @Test
    void usesChunkedEncodingForLargeResponses() throws IOException {
        try (Wire wire = api.wire()) {
            for (int length : new int[] {2047, 2048, 2049, 300_000}) {
                api.servers.body = "z".repeat(length).getBytes(StandardCharsets.UTF_8);
                wire.get("/v1/catalog/nodes");
                var response = wire.response();
                assertThat(response.body()).isEqualTo(api.servers.body);
                assertThat(response.header("Content-Length")).isEqualTo(length > 2048 ? null : "" + length);
            }
            wire.send("GET /v1/catalog/nodes HTTP/1.0\r\n\r\n");
            assertThat(wire.response().body()).isEqualTo(api.servers.body);
        }
    }

    @Test
    void deniesBlockedEndpoints() throws IOException {
        var response = api.send("GET", "/v1/agent/self");
        assertThat(response.status()).isEqualTo(403);
        assertThat(response.text()).isEqualTo("Endpoint is blocked by agent configuration");
    }

    @Test
    void passesThroughServerErrors() throws IOException {
        api.servers.failure = ApiException.noLeader();
        var read = api.send("GET", "/v1/kv/x");
        assertThat(read.status()).isEqualTo(500);
        assertThat(read.text()).isEqualTo("No cluster leader");
        var write = api.send("PUT", "/v1/kv/x", new byte[] {1});
        assertThat(write.status()).isEqualTo(500);
        assertThat(write.text()).isEqualTo("No cluster leader");
        api.servers.failure = new ApiException(ApiException.Kind.OVERLOADED, "busy");
        assertThat(api.send("PUT", "/v1/kv/x", new byte[] {1}).status()).isEqualTo(503);
    }

    @Test
    void warnsAboutUnknownTokenWithoutLoggingRequestPath() throws IOException {
        api.servers.failure = new ApiException(ApiException.Kind.FORBIDDEN, "ACL not found");
        List<String> lines = new CopyOnWriteArrayList<>();
        try (var _ = AgentLog.tap("warn", false, lines::add)) {
            assertThat(api.send("GET", "/v1/kv/hunter2?token=unknown").status()).isEqualTo(403);
        }
        assertThat(lines)
                .anyMatch(line -> line.contains("unknown ACL token") && line.contains("/v1/kv/"))
                .noneMatch(line -> line.contains("hunter2"));
    }

    /**
     * The client must receive a response even if the handler throws an {@code Error}, as happens when the process
     * reaches its thread limit.
     */
    @Test
    void returns500WhenHandlerThrowsError() throws IOException {
        api.servers.content = out -> {
            throw new OutOfMemoryError("unable to create native thread");
        };
        assertThat(api.send("GET", "/v1/catalog/nodes").status()).isEqualTo(500);
    }

    @Test
    void forwardsOnlyNamesOfUndeclaredWriteParameters() throws IOException {
        String query = "?flags=1&newer=10m&newer=5m&other&token=&_ignored=cas&" + "x".repeat(33);
        assertThat(api.send("PUT", "/v1/kv/k" + query, new byte[] {1}).status()).isEqualTo(200);

        assertThat(api.servers.writes.getLast().params())
                .isEqualTo(Map.of("flags", List.of("1"), IgnoredParams.PARAM, List.of("newer,other")));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "check | {\"ID\": \"_Leader_Election\", \"Name\": \"x\", \"TTL\": \"1m\"}",
                "check | {\"Name\": \"_leader_election\", \"TTL\": \"1m\"}",
                "service | {\"Name\": \"web\", \"Check\": {\"CheckID\": \"_leader_election\", \"TTL\": \"1m\"}}"
            })
    void rejectsRegistrationOfCheckWithElectionId(String kind, String json) throws IOException {
        var response = api.send("PUT", "/v1/agent/" + kind + "/register", json.getBytes(StandardCharsets.UTF_8));

        assertThat(response.status()).isEqualTo(400);
        assertThat(response.text()).contains("is reserved");
    }

    @ParameterizedTest
    @CsvSource({
        "handler, GET /v1/kv/",
        "task, GET /v1/kv/",
        "body, GET /v1/kv/",
        "serializer, GET /v1/kv/",
        "error, GET /v1/kv/",
        "handler, PUT /v1/txn",
        "body, PUT /v1/txn",
        "error, PUT /v1/txn"
    })
    void logsUnexpectedExceptionOnceWithoutSecrets(String source, String route) throws IOException {
        var bug = new NumberFormatException("hunter2");
        switch (source) {
            case "handler" -> api.servers.failure = bug;
            case "task" -> api.servers.failure = ApiException.of(new ExecutionException(bug));
            default ->
                api.servers.content = _ -> {
                    switch (source) {
                        case "serializer" -> throw DatabindException.wrapWithPath(bug, this, "field");
                        case "error" -> throw new ExceptionInInitializerError(bug);
                        default -> throw bug;
                    }
                };
        }
        byte[] txn = Json.write(List.of(Map.of("KV", Map.of("Verb", "get-tree", "Key", "hunter2"))));
        List<String> lines = new CopyOnWriteArrayList<>();
        try (var _ = AgentLog.tap("warn", false, lines::add)) {
            for (int i = 0; i < 3; i++) {
                var response = route.startsWith("GET")
                        ? api.send("GET", "/v1/kv/hunter2?recurse&token=hunter2")
                        : api.send("PUT", "/v1/txn?token=hunter2", txn);
                assertThat(response.status()).isEqualTo(500);
            }
        }
        assertThat(lines)
                .noneMatch(line -> line.contains("hunter2"))
                .filteredOn(line -> line.contains("request failed"))
                .singleElement()
                .asString()
                .contains("[ERROR]", route, "NumberFormatException", "DispatcherTest.java");
    }

    @ParameterizedTest
    @CsvSource({"/v1/kv/a", "/v1/txn", "/v1/agent/service/register", "/v1/snapshot"})
    void logsNoFailureForTruncatedOrMalformedBody(String path, @TempDir Path dataDir) throws IOException {
        api.close();
        var node = TestConfigs.with(api.config.node(), "dataDir", dataDir);
        api = new TestApi(TestConfigs.with(api.config, "node", node), null);
        api.http.start();
        List<String> lines = new CopyOnWriteArrayList<>();
        try (var _ = AgentLog.tap("warn", false, lines::add)) {
            for (String rest : List.of(
                    "Content-Length: 9\r\n\r\n{",
                    "Content-Length: 1\r\n\r\n{",
                    "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\nzz\r\n")) {
                try (var socket = new Socket(InetAddress.getLoopbackAddress(), api.http.port())) {
                    String request = "PUT " + path + " HTTP/1.1\r\nHost: localhost\r\n" + rest;
                    socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
                    socket.shutdownOutput();
                    socket.getInputStream().transferTo(OutputStream.nullOutputStream());
                }
            }
        }
        assertThat(lines).noneMatch(line -> line.contains("request failed"));
    }
}
