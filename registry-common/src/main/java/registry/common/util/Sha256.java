package registry.common.util;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;

/** SHA-256 helpers that throw no checked exception, because every Java runtime supports the algorithm. */
public final class Sha256 {
    private Sha256() {}

    /** Returns a new digest. */
    public static MessageDigest newDigest() {
        try {
            return MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns the first {@code length} bytes of the content's digest in hexadecimal. */
    public static String hex(byte[] content, int length) {
        return HexFormat.of().formatHex(newDigest().digest(content), 0, length);
    }
}
