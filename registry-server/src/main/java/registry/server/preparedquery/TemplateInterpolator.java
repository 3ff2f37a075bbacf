package registry.server.preparedquery;

import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.server.state.Deterministic;

/**
 * The values of the variables in a template. A variable is written as <code>${NAME}</code>, where NAME is
 * {@code name.full}, {@code name.prefix}, {@code name.suffix}, {@code match(N)} or {@code agent.segment}. To get the
 * literal text <code>${NAME}</code>, write <code>$${NAME}</code>. The rest of Consul's HIL language, such as
 * arithmetic, is not supported.
 *
 * @param groups the capture groups of the template's regular expression; group 0 is the whole match
 */
@Deterministic
record TemplateInterpolator(String full, String prefix, String suffix, List<String> groups) {
    private static final Pattern VARIABLE = Pattern.compile("\\$\\$\\{|\\$\\{(?<name>[^}]*)(?<end>\\}?)");
    private static final Pattern MATCH = Pattern.compile("match\\(\\s*(-?[0-9]{1,9})\\s*\\)");

    /** Returns an upper bound for the number of variables in a string. */
    static long count(String text) {
        return VARIABLE.matcher(text).results().count();
    }

    /**
     * Replaces the variables in a string with their values.
     *
     * @throws IllegalArgumentException if a variable is unknown or unterminated
     */
    String interpolate(String text) {
        return VARIABLE.matcher(text).replaceAll(found -> Matcher.quoteReplacement(value(found)));
    }

    private String value(MatchResult found) {
        if (found.group("name") == null) {
            return "${"; // The escape "$${".
        }
        if (found.group("end").isEmpty()) {
            throw new IllegalArgumentException("\"${\" has no closing \"}\"");
        }
        String variable = found.group("name").strip();
        Matcher match = MATCH.matcher(variable);
        if (match.matches()) {
            int number = Integer.parseInt(match.group(1));
            return number < 0 || number >= groups.size() ? "" : groups.get(number);
        }
        return switch (variable) {
            case "name.full" -> full;
            case "name.prefix" -> prefix;
            case "name.suffix" -> suffix;
            // Network segments are not supported, so this is always the unnamed default segment.
            case "agent.segment" -> "";
            default ->
                throw new IllegalArgumentException(
                        ("unknown variable \"%s\", expected name.full, name.prefix, name.suffix,"
                                        + " match(N) or agent.segment")
                                .formatted(variable));
        };
    }
}
