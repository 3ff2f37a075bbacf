package registry.haproxy.render;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * One of a user's HAProxy lines, without comments and with single spaces between words.
 *
 * @param rewrite a rule that may change what the line's tests of the path mean, or null if they apply to the path that
 *     the {@link PathGuards} check
 */
record PathLine(String text, @Nullable String rewrite) {
    private static final Predicate<String> REWRITES_PATH = Pattern.compile(
                    "http-request ((set|replace)-(path|pathq|uri)|normalize-uri|lua\\.\\S+)( .*)?")
            .asMatchPredicate();

    /** Returns the first line that can rewrite the path, or null if there is none. */
    static @Nullable String firstRewrite(List<String> lines) {
        return lines.stream().filter(REWRITES_PATH).findFirst().orElse(null);
    }

    /**
     * Pairs lines with a rewrite. Their order does not protect a test, because a named ACL runs where it is used, and
     * directives such as {@code use_backend} run after all {@code http-request} rules of their section.
     *
     * @param exemptsFirst whether the inline condition of the first rewrite in {@code lines} sees the checked path
     */
    static List<PathLine> of(List<String> lines, @Nullable String rewrite, boolean exemptsFirst) {
        List<PathLine> result = new ArrayList<>();
        boolean isFirst = exemptsFirst;
        for (String line : lines) {
            boolean rewrites = REWRITES_PATH.test(line);
            result.add(new PathLine(line, rewrites && isFirst ? null : rewrite));
            isFirst &= !rewrites;
        }
        return result;
    }
}
