package registry.agent.http.route;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.CodingErrorAction;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.common.net.PercentEncoding;

/** Decoding and normalization of URL paths and parameters, compatible with Go's net/http and net/url. */
public final class UrlCodec {
    /** Letters, marks, numbers, punctuation, symbols and the ASCII space, as in Go's {@code unicode.IsPrint}. */
    private static final Pattern PRINTABLE = Pattern.compile("[ -~\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}]*+");

    private UrlCodec() {}

    /** Decodes a percent-encoded path. Returns null if the encoding is malformed or is not UTF-8. */
    public static @Nullable String decodePath(String raw) {
        if (raw.indexOf('%') < 0) {
            return raw;
        }
        // Reject invalid UTF-8, because replacement characters would map different keys to the same one.
        return decodeUtf8(PercentEncoding.decode(raw), CodingErrorAction.REPORT);
    }

    /**
     * Decodes a parameter name or value, treating {@code +} as a space. Returns null if the percent-encoding is
     * malformed.
     */
    public static @Nullable String decodeQuery(String raw) {
        if (raw.indexOf('%') < 0 && raw.indexOf('+') < 0) {
            return raw;
        }
        return decodeUtf8(PercentEncoding.decode(raw.replace('+', ' ')), CodingErrorAction.REPLACE);
    }

    private static @Nullable String decodeUtf8(byte @Nullable [] bytes, CodingErrorAction onMalformed) {
        try {
            return bytes == null
                    ? null
                    : StandardCharsets.UTF_8
                            .newDecoder()
                            .onMalformedInput(onMalformed)
                            .decode(ByteBuffer.wrap(bytes))
                            .toString();
        } catch (CharacterCodingException e) {
            return null;
        }
    }

    public static boolean isPrintable(String text) {
        // Nearly all paths are ASCII. For those paths, a loop is several times faster than the regular expression.
        for (int i = 0; i < text.length(); i++) {
            if (text.charAt(i) < ' ' || text.charAt(i) > '~') {
                return PRINTABLE.matcher(text).matches();
            }
        }
        return true;
    }

    /** Returns whether {@link #clean} would leave the path unchanged. */
    public static boolean isClean(String path) {
        return path.startsWith("/")
                && !path.contains("//")
                && (!path.contains("/.") || clean(path).equals(path));
    }

    /** Removes empty segments and resolves {@code .} and {@code ..}, keeping a trailing slash. */
    public static String clean(String path) {
        var segments = new ArrayDeque<String>();
        for (String segment : path.split("/", -1)) {
            if (segment.equals("..")) {
                segments.pollLast();
            } else if (!segment.isEmpty() && !segment.equals(".")) {
                segments.addLast(segment);
            }
        }
        String joined = "/" + String.join("/", segments);
        return path.endsWith("/") && !segments.isEmpty() ? joined + "/" : joined;
    }
}
