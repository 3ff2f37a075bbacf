package registry.haproxy.render;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The HAProxy expressions that recognize and normalize other spellings of a path, such as {@code //admin} and
 * {@code /%61dmin}. The regular expressions avoid PCRE's extensions, because HAProxy can be built without that library.
 */
final class PathSpellings {
    /** A target in which HAProxy 2.6 finds another path than a server, such as {@code metrics?/api}. */
    static final String HAS_MALFORMED_TARGET = "!{ url_beg / } !{ url * } !{ url_reg -i '^[a-z]+://[^/?#@]+(/|$)' }";

    /**
     * A {@code ..} segment. Some servers also decode twice, accept a backslash as a slash, or ignore what follows a
     * semicolon.
     */
    static final String HAS_PARENT_SEGMENT =
            "{ path_reg -i '(/|\\\\|%(25)?(2f|5c))([.]|%(25)?2e){2}($|[/;#]|\\\\|%(25)?(2f|5c|3b|3f|23|00))' }";

    /** The pattern of a path that {@link #NORMALIZE} can change. */
    static final String UNNORMALIZED = "//|/[.](/|$)|[#%]";

    /**
     * Such a path, unless it only escapes characters other than slashes and unreserved ones (RFC 3986, section 2.3).
     */
    static final String IS_AMBIGUOUS =
            "{ path_reg -i '//|/[.](/|$)|#|%(2[d-f]|3[0-9]|[46][1-9a-f]|[57][0-9a]|5f|7e)' }";

    /**
     * The converters that drop a fragment and decode the rest. {@code url_dec} fails on a percent sign that starts no
     * escape, and in newer versions on {@code %00}. Such signs are therefore replaced, while the others are hidden as
     * question marks, which no path contains.
     */
    static final String DECODE =
            ",field(1,#),regsub(\"%([1-9a-f][0-9a-f]|0[1-9a-f])\",\"?\\1\",gi),regsub(%,^,g),regsub([?],%,g),url_dec";

    static final String MERGE_SLASHES = ",regsub(//+,/,g)";
    static final String REMOVE_DOTS = replaceDots("/?/") + ",regsub(/[?],,g)";
    static final String NORMALIZE = DECODE + replaceDots("//") + MERGE_SLASHES;

    private static final Pattern SPECIAL_CHARACTER = Pattern.compile("%\\p{XDigit}{2}|[^\\w/-]");

    private PathSpellings() {}

    /**
     * Returns the converters that replace each {@code .} segment and its slashes. Adjacent segments share a slash and
     * need a second pass. A repeated group would need none, but a long path could exhaust the stack of PCRE's JIT.
     */
    private static String replaceDots(String replacement) {
        return (",regsub(\"/[.](/|$)\"," + replacement + ",g)").repeat(2);
    }

    /**
     * Returns a converter that undoes the normalization of a path prefix such as {@code /my%20files}, for use between
     * single quotes.
     */
    static String restore(String prefix) {
        String pattern = SPECIAL_CHARACTER
                .matcher(prefix)
                .replaceAll(match -> characterPattern(match.group()))
                .replaceAll("/(/|\\[\\.](?=/|$))*", "/")
                .replaceFirst("/$", "");
        return ",regsub(\"^%s(/|$)\",\"%s/\")".formatted(pattern, prefix.replaceFirst("/$", ""));
    }

    /** Returns a pattern for a character or an escape after {@link #DECODE}, for use between single quotes. */
    private static String characterPattern(String text) {
        char decoded = text.length() == 1 ? text.charAt(0) : (char) Integer.parseInt(text, 1, 3, 16);
        if (!SPECIAL_CHARACTER.matcher(String.valueOf(decoded)).matches()) {
            return String.valueOf(decoded);
        }
        if (decoded == '.') {
            return "[.]";
        }
        // These characters are special in an argument or a bracket expression, so any other rare one matches too.
        return "\0\"\\]^%".indexOf(decoded) >= 0
                ? "[^&-;A-Z_a-z~]"
                : Matcher.quoteReplacement("['\\x%02x']".formatted((int) decoded));
    }
}
