package registry.common.net;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/** The percent-encoding of URLs. See RFC 3986, section 2.1. */
public final class PercentEncoding {
    private static final HexFormat HEX = HexFormat.of().withUpperCase();

    private static final String UNRESERVED = "-_.~";
    static final String IN_PATHS = UNRESERVED + "$&+,/:;=@";

    private PercentEncoding() {}

    /** Encodes every byte except ASCII letters, digits and the characters in {@code allowed}. */
    static String encode(byte[] text, String allowed) {
        return encode(text, b -> isPlain(b, allowed));
    }

    private static String encode(byte[] text, IntPredicate isKept) {
        var out = new StringBuilder(text.length + 16);
        for (byte b : text) {
            if (isKept.test(b)) {
                out.append((char) b);
            } else {
                HEX.toHexDigits(out.append('%'), b);
            }
        }
        return out.toString();
    }

    /** Encodes only the bytes that are not ASCII. */
    public static String nonAscii(byte[] text) {
        return encode(text, b -> b >= 0);
    }

    /** Encodes a path as Go's {@code URL.EscapedPath} does. */
    public static String path(String path) {
        return encode(path.getBytes(StandardCharsets.UTF_8), IN_PATHS);
    }

    /** Encodes the name or value of a query parameter as Go's {@code url.QueryEscape} does. */
    public static String query(String text) {
        return encode(text.getBytes(StandardCharsets.UTF_8), UNRESERVED + " ").replace(' ', '+');
    }

    /** Returns whether a character is an ASCII letter, an ASCII digit, or one of {@code allowed}. */
    static boolean isPlain(int c, String allowed) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || allowed.indexOf(c) >= 0;
    }

    /** Decodes a string, or returns null if it contains an invalid escape. */
    public static byte @Nullable [] decode(String text) {
        byte[] in = text.getBytes(StandardCharsets.UTF_8);
        var out = new ByteArrayOutputStream(in.length);
        for (int i = 0; i < in.length; i++) {
            if (in[i] != '%') {
                out.write(in[i]);
            } else if (i + 2 < in.length && HexFormat.isHexDigit(in[i + 1]) && HexFormat.isHexDigit(in[i + 2])) {
                int high = HexFormat.fromHexDigit(in[++i]);
                out.write(high << 4 | HexFormat.fromHexDigit(in[++i]));
            } else {
                return null;
            }
        }
        return out.toByteArray();
    }
}
