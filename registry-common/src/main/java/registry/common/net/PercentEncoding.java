package registry.common.net;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import org.jspecify.annotations.Nullable;

/** The escapes of URLs, {@code %2F}. Source: RFC 3986 */
public final class PercentEncoding {
    private static final HexFormat HEX = HexFormat.of().withUpperCase();

    private static final String UNRESERVED = "-_.~";
    static final String IN_PATHS = UNRESERVED + "$&+,/:;=@";

    private PercentEncoding() {}

    /**
     * Escapes all but ASCII's letters and digits.
     *
     * @param kept other characters that stay as they are
     */
    static String encode(byte[] text, String kept) {
        var out = new StringBuilder(text.length + 16);
        for (byte b : text) {
            if (isPlain(b, kept)) {
                out.append((char) b);
            } else {
                HEX.toHexDigits(out.append('%'), b);
            }
        }
        return out.toString();
    }

    /** A path, in which all is escaped that Go's URL.EscapedPath escapes. */
    public static String path(String path) {
        return encode(path.getBytes(StandardCharsets.UTF_8), IN_PATHS);
    }

    /** A parameter's name or value, escaped as Go's url.QueryEscape does. */
    public static String query(String text) {
        return encode(text.getBytes(StandardCharsets.UTF_8), UNRESERVED + " ").replace(' ', '+');
    }

    /** Whether a character is a letter or digit of ASCII, or one of {@code others}. */
    static boolean isPlain(int c, String others) {
        return c >= 'a' && c <= 'z'
                || c >= 'A' && c <= 'Z'
                || c >= '0' && c <= '9'
                || others.indexOf(c) >= 0;
    }

    /** The bytes that a text stands for; null when an escape is broken. */
    public static byte @Nullable [] decode(String text) {
        byte[] in = text.getBytes(StandardCharsets.UTF_8);
        var out = new ByteArrayOutputStream(in.length);
        for (int at = 0; at < in.length; at++) {
            if (in[at] != '%') {
                out.write(in[at]);
            } else if (at + 2 < in.length
                    && HexFormat.isHexDigit(in[at + 1])
                    && HexFormat.isHexDigit(in[at + 2])) {
                int high = HexFormat.fromHexDigit(in[++at]);
                out.write(high << 4 | HexFormat.fromHexDigit(in[++at]));
            } else {
                return null;
            }
        }
        return out.toByteArray();
    }
}
