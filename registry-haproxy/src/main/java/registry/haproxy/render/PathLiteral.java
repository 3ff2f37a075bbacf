package registry.haproxy.render;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.joining;
import static java.util.stream.Collectors.toList;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * A user's pattern with a reserved character or an escape, such as {@code /@admin} or {@code /caf%C3%A9}. A client can
 * also spell these as {@code /%40admin} and {@code /caf%c3%a9}, which {@link PathSpellings#IS_AMBIGUOUS} accepts
 * because ordinary paths have such escapes.
 */
record PathLiteral(String text, boolean ignoresCase) {
    /** The reserved characters of a path segment (RFC 3986, section 3.3) that are not special in HAProxy's lines. */
    private static final String RESERVED = "!&()*+,:;=@";

    private static final Pattern SPECIAL = Pattern.compile("%\\p{XDigit}{2}|[" + RESERVED + "]");
    private static final Pattern WORD = Pattern.compile("(?:[\\w./~-]|" + SPECIAL + ")++");

    /** A test that decodes the path itself, or whose patterns are regular expressions. */
    private static final Pattern NOT_LITERAL = Pattern.compile("^\\w+_reg|^\\S*,url_dec| -m reg ");

    private static final Pattern IGNORES_CASE = Pattern.compile("^\\S*,(lower|upper)| -i ");

    /** Returns the literals of a test, which consists of a fetch and its arguments. */
    static List<PathLiteral> of(String test) {
        if (NOT_LITERAL.matcher(test).find()) {
            return List.of();
        }
        boolean ignoresCase = IGNORES_CASE.matcher(test).find();
        return Stream.of(test.split(" "))
                .skip(1)
                // Only the path remains of a URL.
                .map(word -> word.replaceAll("[\"']|\\?.*", "").replaceFirst("^(\\w+://[^/]*|[^/]+(?=/))", ""))
                .filter(WORD.asMatchPredicate().and(SPECIAL.asPredicate()))
                .map(word -> new PathLiteral(word, ignoresCase))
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

    /** Returns the converter that removes this spelling from a path. */
    private String removal() {
        return ",regsub(\"%s\",/,%s)".formatted(text.replaceAll("[.()*+]", "[$0]"), ignoresCase ? "gi" : "g");
    }

    /** Returns the arguments of {@code -m reg} that match every spelling. */
    private String anySpelling() {
        String pattern = SPECIAL.matcher(text.replace(".", "[.]")).replaceAll(match -> {
            String found = match.group();
            int code = found.length() == 1 ? found.charAt(0) : Integer.parseInt(found, 1, 3, 16);
            String escape = "%" + digit(code / 16) + digit(code % 16);
            return RESERVED.indexOf(code) < 0 ? escape : "([" + (char) code + "]|" + escape + ")";
        });
        return (ignoresCase ? "-i " : "") + "-- '" + pattern + "'";
    }

    private static String digit(int value) {
        String digit = Integer.toHexString(value);
        return value < 10 ? digit : "[" + digit + digit.toUpperCase(Locale.ROOT) + "]";
    }
}
