package registry.haproxy.config;

/** Escapes and truncates untrusted text so that it is safe to include in log messages and terminal output. */
public final class LogSanitizer {
    private static final int MAX_LENGTH = 80;

    private LogSanitizer() {}

    /**
     * Returns the text truncated to 80 characters, with backslashes and everything other than printable ASCII written
     * as Java escapes. Truncated text is followed by its original length.
     */
    public static String of(String text) {
        return of(text, MAX_LENGTH);
    }

    /** Like {@link #of(String)}, but truncates the text to {@code maxLength} characters. */
    public static String of(String text, int maxLength) {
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

    public static String quoted(String text) {
        return '"' + of(text) + '"';
    }
}
