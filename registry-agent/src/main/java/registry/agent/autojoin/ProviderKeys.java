package registry.agent.autojoin;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.common.hcl.HclParser;

/**
 * The {@code key=value} pairs of a provider entry. Each key and value is a word or a Go string in double quotes. An
 * empty value is the same as a missing key.
 */
final class ProviderKeys {
    private static final String TOKEN = "(\"(?:[^\"\\\\]|\\\\.)*+\"|[^ =\"][^ =]*+)";
    private static final Pattern PAIR = Pattern.compile(TOKEN + " *= *" + TOKEN + " *");

    private final Map<String, String> remaining = new LinkedHashMap<>();
    private final StringJoiner name = new StringJoiner(" ");

    ProviderKeys(String text) {
        Matcher pair = PAIR.matcher(text);
        for (int offset = 0; offset < text.length(); offset = pair.end()) {
            if (!pair.region(offset, text.length()).lookingAt()) {
                throw new IllegalArgumentException(
                        "expected key=value at character %d; a value with a space or = needs double quotes"
                                .formatted(offset + 1));
            }
            String key = unquote(pair, 1);
            if (remaining.put(key, unquote(pair, 2)) != null) {
                throw new IllegalArgumentException("duplicate key " + quote(key));
            }
        }
        remaining.values().removeIf(String::isEmpty);
    }

    private static String unquote(Matcher pair, int group) {
        String token = pair.group(group).strip();
        try {
            // HCL has the escape sequences of Go.
            return token.startsWith("\"")
                    ? HclParser.parse("value = " + token).path("value").asString("")
                    : token;
        } catch (HclParser.SyntaxException e) {
            throw new IllegalArgumentException("invalid quoted string at character " + (pair.start(group) + 1));
        }
    }

    /** Quotes a keyword for a message. Any other string is hidden, because it may be a secret. */
    static String quote(String word) {
        return word.matches("[a-z_-]{0,32}\\d?[a-z]?") ? '"' + word + '"' : LookupErrors.HIDDEN;
    }

    /** Removes a key, adds it to the {@link #name}, and returns its value. */
    Optional<String> take(String key) {
        Optional<String> value = takeSecret(key);
        value.ifPresent(text -> name.add(key + "=" + text));
        return value;
    }

    Optional<String> takeSecret(String key) {
        return Optional.ofNullable(remaining.remove(key));
    }

    /** Rejects the keys that were not taken, because ignoring one could select other hosts. */
    void rejectRemaining() {
        if (!remaining.isEmpty()) {
            throw new IllegalArgumentException(
                    "unsupported key " + quote(remaining.keySet().iterator().next()));
        }
    }

    String name() {
        return name.toString();
    }
}
