package registry.common.encryption;

import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import javax.crypto.SecretKey;
import registry.common.util.ByteArrays;

/**
 * A stream that encrypts data in length-prefixed {@code Aead} frames with at most 16 KiB of plaintext each. Frames are
 * numbered from 0, so a frame fails authentication if it is replayed, reordered or preceded by a missing frame. Every
 * non-empty write produces at least one frame, so callers should buffer small writes.
 */
final class EncryptedOutput extends FilterOutputStream {
    static final int MAX_PLAINTEXT_BYTES = 16 << 10;

    private final Aead aead;
    private long sequence;

    EncryptedOutput(OutputStream out, SecretKey key) {
        super(out);
        this.aead = new Aead(key);
    }

    @Override
    public void write(int value) throws IOException {
        write(new byte[] {(byte) value}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
        for (int done = 0; done < length; done += MAX_PLAINTEXT_BYTES) {
            int size = Math.min(MAX_PLAINTEXT_BYTES, length - done);
            byte[] sealed = aead.seal(sequence++, ByteArrays.NONE, bytes, offset + done, size);
            out.write(ByteArrays.of((short) sealed.length, sealed));
        }
    }
}
