package registry.agent.gossip.transport;

import java.net.SocketException;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.jgroups.Address;
import org.jgroups.blocks.cs.Connection;
import org.jgroups.blocks.cs.TcpServer;
import org.jgroups.protocols.TP;
import org.jgroups.util.UUID;
import org.jgroups.util.Util;
import org.jspecify.annotations.Nullable;

/**
 * The JGroups connection table, changed to allow several connections to one peer. All of them are read, and the newest
 * one is used for sending. A connection that receives nothing expires.
 *
 * <p>JGroups itself closes the second connection of a peer unread, which loses its messages. A peer legitimately has
 * two if both nodes connect at the same time, if its host has restarted, or if it has joined this node at an address
 * other than the advertised one.
 *
 * <p>The keys of {@link #conns} are sequence numbers instead of peer addresses. This class is thread-safe.
 */
final class GossipConnections extends TcpServer {
    private final AtomicLong sequence = new AtomicLong();

    /** Binds the port of a transport. */
    GossipConnections(TP transport) throws Exception {
        super(
                transport.getThreadFactory(),
                transport.getSocketFactory(),
                transport.getBindAddress(),
                transport.getBindPort(),
                /* end_port= */ transport.getBindPort(),
                transport.getExternalAddr(),
                /* external_port= */ 0,
                /* recv_buf_size= */ 0);
    }

    /** Opens another connection to a peer, blocking until its handshake has finished. */
    void connect(Address peer) throws Exception {
        Connection connection = createConnection(peer);
        connection.connect(peer);
        add(connection);
    }

    @Override
    public void handleIncomingConnection(Address peer, Connection connection) throws Exception {
        add(connection);
    }

    private void add(Connection connection) throws Exception {
        conns.put(new UUID(0, sequence.incrementAndGet()), connection);
        connection.start();
        if (!running()) {
            // stop() may have missed this connection.
            closeConnection(connection);
        }
    }

    /** Returns the newest connection to a peer. Never connects, so that sending cannot block. */
    @Override
    public Connection getConnection(Address peer) throws SocketException {
        return connectionsTo(peer)
                .max(Map.Entry.comparingByKey())
                .orElseThrow(() -> new SocketException("not connected"))
                .getValue();
    }

    @Override
    public boolean connectionEstablishedTo(Address peer) {
        return connectionsTo(peer).findAny().isPresent();
    }

    /** Closes all connections to a peer. */
    void disconnect(Address peer) {
        connectionsTo(peer).forEach(entry -> closeConnection(entry.getValue()));
    }

    @Override
    public void removeConnectionIfPresent(@Nullable Address peer, @Nullable Connection connection) {
        if (connection != null && conns.values().remove(connection)) {
            Util.close(connection);
        }
    }

    private Stream<Map.Entry<Address, Connection>> connectionsTo(Address peer) {
        return conns.entrySet().stream()
                .filter(entry -> peer.equals(entry.getValue().peerAddress()) && connected(entry.getValue()));
    }
}
