package registry.it.ui;

import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;

/** A reverse proxy for an agent, which can hold the requests for a path or cut off their responses. */
final class FaultyProxy implements AutoCloseable {
    private final HttpClient client =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final HttpServer server;
    private final String agent;
    private volatile String heldPath = "";
    private volatile String cutPath = "";
    private volatile CompletableFuture<Boolean> repaired = new CompletableFuture<>();

    /** Starts a proxy for the agent at {@code HOST:PORT}. */
    FaultyProxy(String agent) throws IOException {
        this.agent = agent;
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/", this::forward);
        server.start();
    }

    String uiUrl() {
        return "http://127.0.0.1:" + server.getAddress().getPort() + "/ui/";
    }

    /** Delays the requests for a path until {@link #release} or {@link #repair}. */
    void hold(String path) {
        repaired = new CompletableFuture<>();
        heldPath = path;
    }

    /** Waits until a request has arrived for the path of {@link #hold}. */
    void awaitHeldRequest() {
        await().until(() -> repaired.getNumberOfDependents() > 0);
    }

    /** Forwards the requests for a path, but closes their connections without a response until {@link #repair}. */
    void cut(String path) {
        cutPath = path;
    }

    void release() {
        heldPath = "";
        repaired.complete(true);
    }

    void repair() {
        cutPath = "";
        release();
    }

    private void forward(HttpExchange exchange) throws IOException {
        try (exchange) {
            String path = exchange.getRequestURI().getPath();
            byte[] body = exchange.getRequestBody().readAllBytes();
            var request = HttpRequest.newBuilder(URI.create("http://" + agent + exchange.getRequestURI()))
                    .method(exchange.getRequestMethod(), BodyPublishers.ofByteArray(body));
            exchange.getRequestHeaders().forEach((name, values) -> {
                if (isForwarded(name)) {
                    request.header(name, values.getFirst());
                }
            });
            if (path.equals(heldPath)) {
                repaired.join();
            }
            var response = client.sendAsync(request.build(), BodyHandlers.ofByteArray())
                    .join();
            if (path.equals(cutPath)) {
                return;
            }
            response.headers().map().forEach((name, values) -> {
                if (isForwarded(name)) {
                    exchange.getResponseHeaders().put(name, values);
                }
            });
            exchange.sendResponseHeaders(response.statusCode(), 0);
            exchange.getResponseBody().write(response.body());
        }
    }

    private static boolean isForwarded(String header) {
        return header.toLowerCase(Locale.ROOT).matches("x-.*|content-type|content-security-policy");
    }

    @Override
    public void close() {
        repair();
        server.stop(0);
        client.shutdownNow();
    }
}
