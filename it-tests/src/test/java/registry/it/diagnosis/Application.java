package registry.it.diagnosis;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import registry.it.fixture.Node;

/** A service instance: an HTTP server that runs in this JVM and listens on a node's address. */
final class Application {
    final String service;
    final Node node;
    private final int port;
    private final AtomicInteger requests = new AtomicInteger();
    private @Nullable ServerSocketChannel listener;

    /** Every Nth request fails, none if this is 0. Health checks still pass. */
    private volatile int failureInterval;

    /** Incomplete while the application hangs. It then responds to the requests that waited. */
    private volatile CompletableFuture<Void> resumed = CompletableFuture.completedFuture(null);

    Application(String service, Node node, int port) {
        this.service = service;
        this.node = node;
        this.port = port;
    }

    /** Ends all faults of the application, and registers it with its agent. */
    void restore() throws IOException, InterruptedException {
        failureInterval = 0;
        resumed.complete(null);
        if (listener == null) {
            ServerSocketChannel opened = node.listen(port);
            listener = opened;
            Thread.ofVirtual().start(() -> accept(opened));
        }
        register();
    }

    void register() throws IOException, InterruptedException {
        if (!node.client()
                .get("/v1/agent/service/" + service, Site.REQUEST_TIMEOUT)
                .isOk()) {
            put("register", """
                    {"Name": "%s", "Port": %d, "Check": {"HTTP": "http://%s:%2$d/health", "Interval": "2s", "Timeout": "3s"}}
                    """.formatted(service, port, node.address()));
        }
    }

    void kill() throws IOException {
        resumed.complete(null);
        if (listener != null) {
            listener.close();
            listener = null;
        }
    }

    void deregister() throws IOException, InterruptedException {
        put("deregister/" + service, "");
    }

    void setMaintenance(boolean isEnabled) throws IOException, InterruptedException {
        put("maintenance/" + service + "?enable=" + isEnabled, "");
    }

    void failEvery(int requestCount) {
        failureInterval = requestCount;
    }

    void hang() {
        resumed = new CompletableFuture<>();
    }

    private void put(String path, String body) throws IOException, InterruptedException {
        var response = node.client().put("/v1/agent/service/" + path, body.getBytes(UTF_8), Site.REQUEST_TIMEOUT);
        assertThat(response.isOk()).as(response.text()).isTrue();
    }

    private void accept(ServerSocketChannel channel) {
        try {
            while (true) {
                SocketChannel connection = channel.accept();
                Thread.ofVirtual().start(() -> respond(connection.socket()));
            }
        } catch (IOException closed) {
            // The application has been killed.
        }
    }

    private void respond(Socket socket) {
        try (socket) {
            var in = new BufferedReader(new InputStreamReader(socket.getInputStream(), US_ASCII));
            List<String> headers = in.lines().takeWhile(line -> !line.isEmpty()).toList();
            if (headers.isEmpty()) {
                return;
            }
            resumed.join();
            int interval = failureInterval;
            boolean fails = interval > 0
                    && !headers.getFirst().contains("/health")
                    && requests.incrementAndGet() % interval == 0;
            String response = "HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
                    .formatted(fails ? "500 Error" : "200 OK");
            socket.getOutputStream().write(response.getBytes(US_ASCII));
        } catch (IOException | UncheckedIOException reset) {
            // HAProxy ends its connection checks with a reset.
        }
    }
}
