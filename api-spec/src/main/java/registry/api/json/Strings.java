package registry.api.json;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CodingErrorAction;
import java.nio.charset.StandardCharsets;

/** Helpers for strings whose length a client controls. */
public final class Strings {
    private static final int OBJECT_OVERHEAD_BYTES = 48;
    private static final int MAX_UTF8_BYTES_PER_CHAR = 3;

    private Strings() {}

    /** Returns at most {@code maxLength} leading characters, without splitting a surrogate pair. */
    public static String truncate(String text, int maxLength) {
        if (text.length() <= maxLength) {
            return text;
        }
        boolean splitsPair = Character.isHighSurrogate(text.charAt(maxLength - 1));
        return text.substring(0, splitsPair ? maxLength - 1 : maxLength);
    }

    /**
     * Returns at most {@code maxLength} leading characters, with backslashes and everything other than printable ASCII
     * written as Java escapes. Truncated text is followed by its original length.
     */
    public static String escape(String text, int maxLength) {
        var out = new StringBuilder();
        for (int i = 0; i < text.length() && i < maxLength; i++) {
            char c = text.charAt(i);
            switch (c) {
                case '\n' -> out.append("\\n");
                case '\r' -> out.append("\\r");
                case '\t' -> out.append("\\t");
                case '\\' -> out.append("\\\\");
                default -> {
                    if (c >= ' ' && c < 127) {
                        out.append(c);
                    } else {
                        out.append(String.format("\\u%04x", (int) c));
                    }
                }
            }
        }
        if (text.length() > maxLength) {
            out.append("… (").append(text.length()).append(" characters)");
        }
        return out.toString();
    }

    /** Returns the longest prefix of whole characters that takes at most {@code maxBytes} in UTF-8. */
    public static String truncateUtf8(String text, int maxBytes) {
        if ((long) text.length() * MAX_UTF8_BYTES_PER_CHAR <= maxBytes) {
            return text;
        }
        CharBuffer input = CharBuffer.wrap(text);
        StandardCharsets.UTF_8
                .newEncoder()
                .onMalformedInput(CodingErrorAction.REPLACE)
                .encode(input, ByteBuffer.allocate(maxBytes), /* endOfInput= */ true);
        return text.substring(0, input.position());
    }

    /** Returns an upper bound on the heap that the string occupies, in bytes. */
    public static long heapBytes(String text) {
        return OBJECT_OVERHEAD_BYTES + (long) Character.BYTES * text.length();
    }

    /** Returns the longest common prefix of two strings. Neither string may be a prefix of the other. */
    public static String commonPrefix(String a, String b) {
        int length = 0;
        while (a.charAt(length) == b.charAt(length)) {
            length++;
        }
        return a.substring(0, length);
    }
}
