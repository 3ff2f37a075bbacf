package registry.agent.gossip.encryption;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.commons.io.input.ProxyInputStream;
import org.jspecify.annotations.Nullable;
import registry.common.encryption.Admission;
import registry.common.encryption.GossipKey;
import registry.common.encryption.Handshake;
import registry.common.encryption.Handshake.Session;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.encryption.Keyring;
import registry.common.encryption.OtherHostRejectedException;

/**
 * An encrypted or plaintext TCP connection between members. Writes are queued and never block, so a frozen peer cannot
 * stall the sender. {@code connect} blocks until the handshake has finished.
 */
final class GossipSocket extends Socket {
    /** The magic bytes with which the JGroups TCP transport starts a connection. */
    private static final byte[] COOKIE = "bela".getBytes(StandardCharsets.US_ASCII);

    private static final int MAX_ADDRESS_BYTES = 64;
    private static final int BUFFER_BYTES = 8 << 10;

    /** The memory of a connection during its handshake. */
    static final int HANDSHAKE_BYTES = 2 * BUFFER_BYTES;

    /** The memory of an established connection: its buffers, its threads and one small message. */
    private static final int SESSION_BYTES = 48 << 10;

    /** The memory of a queued message in addition to its content. */
    private static final int MESSAGE_OVERHEAD_BYTES = 64;

    /** The maximum amount of unsent data. The connection is closed if this limit is exceeded. */
    private static final int MAX_QUEUED_BYTES = 8 << 20;

    private static final byte[] END_OF_STREAM = {};

    private final GossipSockets sockets;
    private final QueuedOutputStream outgoing = new QueuedOutputStream();

    /** The established session, or null until the handshake has finished. */
    private volatile @Nullable Session session;

    GossipSocket(GossipSockets sockets) {
        this.sockets = sockets;
    }

    boolean isEncryptedWith(GossipKey key) {
        Session current = session;
        return current != null && key.equals(current.key());
    }

    @Override
    public void connect(SocketAddress endpoint, int timeout) throws IOException {
        super.connect(endpoint, timeout);
        GossipSockets.schedule(sockets.handshakeTimeout, this::closeIfHandshakePending);
        Keyring keyring = sockets.keyring();
        try {
            // Members use a connection in both directions, so dialing a peer also admits it.
            if (keyring.excludesHost(getInetAddress())) {
                throw OtherHostRejectedException.byThisNode(keyring);
            }
            startSession(
                    keyring.sendsPlaintext()
                            ? new Session(new PlaintextReplies(buffered()), super.getOutputStream(), null)
                            : Handshake.dial(
                                    Handshake.Context.GOSSIP,
                                    List.of(keyring.primary()),
                                    buffered(),
                                    super.getOutputStream()));
        } catch (IOException e) {
            sockets.logRejection("outgoing gossip handshake failed", getInetAddress(), e);
            closeQuietly();
            throw e;
        }
    }

    private InputStream buffered() throws IOException {
        return new BufferedInputStream(super.getInputStream(), BUFFER_BYTES);
    }

    private void startSession(Session newSession) throws IOException {
        InetAddress peer = getInetAddress();
        sockets.handshakes.release(peer, this);
        if (!sockets.sessions.tryAcquire(peer, this, SESSION_BYTES)) {
            throw GossipSockets.tooManyConnections();
        }
        if (isClosed()) {
            throw new SocketException("too many gossip connections");
        }
        session = newSession;
        Thread.startVirtualThread(() -> outgoing.sendTo(newSession.out()));
        GossipKey key = newSession.key();
        if (key == null) {
            return;
        }
        sockets.encrypted.add(this);
        if (isClosed()) {
            sockets.encrypted.remove(this);
        }
        // When a key is removed, only the sockets in sockets.encrypted are closed. This socket was
        // not in that set during the handshake, so check that its key is still installed.
        if (!sockets.keyring().contains(key)) {
            throw new HandshakeRejectedException("the gossip key was removed during the handshake");
        }
    }

    private void closeIfHandshakePending() {
        if (session == null) {
            closeQuietly();
        }
    }

    /**
     * Performs the handshake of an incoming connection, blocking until it completes or fails. Also buffers the JGroups
     * connection header, so that the transport's acceptor thread does not have to wait for the header.
     *
     * @return whether the connection should be passed to the transport; false if it was rejected or was only a probe
     */
    boolean admit() {
        GossipSockets.schedule(sockets.handshakeTimeout, this::closeIfHandshakePending);
        try {
            if (!sockets.keyring().admits(getInetAddress())) {
                throw new HandshakeRejectedException("the peer's address is not in serf_lan_allowed_cidrs");
            }
            Session admitted = acceptHandshake();
            IdentityProbe.Request probed = admitted == null ? null : IdentityProbe.read(admitted.in());
            if (admitted == null || (probed == null && !hasConnectionHeader(admitted.in()))) {
                throw new IOException(
                        "the peer did not start a gossip session: the connection was a port probe or used another protocol");
            }
            if (sockets.keyring().excludesHost(getInetAddress())) {
                throw Handshake.rejectOtherHost(sockets.keyring(), super.getOutputStream());
            }
            if (!Admission.of(sockets.keyring()).admitsToGossip(admitted.key() != null)) {
                throw new HandshakeRejectedException(
                        "the peer does not encrypt gossip, but this node requires encryption");
            }
            if (probed != null) {
                IdentityProbe.respond(admitted, sockets.probeResponder.respondTo(probed));
                closeQuietly();
                return false;
            }
            startSession(admitted);
            return !isClosed();
        } catch (IOException e) {
            sockets.logRejection("rejected gossip connection", getInetAddress(), e);
            if (e instanceof OtherHostRejectedException) {
                awaitPeerClose();
            }
            closeQuietly();
            return false;
        }
    }

    /** Waits for a rejected peer to close the connection. A reset could keep the peer from reading the reason. */
    private void awaitPeerClose() {
        try {
            shutdownOutput();
            var _ = super.getInputStream().skip(MAX_QUEUED_BYTES);
        } catch (IOException e) {
            // The peer has closed the connection, or the handshake has timed out.
        }
    }

    /**
     * Runs the server side of the encryption handshake and returns the session. If the peer does not start a handshake,
     * returns a plaintext session. Returns null if the peer only asks whether this node accepts plaintext, or
     * disconnects before it sends its MAC.
     */
    private @Nullable Session acceptHandshake() throws IOException {
        InputStream in = buffered();
        in.mark(Handshake.MAGIC.length);
        if (Arrays.equals(in.readNBytes(Handshake.MAGIC.length), Handshake.MAGIC)) {
            return Handshake.accept(
                    Handshake.Context.GOSSIP, sockets.keyring(), getInetAddress(), in, super.getOutputStream());
        }
        in.reset();
        return new Session(in, super.getOutputStream(), null);
    }

    /**
     * Returns whether the stream starts with a JGroups connection header: cookie, version, address length and address.
     * A valid header is left unconsumed.
     */
    private static boolean hasConnectionHeader(InputStream stream) throws IOException {
        stream.mark(COOKIE.length + 2 * Short.BYTES + MAX_ADDRESS_BYTES);
        var in = new DataInputStream(stream);
        if (!Arrays.equals(in.readNBytes(COOKIE.length), COOKIE)) {
            return false;
        }
        in.skipNBytes(Short.BYTES);
        int size = in.readUnsignedShort();
        if (size > MAX_ADDRESS_BYTES) {
            return false;
        }
        in.skipNBytes(size);
        stream.reset();
        return true;
    }

    @Override
    public InputStream getInputStream() throws IOException {
        Session current = session;
        if (current == null || isClosed()) {
            throw new SocketException("Socket closed");
        }
        return current.in();
    }

    @Override
    public OutputStream getOutputStream() {
        return outgoing;
    }

    @Override
    public void close() throws IOException {
        sockets.encrypted.remove(this);
        InetAddress peer = getInetAddress();
        if (peer != null) {
            sockets.handshakes.release(peer, this);
            sockets.sessions.release(peer, this);
        }
        outgoing.queue.clear();
        outgoing.queue.add(END_OF_STREAM);
        super.close();
    }

    void closeQuietly() {
        try {
            close();
        } catch (IOException e) {
            // The connection is being discarded, so a failure to close it does not matter.
        }
    }

    /** The input of an outgoing connection without a handshake. It logs and throws if the peer rejects this host. */
    private final class PlaintextReplies extends ProxyInputStream {
        private boolean isAccepted;

        PlaintextReplies(InputStream buffered) {
            super(buffered);
        }

        @Override
        protected void beforeRead(int length) throws IOException {
            if (isAccepted) {
                return;
            }
            try {
                Handshake.checkHostAccepted(in);
                isAccepted = true;
            } catch (OtherHostRejectedException e) {
                sockets.logRejection("outgoing gossip handshake failed", getInetAddress(), e);
                throw e;
            }
        }
    }

    /**
     * An output stream that queues data for a sender thread and closes the connection if the peer falls too far behind.
     */
    private final class QueuedOutputStream extends OutputStream {
        private final BlockingQueue<byte[]> queue = new LinkedBlockingQueue<>();
        private final AtomicInteger queued = new AtomicInteger();

        @Override
        public void write(int value) throws IOException {
            write(new byte[] {(byte) value}, 0, 1);
        }

        /** Queues the data as one chunk. JGroups writes a whole message in each call. */
        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            if (isClosed()) {
                throw new SocketException("Socket closed");
            }
            if (queued.addAndGet(length) > MAX_QUEUED_BYTES) {
                closeQuietly();
                throw new SocketException("send queue is full because the peer is not reading");
            }
            sockets.sessions.charge(getInetAddress(), GossipSocket.this, length + MESSAGE_OVERHEAD_BYTES);
            if (isClosed()) {
                throw new SocketException("send queue is full because the peer is not reading");
            }
            queue.add(Arrays.copyOfRange(bytes, offset, offset + length));
        }

        @SuppressWarnings("ReferenceEquality")
        private void sendTo(OutputStream out) {
            try {
                byte[] next = queue.take();
                while (next != END_OF_STREAM) {
                    out.write(next);
                    queued.addAndGet(-next.length);
                    sockets.sessions.charge(getInetAddress(), GossipSocket.this, -next.length - MESSAGE_OVERHEAD_BYTES);
                    if (queue.isEmpty()) {
                        out.flush();
                    }
                    next = queue.take();
                }
            } catch (IOException e) {
                closeQuietly();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }

        @Override
        public void close() throws IOException {
            GossipSocket.this.close();
        }
    }
}
