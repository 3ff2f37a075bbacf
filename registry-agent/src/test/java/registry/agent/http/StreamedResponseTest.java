package registry.agent.http;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.concurrent.CountDownLatch;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;
import registry.common.limit.ClientQuota;

/** Tests that large responses are streamed to the client. */
@ParameterizedClass(name = "server: {0}")
@ValueSource(booleans = {true, false})
class StreamedResponseTest {
    @Parameter
    boolean isServer;

    private static final byte[] ROW = "[0123456789]".repeat(10_000).getBytes(US_ASCII);
    private static final int ROWS = 50;

    @AutoClose
    private TestApi api;

    @BeforeEach
    void start() throws IOException {
        api = TestApi.start("{}", isServer);
        api.servers.content = out -> {
            for (int n = 0; n < ROWS; n++) {
                out.write(ROW);
            }
        };
    }

    @Test
    void streamsCompleteBodyWithAndWithoutGzip() throws IOException {
        try (Wire wire = api.wire()) {
            wire.get("/v1/kv/?recurse");
            Wire.Response plain = wire.response();
            assertThat(plain.header("X-Consul-Index")).isNotNull();
            assertThat(plain.body()).hasSize(ROW.length * ROWS);
            // The connection can be reused.
            wire.request("GET", "/v1/kv/?recurse", null, "Accept-Encoding: gzip");
            Wire.Response zipped = wire.response();
            assertThat(zipped.header("Content-Encoding")).isEqualTo("gzip");
            try (var in = new GZIPInputStream(new ByteArrayInputStream(zipped.body()))) {
                assertThat(in.readAllBytes()).isEqualTo(plain.body());
            }
        }
    }

    /** HAProxy reports can make the summary so large that its JSON tree would fill the heap. */
    @Test
    void serverIndentsTheHealthSummary() throws IOException {
        api.servers.content = null;

        assertThat(api.send("GET", "/v1/health/summary?pretty").status()).isEqualTo(200);
        assertThat(api.servers.requests).anyMatch(request -> request.pretty());
    }

    /**
     * The next request on a connection can arrive before the server has finished its work on the previous, streamed
     * response.
     */
    @Test
    @Tag("verify")
    void servesNextRequestImmediatelyAfterStream() throws IOException {
        byte[] large = "x".repeat(1 << 20).getBytes(US_ASCII);
        api.servers.content = out -> out.write(large);
        try (Wire wire = api.wire()) {
            for (int n = 0; n < 300; n++) {
                wire.request("PUT", "/v1/kv/a", new byte[0]);
                assertThat(wire.response().status()).isEqualTo(200);
                wire.get("/v1/kv/?recurse");
                assertThat(wire.response().body()).hasSameSizeAs(large);
            }
        }
    }

    /** Without streaming, a few clients that read a large KV tree could exhaust the heap. */
    @Test
    void streamsTransactionResponse() throws IOException {
        api.servers.content = out -> {
            out.write("{\"Results\":[".getBytes(US_ASCII));
            for (int n = 0; n < ROWS; n++) {
                out.write(ROW);
            }
            out.write("],\"Errors\":null}".getBytes(US_ASCII));
        };
        byte[] read = "[{\"KV\":{\"Verb\":\"get-tree\",\"Key\":\"a\"}}]".getBytes(US_ASCII);
        Wire.Response response = api.send("PUT", "/v1/txn", read);
        assertThat(response.status()).isEqualTo(200);
        assertThat(response.text())
                .startsWith("{\"Results\":[[0123456789]")
                .hasSizeGreaterThan(ROW.length * ROWS)
                .contains("],\"Errors\":null}");
    }

    /** A failed stream must end without the final chunk, so that the client can detect the truncation. */
    @Test
    void abortsConnectionWhenStreamFails() throws IOException {
        api.servers.content = out -> {
            out.write(ROW);
            throw new IOException("the server has gone");
        };
        byte[] read = "[{\"KV\":{\"Verb\":\"get-tree\",\"Key\":\"a\"}}]".getBytes(US_ASCII);
        try (Wire jettyRoute = api.wire();
                Wire javalinRoute = api.wire()) {
            jettyRoute.get("/v1/kv/?recurse");
            assertThatThrownBy(jettyRoute::response).isInstanceOf(IOException.class);
            javalinRoute.request("PUT", "/v1/txn", read);
            assertThatThrownBy(javalinRoute::response).isInstanceOf(IOException.class);
        }
    }

    @Test
    void sendsErrorWhenStreamFailsBeforeFirstByte() throws IOException {
        api.servers.content = out -> {
            throw ClientQuota.exhausted();
        };
        Wire.Response response = api.send("GET", "/v1/kv/?recurse");
        assertThat(response.status()).isEqualTo(500);
        assertThat(response.header("Retry-After")).isEqualTo("1");
    }

    @Test
    void stopsStreamWhenClientDisconnects() throws Exception {
        var ended = new CountDownLatch(1);
        api.servers.content = out -> {
            try {
                while (true) {
                    out.write(ROW);
                }
            } finally {
                ended.countDown();
            }
        };
        try (Wire wire = api.wire()) {
            wire.get("/v1/kv/?recurse");
            assertThat(wire.readHeaders().status()).isEqualTo(200);
        }
        ended.await();
    }
}
