package registry.agent.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;
import static registry.testsupport.Waits.WAIT_MILLIS;

import java.io.EOFException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.eclipse.jetty.http2.HTTP2Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.io.ssl.SslConnection;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import registry.common.tls.TlsFile;
import registry.common.tls.TlsFiles;

/**
 * Tests that the idle timeout of 30 seconds ends stalled transfers, but neither blocking queries nor unused
 * connections. All scenarios run at the same time, each with its own API, so that the class waits only once.
 */
@Tag("verify")
@Execution(ExecutionMode.CONCURRENT)
class IdleTimeoutTest {
    private static final long IDLE_TIMEOUT_MILLIS = 30_000;

    private static final String READ = "/v1/catalog/nodes";
    private static final String BLOCKING_QUERY = READ + "?index=7";

    /** A query that outlasts the idle timeout, and then returns the unchanged result. */
    private static final String LONG_QUERY = BLOCKING_QUERY + "&wait=33s";

    /** A size that exceeds the socket buffers and the flow control windows. */
    private static final int LARGE_BYTES = 8 << 20;

    private static final int CHUNK_BYTES = 32 << 10;

    @FunctionalInterface
    private interface Scenario<C> {
        void run(TestApi api, C client) throws Exception;
    }

    @TestFactory
    List<DynamicTest> http1AndHttp2() {
        var tests = new ArrayList<DynamicTest>();
        for (String transport : List.of("tcp", "tls")) {
            tests.add(http1(transport, "closes on stalled headers", this::closesOnStalledHeaders));
            tests.add(http1(transport, "rejects stalled body", this::rejectsStalledBody));
            tests.add(http1(transport, "rejects stalled body after query", (api, wire) -> {
                wire.get(BLOCKING_QUERY + "&wait=1ms");
                assertThat(wire.response().status()).isEqualTo(200);
                rejectsStalledBody(api, wire);
            }));
            tests.add(http1(transport, "aborts stalled read", (api, wire) -> abortsStalledReader(api, wire, READ)));
            tests.add(http1(
                    transport, "aborts stalled query", (api, wire) -> abortsStalledReader(api, wire, BLOCKING_QUERY)));
            tests.add(http1(transport, "sends large response after long wait", this::sendsLargeResponse));
            tests.add(http1(transport, "keeps unused connection after query", this::keepsUnusedConnection));
            tests.add(http1(transport, "suspends timer only for query", this::suspendsTimerOnlyForQuery));
        }
        tests.add(http2("keeps connection with stalled headers", this::keepsConnectionWithStalledHeaders));
        tests.add(http2("rejects stalled body", this::rejectsStalledBody));
        tests.add(http2("aborts stalled read", (api, wire) -> abortsStalledReader(api, wire, READ)));
        tests.add(http2("aborts stalled query", (api, wire) -> abortsStalledReader(api, wire, BLOCKING_QUERY)));
        tests.add(http2("sends large response after long wait", this::sendsLargeResponse));
        tests.add(http2("suspends timer only for query", this::suspendsTimerOnlyForQuery));
        return tests;
    }

    private void closesOnStalledHeaders(TestApi api, Wire wire) throws IOException {
        wire.send("GET " + READ + " HTTP/1.1\r\nHost: local");
        assertThat(wire.rest()).isEmpty();
    }

    /** Incomplete headers have no stream yet, and an HTTP/2 connection has no idle timeout of its own. */
    private void keepsConnectionWithStalledHeaders(TestApi api, Http2Wire wire) throws IOException {
        wire.getWithoutEndOfHeaders(READ);
        outlastIdleTimeout(api);
        wire.endHeaders();
        assertThat(wire.body()).asString().isEqualTo("[]");
    }

    private void rejectsStalledBody(TestApi api, Wire wire) throws IOException {
        wire.request("PUT", "/v1/kv/key", null, "Content-Length: 2");
        wire.send("x");
        assertThat(wire.response().status()).isEqualTo(408);
        assertThat(wire.isClosed()).isTrue();
        assertThat(api.servers.writes).isEmpty();
    }

    private void rejectsStalledBody(TestApi api, Http2Wire wire) throws IOException {
        wire.putWithoutEndOfBody("/v1/kv/key");
        assertThat(wire.body()).asString().startsWith("Timed out reading the request body");
        assertThat(api.servers.writes).isEmpty();
    }

    private void abortsStalledReader(TestApi api, Wire wire, String target) throws IOException {
        var failure = serveEndlessBody(api);
        wire.get(target);
        awaitAbort(api, target, failure);
        assertThat(wire.readHeaders().status()).isEqualTo(200);
        assertThat(wire.rest().endsWith("0\r\n\r\n")).as("has last chunk").isFalse();
    }

    private void abortsStalledReader(TestApi api, Http2Wire wire, String target) throws IOException {
        var failure = serveEndlessBody(api);
        wire.get(target);
        awaitAbort(api, target, failure);
        assertThatIOException().isThrownBy(wire::body).isInstanceOf(EOFException.class);
    }

    private void sendsLargeResponse(TestApi api, Wire wire) throws IOException {
        serveLargeBody(api);
        wire.get(LONG_QUERY);
        assertThat(wire.response().body().length).isEqualTo(LARGE_BYTES);
        wire.get(READ);
        assertThat(wire.response().status()).isEqualTo(200);
    }

    private void sendsLargeResponse(TestApi api, Http2Wire wire) throws IOException {
        serveLargeBody(api);
        wire.get(LONG_QUERY);
        assertThat(wire.body().length).isEqualTo(LARGE_BYTES);
    }

    private void keepsUnusedConnection(TestApi api, Wire wire) throws IOException {
        wire.get(BLOCKING_QUERY + "&wait=1ms");
        assertThat(wire.response().status()).isEqualTo(200);
        outlastIdleTimeout(api);
        wire.get(READ);
        assertThat(wire.response().status()).isEqualTo(200);
    }

    private void suspendsTimerOnlyForQuery(TestApi api, Wire wire) throws IOException {
        api.servers.busy = true;
        for (String target : List.of(BLOCKING_QUERY, READ, BLOCKING_QUERY)) {
            wire.get(target);
            assertTimeoutAndWake(api, target.equals(READ) ? IDLE_TIMEOUT_MILLIS : 0);
            assertThat(wire.response().status()).isEqualTo(200);
        }
    }

    private void suspendsTimerOnlyForQuery(TestApi api, Http2Wire wire) throws IOException {
        api.servers.busy = true;
        wire.get(BLOCKING_QUERY);
        assertTimeoutAndWake(api, 0);
        assertThat(wire.body()).asString().isEqualTo("[]");
        wire.get(READ);
        assertTimeoutAndWake(api, IDLE_TIMEOUT_MILLIS);
    }

    /** Asserts the idle timeout of the only request while it waits for the servers. */
    private static void assertTimeoutAndWake(TestApi api, long timeoutMillis) {
        await().until(() -> !api.servers.blocked.isEmpty());
        await().untilAsserted(() -> assertThat(Stream.of(api.http.jetty.getConnectors())
                        .flatMap(connector -> connector.getConnectedEndPoints().stream())
                        .flatMap(IdleTimeoutTest::idleTimeouts))
                .containsExactly(timeoutMillis));
        api.servers.change();
    }

    private static Stream<Long> idleTimeouts(EndPoint socket) {
        return socket.getConnection() instanceof SslConnection tls
                        && tls.getSslEndPoint().getConnection() instanceof HTTP2Connection http2
                ? http2.getSession().getStreams().stream().map(stream -> stream.getIdleTimeout())
                : Stream.of(socket.getIdleTimeout());
    }

    private static void outlastIdleTimeout(TestApi api) throws IOException {
        try (Wire other = api.wire()) {
            other.socket.setSoTimeout(WAIT_MILLIS);
            other.get(LONG_QUERY);
            assertThat(other.response().status()).isEqualTo(200);
        }
    }

    private static void serveLargeBody(TestApi api) {
        api.servers.content = out -> {
            for (int sent = 0; sent < LARGE_BYTES; sent += CHUNK_BYTES) {
                out.write(new byte[CHUNK_BYTES]);
            }
        };
    }

    /** Returns the failure that will end the body. */
    private static CompletableFuture<IOException> serveEndlessBody(TestApi api) {
        var failure = new CompletableFuture<IOException>();
        api.servers.content = out -> {
            try {
                while (true) {
                    out.write(new byte[CHUNK_BYTES]);
                }
            } catch (IOException e) {
                failure.complete(e);
                throw e;
            }
        };
        return failure;
    }

    /** Wakes the request if it is a blocking query, and waits until the server gives up its response. */
    private static void awaitAbort(TestApi api, String target, CompletableFuture<IOException> failure) {
        if (target.equals(BLOCKING_QUERY)) {
            await().until(() -> !api.servers.blocked.isEmpty());
            api.servers.change();
        }
        await().until(failure::isDone);
    }

    private static DynamicTest http1(String transport, String name, Scenario<Wire> scenario) {
        return start(transport, name, (api, socket) -> {
            var wire = new Wire(socket);
            socket.setSoTimeout(WAIT_MILLIS);
            scenario.run(api, wire);
        });
    }

    private static DynamicTest http2(String name, Scenario<Http2Wire> scenario) {
        return start("h2", name, (api, socket) -> {
            socket.setSoTimeout(WAIT_MILLIS);
            scenario.run(api, new Http2Wire(socket));
        });
    }

    /** Starts a scenario, and returns the test that waits for its result. */
    private static DynamicTest start(String transport, String name, Scenario<Socket> scenario) {
        var task = new FutureTask<Void>(() -> {
            String settings = """
                    {"ports": {"https": 1}, "cert_file": "%s", "key_file": "%s",
                     "limits": {"https_handshake_timeout": "3m"}}
                    """.formatted(file("server.pem"), file("server.key"));
            try (TestApi api = TestApi.start(settings);
                    Socket socket = connect(api, transport)) {
                scenario.run(api, socket);
            }
            return null;
        });
        Thread.ofPlatform().daemon().start(task);
        return dynamicTest(transport + ": " + name, task::get);
    }

    private static Socket connect(TestApi api, String transport) throws Exception {
        if (transport.equals("tcp")) {
            return new Socket(InetAddress.getLoopbackAddress(), api.http.port());
        }
        var socket = (SSLSocket) new TlsFiles(new TlsFile("ca", file("ca.pem")), null, null)
                .load(TlsFiles.Trust.CA)
                .context()
                .getSocketFactory()
                .createSocket(InetAddress.getLoopbackAddress(), api.http.securePort());
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setApplicationProtocols(new String[] {transport.equals("h2") ? "h2" : "http/1.1"});
        socket.setSSLParameters(parameters);
        return socket;
    }

    private static Path file(String name) throws Exception {
        return Path.of(IdleTimeoutTest.class.getResource("tls/" + name).toURI());
    }
}
