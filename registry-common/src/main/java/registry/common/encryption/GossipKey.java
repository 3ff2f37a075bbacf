package registry.common.encryption;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.util.Arrays;
import java.util.Base64;
import java.util.HexFormat;
import javax.crypto.KDF;
import javax.crypto.SecretKey;
import javax.crypto.spec.HKDFParameterSpec;
import org.jspecify.annotations.Nullable;

/**
 * A key in the gossip keyring. Encryption keys are derived from it with HKDF-SHA256 (RFC 5869). Each key has an ID,
 * which is used on the wire and in logs and does not reveal the key.
 */
public final class GossipKey {
    private final byte[] raw;
    private final long id;

    private GossipKey(byte[] raw) {
        this.raw = raw;
        this.id = ByteBuffer.wrap(derive("id", new byte[0]).getEncoded()).getLong();
    }

    /**
     * Parses a key.
     *
     * @param base64 the Base64 encoding of 16, 24 or 32 bytes
     * @throws IllegalArgumentException if the key is invalid; the message does not contain the key
     */
    public static GossipKey of(String base64) {
        byte[] raw;
        try {
            raw = Base64.getDecoder().decode(base64.strip());
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException("illegal base64 data", e);
        }
        if (raw.length != 16 && raw.length != 24 && raw.length != 32) {
            throw new IllegalArgumentException("key size must be 16, 24 or 32 bytes");
        }
        return new GossipKey(raw);
    }

    /** Returns the key in Base64, as it appears in the configuration. */
    String toBase64() {
        return Base64.getEncoder().encodeToString(raw);
    }

    public long id() {
        return id;
    }

    /** Formats a key ID in hexadecimal for messages. */
    static String formatId(long id) {
        return HexFormat.of().toHexDigits(id);
    }

    /** Derives a 256-bit key for one purpose. */
    SecretKey derive(String purpose, byte[] salt) {
        try {
            byte[] info = ("registry gossip " + purpose).getBytes(StandardCharsets.US_ASCII);
            return KDF.getInstance("HKDF-SHA256")
                    .deriveKey(
                            "ChaCha20",
                            HKDFParameterSpec.ofExtract()
                                    .addIKM(raw)
                                    .addSalt(salt)
                                    .thenExpand(info, 32));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof GossipKey key && Arrays.equals(raw, key.raw);
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(raw);
    }
}
