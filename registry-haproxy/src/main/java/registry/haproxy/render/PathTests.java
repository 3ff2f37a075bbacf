package registry.haproxy.render;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The tests of the request's path in a user's HAProxy lines.
 *
 * @param plain the tests, such as {@code path_beg /admin}, that can be repeated for a normalized path
 * @param hasOther whether there is any other test, or a test that may see a rewritten path
 * @param literals the patterns of those other tests that have several spellings
 */
record PathTests(List<Plain> plain, boolean hasOther, List<PathLiteral> literals) {
    /** A fetch of the path that starts a condition, sets a variable or names a backend. */
    private static final Pattern TEST =
            Pattern.compile("(?:(?<acl>\\{ |^acl \\S+ )|^use_backend \\S*\\[| set-var\\S* (\\S*\\[)?)"
                    + "[\"']?(?<fetch>(path|url|base)q?(_(?<suffix>beg|dir|dom|end|len|reg|sub))?|capture\\.req\\.uri)"
                    + "(?<arguments>([ ,\\]].*?)??)(?= }|$)");

    /**
     * The arguments of a plain test. A pattern with an escape, or one from a file, may never match a decoded path. A
     * comment or an empty environment variable would cut off the generated line, in which HAProxy accepts only 64
     * words.
     */
    private static final Pattern PLAIN_ARGUMENTS =
            Pattern.compile("(?!.*(#|\".*\\$[{\\w]))( -i)?(?<method> -m \\w+)?( -i)?( [^-% ][^% ]*){1,20}");

    /**
     * A plain test.
     *
     * @param original the fetch and its arguments
     * @param arguments the arguments with which the same test applies to a variable
     */
    record Plain(String original, String arguments) {}

    static PathTests of(List<PathLine> lines) {
        List<Plain> plain = new ArrayList<>();
        List<PathLiteral> literals = new ArrayList<>();
        boolean hasOther = false;
        for (PathLine line : lines) {
            boolean isRewritten = line.rewrite() != null;
            Matcher test = TEST.matcher(line.text());
            while (test.find()) {
                String fetch = test.group("fetch");
                String arguments = test.group("arguments");
                Matcher parsed = PLAIN_ARGUMENTS.matcher(arguments);
                boolean isCondition = test.group("acl") != null;
                boolean isPlain = isCondition && fetch.matches("path(_.*)?") && parsed.matches();
                if (isCondition && (isRewritten || !isPlain)) {
                    literals.addAll(PathLiteral.of(fetch + arguments, isRewritten));
                }
                hasOther |= isRewritten || !isPlain;
                if (!isPlain) {
                    continue;
                }
                String method = " -m " + (fetch.equals("path") ? "str" : test.group("suffix"));
                plain.add(new Plain(fetch + arguments, (parsed.group("method") == null ? method : "") + arguments));
            }
        }
        return new PathTests(plain.stream().distinct().toList(), hasOther, literals);
    }

    boolean isEmpty() {
        return plain.isEmpty() && !hasOther;
    }
}
