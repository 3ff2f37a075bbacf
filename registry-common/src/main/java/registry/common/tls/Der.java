package registry.common.tls;

import java.io.ByteArrayOutputStream;
import registry.common.util.ByteArrays;

/** An encoder for the Distinguished Encoding Rules of ASN.1, for which the JDK has no public API. */
public final class Der {
    public static final int SEQUENCE = 0x30;
    static final int INTEGER = 2;
    static final int OCTET_STRING = 4;

    /** The flag of a length in long form. The other bits count the length bytes that follow. */
    private static final int LONG_LENGTH = 0x80;

    private Der() {}

    /** Returns an element whose content is the concatenation of {@code parts}. */
    public static byte[] element(int tag, byte[]... parts) {
        byte[] content = ByteArrays.of((Object[]) parts);
        var encoded = new ByteArrayOutputStream();
        encoded.write(tag);
        if (content.length >= LONG_LENGTH) {
            int lengthBytes = Integer.BYTES - Integer.numberOfLeadingZeros(content.length) / Byte.SIZE;
            encoded.write(LONG_LENGTH | lengthBytes);
            for (int i = lengthBytes - 1; i > 0; i--) {
                encoded.write(content.length >> (i * Byte.SIZE));
            }
        }
        encoded.write(content.length);
        encoded.writeBytes(content);
        return encoded.toByteArray();
    }

    /** Returns the offset at which the content of an element starts, after its tag and length. */
    static int contentOffset(byte[] element) {
        int length = Byte.toUnsignedInt(element[1]);
        return length < LONG_LENGTH ? 2 : 2 + length - LONG_LENGTH;
    }
}
