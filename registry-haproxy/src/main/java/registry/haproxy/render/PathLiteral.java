package registry.haproxy.render;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.joining;
import static java.util.stream.Collectors.toList;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A user's pattern with a reserved character or an escape, such as {@code /@admin} or {@code /caf%C3%A9}. A client can
 * also spell these as {@code /%40admin} and {@code /caf%c3%a9}, which {@link PathSpellings#IS_AMBIGUOUS} accepts
 * because ordinary paths have such escapes.
 *
 * @param isPrefix whether the test looks for the pattern only at the start of the path
 */
record PathLiteral(String text, boolean ignoresCase, boolean isPrefix) {
    /** The reserved characters of a path segment (RFC 3986, section 3.3), except the apostrophe, which quotes. */
    private static final String RESERVED = "!$&()*+,:;=@";

    private static final Pattern SPECIAL = Pattern.compile("%\\p{XDigit}{2}|[" + RESERVED + "]");
    private static final Pattern WORD = Pattern.compile("(?:[\\w./~-]|" + SPECIAL + ")++");

    /** A test that decodes the path itself, or whose patterns are regular expressions. */
    private static final Pattern NOT_LITERAL = Pattern.compile("^\\w+_reg|^\\S*,url_dec| -m reg ");

    private static final Pattern IGNORES_CASE = Pattern.compile("^\\S*,(lower|upper)| -i ");

    private static final Pattern TESTS_PREFIX =
            Pattern.compile("(path|url)q?(_beg)?(,lower|,upper)?( -i)?( -m (beg|str))? (?!.*-m ).*");

    /**
     * Returns the literals of a test, which consists of a fetch and its arguments.
     *
     * @param isRewritten whether the test may see a rewritten path
     */
    static List<PathLiteral> of(String test, boolean isRewritten) {
        if (NOT_LITERAL.matcher(test).find()) {
            return List.of();
        }
        boolean ignoresCase = IGNORES_CASE.matcher(test).find();
        boolean isPrefix = !isRewritten && TESTS_PREFIX.matcher(test).matches();
        String origin = test.startsWith("base") ? "^[^/]+(?=/)" : "^\\w+://[^/]*";
        return Stream.of(test.split(" "))
                .skip(1)
                // HAProxy expands environment variables in double quotes.
                .filter(word -> !word.matches(".*\".*[$].*"))
                // Only the path remains of a URL.
                .map(word -> word.replaceAll("[\"']|\\?.*", "").replaceFirst(origin, ""))
                .filter(WORD.asMatchPredicate().and(SPECIAL.asPredicate()))
                .map(word -> new PathLiteral(word, ignoresCase, isPrefix))
                .toList();
    }

    /** Returns the conditions under which a path contains one of the literals in a spelling that none of them has. */
    static List<String> otherSpellings(List<PathLiteral> literals) {
        return literals.stream()
                .distinct()
                .collect(groupingBy(PathLiteral::anySpelling, LinkedHashMap::new, toList()))
                .entrySet()
                .stream()
                .map(group -> "{ 'path%s' -m reg %s }"
                        .formatted(
                                group.getValue().stream()
                                        .map(PathLiteral::removal)
                                        .collect(joining()),
                                group.getKey()))
                .toList();
    }

    /** Returns the converter that replaces this spelling with a character that no literal has. */
    private String removal() {
        return ",regsub(\"%s\",?,%s)".formatted(text.replaceAll("[.()*+$]", "[$0]"), ignoresCase ? "gi" : "g");
    }

    /** Returns the arguments of {@code -m reg} that match every spelling. */
    private String anySpelling() {
        // A rule such as "path_sub %3b" is about the escape, not about the character.
        boolean isOnlyEscapes = text.matches("(%..)+");
        String pattern = SPECIAL.matcher(text.replace(".", "[.]")).replaceAll(match -> {
            String found = match.group();
            int code = found.length() == 1 ? found.charAt(0) : Integer.parseInt(found, 1, 3, 16);
            String escape = "%" + digit(code / 16) + digit(code % 16);
            return isOnlyEscapes || RESERVED.indexOf(code) < 0
                    ? escape
                    : Matcher.quoteReplacement("([" + (char) code + "]|" + escape + ")");
        });
        return (ignoresCase ? "-i " : "") + "-- '" + (isPrefix ? "^" : "") + pattern + "'";
    }

    private static String digit(int value) {
        String digit = Integer.toHexString(value);
        return value < 10 ? digit : "[" + digit + digit.toUpperCase(Locale.ROOT) + "]";
    }
}
