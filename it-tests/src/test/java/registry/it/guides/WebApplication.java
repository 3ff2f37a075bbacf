package registry.it.guides;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;

/** An instance of the guides' service {@code web}, whose health the test controls. */
final class WebApplication implements AutoCloseable {
    volatile boolean isHealthy = true;
    int restarts;

    private final HttpServer server;

    WebApplication() throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(isHealthy ? 200 : 503, -1);
            exchange.close();
        });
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
