package registry.agent.gossip.encryption;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.jgroups.util.DefaultSocketFactory;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.common.encryption.GossipKey;
import registry.common.encryption.Handshake;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.encryption.Keyring;
import registry.common.encryption.OtherHostRejectedException;
import registry.common.harness.DropList;
import registry.common.limit.ClientKey;
import registry.common.limit.ConnectionLimiter;
import registry.common.limit.LogRateLimiter;
import registry.common.limit.MemoryBudget;
import registry.common.os.FileDescriptorLimit;

/**
 * The factory for gossip TCP connections. When a key is removed from the keyring, the factory closes the connections
 * that use that key after a short grace period.
 */
public final class GossipSockets extends DefaultSocketFactory {
    private static final Logger log = LoggerFactory.getLogger(GossipSockets.class);
    private static final Duration HANDSHAKE_TIMEOUT = Duration.ofSeconds(5);

    /**
     * The delay between removing a key and closing the connections that use it, so that messages in transit, such as
     * the response to the removal, can still arrive.
     */
    private static final Duration KEY_REMOVAL_GRACE_PERIOD = Duration.ofMillis(300);

    private final Keyring keyring;
    final IdentityProbe.Responder probeResponder;
    final Duration handshakeTimeout;
    final Set<GossipSocket> encrypted = ConcurrentHashMap.newKeySet();

    /** The per-address limit, which is high because all agents of a test cluster may share one address. */
    private static final int MAX_CONNECTIONS_PER_ADDRESS = 512;

    /** The incoming connections that are not authenticated yet. They can evict only each other. */
    final ConnectionLimiter<GossipSocket> handshakes = MemoryBudget.AUXILIARY.newLimiter(
            FileDescriptorLimit.share(1), MAX_CONNECTIONS_PER_ADDRESS, GossipSocket::closeQuietly);

    /** The established connections in both directions, with their send queues. */
    final ConnectionLimiter<GossipSocket> sessions = MemoryBudget.AUXILIARY.newLimiter(
            FileDescriptorLimit.share(1), MAX_CONNECTIONS_PER_ADDRESS, GossipSocket::closeQuietly);

    private final LogRateLimiter rejectionLogLimiter = new LogRateLimiter(Duration.ofSeconds(30));

    public GossipSockets(Keyring keyring, IdentityProbe.Responder probeResponder) {
        this(keyring, probeResponder, HANDSHAKE_TIMEOUT);
    }

    GossipSockets(Keyring keyring, IdentityProbe.Responder probeResponder, Duration handshakeTimeout) {
        this.keyring = keyring;
        this.probeResponder = probeResponder;
        this.handshakeTimeout = handshakeTimeout;
        keyring.onRemoval(this::closeConnectionsUsing);
    }

    public Keyring keyring() {
        return keyring;
    }

    @Override
    public Socket createSocket(String purpose) {
        return new GossipSocket(this);
    }

    @Override
    public ServerSocket createServerSocket(String purpose) throws IOException {
        return new AuthenticatingServerSocket(this);
    }

    /**
     * Attempts a handshake to check that the agent at an address accepts this node's encryption settings. Blocks until
     * the agent responds or the attempt fails.
     *
     * @param timeoutMillis the timeout for connecting and for each read
     * @throws HandshakeRejectedException if either side rejects the other
     * @throws IOException if no agent responds
     */
    public void probe(InetSocketAddress address, int timeoutMillis) throws IOException {
        try (var socket = DropList.newSocket()) {
            socket.connect(address, timeoutMillis);
            socket.setSoTimeout(timeoutMillis);
            if (keyring.sendsPlaintext()) {
                Handshake.checkPlaintextAccepted(socket.getInputStream(), socket.getOutputStream());
            } else {
                Handshake.dial(
                        Handshake.Context.GOSSIP,
                        List.of(keyring.primary()),
                        socket.getInputStream(),
                        socket.getOutputStream());
            }
            // This comes last, so that a peer that would reject this node can log the attempt.
            if (keyring.excludesHost(address.getAddress())) {
                throw OtherHostRejectedException.byThisNode(keyring);
            }
        }
    }

    private void closeConnectionsUsing(GossipKey key) {
        schedule(
                KEY_REMOVAL_GRACE_PERIOD,
                () -> encrypted.stream()
                        .filter(socket -> socket.isEncryptedWith(key))
                        .forEach(GossipSocket::closeQuietly));
    }

    /**
     * Logs a warning if the error means that this node or the peer rejected the handshake. Other I/O errors are not
     * logged. The warnings are rate-limited for each combination of event and peer address.
     */
    void logRejection(String event, @Nullable InetAddress peer, IOException error) {
        if (error instanceof HandshakeRejectedException && rejectionLogLimiter.tryAcquire(event + peer)) {
            String address = peer == null ? "unknown" : peer.getHostAddress();
            log.warn("{}: address={} reason=\"{}\"", event, address, error.getMessage());
        }
    }

    static HandshakeRejectedException tooManyConnections() {
        return new HandshakeRejectedException(ClientKey.tooManyConnections(MAX_CONNECTIONS_PER_ADDRESS));
    }

    static void schedule(Duration delay, Runnable task) {
        CompletableFuture.delayedExecutor(delay.toMillis(), TimeUnit.MILLISECONDS, Thread::startVirtualThread)
                .execute(task);
    }
}
