package registry.rpc.encryption;

import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import javax.crypto.Cipher;
import javax.crypto.SecretKey;
import javax.crypto.spec.IvParameterSpec;
import org.jspecify.annotations.Nullable;

/**
 * ChaCha20-Poly1305 whose nonce is a counter: a key must be used with each number only once. Java's
 * quick compiler, which compiles an agent, makes it four times as fast as AES-GCM. Not thread-safe.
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

    byte[] seal(long number, byte[] associated, byte[] plain, int offset, int length) {
        try {
            init(Cipher.ENCRYPT_MODE, number, associated);
            return cipher.doFinal(plain, offset, length);
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Null for what is not authentic. */
    byte @Nullable [] open(long number, byte[] associated, byte[] sealed, int offset, int length) {
        try {
            init(Cipher.DECRYPT_MODE, number, associated);
            return cipher.doFinal(sealed, offset, length);
        } catch (GeneralSecurityException e) {
            return null; // also for the same number again
        }
    }

    private void init(int mode, long number, byte[] associated) throws GeneralSecurityException {
        byte[] nonce = ByteBuffer.allocate(NONCE_BYTES).putInt(0).putLong(number).array();
        cipher.init(mode, key, new IvParameterSpec(nonce));
        cipher.updateAAD(associated);
    }
}
