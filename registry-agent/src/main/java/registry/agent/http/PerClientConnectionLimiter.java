package registry.agent.http;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.eclipse.jetty.http.HttpVersion;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.ssl.SslConnection;
import org.eclipse.jetty.server.ConnectionMetaData;
import org.eclipse.jetty.server.Request;
import org.jspecify.annotations.Nullable;
import registry.common.limit.ClientKey;
import registry.common.limit.ConnectionLimiter;
import registry.rpc.ApiResponse;

/**
 * The limiter that enforces {@code limits.http_max_conns_per_client}. Requests on excess
 * connections get status 429. With HTTP/2, each concurrent request counts as a connection. When the
 * total connection limit is reached, the limiter closes the least recently used connection of the
 * client that has the most connections.
 */
final class PerClientConnectionLimiter implements Connection.Listener {
    /**
     * The idle timeout of a connection that exceeds the client's limit. The timeout gives the
     * client time to send a request and receive the 429 response.
     */
    private static final long REJECTED_IDLE_TIMEOUT_MILLIS = 2_000;

    private volatile int limit;
    private final ConnectionLimiter<Connection> open;
    private final ConcurrentHashMap<InetAddress, Integer> counts = new ConcurrentHashMap<>();

    /**
     * The client address of each connection. The address is stored here because Jetty no longer
     * reports it after the connection has closed.
     */
    private final ConcurrentHashMap<Connection, InetAddress> addressByConnection =
            new ConcurrentHashMap<>();

    private final Set<Connection> rejected = ConcurrentHashMap.newKeySet();

    /**
     * Creates a limiter.
     *
     * @param limit the maximum number of connections per client, or 0 for no limit
     * @param maxTotal the maximum number of connections from all clients
     */
    PerClientConnectionLimiter(int limit, int maxTotal) {
        this.limit = limit;
        open =
                new ConnectionLimiter<>(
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
        if (client == null || connection instanceof SslConnection) {
            return;
        }
        InetAddress network = ClientKey.of(client);
        addressByConnection.put(connection, network);
        open.tryAcquire(network, connection);
        if (counts.merge(network, 1, Integer::sum) > limit && limit > 0) {
            rejected.add(connection);
            connection.getEndPoint().setIdleTimeout(REJECTED_IDLE_TIMEOUT_MILLIS);
        }
    }

    @Override
    public void onClosed(Connection connection) {
        InetAddress client = addressByConnection.remove(connection);
        if (client != null) {
            open.release(client, connection);
            rejected.remove(connection);
            release(client);
        }
    }

    /**
     * Returns a 429 response if the client is over its limit, and otherwise null. The limit counts
     * concurrent requests for HTTP/2, and connections for HTTP/1.
     */
    @Nullable ApiResponse checkLimit(Request request) {
        ConnectionMetaData metaData = request.getConnectionMetaData();
        Connection connection = metaData.getConnection();
        InetAddress client = addressByConnection.get(connection);
        if (client == null) {
            return null;
        }
        open.touch(client, connection);
        boolean tooMany =
                metaData.getHttpVersion() == HttpVersion.HTTP_2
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
     * Counts an HTTP/2 request toward the client's connection limit until the request completes. An
     * HTTP/2 request uses as many resources as an HTTP/1.1 connection.
     *
     * @return whether the request exceeds the limit
     */
    private boolean addRequest(Request request, InetAddress client) {
        Request.addCompletionListener(request, failure -> release(client));
        // The count also includes the HTTP/2 connection that carries the requests, so add one to
        // the limit.
        return counts.merge(client, 1, Integer::sum) > limit + 1 && limit > 0;
    }

    private void release(InetAddress client) {
        counts.computeIfPresent(client, (address, count) -> count == 1 ? null : count - 1);
    }

    /** Returns the client's IP address, or null if it has none, as on a Unix socket. */
    static @Nullable InetAddress addressOf(@Nullable SocketAddress client) {
        return client instanceof InetSocketAddress peer ? peer.getAddress() : null;
    }
}
