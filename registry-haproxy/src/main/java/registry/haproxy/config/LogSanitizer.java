package registry.haproxy.config;

import registry.api.json.Strings;

/** Escapes and truncates untrusted text so that it is safe to include in log messages and terminal output. */
public final class LogSanitizer {
    private static final int MAX_LENGTH = 80;

    private LogSanitizer() {}

    /** Returns the text {@linkplain Strings#escape escaped}, and truncated to 80 characters. */
    public static String of(String text) {
        return of(text, MAX_LENGTH);
    }

    /** Like {@link #of(String)}, but truncates the text to {@code maxLength} characters. */
    public static String of(String text, int maxLength) {
        return Strings.escape(text, maxLength);
    }

    public static String quoted(String text) {
        return '"' + of(text) + '"';
    }
}
