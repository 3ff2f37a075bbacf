package registry.rpc.transport;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.apache.commons.io.IOUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.limit.LogRateLimiter;
import registry.common.os.FileDescriptorLimit;
import registry.common.util.LruMap;
import registry.rpc.encryption.Admission.Role;
import registry.rpc.encryption.GossipKey;
import registry.rpc.encryption.HandshakeRejectedException;
import registry.rpc.encryption.Keyring;

/**
 * The connections of this process in both directions, and the sockets whose handshake is not
 * complete yet. One timer ends what has timed out: handshakes, calls, and connections on which
 * nothing comes.
 */
final class Connections implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Connections.class);

    /** Incoming ones. */
    static final int MAX = Math.min(4096, FileDescriptorLimit.share(3));

    private static final long TICK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private static final long PING_NANOS = TimeUnit.MILLISECONDS.toNanos(2_500);

    /** Later at the end that was dialled: else both would ping at once, each time. */
    private static final long DIALLED_PING_NANOS = TimeUnit.SECONDS.toNanos(3);

    private static final long SILENT_NANOS = TimeUnit.SECONDS.toNanos(5);
    private static final long HEARD_NANOS = TimeUnit.SECONDS.toNanos(3);
    private static final long PAUSED_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final Supplier<String> cluster;
    private final Keyring keys;
    private final Set<PeerConnection> open = ConcurrentHashMap.newKeySet();

    /** Incoming connections of protocols that allow one for each peer, by the peer's ID. */
    private final ConcurrentMap<String, PeerConnection> onePerPeer = new ConcurrentHashMap<>();

    /** Sockets without a complete handshake, and when they are closed for that. */
    private final ConcurrentMap<Socket, Long> handshakes = new ConcurrentHashMap<>();

    /** Why the last connection with an address was refused, until one is not. */
    private final Map<InetAddress, String> refusals =
            Collections.synchronizedMap(new LruMap<>(256));

    private final LogRateLimiter warnings = new LogRateLimiter(Duration.ofSeconds(30));

    private final Thread timer;

    private volatile boolean closed;

    /**
     * @param cluster ID of this node's cluster, empty while there is none; read for each handshake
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

    void handshakeBegins(Socket socket, long limitNanos) {
        handshakes.put(socket, System.nanoTime() + limitNanos);
    }

    PeerHandshake handshake(Protocol protocol, String to) {
        return new PeerHandshake(
                protocol.id(), cluster.get(), protocol.self(), to, protocol.featureLevel());
    }

    /** Returns whether a peer's handshake is for this node and, if required, for its cluster. */
    boolean isForUs(PeerHandshake handshake, Protocol protocol) {
        return isOwnCluster(handshake.cluster(), protocol)
                && (handshake.to().isEmpty() || handshake.to().equals(protocol.self()));
    }

    private boolean isOwnCluster(String peerCluster, Protocol protocol) {
        return !protocol.isClusterScoped() || peerCluster.equals(cluster.get());
    }

    /** Returns whether this node has changed its cluster since the connection was opened. */
    boolean isObsolete(PeerConnection connection) {
        return !isOwnCluster(connection.cluster(), connection.protocol());
    }

    /** Refuses a copy of a peer's disk on another host while the peer itself is connected. */
    void refuseCopy(String peer, Socket socket) throws HandshakeRejectedException {
        PeerConnection known = onePerPeer.get(peer);
        if (known != null && known.isFromElsewhere(socket, System.nanoTime() - HEARD_NANOS)) {
            throw new HandshakeRejectedException(
                    "a copy of the disk of the server at " + known.host());
        }
    }

    boolean isReachedBy(String peer) {
        return onePerPeer.containsKey(peer);
    }

    /**
     * Starts a connection whose handshake is complete.
     *
     * @param role the role of an incoming peer, or null for an outgoing connection
     * @param ended called once, before the protocol's handler is
     * @throws SocketTimeoutException when the handshake took too long
     */
    PeerConnection start(
            PeerHandshake theirs,
            Protocol protocol,
            PeerStream stream,
            @Nullable Role role,
            Runnable ended)
            throws IOException {
        if (handshakes.remove(stream.socket()) == null) {
            throw new SocketTimeoutException("handshake");
        }
        String peer = theirs.from();
        var self = new PeerConnection[1];
        var connection =
                new PeerConnection(
                        theirs,
                        protocol,
                        stream,
                        role == Role.SERVER,
                        () -> {
                            open.remove(self[0]);
                            onePerPeer.remove(peer, self[0]);
                            ended.run();
                        },
                        role == null ? PING_NANOS : DIALLED_PING_NANOS);
        self[0] = connection;
        refusals.remove(stream.socket().getInetAddress());
        if (role != null && protocol.isOfServers()) {
            // The handler learns of the old one's end before the first frame of the new one.
            PeerConnection old = onePerPeer.put(peer, connection);
            if (old != null) {
                old.close(new IOException("replaced by a newer connection"));
            }
        }
        open.add(connection);
        // The key may have been removed during the handshake. The check follows the registration,
        // so that a concurrent removal cannot be missed.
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
            connection.close(new IOException("the gossip key was removed"));
        }
    }

    void discard(Socket socket) {
        handshakes.remove(socket);
        IOUtils.closeQuietly(socket);
    }

    /**
     * Logs a refusal, each reason once in half a minute for each address: the other end tries again
     * for ever.
     */
    void warn(String what, Exception why, Socket socket) {
        refusals.put(socket.getInetAddress(), String.valueOf(why.getMessage()));
        // What follows a colon is the peer's: it must not fill the log.
        String reason = String.valueOf(why.getMessage()).split(":", 2)[0];
        if (warnings.allows(socket.getInetAddress() + " " + reason)) {
            LOG.warn("{}: {}: address={}", what, why.getMessage(), socket.getRemoteSocketAddress());
        }
    }

    String refusal(InetAddress address) {
        return refusals.getOrDefault(address, "");
    }

    private void tickLoop() {
        long planned = System.nanoTime();
        while (!closed) {
            long now = System.nanoTime();
            tick(planned, now);
            planned = now + TICK_NANOS;
            LockSupport.parkNanos(TICK_NANOS);
        }
    }

    /**
     * Does what is due.
     *
     * @param planned when this was to be called; long ago when this process itself was paused
     */
    void tick(long planned, long now) {
        for (PeerConnection connection : open) {
            if (now - planned > PAUSED_NANOS) {
                connection.resetSilence(now);
            }
            try {
                if (isObsolete(connection)) {
                    connection.close(new IOException("the local cluster ID has changed"));
                }
                connection.tick(now, SILENT_NANOS);
            } catch (RuntimeException e) {
                // A handler that fails must not stop the timer of the other connections.
                LOG.error("the end of a connection was not handled: peer={}", connection.peer(), e);
            }
        }
        handshakes.forEach((socket, end) -> {
            if (now - end > 0 && handshakes.remove(socket) != null) {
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
