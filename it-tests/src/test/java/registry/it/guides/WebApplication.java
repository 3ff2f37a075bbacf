package registry.it.guides;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;

/** An instance of the guides' service {@code web}, whose health the test controls. */
final class WebApplication implements AutoCloseable {
    /** Responds after {@link #releaseHeldRequests}. */
    static final String HELD_PATH = "/held";

    /** Accepts the upgrade, and keeps the connection open. */
    static final String WEB_SOCKET_PATH = "/socket";

    /**
     * The header in which a request names the port of the instance that it is for. Other instances respond with 421.
     */
    static final String PORT_HEADER = "X-Port";

    /** Gets a permit for each held request or WebSocket that has arrived. */
    final Semaphore arrivals = new Semaphore(0);

    volatile boolean isHealthy = true;
    final AtomicInteger restarts = new AtomicInteger();

    private final HttpServer server;
    private final Semaphore releases = new Semaphore(0);

    WebApplication() throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.createContext("/", exchange -> {
            exchange.getResponseHeaders().add(PORT_HEADER, Integer.toString(port()));
            exchange.sendResponseHeaders(isHealthy ? 200 : 503, -1);
            exchange.close();
        });
        server.createContext("/crash", exchange -> {
            isHealthy = false;
            exchange.sendResponseHeaders(200, -1);
            exchange.close();
        });
        server.createContext(HELD_PATH, exchange -> {
            if (admit(exchange)) {
                releases.acquireUninterruptibly();
                exchange.sendResponseHeaders(200, -1);
                exchange.close();
            }
        });
        server.createContext(WEB_SOCKET_PATH, exchange -> {
            if (admit(exchange)) {
                exchange.getResponseHeaders().add("Connection", "Upgrade");
                exchange.getResponseHeaders().add("Upgrade", "websocket");
                // HAProxy verifies this value, which belongs to the sample key in RFC 6455, section 1.3.
                exchange.getResponseHeaders().add("Sec-WebSocket-Accept", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
                exchange.sendResponseHeaders(101, -1);
            }
        });
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.start();
    }

    private boolean admit(HttpExchange exchange) throws IOException {
        if (!Integer.toString(port()).equals(exchange.getRequestHeaders().getFirst(PORT_HEADER))) {
            exchange.sendResponseHeaders(421, -1);
            exchange.close();
            return false;
        }
        arrivals.release();
        return true;
    }

    void releaseHeldRequests() {
        releases.release(releases.getQueueLength());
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
        releaseHeldRequests();
        server.stop(0);
    }
}
