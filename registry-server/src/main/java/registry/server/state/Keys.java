package registry.server.state;

import java.util.Comparator;
import java.util.Locale;
import java.util.regex.Pattern;
import registry.api.ApiException;

/**
 * Forms of keys: parts joined so that no two lists of parts give the same key, and the orders of
 * keys.
 */
public final class Keys {
    /** Ends a part of a key and the name in a path; names hold it only escaped. */
    public static final char END = '\0';

    /**
     * The order of the bytes of UTF-8, which differs from {@link String#compareTo} beyond the BMP.
     */
    public static final Comparator<String> BYTES = Keys::compareBytes;

    public static final int UUID_LENGTH = 36;

    private static final Pattern UUID =
            Pattern.compile("[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}");

    private Keys() {}

    /** The case-insensitive form of a name. */
    public static String fold(String name) {
        return name.toLowerCase(Locale.ROOT);
    }

    public static boolean isUuid(String id) {
        return UUID.matcher(id).matches();
    }

    /**
     * Refuses an id that can't be one, in Consul's words.
     *
     * @param doing what fails, as in "failed session lookup"
     */
    public static void requireUuid(String id, String doing) {
        if (id.length() != UUID_LENGTH) {
            throw ApiException.rejected(doing + ": index error: UUID must be 36 characters");
        }
    }

    /** Joins parts; sorts by the first part, then the second. */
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
                return Character.isSurrogate(x) == Character.isSurrogate(y)
                        ? x - y
                        : Character.isSurrogate(x) ? 1 : -1;
            }
        }
        return a.length() - b.length();
    }
}
