package registry.agent.http;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.eclipse.jetty.http.HttpVersion;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.io.ssl.SslConnection;
import org.eclipse.jetty.server.ConnectionMetaData;
import org.eclipse.jetty.server.Request;
import org.jspecify.annotations.Nullable;
import registry.agent.http.listener.ConnectionMemory;
import registry.common.limit.ClientKey;
import registry.common.limit.ConnectionLimiter;
import registry.common.limit.MemoryBudget;
import registry.rpc.ApiResponse;

/**
 * The limiter that enforces {@code limits.http_max_conns_per_client}. Requests on excess connections get status 429.
 * With HTTP/2, each concurrent request counts as a connection. When the total connection limit is reached or
 * {@link MemoryBudget#CONNECTIONS} is full, a {@link ConnectionLimiter} closes connections.
 */
final class PerClientConnectionLimiter implements ConnectionMemory {
    /**
     * The idle timeout of a connection that exceeds the client's limit. The timeout gives the client time to send a
     * request and receive the 429 response.
     */
    private static final long REJECTED_IDLE_TIMEOUT_MILLIS = 2_000;

    /** The memory of an idle connection. */
    private static final int CONNECTION_BYTES = 4 << 10;

    /** The additional memory of a connection with TLS, including the header tables of HTTP/2. */
    private static final int TLS_BYTES = 24 << 10;

    /**
     * An open connection.
     *
     * @param client stored here because Jetty no longer reports it after the connection has closed. A Unix socket has
     *     the wildcard address.
     * @param closeListeners the actions that end the connection's requests
     */
    private record Open(InetAddress client, Set<Runnable> closeListeners) {}

    private static final InetAddress UNIX_SOCKET = InetAddress.ofLiteral("0.0.0.0");

    private volatile int limit;
    private final ConnectionLimiter<Connection> open;
    private final ConcurrentHashMap<InetAddress, Integer> counts = new ConcurrentHashMap<>();

    private final ConcurrentHashMap<Connection, Open> connections = new ConcurrentHashMap<>();

    private final Set<Connection> rejected = ConcurrentHashMap.newKeySet();

    /**
     * Creates a limiter.
     *
     * @param limit the maximum number of connections per client, or 0 for no limit
     * @param maxTotal the maximum number of connections from all clients
     */
    PerClientConnectionLimiter(int limit, int maxTotal) {
        this.limit = limit;
        open = MemoryBudget.CONNECTIONS.newLimiter(
                maxTotal,
                Integer.MAX_VALUE,
                connection -> connection.getEndPoint().close());
    }

    /** Changes the limit for new connections and requests. */
    void setLimit(int next) {
        limit = next;
    }

    @Override
    public void onOpened(Connection connection) {
        InetAddress client = addressOf(connection.getEndPoint().getRemoteSocketAddress());
        // With TLS, Jetty creates an SslConnection and an HTTP connection for the same socket.
        // Count only the HTTP connection.
        if (connection instanceof SslConnection) {
            return;
        }
        InetAddress network = client == null ? UNIX_SOCKET : ClientKey.of(client);
        connections.put(connection, new Open(network, ConcurrentHashMap.newKeySet(1)));
        boolean usesTls = connection.getEndPoint() instanceof EndPoint.Wrapper;
        open.tryAcquire(network, connection, CONNECTION_BYTES + (usesTls ? TLS_BYTES : 0));
        if (counts.merge(network, 1, Integer::sum) > limit && limit > 0 && client != null) {
            rejected.add(connection);
            connection.getEndPoint().setIdleTimeout(REJECTED_IDLE_TIMEOUT_MILLIS);
        }
    }

    @Override
    public void onClosed(Connection connection) {
        Open closed = connections.remove(connection);
        if (closed != null) {
            open.release(closed.client(), connection);
            rejected.remove(connection);
            release(closed.client());
            closed.closeListeners().forEach(Runnable::run);
        }
    }

    @Override
    public void charge(Connection connection, long bytes) {
        Open known = connections.get(connection);
        if (known != null) {
            open.charge(known.client(), connection, bytes);
        }
    }

    /** Runs a listener at least once when the connection closes, or now if it has closed. */
    void addCloseListener(Connection connection, Runnable listener) {
        Open known = connections.get(connection);
        if (known != null) {
            known.closeListeners().add(listener);
        }
        if (!connections.containsKey(connection)) {
            listener.run();
        }
    }

    void removeCloseListener(Connection connection, Runnable listener) {
        Open known = connections.get(connection);
        if (known != null) {
            known.closeListeners().remove(listener);
        }
    }

    /**
     * Records a new request, and must be called once for each. The limit counts concurrent requests for HTTP/2, and
     * connections for HTTP/1.
     *
     * @return a 429 response if the client is over its limit, and otherwise null
     */
    @Nullable
    ApiResponse admit(Request request) {
        ConnectionMetaData metaData = request.getConnectionMetaData();
        Connection connection = metaData.getConnection();
        Open known = connections.get(connection);
        if (known == null) {
            return null;
        }
        InetAddress client = known.client();
        open.touch(client, connection);
        boolean tooMany = metaData.getHttpVersion() == HttpVersion.HTTP_2
                ? addRequest(request, client)
                : !rejected.isEmpty() && rejected.contains(connection);
        return tooMany
                ? ApiResponse.text(
                                429,
                                "Too many connections from this address: the limit is "
                                        + limit
                                        + " (limits.http_max_conns_per_client)")
                        .with("Connection", "close")
                : null;
    }

    /**
     * Counts an HTTP/2 request toward the client's connection limit until the request completes. An HTTP/2 request uses
     * as many resources as an HTTP/1.1 connection.
     *
     * @return whether the request exceeds the limit
     */
    private boolean addRequest(Request request, InetAddress client) {
        Request.addCompletionListener(request, failure -> release(client));
        // The count also includes the HTTP/2 connection that carries the requests, so add one to the limit.
        return counts.merge(client, 1, Integer::sum) > limit + 1L && limit > 0;
    }

    private void release(InetAddress client) {
        counts.computeIfPresent(client, (address, count) -> count == 1 ? null : count - 1);
    }

    /** Returns the client's IP address, or null if it has none, as on a Unix socket. */
    static @Nullable InetAddress addressOf(@Nullable SocketAddress client) {
        return client instanceof InetSocketAddress peer ? peer.getAddress() : null;
    }
}
