package registry.agent.autojoin;

import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ExecutionException;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/** Helpers that keep secrets out of the errors of a lookup. */
final class LookupErrors {
    static final String HIDDEN = "<hidden>";
    static final int MAX_REASON_LENGTH = 1024;

    private static final int MIN_PARTIAL_MATCH_LENGTH = 5;
    private static final Pattern WORD = Pattern.compile("[\\p{L}\\p{N}]+");

    private LookupErrors() {}

    /**
     * Returns another program's error text on one line, without the words of the secrets. Matching words also hides a
     * secret that the program has split, escaped or truncated.
     */
    static String redact(String reason, List<String> secrets) {
        List<String> secretWords = WORD.matcher(String.join(" ", secrets))
                .results()
                .map(MatchResult::group)
                .toList();
        String start = reason.substring(0, Math.min(reason.length(), MAX_REASON_LENGTH));
        return WORD.matcher(start.replaceAll("[\\s\\p{Cntrl}]+", " ").strip())
                .replaceAll(word -> secretWords.stream().anyMatch(secret -> overlaps(secret, word.group()))
                        ? HIDDEN
                        : word.group());
    }

    private static boolean overlaps(String secret, String word) {
        return Math.min(secret.length(), word.length()) < MIN_PARTIAL_MATCH_LENGTH
                ? secret.equals(word)
                : secret.contains(word) || word.contains(secret);
    }

    /** Returns a task's failure. An unchecked exception loses its message, which may quote input. */
    static IOException unwrap(ExecutionException failure) {
        Throwable cause = Objects.requireNonNullElse(failure.getCause(), failure);
        return cause instanceof IOException expected
                ? expected
                : new IOException("unexpected " + cause.getClass().getName());
    }
}
