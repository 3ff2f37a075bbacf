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
import org.jspecify.annotations.Nullable;
import registry.rpc.encryption.Admission;
import registry.rpc.encryption.GossipKey;
import registry.rpc.encryption.Handshake;
import registry.rpc.encryption.Handshake.Session;
import registry.rpc.encryption.HandshakeRejectedException;
import registry.rpc.encryption.Keyring;

/**
 * A TCP connection between members, encrypted or plain. Writing never blocks: a frozen peer holds
 * up nobody. {@code connect} blocks until the handshake is over.
 */
final class GossipSocket extends Socket {
    /** The first bytes of JGroups' TCP transport. */
    private static final byte[] COOKIE = "bela".getBytes(StandardCharsets.US_ASCII);

    private static final int MAX_ADDRESS = 64;
    private static final int BUFFER = 8 << 10;

    /** Bytes that may wait to be sent; then the peer is given up. */
    private static final int MAX_QUEUED = 8 << 20;

    private static final byte[] END = {};

    private final GossipSockets sockets;
    private final Outgoing outgoing = new Outgoing();

    /** Null before the handshake is over. */
    private volatile @Nullable Session session;

    GossipSocket(GossipSockets sockets) {
        this.sockets = sockets;
    }

    boolean isSealedWith(GossipKey key) {
        Session open = session;
        return open != null && key.equals(open.key());
    }

    @Override
    public void connect(SocketAddress endpoint, int timeout) throws IOException {
        super.connect(endpoint, timeout);
        GossipSockets.later(sockets.handshakeTimeout, this::giveUp);
        Keyring ring = sockets.keyring();
        try {
            begin(
                    ring.speaksPlain()
                            ? new Session(buffered(), super.getOutputStream(), null)
                            : Handshake.dial(
                                    Handshake.Context.GOSSIP,
                                    List.of(ring.primary()),
                                    buffered(),
                                    super.getOutputStream()));
        } catch (IOException e) {
            sockets.logRefusal("not let in by gossip peer", getInetAddress(), e);
            end();
            throw e;
        }
    }

    private InputStream buffered() throws IOException {
        return new BufferedInputStream(super.getInputStream(), BUFFER);
    }

    private void begin(Session begun) throws IOException {
        session = begun;
        Thread.startVirtualThread(() -> outgoing.sendTo(begun.out()));
        GossipKey key = begun.key();
        if (key == null) {
            return;
        }
        sockets.encrypted.add(this);
        if (isClosed()) {
            sockets.encrypted.remove(this);
        }
        // The check follows the registration, so that a concurrent removal cannot be missed.
        if (!sockets.keyring().contains(key)) {
            throw new HandshakeRejectedException("the gossip key was removed during the handshake");
        }
    }

    private void giveUp() {
        if (session == null) {
            end();
        }
    }

    /**
     * The handshake of an incoming connection. Also reads the first bytes of JGroups' transport
     * ahead, so that the transport need not wait for them. Blocks.
     *
     * @return whether the connection may be used
     */
    boolean admit() {
        GossipSockets.later(sockets.handshakeTimeout, this::giveUp);
        try {
            if (!sockets.keyring().admits(getInetAddress())) {
                throw new HandshakeRejectedException(
                        "its address is in no network of serf_lan_allowed_cidrs");
            }
            Session admitted = answer();
            IdentityProbe.Request probed =
                    admitted == null ? null : IdentityProbe.read(admitted.in());
            if (admitted == null || (probed == null && !hasGreeted(admitted.in()))) {
                throw new IOException("not a member, or only a probe");
            }
            if (!Admission.of(sockets.keyring()).admitsToGossip(admitted.key() != null)) {
                throw new HandshakeRejectedException(
                        "it does not encrypt its gossip, and this node does");
            }
            if (probed != null) {
                IdentityProbe.respond(admitted, sockets.probeResponder.respondTo(probed));
                end();
                return false;
            }
            begin(admitted);
            return !isClosed();
        } catch (IOException e) {
            sockets.logRefusal("gossip peer not let in", getInetAddress(), e);
            end();
            return false;
        }
    }

    /** Null when the other end only probes. */
    private @Nullable Session answer() throws IOException {
        InputStream in = buffered();
        in.mark(COOKIE.length);
        if (Arrays.equals(in.readNBytes(COOKIE.length), Handshake.MAGIC)) {
            return Handshake.answer(
                    Handshake.Context.GOSSIP, sockets.keyring(), in, super.getOutputStream());
        }
        in.reset();
        return new Session(in, super.getOutputStream(), null);
    }

    /** Reads ahead: cookie, version, size of the address, address. */
    private static boolean hasGreeted(InputStream ahead) throws IOException {
        ahead.mark(COOKIE.length + 2 * Short.BYTES + MAX_ADDRESS);
        var in = new DataInputStream(ahead);
        if (!Arrays.equals(in.readNBytes(COOKIE.length), COOKIE)) {
            return false;
        }
        in.skipNBytes(Short.BYTES);
        int size = in.readUnsignedShort();
        if (size > MAX_ADDRESS) {
            return false;
        }
        in.skipNBytes(size);
        ahead.reset();
        return true;
    }

    @Override
    public InputStream getInputStream() throws IOException {
        Session open = session;
        if (open == null || isClosed()) {
            throw new SocketException("Socket closed");
        }
        return open.in();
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
            sockets.incoming.leave(peer, this);
        }
        outgoing.queue.add(END);
        super.close();
    }

    void end() {
        try {
            close();
        } catch (IOException e) {
            // It is over either way.
        }
    }

    /**
     * Queues what is written, for a thread that sends it. A peer that is too far behind is given
     * up.
     */
    private final class Outgoing extends OutputStream {
        private final BlockingQueue<byte[]> queue = new LinkedBlockingQueue<>();
        private final AtomicInteger queued = new AtomicInteger();

        @Override
        public void write(int value) throws IOException {
            write(new byte[] {(byte) value}, 0, 1);
        }

        /** JGroups writes whole messages. */
        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            if (isClosed()) {
                throw new SocketException("Socket closed");
            }
            if (queued.addAndGet(length) > MAX_QUEUED) {
                end();
                throw new SocketException("the other side takes nothing");
            }
            queue.add(Arrays.copyOfRange(bytes, offset, offset + length));
        }

        private void sendTo(OutputStream out) {
            try {
                byte[] next = queue.take();
                while (next != END) {
                    out.write(next);
                    queued.addAndGet(-next.length);
                    if (queue.isEmpty()) {
                        out.flush();
                    }
                    next = queue.take();
                }
            } catch (IOException e) {
                end();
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
