package registry.rpc.encryption;

import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import javax.crypto.SecretKey;
import registry.common.util.ByteArrays;

/**
 * Frames of at most 16 KiB: length, then what {@link Aead} makes of them. They are numbered from 0,
 * so that none can be left out, repeated or moved. Each write makes a frame at least, so that small
 * ones need a buffer before this.
 */
final class EncryptedOutput extends FilterOutputStream {
    static final int MAX_PLAIN = 16 << 10;

    private final Aead aead;
    private long number;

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
        for (int done = 0; done < length; done += MAX_PLAIN) {
            int size = Math.min(MAX_PLAIN, length - done);
            byte[] sealed = aead.seal(number++, ByteArrays.NONE, bytes, offset + done, size);
            out.write(ByteArrays.of((short) sealed.length, sealed));
        }
    }
}
