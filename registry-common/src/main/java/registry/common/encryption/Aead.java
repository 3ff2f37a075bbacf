package registry.common.encryption;

import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import javax.crypto.Cipher;
import javax.crypto.SecretKey;
import javax.crypto.spec.IvParameterSpec;
import org.jspecify.annotations.Nullable;

/**
 * ChaCha20-Poly1305 with a counter as the nonce. A counter value must never be reused with the same key. This class is
 * not thread-safe.
 */
final class Aead {
    static final int TAG_BYTES = 16;
    private static final int NONCE_BYTES = 12;

    private final SecretKey key;
    private final Cipher cipher;

    Aead(SecretKey key) {
        this.key = key;
        try {
            cipher = Cipher.getInstance("ChaCha20-Poly1305");
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    byte[] seal(long counter, byte[] associated, byte[] plain, int offset, int length) {
        try {
            init(Cipher.ENCRYPT_MODE, counter, associated);
            return cipher.doFinal(plain, offset, length);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Decrypts a message, or returns null if authentication fails. */
    byte @Nullable [] open(long counter, byte[] associated, byte[] sealed, int offset, int length) {
        try {
            init(Cipher.DECRYPT_MODE, counter, associated);
            return cipher.doFinal(sealed, offset, length);
        } catch (GeneralSecurityException e) {
            return null;
        }
    }

    private void init(int mode, long counter, byte[] associated) throws GeneralSecurityException {
        byte[] nonce =
                ByteBuffer.allocate(NONCE_BYTES).putInt(0).putLong(counter).array();
        cipher.init(mode, key, new IvParameterSpec(nonce));
        cipher.updateAAD(associated);
    }
}
