package registry.server.state;

import java.util.Comparator;
import java.util.Locale;
import java.util.regex.Pattern;
import registry.api.ApiException;

/** Utilities for table keys: case folding, unambiguous joining of parts, and ordering. */
public final class Keys {
    /**
     * The character that terminates each name in a watch path and separates the parts of a key. If a part contains this
     * character, {@link #join} escapes it.
     */
    public static final char END = '\0';

    /**
     * A comparator that orders strings by their UTF-8 bytes. The order differs from that of {@link String#compareTo}
     * for characters outside the Basic Multilingual Plane.
     */
    public static final Comparator<String> BYTES = Keys::compareBytes;

    public static final int UUID_LENGTH = 36;

    private static final Pattern UUID = Pattern.compile("[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}");

    private Keys() {}

    /** Returns the lowercase form of a name, for case-insensitive lookups. */
    public static String fold(String name) {
        return name.toLowerCase(Locale.ROOT);
    }

    public static boolean isUuid(String id) {
        return UUID.matcher(id).matches();
    }

    /**
     * Rejects an ID that does not have the length of a UUID, with Consul's error message.
     *
     * @param errorPrefix the start of the message, such as "failed session lookup"
     */
    public static void requireUuid(String id, String errorPrefix) {
        if (id.length() != UUID_LENGTH) {
            throw ApiException.rejected(errorPrefix + ": index error: UUID must be 36 characters");
        }
    }

    /** Joins two parts into a key that sorts by the first part and then by the second. */
    public static String join(String first, String second) {
        return escape(first) + END + escape(second);
    }

    private static String escape(String part) {
        if (part.indexOf(END) < 0 && part.indexOf('\1') < 0) {
            return part;
        }
        return part.replace("\1", "\1\2").replace("\0", "\1\1");
    }

    private static int compareBytes(String a, String b) {
        int shorter = Math.min(a.length(), b.length());
        for (int i = 0; i < shorter; i++) {
            char x = a.charAt(i);
            char y = b.charAt(i);
            if (x != y) {
                return Character.isSurrogate(x) == Character.isSurrogate(y) ? x - y : Character.isSurrogate(x) ? 1 : -1;
            }
        }
        return a.length() - b.length();
    }
}
