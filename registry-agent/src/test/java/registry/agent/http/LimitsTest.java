package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static registry.testsupport.Waits.awaitWakeUp;

import java.io.IOException;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import registry.agent.config.TestConfigs;
import registry.api.ApiException;
import registry.common.limit.MemoryBudget;

/**
 * Tests how the HTTP server handles oversized and malformed requests, and how it enforces connection limits and access
 * restrictions.
 */
class LimitsTest {
    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start("{\"limits\": {\"http_max_conns_per_client\": 20}}");
    }

    /**
     * The response must include {@code Connection: close}. Otherwise clients would reuse a connection that the server
     * has closed.
     */
    @Test
    void sendsConnectionCloseForMalformedRequest() throws IOException {
        var response = api.send("GET", "/v1/kv/a%00b");
        assertThat(response.status()).isEqualTo(400);
        assertThat(response.header("Connection")).isEqualTo("close");
    }

    @Test
    void limitsQueryTo1000Parameters() throws IOException {
        assertThat(api.send("GET", "/v1/status/leader?" + "a&".repeat(1_000)).status())
                .isEqualTo(200);
        var response = api.send("GET", "/v1/status/leader?" + "a&".repeat(1_001));
        assertThat(response.status()).isEqualTo(400);
        assertThat(response.text()).isEqualTo("A URL may have at most 1000 parameters");
    }

    @Test
    void acceptsChunkedBody() throws IOException {
        try (Wire wire = api.wire()) {
            wire.send("PUT /v1/kv/c HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n");
            wire.send("5\r\nhello\r\n");
            wire.send("6\r\n world\r\n0\r\n\r\n");
            assertThat(wire.response().text()).isEqualTo("true");
            assertThat(api.servers.values.get("c")).isEqualTo("hello world".getBytes(StandardCharsets.UTF_8));
            wire.get("/v1/kv/c?raw");
            assertThat(wire.response().text()).isEqualTo("hello world");
        }
    }

    @Test
    void rejectsJsonBodyOverTwoMebibytes() throws IOException {
        var response = api.send("PUT", "/v1/catalog/register", new byte[(2 << 20) + 1]);
        assertThat(response.status()).isEqualTo(413);
        assertThat(response.text()).contains("max size: 2097152 bytes");
        assertThat(api.servers.writes).isEmpty();
    }

    /**
     * The server must read and discard a small body of a rejected request, because closing the connection early would
     * cause an error in a client that is still sending. If the body is large, the server closes the connection instead.
     */
    @Test
    void drainsBodyOfRejectedRequest() throws IOException {
        try (Wire wire = api.wire()) {
            for (int n = 0; n < 2; n++) {
                wire.send("PUT /v1/none HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\n");
                wire.send("ab");
                wire.send("cd");
                assertThat(wire.response().status()).isEqualTo(404);
            }
            wire.send("PUT /v1/none HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n");
            assertThat(wire.response().header("Connection")).isEqualTo("close");
        }
    }

    @Test
    void rejectsOversizedBodyWithoutReadingIt() throws IOException {
        try (Wire wire = api.wire()) {
            wire.send("PUT /v1/kv/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000000\r\n\r\n");
            assertThat(wire.response().status()).isEqualTo(413);
        }
        try (Wire wire = api.wire()) {
            wire.send(
                    "PUT /v1/kv/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 600000\r\nExpect: 100-continue\r\n\r\n");
            assertThat(wire.response().status()).isEqualTo(413);
        }
    }

    @Test
    void supportsExpectContinue() throws IOException {
        try (Wire wire = api.wire()) {
            wire.send("PUT /v1/kv/x HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\n");
            wire.send("abc");
            assertThat(wire.response().text()).isEqualTo("true");
        }
    }

    @Test
    void rejectsDeeplyNestedJson() throws IOException {
        String deep = "{\"Node\":" + "[".repeat(100_000) + "]".repeat(100_000) + "}";
        var response = api.send("PUT", "/v1/catalog/register", deep.getBytes(StandardCharsets.UTF_8));
        assertThat(response.status()).isEqualTo(400);
        assertThat(response.text()).startsWith("Request decode failed: ");
    }

    @Test
    void doesNotDecompressRequestBodies() throws IOException {
        byte[] value = {0x1f, (byte) 0x8b, 8, 0, 1};
        assertThat(api.send("PUT", "/v1/kv/x", value, "Content-Encoding: gzip").text())
                .isEqualTo("true");
        assertThat(api.servers.values.get("x")).isEqualTo(value);
        assertThat(api.send("PUT", "/v1/catalog/register", value, "Content-Encoding: gzip")
                        .status())
                .isEqualTo(400);
    }

    @Test
    void limitsHeadersToOneMebibyte() throws IOException {
        String large = "x".repeat(1_000_000);
        assertThat(api.send("GET", "/v1/kv/x", "Cookie: session=" + large).status())
                .isEqualTo(404);
        assertThat(api.send("GET", "/v1/kv/x", "Cookie: " + large + large).status())
                .isEqualTo(431);
        assertThat(api.send("GET", "/v1/kv/" + "k".repeat(8_000)).status()).isEqualTo(404);
    }

    @Test
    void rejectsRequestWithTooManyHeaderFields() throws IOException {
        String[] allowed = Collections.nCopies(255, "X: y").toArray(String[]::new);
        try (Wire wire = api.wire()) {
            for (int i = 0; i < 2; i++) {
                wire.request("GET", "/v1/kv/x", null, allowed);
                assertThat(wire.response().status()).isEqualTo(404);
            }
            wire.request(
                    "GET", "/v1/kv/x", null, Collections.nCopies(256, "X: y").toArray(String[]::new));
            assertThat(wire.response().status()).isEqualTo(431);
        }
    }

    @Test
    @Tag("verify")
    void closesConnectionsWithLargeHeadersWhenBudgetIsExhausted() throws IOException {
        String large = "GET /v1/kv/x HTTP/1.1\r\nHost: localhost\r\nX: " + "x".repeat(1_000_000);
        long capacity = MemoryBudget.CONNECTIONS.bytes() / 4_000_000;
        var wires = new ArrayList<Wire>();
        try (var many = TestApi.start("{\"limits\": {\"http_max_conns_per_client\": 1000}}")) {
            for (int n = 0; n < capacity + 9; n++) {
                Wire wire = many.wire();
                wires.add(wire);
                try {
                    wire.send(large);
                } catch (SocketException rejected) {
                    // The server has closed the connection before the last byte.
                }
            }
            awaitWakeUp()
                    .until(() ->
                            wires.stream().filter(LimitsTest::isClosedByAgent).count() >= 9);
            assertThat(many.send("GET", "/v1/kv/x").status()).isEqualTo(404);
            for (Wire wire : wires) {
                wire.close();
            }
            awaitWakeUp()
                    .ignoreExceptionsInstanceOf(SocketException.class)
                    .until(() -> many.send("GET", "/v1/kv/x", "X: " + "x".repeat(900_000))
                                    .status()
                            == 404);
        }
    }

    private static boolean isClosedByAgent(Wire wire) {
        try {
            wire.socket.setSoTimeout(1);
            return wire.socket.getInputStream().read() < 0;
        } catch (IOException e) {
            return !(e instanceof SocketTimeoutException);
        }
    }

    @Test
    void rejectsMalformedHttp() throws IOException {
        for (String bytes : List.of(
                "\0\1\2\r\n\r\n",
                "GET\r\n\r\n",
                "GET /\r\n\r\n",
                "GET /v1/kv/x HTTP/9.9\r\nHost: x\r\n\r\n",
                "GET /v1/kv/x HTTP/1.1\r\n\r\n",
                "PUT /v1/kv/x HTTP/1.1\r\nHost: x\r\nContent-Length: -5\r\n\r\n",
                "PUT /v1/kv/x HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n\r\n")) {
            try (Wire wire = api.wire()) {
                wire.send(bytes);
                assertThat(wire.response().status()).as(bytes).isBetween(400, 499);
            }
        }
        try (Wire wire = api.wire()) {
            wire.send("OPTIONS * HTTP/1.1\r\nHost: x\r\n\r\n");
            assertThat(wire.response().status()).isEqualTo(400);
        }
        assertThat(api.send("GET", "http://localhost/v1/kv/x").status()).isEqualTo(404);
        assertThat(api.send("GET", "/v1/kv/x").status()).isEqualTo(404);
    }

    @Test
    void slowUploadDoesNotBlockOtherRequests() throws IOException {
        try (Wire slow = api.wire()) {
            slow.send("PUT /v1/kv/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4\r\n\r\na");
            for (char c : "bcd".toCharArray()) {
                assertThat(api.send("GET", "/v1/kv/none").status()).isEqualTo(404);
                slow.send(String.valueOf(c));
            }
            assertThat(slow.response().text()).isEqualTo("true");
            assertThat(api.servers.writes.getFirst().body()).hasSize(4);
        }
    }

    /** The agent must deny a request with an unknown token without waiting for the client to upload the body. */
    @Test
    void deniesUnknownTokenBeforeReadingLargeBody() throws IOException {
        try (var guarded = TestApi.start("{\"acl\": {\"enabled\": true}}")) {
            guarded.servers.failure = new ApiException(ApiException.Kind.FORBIDDEN, "ACL not found");
            try (Wire wire = guarded.wire()) {
                wire.send("PUT /v1/kv/x HTTP/1.1\r\nHost: x\r\nX-Consul-Token: no\r\nContent-Length: 400000\r\n\r\n");
                assertThat(wire.response().status()).isEqualTo(403);
            }
            assertThat(guarded.servers.writes).isEmpty();
        }
    }

    @Test
    void namesSettingWhenConnectionLimitIsExceeded() throws IOException {
        var wires = new ArrayList<Wire>();
        for (int n = 0; n < 20; n++) {
            Wire wire = api.wire();
            wires.add(wire);
            wire.get("/v1/kv/none");
            assertThat(wire.response().status()).isEqualTo(404);
        }
        // Retry on I/O errors, because the server closes an excess connection if its request does
        // not arrive within two seconds.
        Wire.Response response = awaitWakeUp()
                .ignoreExceptionsInstanceOf(IOException.class)
                .until(() -> api.send("GET", "/v1/kv/none"), Objects::nonNull);
        assertThat(response.status()).isEqualTo(429);
        assertThat(response.text()).contains("limits.http_max_conns_per_client");
        for (Wire wire : wires) {
            wire.close();
        }
        awaitWakeUp()
                .ignoreExceptionsInstanceOf(IOException.class)
                .untilAsserted(() ->
                        assertThat(api.send("GET", "/v1/kv/none").status()).isEqualTo(404));
    }

    @Test
    void deniesCrossSiteWrites() throws IOException {
        byte[] body = {1};
        assertThat(api.send("PUT", "/v1/kv/x", body, "Host: 127.0.0.1:8500").status())
                .isEqualTo(200);
        var foreign = api.send("PUT", "/v1/kv/x", body, "Host: 127.0.0.1:8500", "Origin: http://evil.example");
        assertThat(foreign.status()).isEqualTo(403);
        assertThat(api.send("PUT", "/v1/kv/x", body, "Host: 127.0.0.1:8500", "Sec-Fetch-Site: cross-site")
                        .status())
                .isEqualTo(403);
        assertThat(api.send("PUT", "/v1/kv/x", body, "Host: x", "Origin: null").status())
                .isEqualTo(403);
        assertThat(api.send(
                                "PUT",
                                "/v1/kv/x",
                                body,
                                "Host: localhost:8500",
                                "Origin: http://localhost:8500",
                                "Sec-Fetch-Site: same-origin")
                        .status())
                .isEqualTo(200);
    }

    @Test
    void restrictsWritesToAllowedNetworks() throws IOException {
        try (var guarded = TestApi.start("{\"http_config\": {\"allow_write_http_from\": [\"10.0.0.0/8\"]}}")) {
            var response = guarded.send("PUT", "/v1/kv/x", new byte[] {1});
            assertThat(response.status()).isEqualTo(403);
            assertThat(response.text()).isEqualTo("Access is restricted");
            assertThat(guarded.send("GET", "/v1/kv/x").status()).isEqualTo(404);
            var permissions = guarded.send("POST", "/v1/internal/acl/authorize", new byte[] {'[', ']'});
            assertThat(permissions.status()).isEqualTo(200);
        }
        try (var open = TestApi.start("{\"http_config\": {\"allow_write_http_from\": [\"127.0.0.0/8\"]}}")) {
            assertThat(open.send("PUT", "/v1/kv/x", new byte[] {1}).status()).isEqualTo(200);
        }
    }

    @Test
    void reportsAddressWhenPortIsInUse() throws IOException {
        var config = TestConfigs.with(
                TestApi.config("{}"),
                "ports",
                new registry.agent.config.AgentConfig.Ports(-1, api.http.port(), -1, -1, -1, -1));
        try (var second = new TestApi(config, api.servers)) {
            assertThat(org.assertj.core.api.Assertions.catchThrowableOfType(IOException.class, second.http::start))
                    .hasMessageContaining("ports.http: listen tcp 127.0.0.1:" + api.http.port())
                    .hasMessageContaining("in use");
        }
    }
}
