package registry.rpc.encryption;

import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.Collections;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import javax.crypto.SecretKey;
import org.jspecify.annotations.Nullable;
import registry.common.util.ByteArrays;
import registry.common.util.LruMap;

/**
 * Encryption for individual datagrams. Each process has a random sender ID, and derives its
 * encryption key from that ID and the gossip key. Datagrams have sequence numbers that a receiver
 * accepts only once per sender, so a recorded heartbeat cannot be replayed to keep a dead member
 * alive.
 *
 * <pre>
 * header      "RGU1", sender ID (16 bytes), key ID (8), sequence number (8); authenticated
 * ciphertext  the payload and the authentication tag
 * </pre>
 */
public final class DatagramCipher {
    /** The number of bytes that encryption adds to a datagram. */
    public static final int OVERHEAD = 36 + Aead.TAG_BYTES;

    private static final int MAGIC = 0x52475531;
    private static final int HEADER = 36;
    private static final int KEPT = 4_096;

    private final Keyring ring;
    private final byte[] name = new byte[16];
    private final AtomicLong number = new AtomicLong();
    private final Map<Opener, SecretKey> keys = Collections.synchronizedMap(new LruMap<>(KEPT));
    private final Map<ByteBuffer, ReplayWindow> windows =
            Collections.synchronizedMap(new LruMap<>(KEPT));

    /** The inputs from which a sender's encryption key is derived. */
    private record Opener(ByteBuffer sender, GossipKey key) {}

    public DatagramCipher(Keyring ring) {
        this.ring = ring;
        new SecureRandom().nextBytes(name);
        ring.onRemoval(gone -> keys.clear());
    }

    /**
     * Encrypts a datagram with the primary key. Returns the input unchanged if outgoing encryption
     * is disabled.
     */
    public byte[] seal(byte[] plain) {
        if (ring.speaksPlain()) {
            return plain;
        }
        GossipKey key = ring.primary();
        long count = number.getAndIncrement();
        byte[] header = ByteArrays.of(MAGIC, name, key.id(), count);
        byte[] sealed =
                new Aead(key(ByteBuffer.wrap(name), key))
                        .seal(count, header, plain, 0, plain.length);
        return ByteArrays.of(header, sealed);
    }

    /**
     * Decrypts a datagram. Returns null if it fails authentication, is a replay, or is unencrypted
     * while encryption is required.
     */
    public byte @Nullable [] open(byte[] datagram, int length) {
        ByteBuffer in = ByteBuffer.wrap(datagram, 0, length);
        if (length < HEADER || in.getInt(0) != MAGIC) {
            return Admission.of(ring).admitsToGossip(false)
                    ? Arrays.copyOf(datagram, length)
                    : null;
        }
        byte[] sender = Arrays.copyOfRange(datagram, 4, 20);
        GossipKey key = ring.find(in.getLong(20));
        long count = in.getLong(28);
        if (key == null || Arrays.equals(sender, name)) {
            return null;
        }
        ByteBuffer who = ByteBuffer.wrap(sender);
        byte[] plain =
                new Aead(key(who, key))
                        .open(
                                count,
                                Arrays.copyOf(datagram, HEADER),
                                datagram,
                                HEADER,
                                length - HEADER);
        return plain != null && window(who).accepts(count) ? plain : null;
    }

    private SecretKey key(ByteBuffer sender, GossipKey key) {
        return keys.computeIfAbsent(
                new Opener(sender, key), opener -> key.derive("datagrams", sender.array()));
    }

    private ReplayWindow window(ByteBuffer sender) {
        return windows.computeIfAbsent(sender, unused -> new ReplayWindow());
    }
}
