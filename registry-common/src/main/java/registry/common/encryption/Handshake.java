package registry.common.encryption;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.List;
import javax.crypto.Mac;
import javax.crypto.SecretKey;
import org.jspecify.annotations.Nullable;
import registry.common.util.ByteArrays;

/**
 * The handshake in which two agents prove to each other that they have a gossip key.
 *
 * <ol>
 *   <li>The client sends a nonce and the IDs of the keys that it offers.
 *   <li>The server selects the first offered key that it has, and sends its own nonce and a MAC.
 *   <li>The client verifies the MAC and sends its own.
 * </ol>
 *
 * <p>Both MACs and the session keys cover the {@link Context}, both nonces and the offered key IDs. A handshake
 * therefore cannot be replayed, relayed between the RPC port and the gossip port, or moved to another TLS session.
 *
 * <pre>
 * client   "RGS1", nonce (32), number of keys (1), their IDs (8 each)
 * server   1, index of the key (1), nonce (32), MAC (32)    or one byte with the reason for rejection
 * client   MAC (32)
 * </pre>
 *
 * <p>A client without a key skips the handshake. If the server {@linkplain Keyring#excludesHost excludes its host}, the
 * server sends that one byte all the same. No other stream of either port starts with it.
 */
public final class Handshake {
    public static final byte[] MAGIC = "RGS1".getBytes(StandardCharsets.US_ASCII);

    private static final int NONCE_BYTES = 32;
    private static final int MAC_BYTES = 32;
    private static final SecureRandom RANDOM = new SecureRandom();

    /** The first byte of the server's reply. The ordinal is part of the wire format. */
    private enum Reply {
        INVALID,
        ACCEPTED,
        UNKNOWN_KEY,
        ENCRYPTION_DISABLED,
        ENCRYPTION_REQUIRED,
        PLAINTEXT_ACCEPTED,
        OWN_HOST_ONLY
    }

    /**
     * The streams of a connection after its handshake.
     *
     * @param key the gossip key that was used, or null if the connection is not encrypted
     */
    public record Session(
            InputStream in, OutputStream out, @Nullable GossipKey key) {}

    /**
     * The properties of a connection to which a handshake is cryptographically bound.
     *
     * @param channelBinding the exported keying material of the surrounding TLS session (RFC 9266), or an empty array
     *     without TLS
     */
    public record Context(Admission.Port port, byte[] channelBinding) {
        public static final Context GOSSIP = new Context(Admission.Port.GOSSIP, ByteArrays.NONE);
        public static final Context RPC = new Context(Admission.Port.RPC, ByteArrays.NONE);

        private byte[] salt(byte[] clientNonce, byte[] serverNonce, long[] offeredKeys) {
            return ByteArrays.of(
                    clientNonce,
                    serverNonce,
                    port.name(),
                    (byte) offeredKeys.length,
                    bytes(offeredKeys),
                    channelBinding);
        }
    }

    /** An exception indicating that the two sides have no key in common. The connection is still usable. */
    public static final class NoCommonKeyException extends HandshakeRejectedException {
        NoCommonKeyException(String reason) {
            super(reason);
        }
    }

    private Handshake() {}

    /**
     * Runs the client's side of the handshake, and blocks until it is complete.
     *
     * @param keys the keys to offer, in order of preference
     * @throws HandshakeRejectedException if the server has none of the keys or cannot prove that it has one
     */
    public static Session dial(Context context, List<GossipKey> keys, InputStream rawIn, OutputStream rawOut)
            throws IOException {
        byte[] clientNonce = nonce();
        long[] ids = keys.stream().mapToLong(GossipKey::id).toArray();
        sendHello(rawOut, ids, clientNonce);
        var in = new DataInputStream(rawIn);
        Reply reply = readReply(in);
        if (reply != Reply.ACCEPTED) {
            throw new NoCommonKeyException(
                    switch (reply) {
                        case UNKNOWN_KEY ->
                            "No installed keys could decrypt the message: this node and the "
                                    + "peer have no gossip key in common; check encrypt on both "
                                    + "nodes, or add the missing key with \"registry keyring -install=-\"";
                        case ENCRYPTION_DISABLED -> "this node has a gossip key (encrypt), but the peer has none";
                        default -> "unexpected handshake reply; check the port number of the address";
                    });
        }
        int keyIndex = in.readUnsignedByte();
        if (keyIndex >= keys.size()) {
            throw new HandshakeRejectedException("the peer selected a gossip key that was not offered");
        }
        GossipKey key = keys.get(keyIndex);
        byte[] serverNonce = bytes(in, NONCE_BYTES);
        byte[] salt = context.salt(clientNonce, serverNonce, ids);
        if (!MessageDigest.isEqual(bytes(in, MAC_BYTES), mac(key.derive("answer proof", salt), salt))) {
            throw new HandshakeRejectedException(
                    "the peer did not prove that it has the gossip key; this can happen if the gossip and RPC ports are mixed up, so check that the address has the right port number");
        }
        rawOut.write(mac(key.derive("dial proof", salt), salt));
        rawOut.flush();
        return session(key, salt, rawIn, "answer", rawOut, "dial");
    }

    /**
     * Asks the server whether it accepts unencrypted traffic, and returns normally if it does. A node that does not
     * encrypt calls this method instead of {@code dial}. This method blocks.
     *
     * @throws HandshakeRejectedException if the server requires encryption, or excludes this host
     */
    public static void checkPlaintextAccepted(InputStream rawIn, OutputStream rawOut) throws IOException {
        sendHello(rawOut, new long[0], nonce());
        switch (readReply(new DataInputStream(rawIn))) {
            case PLAINTEXT_ACCEPTED -> {}
            case OWN_HOST_ONLY -> throw OtherHostRejectedException.byPeer();
            case ENCRYPTION_REQUIRED ->
                throw new HandshakeRejectedException(
                        "the peer requires encryption, but this node does not use a gossip key (encrypt)");
            default -> throw new IOException("unexpected handshake reply; check that the address is a gossip port");
        }
    }

    /** Reports to a client that its host is excluded, and returns the exception that the server should throw. */
    public static OtherHostRejectedException rejectOtherHost(Keyring keyring, OutputStream out) throws IOException {
        send(out, Reply.OWN_HOST_ONLY);
        return OtherHostRejectedException.byThisNode(keyring);
    }

    /**
     * Blocks until the server's first byte has arrived or the stream has ended. Consumes nothing.
     *
     * @param in a stream that supports {@code mark}
     * @throws OtherHostRejectedException if the server has called {@link #rejectOtherHost}
     */
    public static void checkHostAccepted(InputStream in) throws IOException {
        in.mark(1);
        if (in.read() == Reply.OWN_HOST_ONLY.ordinal()) {
            throw OtherHostRejectedException.byPeer();
        }
        in.reset();
    }

    /**
     * Runs the server's side of the handshake, after {@code MAGIC} has been read. This method blocks.
     *
     * @return the session, or null if the client only asks whether unencrypted traffic is accepted, or closes the
     *     connection without sending its MAC
     * @throws HandshakeRejectedException if the client does not prove that it has an installed key
     */
    public static @Nullable Session accept(
            Context context, Keyring keyring, InetAddress peer, InputStream rawIn, OutputStream rawOut)
            throws IOException {
        var in = new DataInputStream(rawIn);
        byte[] clientNonce = bytes(in, NONCE_BYTES);
        long[] ids = new long[in.readUnsignedByte()];
        for (int n = 0; n < ids.length; n++) {
            ids[n] = in.readLong();
        }
        if (ids.length == 0) {
            if (keyring.excludesHost(peer)) {
                throw rejectOtherHost(keyring, rawOut);
            }
            send(
                    rawOut,
                    Admission.of(keyring).admitsToGossip(false) ? Reply.PLAINTEXT_ACCEPTED : Reply.ENCRYPTION_REQUIRED);
            return null;
        }
        if (!keyring.isEnabled()) {
            send(rawOut, Reply.ENCRYPTION_DISABLED);
            throw new NoCommonKeyException("the peer has a gossip key (encrypt), but this node has none");
        }
        int keyIndex = 0;
        while (keyIndex < ids.length - 1 && keyring.find(ids[keyIndex]) == null) {
            keyIndex++;
        }
        GossipKey key = keyring.find(ids[keyIndex]);
        if (key == null) {
            send(rawOut, Reply.UNKNOWN_KEY);
            throw new NoCommonKeyException("the peer's gossip key %s is not in this node's keyring"
                    .formatted(GossipKey.formatId(ids[keyIndex])));
        }
        byte[] serverNonce = nonce();
        byte[] salt = context.salt(clientNonce, serverNonce, ids);
        rawOut.write(ByteArrays.of(
                (byte) Reply.ACCEPTED.ordinal(),
                (byte) keyIndex,
                serverNonce,
                mac(key.derive("answer proof", salt), salt)));
        rawOut.flush();
        byte[] proof = in.readNBytes(MAC_BYTES);
        if (proof.length == 0) {
            return null; // The client only probed the port.
        }
        if (!MessageDigest.isEqual(proof, mac(key.derive("dial proof", salt), salt))) {
            throw new HandshakeRejectedException(
                    "the peer did not prove that it has gossip key %s".formatted(GossipKey.formatId(key.id())));
        }
        return session(key, salt, rawIn, "dial", rawOut, "answer");
    }

    private static Session session(
            GossipKey key, byte[] salt, InputStream in, String readPurpose, OutputStream out, String writePurpose) {
        return new Session(
                new BufferedInputStream(new EncryptedInput(in, key.derive(readPurpose, salt))),
                new BufferedOutputStream(
                        new EncryptedOutput(out, key.derive(writePurpose, salt)), EncryptedOutput.MAX_PLAINTEXT_BYTES),
                key);
    }

    private static byte[] bytes(long[] keyIds) {
        return ByteArrays.of(Arrays.stream(keyIds).boxed().toArray());
    }

    private static void sendHello(OutputStream out, long[] keyIds, byte[] nonce) throws IOException {
        out.write(ByteArrays.of(MAGIC, nonce, (byte) keyIds.length, bytes(keyIds)));
        out.flush();
    }

    private static void send(OutputStream out, Reply reply) throws IOException {
        out.write(reply.ordinal());
        out.flush();
    }

    private static Reply readReply(DataInputStream in) throws IOException {
        int reply = in.readUnsignedByte();
        return reply < Reply.values().length ? Reply.values()[reply] : Reply.INVALID;
    }

    private static byte[] nonce() {
        byte[] nonce = new byte[NONCE_BYTES];
        RANDOM.nextBytes(nonce);
        return nonce;
    }

    private static byte[] bytes(DataInputStream in, int count) throws IOException {
        byte[] bytes = new byte[count];
        in.readFully(bytes);
        return bytes;
    }

    private static byte[] mac(SecretKey key, byte[] data) {
        try {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(key);
            return mac.doFinal(data);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }
}
