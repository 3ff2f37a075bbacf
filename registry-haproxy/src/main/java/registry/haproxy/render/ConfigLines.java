package registry.haproxy.render;

import java.time.Duration;
import java.util.List;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import registry.haproxy.config.ControllerConfig.Mode;
import registry.haproxy.config.LogSanitizer;

/** A builder for the generated parts of {@code haproxy.cfg}. */
final class ConfigLines {
    /** The directives that HAProxy evaluates with or after the {@code http-request} rules. */
    private static final Predicate<String> IS_LATE_RULE = Pattern.compile(
                    "\\s*(http-request|redirect|use_backend|use-server)\\s.*")
            .asMatchPredicate();

    private final StringBuilder out = new StringBuilder();

    void section(String header) {
        out.append('\n').append(header).append('\n');
    }

    void add(String line) {
        if (line.chars().anyMatch(c -> c < ' ' || c == 127)) {
            throw new IllegalStateException(
                    "generated configuration line contains a control character: " + LogSanitizer.quoted(line));
        }
        addVerbatim("    " + line + "\n");
    }

    void addAll(List<String> lines) {
        lines.forEach(this::add);
    }

    /**
     * Adds the user's lines with generated {@code http-request} rules ahead of the user's own. The rules do not simply
     * go first, because HAProxy warns about rule sets that are out of order. They stay outside the user's {@code .if}
     * blocks.
     */
    void addWithRules(List<String> userLines, List<String> rules) {
        int position = 0;
        int depth = 0;
        for (int i = 0; i < userLines.size() && !IS_LATE_RULE.test(userLines.get(i)); i++) {
            String line = userLines.get(i).strip();
            depth += line.startsWith(".if") ? 1 : line.startsWith(".endif") ? -1 : 0;
            position = depth == 0 ? i + 1 : position;
        }
        addAll(userLines.subList(0, position));
        addAll(rules);
        addAll(userLines.subList(position, userLines.size()));
    }

    /** Adds text without indenting or validating it. */
    void addVerbatim(String text) {
        out.append(text);
    }

    static String mode(Mode mode) {
        return mode == Mode.HTTP ? "mode http" : "mode tcp";
    }

    static String millis(Duration duration) {
        return duration.toMillis() + "ms";
    }

    @Override
    public String toString() {
        return out.toString();
    }
}
