package registry.common.util;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/** SHA-256, which every Java runtime has. */
public final class Sha256 {
    private Sha256() {}

    /** A digest for a stream. */
    public static MessageDigest start() {
        try {
            return MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    /** The first {@code length} bytes of the digest in hexadecimal digits. */
    public static String hex(byte[] content, int length) {
        return HexFormat.of().formatHex(start().digest(content), 0, length);
    }
}
