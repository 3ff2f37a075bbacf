package registry.rpc.transport;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.Collections;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import org.apache.commons.io.IOUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.encryption.Admission.Role;
import registry.common.encryption.GossipKey;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.encryption.Keyring;
import registry.common.limit.LogRateLimiter;
import registry.common.util.LruMap;

/**
 * The set of incoming and outgoing connections of a transport, including sockets whose handshake is in progress. A
 * single timer thread enforces the timeouts of handshakes, calls and unresponsive connections. This class is
 * thread-safe.
 */
final class Connections implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Connections.class);

    private static final long TICK_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private static final long OUTGOING_PING_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(2_500);

    /**
     * The ping interval on the accepting side. It is longer than on the dialing side, so that the two sides do not
     * always ping at the same time.
     */
    private static final long INCOMING_PING_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(3);

    private static final long READ_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);
    private static final long RECENT_ACTIVITY_WINDOW_NANOS = TimeUnit.SECONDS.toNanos(3);
    private static final long PROCESS_PAUSE_THRESHOLD_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Supplier<String> cluster;
    private final Keyring keys;
    private final Set<PeerConnection> open = ConcurrentHashMap.newKeySet();

    /**
     * The incoming connections of server-only protocols, keyed by peer ID. Each peer may have only one such connection.
     */
    private final ConcurrentMap<String, PeerConnection> onePerPeer = new ConcurrentHashMap<>();

    /** The sockets whose handshake is in progress, with their {@link System#nanoTime} deadlines. */
    private final ConcurrentMap<Socket, Long> handshakes = new ConcurrentHashMap<>();

    /** The reason for the last rejected handshake with each address. A successful handshake removes the entry. */
    private final Map<InetAddress, String> rejectionReasons = Collections.synchronizedMap(new LruMap<>(256));

    private final LogRateLimiter warnings = new LogRateLimiter(Duration.ofSeconds(30));

    private final Thread timer;

    private volatile boolean closed;

    /**
     * Creates an empty set and starts its timer thread.
     *
     * @param cluster supplies this node's cluster ID, or an empty string if it has none yet
     */
    Connections(Supplier<String> cluster, Keyring keys) {
        this.cluster = cluster;
        this.keys = keys;
        keys.onRemoval(_ -> open.forEach(this::closeIfRevoked));
        this.timer = Thread.ofPlatform().daemon().name("transport-timer").start(this::tickLoop);
    }

    int count() {
        return open.size();
    }

    boolean isClosed() {
        return closed;
    }

    void registerHandshake(Socket socket, long timeoutNanos) {
        handshakes.put(socket, System.nanoTime() + timeoutNanos);
    }

    /** Returns a live view of the sockets whose handshake is in progress. */
    Set<Socket> handshakes() {
        return handshakes.keySet();
    }

    PeerHandshake handshake(Protocol protocol, String to) {
        return new PeerHandshake(protocol.id(), cluster.get(), protocol.self(), to, protocol.featureLevel());
    }

    /**
     * Returns whether a peer's handshake is addressed to this node. A handshake without a receiver ID matches every
     * node. For a cluster-scoped protocol, the cluster ID must match as well.
     */
    boolean isForLocalNode(PeerHandshake handshake, Protocol protocol) {
        return matchesLocalCluster(handshake.cluster(), protocol)
                && (handshake.to().isEmpty() || handshake.to().equals(protocol.self()));
    }

    private boolean matchesLocalCluster(String peerCluster, Protocol protocol) {
        return !protocol.isClusterScoped() || peerCluster.equals(cluster.get());
    }

    /**
     * Returns whether a connection must be closed because this node's cluster ID no longer matches the peer's. Always
     * returns false for protocols that work across clusters.
     */
    boolean isObsolete(PeerConnection connection) {
        return !matchesLocalCluster(connection.cluster(), connection.protocol());
    }

    /**
     * Rejects a connection if the same peer ID is already active on another host, which indicates a cloned data
     * directory.
     */
    void rejectClonedPeer(String peer, Socket socket) throws HandshakeRejectedException {
        PeerConnection known = onePerPeer.get(peer);
        if (known != null && known.isActiveOnOtherHost(socket, System.nanoTime() - RECENT_ACTIVITY_WINDOW_NANOS)) {
            throw new HandshakeRejectedException("two servers have the same ID, probably because a data directory was "
                    + "copied: the peer's ID is already in use at "
                    + known.host());
        }
    }

    boolean hasIncomingConnection(String peer) {
        return onePerPeer.containsKey(peer);
    }

    /**
     * Starts a connection whose handshake is complete.
     *
     * @param role the role of an incoming peer, or null for an outgoing connection
     * @param onClose called once when the connection closes, before the protocol's handler is notified
     * @param onResize receives each change in the connection's memory, in bytes
     * @throws SocketTimeoutException if the handshake has timed out
     */
    PeerConnection start(
            PeerHandshake peerHandshake,
            Protocol protocol,
            PeerStream stream,
            @Nullable Role role,
            Runnable onClose,
            LongConsumer onResize)
            throws IOException {
        if (handshakes.remove(stream.socket()) == null) {
            throw new SocketTimeoutException("handshake timed out");
        }
        String peer = peerHandshake.from();
        var self = new PeerConnection[1];
        var connection = new PeerConnection(
                peerHandshake,
                protocol,
                stream,
                role == Role.SERVER,
                () -> {
                    open.remove(self[0]);
                    onePerPeer.remove(peer, self[0]);
                    onClose.run();
                },
                onResize,
                role == null ? OUTGOING_PING_INTERVAL_NANOS : INCOMING_PING_INTERVAL_NANOS);
        self[0] = connection;
        rejectionReasons.remove(stream.socket().getInetAddress());
        if (role != null && protocol.isServerOnly()) {
            // Close the old connection before starting the new one. The handler is then notified
            // of the close before it receives any frame from the new connection.
            PeerConnection old = onePerPeer.put(peer, connection);
            if (old != null) {
                old.close(new IOException("replaced by a newer connection"));
            }
        }
        open.add(connection);
        // The gossip key may have been removed during the handshake. Check this after adding the
        // connection to the set, so that a concurrent removal cannot be missed.
        if (isRevoked(connection)) {
            open.remove(connection);
            onePerPeer.remove(peer, connection);
            throw new HandshakeRejectedException("the gossip key was removed during the handshake");
        }
        connection.start();
        if (closed) {
            connection.close(new IOException("stopped"));
        }
        return connection;
    }

    private boolean isRevoked(PeerConnection connection) {
        GossipKey key = connection.key();
        return key != null && !keys.contains(key);
    }

    private void closeIfRevoked(PeerConnection connection) {
        if (isRevoked(connection)) {
            connection.close(new IOException("the connection's gossip key was removed from the keyring"));
        }
    }

    void discard(Socket socket) {
        handshakes.remove(socket);
        IOUtils.closeQuietly(socket);
    }

    /**
     * Records and logs a rejected handshake. The dialing side retries indefinitely, so each combination of address and
     * reason is logged at most once every 30 seconds.
     */
    void reportRejection(String event, Exception error, Socket socket) {
        rejectionReasons.put(socket.getInetAddress(), String.valueOf(error.getMessage()));
        // Text after a colon may be controlled by the peer, so it is excluded from the rate limit key.
        String reason = String.valueOf(error.getMessage()).split(":", 2)[0];
        if (warnings.tryAcquire(socket.getInetAddress() + " " + reason)) {
            log.warn("{}: address={} error=\"{}\"", event, socket.getRemoteSocketAddress(), error.getMessage());
        }
    }

    Optional<String> rejectionReason(InetAddress address) {
        return Optional.ofNullable(rejectionReasons.get(address));
    }

    private void tickLoop() {
        long scheduledNanos = System.nanoTime();
        while (!closed) {
            long now = System.nanoTime();
            tick(scheduledNanos, now);
            scheduledNanos = now + TICK_INTERVAL_NANOS;
            LockSupport.parkNanos(TICK_INTERVAL_NANOS);
        }
    }

    /**
     * Sends pings and enforces timeouts.
     *
     * @param scheduledNanos the time for which this call was scheduled. If the call is more than a second late, this
     *     process is assumed to have been paused, and the read timeouts are restarted.
     */
    void tick(long scheduledNanos, long now) {
        for (PeerConnection connection : open) {
            if (now - scheduledNanos > PROCESS_PAUSE_THRESHOLD_NANOS) {
                connection.resetReadTimeout(now);
            }
            try {
                if (isObsolete(connection)) {
                    connection.close(new IOException("the local cluster ID has changed"));
                }
                connection.tick(now, READ_TIMEOUT_NANOS);
            } catch (RuntimeException e) {
                // A failure in one handler must not stop the timer thread, which serves all connections.
                log.error("connection handler failed: peer={}", connection.peer(), e);
            }
        }
        handshakes.forEach((socket, deadlineNanos) -> {
            if (now - deadlineNanos > 0 && handshakes.remove(socket) != null) {
                discard(socket);
            }
        });
    }

    @Override
    public void close() {
        closed = true;
        LockSupport.unpark(timer);
        try {
            timer.join(TimeUnit.SECONDS.toMillis(1));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        handshakes.keySet().forEach(this::discard);
        open.forEach(connection -> connection.close(new IOException("stopped")));
    }
}
