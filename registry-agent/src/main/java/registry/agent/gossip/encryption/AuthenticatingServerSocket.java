package registry.agent.gossip.encryption;

import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.LockSupport;

/**
 * A server socket whose {@code accept} returns only connections that have completed the gossip handshake. The
 * {@code gossip-accept} thread accepts TCP connections, and each handshake runs on a separate virtual thread, so that a
 * silent client cannot block other members.
 */
final class AuthenticatingServerSocket extends ServerSocket {
    private static final long ACCEPT_RETRY_DELAY_NANOS = 100_000_000;
    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(1);

    private final GossipSockets sockets;
    private final Thread acceptor =
            Thread.ofPlatform().daemon().name("gossip-accept").unstarted(this::run);

    /** The connections that have completed the handshake. An empty element signals that this socket is closed. */
    private final BlockingQueue<Optional<GossipSocket>> admitted = new LinkedBlockingQueue<>();

    AuthenticatingServerSocket(GossipSockets sockets) throws IOException {
        this.sockets = sockets;
    }

    @Override
    public Socket accept() throws IOException {
        if (acceptor.getState() == Thread.State.NEW) {
            acceptor.start();
        }
        try {
            Optional<GossipSocket> next = admitted.take();
            if (next.isEmpty()) {
                admitted.add(next);
                throw new SocketException("Socket closed");
            }
            return next.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new SocketException("interrupted");
        }
    }

    private void run() {
        while (!isClosed()) {
            var socket = new GossipSocket(sockets);
            try {
                implAccept(socket);
            } catch (IOException e) {
                LockSupport.parkNanos(ACCEPT_RETRY_DELAY_NANOS);
                continue;
            }
            if (!sockets.handshakes.tryAcquire(socket.getInetAddress(), socket, GossipSocket.HANDSHAKE_BYTES)) {
                sockets.logRejection(
                        "rejected gossip connection", socket.getInetAddress(), GossipSockets.tooManyConnections());
                socket.closeQuietly();
                continue;
            }
            Thread.startVirtualThread(() -> {
                if (socket.admit()) {
                    admitted.add(Optional.of(socket));
                }
            });
        }
        admitted.add(Optional.empty());
    }

    @Override
    public void close() throws IOException {
        super.close();
        admitted.add(Optional.empty());
        try {
            // The port stays bound until the acceptor thread has left accept().
            acceptor.join(CLOSE_TIMEOUT);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
