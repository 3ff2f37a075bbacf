package registry.common.encryption;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import javax.crypto.SecretKey;
import registry.common.util.ByteArrays;

/**
 * A stream that decrypts the output of {@link EncryptedOutput}. Reading fails at the first frame that does not pass
 * authentication.
 */
final class EncryptedInput extends InputStream {
    private final DataInputStream in;
    private final Aead aead;
    private ByteArrayInputStream plain = new ByteArrayInputStream(ByteArrays.NONE);
    private long sequence;

    EncryptedInput(InputStream in, SecretKey key) {
        this.in = new DataInputStream(in);
        this.aead = new Aead(key);
    }

    @Override
    public int read() throws IOException {
        return plain.available() > 0 || readFrame() ? plain.read() : -1;
    }

    @Override
    public int read(byte[] bytes, int offset, int length) throws IOException {
        return plain.available() > 0 || readFrame() ? plain.read(bytes, offset, length) : -1;
    }

    @Override
    public void close() throws IOException {
        in.close();
    }

    private boolean readFrame() throws IOException {
        int high = in.read();
        if (high < 0) {
            return false;
        }
        int length = high << 8 | in.readUnsignedByte();
        if (length <= Aead.TAG_BYTES || length > EncryptedOutput.MAX_PLAINTEXT_BYTES + Aead.TAG_BYTES) {
            throw new IOException("invalid encrypted frame length: " + length + " bytes");
        }
        byte[] sealed = new byte[length];
        in.readFully(sealed);
        byte[] opened = aead.open(sequence++, ByteArrays.NONE, sealed, 0, length);
        if (opened == null) {
            throw new IOException("encrypted frame failed authentication");
        }
        plain = new ByteArrayInputStream(opened);
        return true;
    }
}
