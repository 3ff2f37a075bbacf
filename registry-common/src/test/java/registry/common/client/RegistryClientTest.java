package registry.common.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static registry.testsupport.Waits.WAKEUP_TIMEOUT;

import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.ThrowingConsumer;

final class RegistryClientTest {
    private static final String RESPONSE = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\none";

    /**
     * A PUT must not be retried if the connection closes before the response. Otherwise a successful check-and-set
     * could be repeated and reported as failed.
     */
    @Test
    void doesNotRetryWriteWhenConnectionClosesWithoutResponse() throws Exception {
        try (var server = new ServerSocket(0, 9, InetAddress.getLoopbackAddress());
                var client = new RegistryClient(URI.create("http://127.0.0.1:" + server.getLocalPort()), null)) {
            var requests = new AtomicInteger();
            Thread.ofVirtual().start(() -> closeWithoutResponding(server, requests));
            assertThatThrownBy(() -> client.put("/v1/kv/a?cas=1", "b".getBytes(UTF_8), WAKEUP_TIMEOUT))
                    .isInstanceOf(IOException.class);
            assertThatThrownBy(() -> client.put("/v1/kv/a?cas=1", new byte[0], WAKEUP_TIMEOUT))
                    .isInstanceOf(IOException.class);
            assertThat(requests).hasValue(2);
        }
    }

    @Test
    void returnsErrorResponseThatArrivesBeforeTheBodyIsSent() throws Exception {
        var body = new byte[16 << 20];
        try (var server = new ServerSocket(0, 9, InetAddress.getLoopbackAddress());
                var client = new RegistryClient(URI.create("http://127.0.0.1:" + server.getLocalPort()), null)) {
            Thread.startVirtualThread(new FutureTask<>(() -> {
                for (String response :
                        List.of(RESPONSE.replace("200 OK", "403 Forbidden\r\nConnection: close"), RESPONSE, "")) {
                    try (Socket connection = server.accept()) {
                        connection.getInputStream().skipNBytes(1);
                        connection.getOutputStream().write(response.getBytes(UTF_8));
                    }
                }
                return true;
            }));
            RegistryClient.Response denied = client.put("/v1/snapshot", body, WAKEUP_TIMEOUT);
            assertThat(denied.status()).isEqualTo(403);
            assertThat(denied.text()).isEqualTo("one");
            // Neither a success nor a missing response hides the failed write.
            for (int n = 0; n < 2; n++) {
                assertThatThrownBy(() -> client.put("/v1/snapshot", body, WAKEUP_TIMEOUT))
                        .hasMessageMatching("Broken pipe|Connection reset.*");
            }
        }
    }

    /** A caller that controls a path or a token must not be able to inject headers or requests. */
    @Test
    void rejectsRequestInjection() throws Exception {
        try (var server = new ServerSocket(0, 9, InetAddress.getLoopbackAddress())) {
            var agent = URI.create("http://127.0.0.1:" + server.getLocalPort());
            var requests = new AtomicInteger();
            Thread.ofVirtual().start(() -> closeWithoutResponding(server, requests));
            try (var client = new RegistryClient(agent, null);
                    var maliciousClient = new RegistryClient(agent, "a\r\nX: b")) {
                for (String path : List.of("/a\r\nX: b", "/a\nX: b", "/a HTTP/1.1", "/a\u0000")) {
                    assertThatThrownBy(() -> client.get(path, WAKEUP_TIMEOUT)).isInstanceOf(ProtocolException.class);
                }
                assertThatThrownBy(() -> client.send("GET /a\r\n", "/", new byte[0], WAKEUP_TIMEOUT))
                        .hasMessage("net/http: invalid method \"GET /a??\"");
                assertThatThrownBy(() -> maliciousClient.get("/", WAKEUP_TIMEOUT))
                        .hasMessage("net/http: invalid header field value for \"X-Consul-Token\"");
            }
            assertThat(requests).hasValue(0);
        }
    }

    /** A read must be retried if the agent has closed the pooled connection, for example because it restarted. */
    @Test
    void retriesReadWhenPooledConnectionWasClosed() throws Exception {
        try (var server = new ServerSocket(0, 9, InetAddress.getLoopbackAddress());
                var client = new RegistryClient(URI.create("http://127.0.0.1:" + server.getLocalPort()), null)) {
            Thread.ofVirtual().start(() -> serveOneRequestPerConnection(server, RESPONSE));
            for (int n = 0; n < 3; n++) {
                assertThat(client.get("/v1/kv/a", WAKEUP_TIMEOUT).text()).isEqualTo("one");
            }
        }
    }

    /** An HTTP/1.0 proxy closes the connection without announcing it, and a write cannot be retried. */
    @Test
    void doesNotReuseHttp10Connection() throws Exception {
        try (var server = new ServerSocket(0, 9, InetAddress.getLoopbackAddress());
                var client = new RegistryClient(URI.create("http://127.0.0.1:" + server.getLocalPort()), null)) {
            Thread.ofVirtual().start(() -> serveOneRequestPerConnection(server, RESPONSE.replace("1.1", "1.0")));
            for (int n = 0; n < 3; n++) {
                assertThat(client.put("/v1/kv/a", new byte[0], WAKEUP_TIMEOUT).text())
                        .isEqualTo("one");
            }
        }
    }

    /**
     * An interrupt closes the socket of a virtual thread, which must not be mistaken for the agent closing a pooled
     * connection.
     */
    @Test
    void doesNotRetryReadWhenInterrupted() throws Exception {
        try (var server = new ServerSocket(0, 9, InetAddress.getLoopbackAddress());
                var client = new RegistryClient(URI.create("http://127.0.0.1:" + server.getLocalPort()), null)) {
            var reads = new FutureTask<>(() -> {
                client.get("/v1/kv/a", Duration.ofMinutes(1));
                return client.get("/v1/kv/a?index=1", Duration.ofMinutes(1));
            });
            Thread caller = Thread.startVirtualThread(reads);
            try (Socket connection = server.accept()) {
                assertThat(connection.getInputStream().read(new byte[4_096])).isPositive();
                connection.getOutputStream().write(RESPONSE.getBytes(UTF_8));
                assertThat(connection.getInputStream().read(new byte[4_096])).isPositive();
                caller.interrupt();
                assertThatThrownBy(reads::get).hasCauseInstanceOf(InterruptedException.class);
            }
            // Connections are accepted in order, so a retry would be accepted before this one.
            try (var marker = new Socket(server.getInetAddress(), server.getLocalPort());
                    Socket accepted = server.accept()) {
                assertThat(accepted.getPort()).isEqualTo(marker.getLocalPort());
            }
        }
    }

    @Test
    void doesNotRetryDeleteWhenPooledConnectionFails() throws Exception {
        assertNotRetried(client -> client.send("DELETE", "/v1/kv/a?cas=1", new byte[0], WAKEUP_TIMEOUT));
    }

    @Test
    void doesNotRetryReadAfterStreamingPartOfResponse() throws Exception {
        var sink = new ByteArrayOutputStream();
        assertNotRetried(client -> client.send("GET", "/v1/kv/a", new byte[0], WAKEUP_TIMEOUT, sink));
        assertThat(sink.toString(UTF_8)).isEqualTo("on");
    }

    /**
     * Asserts that the request fails and is not retried when its response is truncated. An initial GET puts a
     * connection in the pool, so that the request is sent on a reused connection. A retry would get a complete
     * response.
     */
    private static void assertNotRetried(ThrowingConsumer<RegistryClient> request) throws Exception {
        var requests = new AtomicInteger();
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            String body = requests.incrementAndGet() == 2 ? "on" : "one";
            exchange.sendResponseHeaders(200, 3);
            exchange.getResponseBody().write(body.getBytes(UTF_8));
            exchange.getResponseBody().flush();
            exchange.close();
        });
        server.start();
        try (var client = new RegistryClient(
                URI.create("http://127.0.0.1:" + server.getAddress().getPort()), null)) {
            client.get("/v1/kv/a", WAKEUP_TIMEOUT);
            assertThatThrownBy(() -> request.accept(client)).isInstanceOf(IOException.class);
            assertThat(requests).hasValue(2);
        } finally {
            server.stop(0);
        }
    }

    private static void serveOneRequestPerConnection(ServerSocket server, String response) {
        while (true) {
            try (Socket connection = server.accept()) {
                if (connection.getInputStream().read(new byte[4_096]) > 0) {
                    connection.getOutputStream().write(response.getBytes(UTF_8));
                }
            } catch (IOException closed) {
                return;
            }
        }
    }

    /**
     * The body of a 401 response to a write must reach the caller. The JDK's client discards that body if the request
     * body was streamed.
     */
    @Test
    void returnsBodyOfUnauthorizedWrite() throws Exception {
        var server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            byte[] body = ("no: " + new String(exchange.getRequestBody().readAllBytes(), UTF_8)).getBytes(UTF_8);
            exchange.sendResponseHeaders(401, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
        try (var client = new RegistryClient(
                URI.create("http://127.0.0.1:" + server.getAddress().getPort()), null)) {
            RegistryClient.Response response = client.put("/v1/acl", "me".getBytes(UTF_8), WAKEUP_TIMEOUT);
            assertThat(response.status()).isEqualTo(401);
            assertThat(response.text()).isEqualTo("no: me");
        } finally {
            server.stop(0);
        }
    }

    private static void closeWithoutResponding(ServerSocket server, AtomicInteger requests) {
        while (true) {
            try (Socket connection = server.accept()) {
                if (connection.getInputStream().read(new byte[4_096]) > 0) {
                    requests.incrementAndGet();
                }
            } catch (IOException closed) {
                return;
            }
        }
    }
}
