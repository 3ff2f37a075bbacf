package registry.haproxy;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ServerSocketFactory;

/** An HTTP server that responds to every request with its name, and that can simulate being killed. */
final class BackendServer implements AutoCloseable {
    private final String name;
    private final int port;
    private final Duration delay;
    private final ServerSocket server;
    private final Thread acceptor;
    private final Set<Socket> open = ConcurrentHashMap.newKeySet();
    private final CountDownLatch released = new CountDownLatch(1);
    private final AtomicInteger requests = new AtomicInteger();
    private final AtomicInteger checks = new AtomicInteger();
    private volatile boolean stallsChecks;
    private volatile boolean stallsRequests;
    private volatile boolean failsChecks;
    private volatile String lastRequest = "";

    BackendServer(String name) throws IOException {
        this(name, 0);
    }

    BackendServer(String name, int requestedPort) throws IOException {
        this(
                name,
                new InetSocketAddress(InetAddress.getLoopbackAddress(), requestedPort),
                ServerSocketFactory.getDefault(),
                Duration.ZERO);
    }

    /** Creates a backend that delays its response to every path except the health endpoints. */
    BackendServer(String name, ServerSocketFactory sockets, Duration delay) throws IOException {
        this(name, new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), sockets, delay);
    }

    BackendServer(String name, InetSocketAddress address, ServerSocketFactory sockets, Duration delay)
            throws IOException {
        this.name = name;
        this.delay = delay;
        server = sockets.createServerSocket();
        server.setReuseAddress(true);
        server.bind(address, 1024);
        port = server.getLocalPort();
        acceptor = Thread.ofVirtual().start(this::accept);
    }

    int port() {
        return port;
    }

    /** Returns the number of requests other than health checks. */
    int requests() {
        return requests.get();
    }

    /** Returns the number of requests for {@code /health}. */
    int checks() {
        return checks.get();
    }

    /** Returns the request line and headers of the last request that was not a health check. */
    String lastRequest() {
        return lastRequest;
    }

    /** Holds requests for {@code /health} until {@link #release} is called. */
    void stallChecks() {
        stallsChecks = true;
    }

    /** Holds all requests except health checks until {@link #release} is called. */
    void stallRequests() {
        stallsRequests = true;
    }

    /** Makes later requests for {@code /health} and {@code /primary} fail with status 503. */
    void failChecks() {
        failsChecks = true;
    }

    private void accept() {
        while (!server.isClosed()) {
            try {
                Socket socket = server.accept();
                open.add(socket);
                Thread.ofVirtual().start(() -> serve(socket));
            } catch (IOException e) {
                return;
            }
        }
    }

    private void serve(Socket socket) {
        try (socket) {
            InputStream in = socket.getInputStream();
            var headers = new StringBuilder();
            while (true) {
                headers.setLength(0);
                while (headers.length() < 4
                        || !headers.substring(headers.length() - 4).equals("\r\n\r\n")) {
                    int c = in.read();
                    if (c < 0) {
                        return;
                    }
                    headers.append((char) c);
                }
                String text = headers.toString().toLowerCase(Locale.ROOT);
                boolean isCheck = text.startsWith("get /health") || text.startsWith("get /primary");
                if (!isCheck) {
                    lastRequest = headers.toString();
                    Thread.sleep(delay);
                }
                (isCheck ? checks : requests).incrementAndGet();
                if (text.startsWith("get /slow") || (isCheck ? stallsChecks : stallsRequests)) {
                    released.await();
                }
                boolean close = text.contains("connection: close");
                String reply = (isCheck && failsChecks ? "HTTP/1.1 503 Replica" : "HTTP/1.1 200 OK")
                        + "\r\nContent-Length: "
                        + name.length()
                        + (close ? "\r\nConnection: close" : "")
                        + "\r\n\r\n"
                        + name;
                socket.getOutputStream().write(reply.getBytes(StandardCharsets.US_ASCII));
                if (close) {
                    return;
                }
            }
        } catch (IOException | InterruptedException e) {
            // The client has disconnected, or this server was killed.
        } finally {
            open.remove(socket);
        }
    }

    /** Responds to the pending requests for {@code /slow} and to stalled checks. */
    void release() {
        released.countDown();
    }

    /** Simulates {@code kill -9} by resetting every connection. */
    void kill() throws IOException {
        server.close();
        // The port stays open until the acceptor has woken up.
        try {
            acceptor.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        for (Socket socket : open) {
            try (socket) {
                socket.setSoLinger(true, 0);
            } catch (SocketException closed) {
                // The thread that serves this connection has already closed the socket.
            }
        }
    }

    @Override
    public void close() throws IOException {
        kill();
    }
}
