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
import registry.rpc.encryption.HandshakeRejectedException;
import registry.rpc.encryption.Keyring;

/**
 * A dialer that maintains one connection to a peer. Until it is closed, it reconnects with
 * exponential backoff and jitter whenever the connection is lost.
 */
public final class PeerDialer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PeerDialer.class);
    private static final int CONNECT_MILLIS = 1000;
    private static final long MIN_PAUSE_MILLIS = 20;

    /**
     * The initial handshake timeout. It doubles after each failure, so that an overloaded peer is
     * not burdened with handshakes that never complete.
     */
    private static final long HANDSHAKE_NANOS = TimeUnit.SECONDS.toNanos(3);

    static final long MAX_HANDSHAKE_NANOS = TimeUnit.SECONDS.toNanos(12);

    private final Connections connections;
    private final @Nullable TransportTls tls;
    private final Keyring keys;
    private final String to;
    private final Protocol protocol;
    private final Supplier<@Nullable InetSocketAddress> address;
    private final long maxPauseMillis;
    private final Semaphore wake = new Semaphore(0);
    private volatile @Nullable PeerConnection current;
    private volatile boolean closed;

    PeerDialer(
            Connections connections,
            @Nullable TransportTls tls,
            Keyring keys,
            String to,
            Protocol protocol,
            Supplier<@Nullable InetSocketAddress> address,
            long maxPauseMillis) {
        this.connections = connections;
        this.tls = tls;
        this.keys = keys;
        this.to = to;
        this.protocol = protocol;
        this.address = address;
        this.maxPauseMillis = maxPauseMillis;
        Thread.ofVirtual().name("transport-dial").start(this::loop);
    }

    /** Returns the open connection, or null if there is none. */
    public @Nullable PeerConnection connection() {
        PeerConnection now = current;
        return now != null && now.isOpen() && !connections.isObsolete(now) ? now : null;
    }

    /**
     * Skips the current backoff delay, for example because the peer is known to be available again.
     * Does not block.
     */
    public void wake() {
        wake.release();
    }

    @Override
    public void close() {
        closed = true;
        end();
        wake.release();
    }

    private void end() {
        PeerConnection last = current;
        if (last != null) {
            last.close(new IOException("connection closed locally"));
        }
    }

    private void loop() {
        long pause = MIN_PAUSE_MILLIS;
        long limit = HANDSHAKE_NANOS;
        try {
            while (!connections.isClosed() && !closed) {
                try {
                    PeerConnection dialled = connect(limit);
                    current = dialled;
                    pause = MIN_PAUSE_MILLIS;
                    limit = HANDSHAKE_NANOS;
                    while (dialled.isOpen() && !closed) {
                        wake.acquire();
                    }
                } catch (IOException | RuntimeException e) {
                    LOG.debug("failed to connect to peer: peer={} error=\"{}\"", to, e.toString());
                    limit = Math.min(2 * limit, MAX_HANDSHAKE_NANOS);
                }
                // Add jitter of 50% in either direction, so that peers do not retry in lockstep.
                wake.tryAcquire(
                        pause / 2 + ThreadLocalRandom.current().nextLong(pause),
                        TimeUnit.MILLISECONDS);
                wake.drainPermits();
                pause = Math.min(maxPauseMillis, pause * 2);
            }
            end();
        } catch (InterruptedException e) {
            LOG.debug("dialer interrupted: peer={}", to);
        }
    }

    /**
     * Reads the peer's handshake. A peer that rejects this agent closes the connection without a
     * response, and so does a node other than the expected one.
     */
    private PeerHandshake answer(PeerStream stream, Socket socket) throws IOException {
        try {
            return stream.readHandshake();
        } catch (EOFException | SocketException e) {
            boolean isUnknown = stream.tls() != null && tls != null && !tls.hasCertificate();
            if ((to.isEmpty() || isUnknown) && !socket.isClosed()) {
                throw new HandshakeRejectedException(
                        stream.tls() == null
                                ? "the peer closed the connection during the handshake; if it sets "
                                        + "encrypt, configure the same key; if it sets verify_incoming, configure"
                                        + " ca_file and verify_outgoing"
                                : "the peer closed the connection after the TLS handshake; see its log, and check that both have the same encrypt key"
                                        + (isUnknown
                                                ? "; servers need cert_file and key_file"
                                                : ""));
            }
            throw e;
        }
    }

    private PeerConnection connect(long limitNanos) throws IOException {
        InetSocketAddress at = address.get();
        if (at == null) {
            throw new ConnectException("the peer's address is unknown");
        }
        var socket = new Socket();
        connections.handshakeBegins(socket, limitNanos);
        boolean started = false;
        try {
            socket.setTcpNoDelay(true);
            socket.connect(at, CONNECT_MILLIS);
            PeerStream stream = PeerStream.dial(socket, tls, keys);
            stream.write(connections.handshake(protocol, to));
            PeerHandshake theirs = answer(stream, socket);
            if (!connections.isForUs(theirs, protocol)
                    || !to.isEmpty() && !theirs.from().equals(to)) {
                throw new ProtocolException("unexpected node or cluster at " + at);
            }
            PeerConnection connection =
                    connections.start(theirs, protocol, stream, null, this::wake);
            started = true;
            return connection;
        } catch (SSLException e) {
            // With TLS 1.3, the peer's rejection of this agent's certificate arrives on the first
            // read.
            HandshakeRejectedException rejection = Objects.requireNonNull(tls).refusal(e);
            connections.warn("failed to connect to peer", rejection, socket);
            throw rejection;
        } catch (HandshakeRejectedException e) {
            connections.warn("failed to connect to peer", e, socket);
            throw e;
        } finally {
            if (!started) {
                connections.discard(socket);
            }
        }
    }
}
