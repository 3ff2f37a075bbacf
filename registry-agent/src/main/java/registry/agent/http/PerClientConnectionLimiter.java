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
 * Counts the connections of each client; those above {@code limits.http_max_conns_per_client} are
 * refused. When all clients together have as many as there may be, who has the most loses the one
 * without a request for the longest time.
 */
final class PerClientConnectionLimiter implements Connection.Listener {
    /** How long a refused connection may wait for the request that is to be refused. */
    private static final long REFUSED_IDLE_MILLIS = 2_000;

    private final int limit;
    private final ConnectionLimiter<Connection> open;
    private final ConcurrentHashMap<InetAddress, Integer> counts = new ConcurrentHashMap<>();

    /** The peer's address is stored, because a closed connection no longer has it. */
    private final ConcurrentHashMap<Connection, InetAddress> counted = new ConcurrentHashMap<>();

    private final Set<Connection> refused = ConcurrentHashMap.newKeySet();

    /**
     * @param limit for each client, 0 for none
     * @param most of all clients
     */
    PerClientConnectionLimiter(int limit, int most) {
        this.limit = limit;
        open =
                new ConnectionLimiter<>(
                        most, Integer.MAX_VALUE, connection -> connection.getEndPoint().close());
    }

    @Override
    public void onOpened(Connection connection) {
        InetAddress client = addressOf(connection.getEndPoint().getRemoteSocketAddress());
        // With TLS there are two for one of the client's, of which the inner one is counted.
        if (client == null || connection instanceof SslConnection) {
            return;
        }
        InetAddress network = ClientKey.of(client);
        counted.put(connection, network);
        open.take(network, connection);
        if (counts.merge(network, 1, Integer::sum) > limit && limit > 0) {
            refused.add(connection);
            connection.getEndPoint().setIdleTimeout(REFUSED_IDLE_MILLIS);
        }
    }

    @Override
    public void onClosed(Connection connection) {
        InetAddress client = counted.remove(connection);
        if (client != null) {
            open.leave(client, connection);
            refused.remove(connection);
            release(client);
        }
    }

    /** The answer to a request that is one too many, or whose connection is; null for others. */
    @Nullable ApiResponse refusal(Request request) {
        ConnectionMetaData metaData = request.getConnectionMetaData();
        Connection connection = metaData.getConnection();
        InetAddress client = counted.get(connection);
        if (client == null) {
            return null;
        }
        open.use(client, connection);
        boolean tooMany =
                metaData.getHttpVersion() == HttpVersion.HTTP_2
                        ? addRequest(request, client)
                        : !refused.isEmpty() && refused.contains(connection);
        return tooMany
                ? ApiResponse.text(
                                429,
                                "Too many connections from this address: "
                                        + limit
                                        + " are allowed, see limits.http_max_conns_per_client")
                        .with("Connection", "close")
                : null;
    }

    /**
     * Requests of HTTP/2 share a connection, and each takes as much as a connection of HTTP/1.1, so
     * it counts as one.
     *
     * @return whether it is one too many
     */
    private boolean addRequest(Request request, InetAddress client) {
        Request.addCompletionListener(request, failure -> release(client));
        // The connection itself is counted, too.
        return counts.merge(client, 1, Integer::sum) > limit + 1 && limit > 0;
    }

    private void release(InetAddress client) {
        counts.computeIfPresent(client, (address, count) -> count == 1 ? null : count - 1);
    }

    /** Null for a client without one, as on a UNIX socket. */
    static @Nullable InetAddress addressOf(@Nullable SocketAddress client) {
        return client instanceof InetSocketAddress peer ? peer.getAddress() : null;
    }
}
