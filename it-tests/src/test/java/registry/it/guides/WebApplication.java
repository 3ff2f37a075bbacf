package registry.it.guides;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;

/** An instance of the guides' service {@code web}, whose health the test controls. */
final class WebApplication implements AutoCloseable {
    /** The duration of a request for {@code /slow}, which fails if the application is restarted meanwhile. */
    private static final Duration SLOW_REQUEST_DELAY = Duration.ofSeconds(20);

    volatile boolean isHealthy = true;
    final AtomicInteger restarts = new AtomicInteger();

    private final HttpServer server;

    WebApplication() throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(isHealthy ? 200 : 503, -1);
            exchange.close();
        });
        server.createContext("/crash", exchange -> {
            isHealthy = false;
            exchange.sendResponseHeaders(200, -1);
            exchange.close();
        });
        server.createContext("/slow", exchange -> {
            try (exchange) {
                int before = restarts.get();
                Thread.sleep(SLOW_REQUEST_DELAY);
                exchange.sendResponseHeaders(restarts.get() == before ? 200 : 502, -1);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        });
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.start();
    }

    /** Returns the address as {@code host:port}. */
    String address() {
        return "127.0.0.1:" + port();
    }

    int port() {
        return server.getAddress().getPort();
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
