package registry.rpc.transport;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import javax.net.ssl.SSLSocket;
import org.apache.commons.io.IOUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.encryption.Admission;
import registry.common.encryption.Admission.Role;
import registry.common.encryption.Handshake;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.encryption.Keyring;
import registry.common.limit.ClientKey;
import registry.common.limit.ConnectionLimiter;
import registry.common.limit.LogRateLimiter;
import registry.common.limit.MemoryBudget;
import registry.common.net.IpAddresses;
import registry.common.os.FileDescriptorLimit;
import registry.common.os.ListenException;

/**
 * The TCP transport of the RPC port, which accepts incoming connections and dials outgoing ones. Each connection starts
 * with a {@link PeerHandshake} that selects the {@link Protocol}.
 *
 * <p>The main reasons for rejecting an incoming connection are:
 *
 * <ul>
 *   <li>The peer lacks the role that the protocol requires.
 *   <li>The protocol is cluster-scoped, and the peer belongs to another cluster.
 *   <li>The handshake takes more than 12 seconds.
 *   <li>The peer appears to use a copy of the data directory of a connected server.
 * </ul>
 */
public final class Transport implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Transport.class);

    private static final String REJECTED = "rejected incoming connection";

    private static final int MAX_CONNECTIONS_PER_CLIENT = 256;

    /** The memory of a connection during its handshake. */
    private static final int HANDSHAKE_BYTES = 16 << 10;

    /** The additional memory of a connection that uses TLS. */
    private static final int TLS_BYTES = 48 << 10;

    /** The memory of all Raft connections, which exceeds what a leader can have in flight. */
    private static final int MAX_RAFT_BYTES = 32 << 20;

    private static final int BACKLOG = 512;
    private static final long ACCEPT_RETRY_DELAY_NANOS = 20_000_000;

    private final Connections connections;
    private final Map<Byte, Protocol> protocols = new ConcurrentHashMap<>();
    private final @Nullable TransportTls tls;
    private final Keyring keys;
    private final LogRateLimiter evictionWarnings = new LogRateLimiter(Duration.ofSeconds(30));

    /** The connections that are not authenticated yet. They can evict only each other. */
    private final ConnectionLimiter<Socket> handshakes;

    /** The authenticated connections, except those of Raft. */
    private final ConnectionLimiter<Socket> incoming;

    /**
     * The connections of Raft. A full heap does not restrict them, because a follower may need the next entry to delete
     * data.
     */
    private final ConnectionLimiter<Socket> raft;

    private @Nullable ServerSocket listener;
    private @Nullable Thread acceptor;

    /** Creates a transport without gossip keys. */
    public Transport(Supplier<String> cluster, @Nullable TransportTls tls) {
        this(cluster, tls, Keyring.off());
    }

    /**
     * Creates a transport that is not listening yet.
     *
     * @param cluster supplies this node's cluster ID, or an empty string if it has none yet
     * @param tls the TLS settings, or null to disable TLS
     * @param keys the gossip keys, which authenticate peers and encrypt connections that do not use TLS
     */
    public Transport(Supplier<String> cluster, @Nullable TransportTls tls, Keyring keys) {
        this.connections = new Connections(cluster, keys);
        this.handshakes = MemoryBudget.AUXILIARY.newLimiter(
                FileDescriptorLimit.share(1), MAX_CONNECTIONS_PER_CLIENT, connections::discard);
        this.incoming = MemoryBudget.CONNECTIONS.newLimiter(
                FileDescriptorLimit.share(2), MAX_CONNECTIONS_PER_CLIENT, this::evict);
        this.raft = new ConnectionLimiter<>(
                Integer.MAX_VALUE, Integer.MAX_VALUE, MAX_RAFT_BYTES, _ -> true, connections::discard);
        this.tls = tls;
        this.keys = keys;
    }

    public void serve(Protocol protocol) {
        protocols.put(protocol.id(), protocol);
    }

    /** Starts listening and returns the bound address. Port 0 selects a free port. */
    public InetSocketAddress listen(InetSocketAddress address) throws IOException {
        var socket = new ServerSocket();
        socket.setReuseAddress(true);
        try {
            socket.bind(address, BACKLOG);
        } catch (IOException e) {
            socket.close();
            throw new ListenException("ports.server", "tcp", address.getHostString(), address.getPort(), e);
        }
        listener = socket;
        acceptor = Thread.ofPlatform().daemon().name("transport-accept").start(() -> acceptLoop(socket));
        return (InetSocketAddress) socket.getLocalSocketAddress();
    }

    private void acceptLoop(ServerSocket socket) {
        while (!socket.isClosed()) {
            try {
                accept(socket.accept());
            } catch (IOException e) {
                // Keep accepting after a short delay. The process may be temporarily out of file descriptors.
                LockSupport.parkNanos(ACCEPT_RETRY_DELAY_NANOS);
            }
        }
    }

    private void accept(Socket socket) throws IOException {
        int bytes = HANDSHAKE_BYTES + (tls == null ? 0 : TLS_BYTES);
        if (!handshakes.tryAcquire(socket.getInetAddress(), socket, bytes)) {
            connections.reportRejection(REJECTED, tooManyConnections(), socket);
            socket.close();
            return;
        }
        connections.registerHandshake(socket, PeerDialer.MAX_HANDSHAKE_TIMEOUT_NANOS);
        Thread.ofVirtual().name("transport-handshake").start(() -> handshake(socket));
    }

    private static HandshakeRejectedException tooManyConnections() {
        return new HandshakeRejectedException(ClientKey.tooManyConnections(MAX_CONNECTIONS_PER_CLIENT));
    }

    private void evict(Socket socket) {
        if (evictionWarnings.tryAcquire("")) {
            log.warn(
                    "closed an RPC connection to make room for others; raise REGISTRY_HEAP or the open file limit: address={}",
                    socket.getRemoteSocketAddress());
        }
        connections.discard(socket);
    }

    private void chargeHandshake(Socket socket, long bytes) {
        if (connections.handshakes().contains(socket)) {
            handshakes.charge(socket.getInetAddress(), socket, bytes);
        }
    }

    private void releaseSlot(Socket socket) {
        incoming.release(socket.getInetAddress(), socket);
        raft.release(socket.getInetAddress(), socket);
    }

    private void handshake(Socket socket) {
        boolean started = false;
        try {
            socket.setTcpNoDelay(true);
            PeerStream stream = PeerStream.accept(socket, tls, keys, bytes -> chargeHandshake(socket, bytes));
            Role role = admit(stream);
            PeerHandshake peerHandshake = stream.readHandshake();
            Protocol protocol = protocols.get(peerHandshake.protocol());
            if (protocol == null || !connections.isForLocalNode(peerHandshake, protocol)) {
                throw new ProtocolException(
                        protocol == null
                                ? "the peer requested unknown protocol " + peerHandshake.protocol()
                                : "the peer expected a different cluster or node at this address");
            }
            if (role.compareTo(protocol.requiredRole()) < 0) {
                throw new HandshakeRejectedException(
                        role == Role.CLIENT
                                ? "the peer has no certificate, so it may connect only as a client agent "
                                        + "of this datacenter, not as a server"
                                : "Raft requires a server certificate, but the peer's "
                                        + "certificate is not valid for this datacenter's server "
                                        + "name (verify_server_hostname is enabled)");
            }
            if (protocol.isServerOnly()) {
                connections.rejectClonedPeer(peerHandshake.from(), socket);
            }
            ConnectionLimiter<Socket> limiter = protocol.isServerOnly() ? raft : incoming;
            if (!limiter.tryAcquire(
                    socket.getInetAddress(),
                    socket,
                    PeerConnection.CONNECTION_BYTES + (stream.tls() == null ? 0 : TLS_BYTES))) {
                throw tooManyConnections();
            }
            stream.write(connections.handshake(protocol, peerHandshake.from()));
            connections.start(
                    peerHandshake,
                    protocol,
                    stream,
                    role,
                    () -> releaseSlot(socket),
                    bytes -> limiter.charge(socket.getInetAddress(), socket, bytes));
            started = true;
        } catch (IOException | RuntimeException e) {
            log.debug(
                    "incoming handshake failed: address={} error=\"{}\"",
                    socket.getRemoteSocketAddress(),
                    e.toString());
            if (e instanceof HandshakeRejectedException) {
                connections.reportRejection(REJECTED, e, socket);
            }
        } finally {
            handshakes.release(socket.getInetAddress(), socket);
            if (!started) {
                releaseSlot(socket);
                connections.discard(socket);
            }
        }
    }

    /**
     * Returns the role of an incoming peer.
     *
     * @throws HandshakeRejectedException if the peer is not admitted
     */
    private Role admit(PeerStream stream) throws IOException {
        Admission admission = tls == null ? Admission.of(keys) : tls.admission(keys);
        SSLSocket secured = stream.tls();
        var credentials = new Admission.Credentials(
                stream.key() != null, tls == null || secured == null ? Admission.Tls.NOT_USED : tls.classify(secured));
        Role role = admission.forPeer(stream.socket().getInetAddress(), keys).decide(Admission.Port.RPC, credentials);
        if (role == Role.NONE) {
            if (admission.decide(Admission.Port.RPC, credentials) != Role.NONE) {
                // Only the address is at fault. Closing with unread data would send a reset, which can discard the
                // reply.
                stream.readHandshake();
                throw Handshake.rejectOtherHost(keys, stream.out());
            }
            throw new HandshakeRejectedException(
                    admission.verifyIncoming() && secured == null
                            ? "the peer does not use TLS, but this server sets verify_incoming; "
                                    + "enable verify_outgoing on the peer"
                            : "the peer did not prove that it has the gossip key (encrypt)");
        }
        return role;
    }

    /**
     * Returns a dialer that maintains a connection to a peer until the dialer is closed. Does not block.
     *
     * @param peerId the peer's ID, or an empty string to accept any peer at the address
     * @param address supplies the peer's current address, or null while it is unknown
     * @param maxReconnectDelayMillis the upper limit of the reconnect backoff, before jitter
     */
    public PeerDialer dial(
            String peerId,
            Protocol protocol,
            Supplier<@Nullable InetSocketAddress> address,
            long maxReconnectDelayMillis) {
        return new PeerDialer(connections, tls, keys, peerId, protocol, address, maxReconnectDelayMillis);
    }

    /** Returns whether a peer has an incoming connection that uses a server-only protocol. */
    public boolean hasIncomingConnection(String peer) {
        return connections.hasIncomingConnection(peer);
    }

    /**
     * Returns why the last handshake with one of these addresses was rejected, or empty if no rejection is recorded.
     * The addresses are checked in order. A successful handshake clears the rejection for its address.
     */
    public Optional<String> rejectionReason(Collection<String> addresses) {
        return addresses.stream()
                .map(address -> connections.rejectionReason(
                        IpAddresses.socketAddress(address).getAddress()))
                .flatMap(Optional::stream)
                .findFirst();
    }

    /** Returns the connection set. Visible for testing. */
    Connections connections() {
        return connections;
    }

    /** Closes the listener and all connections. The port is free when this method returns. */
    @Override
    public void close() {
        IOUtils.closeQuietly(listener);
        try {
            if (acceptor != null) {
                acceptor.join(TimeUnit.SECONDS.toMillis(5));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        connections.close();
    }
}
