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

/** Keeps one connection to a peer: dials again whenever it ends, until this is closed. */
public final class PeerDialer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PeerDialer.class);
    private static final int CONNECT_MILLIS = 1000;
    private static final long MIN_PAUSE_MILLIS = 20;

    /**
     * For the first attempt, and at most. A peer that is too busy to answer in time must not be
     * given more and more handshakes.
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

    /** The open connection; null while there is none. */
    public @Nullable PeerConnection connection() {
        PeerConnection now = current;
        return now != null && now.isOpen() && !connections.isObsolete(now) ? now : null;
    }

    /** Something was learned about the peer: dials at once. */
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
            last.close(new IOException("ended"));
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
                    LOG.debug("no connection: to={} error=\"{}\"", to, e.toString());
                    limit = Math.min(2 * limit, MAX_HANDSHAKE_NANOS);
                }
                // Half of the pause is random, so that two ends do not keep step.
                wake.tryAcquire(
                        pause / 2 + ThreadLocalRandom.current().nextLong(pause),
                        TimeUnit.MILLISECONDS);
                wake.drainPermits();
                pause = Math.min(maxPauseMillis, pause * 2);
            }
            end();
        } catch (InterruptedException e) {
            LOG.debug("no longer dialled: to={}", to);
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
                                ? "the other end closes it; if it has encrypt, set the same key;"
                                        + " if it has verify_incoming, set ca_file and verify_outgoing"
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
            throw new ConnectException("no address");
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
                throw new ProtocolException("another node is at " + at);
            }
            PeerConnection connection =
                    connections.start(theirs, protocol, stream, null, this::wake);
            started = true;
            return connection;
        } catch (SSLException e) {
            // With TLS 1.3, the peer's rejection of this agent's certificate arrives on the first
            // read.
            HandshakeRejectedException rejection = Objects.requireNonNull(tls).refusal(e);
            connections.warn("no connection", rejection, socket);
            throw rejection;
        } catch (HandshakeRejectedException e) {
            connections.warn("no connection", e, socket);
            throw e;
        } finally {
            if (!started) {
                connections.discard(socket);
            }
        }
    }
}
