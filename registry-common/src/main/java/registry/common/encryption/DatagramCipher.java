package registry.common.encryption;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import javax.crypto.SecretKey;
import org.jspecify.annotations.Nullable;
import registry.common.util.ByteArrays;
import registry.common.util.LruMap;
import registry.common.util.UniqueIds;

/**
 * Encryption for individual datagrams. Each process has a random sender ID, and derives its encryption key from that ID
 * and the gossip key. Each datagram has a sequence number, and a receiving instance accepts each number only once per
 * sender.
 *
 * <p>The replay windows are kept in memory, and only for the {@link #MAX_CACHED_SENDERS} most recently seen senders.
 * This class therefore accepts a recorded datagram again after a restart, on another node, or after the sender's window
 * has been evicted. The gossip protocol prevents replays in the first two cases. Each payload identifies its
 * destination process by a random ID that changes at every start, and a process ignores payloads for other IDs.
 *
 * <p>A host that is reverted to a memory snapshot returns to an earlier sequence number. That number is also the nonce,
 * so it is the time in nanoseconds, which practically never repeats exactly. Receivers still drop the datagrams as
 * replays, until the sender {@linkplain #renewSenderId renews its ID}.
 *
 * <pre>
 * header      "RGU1", sender ID (16 bytes), key ID (8), sequence number (8); authenticated
 * ciphertext  the payload and the authentication tag
 * </pre>
 */
public final class DatagramCipher {
    private static final int MAGIC = 0x52475531;
    private static final int SENDER_ID_BYTES = 16;
    private static final int SENDER_ID_OFFSET = Integer.BYTES;
    private static final int KEY_ID_OFFSET = SENDER_ID_OFFSET + SENDER_ID_BYTES;
    private static final int SEQUENCE_OFFSET = KEY_ID_OFFSET + Long.BYTES;
    private static final int HEADER_BYTES = SEQUENCE_OFFSET + Long.BYTES;

    /** The number of bytes that encryption adds to a datagram. */
    public static final int OVERHEAD = HEADER_BYTES + Aead.TAG_BYTES;

    private static final int MAX_CACHED_SENDERS = 4_096;

    /** Each renewal takes another of the receivers' replay windows. */
    private static final Duration MIN_RENEWAL_INTERVAL = Duration.ofSeconds(10);

    private final Keyring keyring;
    private final LongSupplier nanos;
    private volatile Sender local;
    private final Map<SenderKey, SecretKey> keys = Collections.synchronizedMap(new LruMap<>(MAX_CACHED_SENDERS));
    private final Map<ByteBuffer, ReplayWindow> windows = Collections.synchronizedMap(new LruMap<>(MAX_CACHED_SENDERS));

    /** The inputs from which a sender's encryption key is derived. */
    private record SenderKey(ByteBuffer sender, GossipKey key) {}

    /** A sender ID of this process, and its sequence numbers. */
    private final class Sender {
        final byte[] id;
        final long createdNanos = nanos.getAsLong();
        private final AtomicLong lastSequence = new AtomicLong();

        Sender() {
            UUID random = UniqueIds.next();
            id = ByteArrays.of(random.getMostSignificantBits(), random.getLeastSignificantBits());
        }

        long ageNanos() {
            return nanos.getAsLong() - createdNanos;
        }

        long nextSequence() {
            return lastSequence.accumulateAndGet(ageNanos(), (last, age) -> Math.max(last + 1, age));
        }
    }

    public DatagramCipher(Keyring keyring) {
        this(keyring, System::nanoTime);
    }

    DatagramCipher(Keyring keyring, LongSupplier nanos) {
        this.keyring = keyring;
        this.nanos = nanos;
        local = new Sender();
        keyring.onRemoval(removed -> keys.clear());
    }

    /** Takes a new sender ID, unless the current one is recent. Call this when datagrams seem not to arrive. */
    public void renewSenderId() {
        if (local.ageNanos() >= MIN_RENEWAL_INTERVAL.toNanos()) {
            local = new Sender();
        }
    }

    /** Encrypts a datagram with the primary key. Returns the input unchanged if outgoing encryption is disabled. */
    public byte[] seal(byte[] plain) {
        if (keyring.sendsPlaintext()) {
            return plain;
        }
        GossipKey key = keyring.primary();
        Sender sender = local;
        long sequence = sender.nextSequence();
        byte[] header = ByteArrays.of(MAGIC, sender.id, key.id(), sequence);
        byte[] sealed = new Aead(key(ByteBuffer.wrap(sender.id), key)).seal(sequence, header, plain, 0, plain.length);
        return ByteArrays.of(header, sealed);
    }

    /**
     * Decrypts a datagram. Returns null if the datagram uses an unknown key, fails authentication, is a replay, or has
     * this process's sender ID. An unencrypted datagram is returned unchanged if encryption is optional, and otherwise
     * results in null.
     */
    public byte @Nullable [] open(byte[] datagram, int length) {
        ByteBuffer in = ByteBuffer.wrap(datagram, 0, length);
        if (length < HEADER_BYTES || in.getInt(0) != MAGIC) {
            return Admission.of(keyring).admitsToGossip(false) ? Arrays.copyOf(datagram, length) : null;
        }
        byte[] sender = Arrays.copyOfRange(datagram, SENDER_ID_OFFSET, KEY_ID_OFFSET);
        GossipKey key = keyring.find(in.getLong(KEY_ID_OFFSET));
        long sequence = in.getLong(SEQUENCE_OFFSET);
        if (key == null || Arrays.equals(sender, local.id)) {
            return null;
        }
        ByteBuffer senderId = ByteBuffer.wrap(sender);
        byte[] plain = new Aead(key(senderId, key))
                .open(sequence, Arrays.copyOf(datagram, HEADER_BYTES), datagram, HEADER_BYTES, length - HEADER_BYTES);
        return plain != null && window(senderId).tryAccept(sequence) ? plain : null;
    }

    @SuppressWarnings("ByteBufferBackingArray") // The sender wraps a whole array.
    private SecretKey key(ByteBuffer sender, GossipKey key) {
        return keys.computeIfAbsent(new SenderKey(sender, key), senderKey -> key.derive("datagrams", sender.array()));
    }

    private ReplayWindow window(ByteBuffer sender) {
        return windows.computeIfAbsent(sender, _ -> new ReplayWindow());
    }
}
