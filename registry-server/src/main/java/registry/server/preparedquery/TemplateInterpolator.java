package registry.server.preparedquery;

import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.server.state.Deterministic;

/**
 * What the variables in a template's texts stand for: <code>${name.full}</code>, <code>
 * ${name.prefix}</code>, <code>${name.suffix}</code>, <code>${match(N)}</code>, <code>
 * ${agent.segment}</code>. Two dollars before the brace stand for the text itself. Of Consul's HIL
 * only these exist, no arithmetic.
 *
 * @param groups of the template's expression; the first one is the whole match
 */
@Deterministic
record TemplateInterpolator(String full, String prefix, String suffix, List<String> groups) {
    private static final Pattern VARIABLE = Pattern.compile("\\$\\$\\{|\\$\\{([^}]*)(\\}?)");
    private static final Pattern MATCH = Pattern.compile("match\\(\\s*(-?[0-9]{1,9})\\s*\\)");

    /** How many variables a text has, at the most. */
    static long count(String text) {
        return VARIABLE.matcher(text).results().count();
    }

    /**
     * @throws IllegalArgumentException with what can't be understood
     */
    String fill(String text) {
        return VARIABLE.matcher(text).replaceAll(found -> Matcher.quoteReplacement(value(found)));
    }

    private String value(MatchResult found) {
        if (found.group(1) == null) {
            return "${";
        }
        if (found.group(2).isEmpty()) {
            throw new IllegalArgumentException("\"${\" without its \"}\"");
        }
        String word = found.group(1).strip();
        Matcher match = MATCH.matcher(word);
        if (match.matches()) {
            int number = Integer.parseInt(match.group(1));
            return number < 0 || number >= groups.size() ? "" : groups.get(number);
        }
        return switch (word) {
            case "name.full" -> full;
            case "name.prefix" -> prefix;
            case "name.suffix" -> suffix;
            // There is one segment, without a name.
            case "agent.segment" -> "";
            default ->
                    throw new IllegalArgumentException(
                            "\"%s\" is none of name.full, name.prefix, name.suffix, match(N), agent.segment"
                                    .formatted(word));
        };
    }
}
