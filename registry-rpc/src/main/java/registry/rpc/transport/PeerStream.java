package registry.rpc.transport;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PushbackInputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.util.Arrays;
import java.util.function.LongConsumer;
import javax.net.ssl.ExtendedSSLSession;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import registry.common.encryption.Admission;
import registry.common.encryption.GossipKey;
import registry.common.encryption.Handshake;
import registry.common.encryption.Handshake.Session;
import registry.common.encryption.HandshakeRejectedException;
import registry.common.encryption.Keyring;
import registry.common.util.ByteArrays;

/**
 * The input and output streams of an authenticated connection on the RPC port. Closing the socket closes both.
 *
 * @param tls the TLS socket, or null if the connection does not use TLS
 * @param key the gossip key that authenticated the connection, or null if no key was used. Without TLS, this key also
 *     encrypts the connection.
 */
record PeerStream(
        Socket socket, @Nullable SSLSocket tls, @Nullable GossipKey key, InputStream in, OutputStream out) {

    private static final int CHANNEL_BINDING_BYTES = 32;

    /**
     * A function that runs the client's or the server's side of the gossip key handshake. It returns the session, or
     * null if the connection does not use that handshake.
     */
    private interface KeyHandshake {
        @Nullable
        Session run(Handshake.Context context, InputStream in, OutputStream out) throws IOException;
    }

    /**
     * Authenticates an incoming connection, blocking until the handshakes complete. The first bytes show whether the
     * peer uses TLS, a gossip key, both or neither. {@link Admission} decides afterwards what the peer may do.
     *
     * @param charge see {@link HandshakeInput}
     */
    static PeerStream accept(Socket socket, @Nullable TransportTls tls, Keyring keys, LongConsumer charge)
            throws IOException {
        var in = new PushbackInputStream(socket.getInputStream());
        int first = in.read();
        if (first < 0) {
            throw new EOFException("the peer closed the connection before the handshake");
        }
        in.unread(first);
        KeyHandshake handshake = (context, from, to) -> acceptKey(context, keys, socket.getInetAddress(), from, to);
        if (first != TransportTls.FIRST_BYTE) {
            return withoutTls(socket, buffered(in), handshake);
        }
        if (tls == null || !tls.hasCertificate()) {
            throw new HandshakeRejectedException("the peer uses TLS, but this server has no cert_file");
        }
        return overTls(socket, tls.accept(socket, new HandshakeInput(in, charge)), handshake);
    }

    private static @Nullable Session acceptKey(
            Handshake.Context context, Keyring keys, InetAddress peer, InputStream in, OutputStream out)
            throws IOException {
        in.mark(Handshake.MAGIC.length);
        if (!Arrays.equals(in.readNBytes(Handshake.MAGIC.length), Handshake.MAGIC)) {
            in.reset();
            return null;
        }
        Session session = Handshake.accept(context, keys, peer, in, out);
        if (session == null) {
            throw new EOFException("the peer only tested whether the port is reachable and did not start a session");
        }
        return session;
    }

    /** Authenticates an outgoing connection, blocking until the handshakes complete. */
    static PeerStream dial(Socket socket, @Nullable TransportTls tls, Keyring keys) throws IOException {
        boolean usesTls = tls != null && tls.isUsedForOutgoing();
        boolean offersKey = usesTls ? keys.isEnabled() : !keys.sendsPlaintext();
        KeyHandshake handshake = (context, in, out) -> offersKey ? Handshake.dial(context, keys.all(), in, out) : null;
        return tls != null && usesTls
                ? overTls(socket, tls.dial(socket), handshake)
                : withoutTls(socket, buffered(socket.getInputStream()), handshake);
    }

    private static PeerStream withoutTls(Socket socket, InputStream in, KeyHandshake handshake) throws IOException {
        OutputStream out = socket.getOutputStream();
        Session session = handshake.run(Handshake.Context.RPC, in, out);
        return session == null
                ? new PeerStream(socket, null, null, in, out)
                : new PeerStream(socket, null, session.key(), session.in(), session.out());
    }

    /**
     * Runs the gossip key handshake inside a TLS session. The key is used only for authentication, because TLS already
     * encrypts the connection.
     */
    private static PeerStream overTls(Socket socket, SSLSocket tls, KeyHandshake handshake) throws IOException {
        InputStream in = buffered(tls.getInputStream());
        OutputStream out = tls.getOutputStream();
        byte[] binding = ((ExtendedSSLSession) tls.getSession())
                .exportKeyingMaterialData("EXPORTER-Channel-Binding", ByteArrays.NONE, CHANNEL_BINDING_BYTES);
        Session session;
        try {
            session = handshake.run(new Handshake.Context(Admission.Port.RPC, binding), in, out);
        } catch (Handshake.NoCommonKeyException e) {
            // Continue without a gossip key, because the peer may still be admitted based on its
            // certificate. For example, two datacenters may have different gossip keys.
            session = null;
        }
        return new PeerStream(socket, tls, session == null ? null : session.key(), in, out);
    }

    private static InputStream buffered(InputStream in) {
        return new BufferedInputStream(in, PeerConnection.BUFFER_BYTES);
    }

    PeerHandshake readHandshake() throws IOException {
        return PeerHandshake.read(new DataInputStream(in));
    }

    void write(PeerHandshake handshake) throws IOException {
        out.write(handshake.bytes());
        out.flush();
    }
}
