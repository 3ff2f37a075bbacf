package registry.rpc.transport;

import java.io.EOFException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.ProtocolException;
import java.net.Socket;
import java.net.SocketException;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.encryption.Handshake;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.encryption.Keyring;
import registry.common.harness.DropList;
import registry.common.task.ExponentialBackoff;

/**
 * A dialer that maintains one connection to a peer. Whenever the connection is lost, the dialer reconnects with
 * exponential backoff and jitter. It stops when {@code close} is called.
 */
public final class PeerDialer implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(PeerDialer.class);
    private static final int CONNECT_TIMEOUT_MILLIS = 1000;
    private static final int WAN_CONNECT_TIMEOUT_MILLIS = 3000;
    private static final long MIN_RECONNECT_DELAY_MILLIS = 20;

    /**
     * The handshake timeout of the first connection attempt on a LAN. The timeout doubles after each failed attempt, up
     * to {@code MAX_HANDSHAKE_TIMEOUT_NANOS}. With a short fixed timeout, an overloaded peer would keep starting
     * handshakes and never complete one.
     */
    private static final long INITIAL_HANDSHAKE_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(3);

    static final long MAX_HANDSHAKE_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(12);

    private final Connections connections;
    private final @Nullable TransportTls tls;
    private final Keyring keys;
    private final String peerId;
    private final Protocol protocol;
    private final Supplier<@Nullable InetSocketAddress> address;
    private final ExponentialBackoff reconnectBackoff;
    private final Semaphore wake = new Semaphore(0);
    private volatile @Nullable PeerConnection current;
    private volatile boolean closed;

    PeerDialer(
            Connections connections,
            @Nullable TransportTls tls,
            Keyring keys,
            String peerId,
            Protocol protocol,
            Supplier<@Nullable InetSocketAddress> address,
            long maxReconnectDelayMillis) {
        this.connections = connections;
        this.tls = tls;
        this.keys = keys;
        this.peerId = peerId;
        this.protocol = protocol;
        this.address = address;
        this.reconnectBackoff = new ExponentialBackoff(MIN_RECONNECT_DELAY_MILLIS, maxReconnectDelayMillis);
        Thread.ofVirtual().name("transport-dial").start(this::loop);
    }

    /**
     * Returns the open connection, or null if there is none. Also returns null if the connection is about to be closed
     * because this node's cluster ID has changed.
     */
    public @Nullable PeerConnection connection() {
        PeerConnection connection = current;
        return connection != null && connection.isOpen() && !connections.isObsolete(connection) ? connection : null;
    }

    /** Returns whether the peer is a server of another datacenter. */
    public boolean isWan() {
        return protocol.isWan();
    }

    /** Skips the current backoff delay, for example because the peer is known to be available again. Does not block. */
    public void wake() {
        wake.release();
    }

    @Override
    public void close() {
        closed = true;
        closeConnection();
        wake.release();
    }

    private void closeConnection() {
        PeerConnection last = current;
        if (last != null) {
            last.close(new IOException("connection closed locally"));
        }
    }

    private void loop() {
        long delayMillis = MIN_RECONNECT_DELAY_MILLIS;
        long initialTimeoutNanos = isWan() ? MAX_HANDSHAKE_TIMEOUT_NANOS : INITIAL_HANDSHAKE_TIMEOUT_NANOS;
        long timeoutNanos = initialTimeoutNanos;
        try {
            while (!connections.isClosed() && !closed) {
                try {
                    PeerConnection connection = connect(timeoutNanos);
                    current = connection;
                    delayMillis = MIN_RECONNECT_DELAY_MILLIS;
                    timeoutNanos = initialTimeoutNanos;
                    while (connection.isOpen() && !closed) {
                        wake.acquire();
                    }
                } catch (IOException | RuntimeException e) {
                    log.debug("failed to connect to peer: peer={} error=\"{}\"", peerId, e.toString());
                    timeoutNanos = Math.min(2 * timeoutNanos, MAX_HANDSHAKE_TIMEOUT_NANOS);
                }
                // Add jitter of 50% in either direction, so that peers do not retry in lockstep.
                wake.tryAcquire(
                        delayMillis / 2 + ThreadLocalRandom.current().nextLong(delayMillis), TimeUnit.MILLISECONDS);
                wake.drainPermits();
                delayMillis = reconnectBackoff.nextMillis(delayMillis);
            }
            closeConnection();
        } catch (InterruptedException e) {
            log.debug("dialer interrupted: peer={}", peerId);
        }
    }

    /**
     * Reads the peer's handshake. The peer closes the connection without a response if it rejects this agent or is not
     * the intended receiver.
     */
    private PeerHandshake readPeerHandshake(PeerStream stream, Socket socket) throws IOException {
        try {
            Handshake.checkHostAccepted(stream.in());
            return stream.readHandshake();
        } catch (EOFException | SocketException e) {
            boolean usesTls = stream.tls() != null;
            boolean lacksCertificate = usesTls && tls != null && !tls.hasCertificate();
            boolean isRejection = (peerId.isEmpty() || lacksCertificate) && !socket.isClosed();
            if (isRejection) {
                throw new HandshakeRejectedException(rejectionAdvice(usesTls, lacksCertificate));
            }
            throw e;
        }
    }

    private static String rejectionAdvice(boolean usesTls, boolean lacksCertificate) {
        if (!usesTls) {
            return "the peer closed the connection during the handshake. It may belong to another cluster; check its "
                    + "log. If the peer sets encrypt, configure the same key on this node and leave "
                    + "encrypt_verify_outgoing enabled. If the peer sets verify_incoming, configure ca_file and "
                    + "verify_outgoing on this node, plus cert_file and key_file unless this is an auto_encrypt client";
        }
        String advice = "the peer closed the connection after the TLS handshake; check its log and verify that both "
                + "nodes use the same encrypt key";
        return lacksCertificate
                ? advice + ". This node has no certificate. If it is a server, set cert_file and key_file"
                : advice;
    }

    private PeerConnection connect(long timeoutNanos) throws IOException {
        InetSocketAddress remoteAddress = address.get();
        if (remoteAddress == null) {
            throw new ConnectException("the peer's address is unknown");
        }
        var socket = DropList.newSocket();
        connections.registerHandshake(socket, timeoutNanos);
        boolean started = false;
        try {
            socket.setTcpNoDelay(true);
            socket.connect(remoteAddress, isWan() ? WAN_CONNECT_TIMEOUT_MILLIS : CONNECT_TIMEOUT_MILLIS);
            PeerStream stream = PeerStream.dial(socket, tls, keys);
            stream.write(connections.handshake(protocol, peerId));
            PeerHandshake peerHandshake = readPeerHandshake(stream, socket);
            if (!connections.isForLocalNode(peerHandshake, protocol)
                    || (!peerId.isEmpty() && !peerHandshake.from().equals(peerId))) {
                throw new ProtocolException(
                        "the peer is not the expected node, or it belongs to another cluster: address="
                                + remoteAddress);
            }
            if (tls != null && stream.tls() != null) {
                tls.verifyAnnouncedDatacenter(stream.tls(), peerHandshake);
            }
            PeerConnection connection = connections.start(peerHandshake, protocol, stream, null, this::wake, _ -> {});
            started = true;
            return connection;
        } catch (SSLException e) {
            // With TLS 1.3, the peer's rejection of this agent's certificate arrives on the first read.
            HandshakeRejectedException rejection = Objects.requireNonNull(tls).toRejection(e);
            connections.reportRejection("failed to connect to peer", rejection, socket);
            throw rejection;
        } catch (HandshakeRejectedException e) {
            connections.reportRejection("failed to connect to peer", e, socket);
            throw e;
        } finally {
            if (!started) {
                connections.discard(socket);
            }
        }
    }
}
