package registry.agent.http.route;

import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.CodingErrorAction;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.common.net.PercentEncoding;

/** Paths and parameters as Go's net/http and net/url read and write them. */
public final class UrlCodec {
    /** Letters, marks, numbers, punctuation, symbols and the ASCII blank: Go's unicode.IsPrint. */
    private static final Pattern PRINTABLE =
            Pattern.compile("[ -~]*+[ -~\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}]*+");

    private UrlCodec() {}

    /** A path without its percent-encoding; null when the encoding is broken or is not UTF-8. */
    public static @Nullable String decodePath(String raw) {
        if (raw.indexOf('%') < 0) {
            return raw;
        }
        // Replacing what is not UTF-8 would make two keys one.
        return text(PercentEncoding.decode(raw), CodingErrorAction.REPORT);
    }

    /**
     * A name or value of a parameter, where {@code +} is a blank; null when its encoding is broken.
     */
    public static @Nullable String decodeQuery(String raw) {
        if (raw.indexOf('%') < 0 && raw.indexOf('+') < 0) {
            return raw;
        }
        return text(PercentEncoding.decode(raw.replace('+', ' ')), CodingErrorAction.REPLACE);
    }

    private static @Nullable String text(byte @Nullable [] bytes, CodingErrorAction onMalformed) {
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
        return PRINTABLE.matcher(text).matches();
    }

    /** True when {@link #clean} would change nothing. */
    public static boolean isClean(String path) {
        return path.startsWith("/")
                && !path.contains("//")
                && (!path.contains("/.") || clean(path).equals(path));
    }

    /** The path without empty, {@code .} and {@code ..} segments; a slash at the end stays. */
    public static String clean(String path) {
        var kept = new ArrayDeque<String>();
        for (String segment : path.split("/", -1)) {
            if (segment.equals("..")) {
                kept.pollLast();
            } else if (!segment.isEmpty() && !segment.equals(".")) {
                kept.addLast(segment);
            }
        }
        String joined = "/" + String.join("/", kept);
        return path.endsWith("/") && !kept.isEmpty() ? joined + "/" : joined;
    }
}
