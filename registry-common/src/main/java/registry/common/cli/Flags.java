package registry.common.cli;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import registry.api.compat.GoBool;
import registry.api.duration.GoDuration;

/**
 * Command-line flags, parsed with the <a href="https://pkg.go.dev/flag#hdr-Command_line_flag_syntax">rules of Go's flag
 * package</a>. A flag is written as {@code -name value} or {@code -name=value}, with one or two dashes. A boolean flag
 * takes a value only after {@code =}. The word {@code --} ends the flags.
 */
public final class Flags {
    private static final Pattern NUMBER = Pattern.compile("(?<sign>[+-]?)(?<base>0[xob]?|)(?<digits>[0-9a-f]+)");

    private final Map<String, Flag> known = new LinkedHashMap<>();
    private final Map<String, List<String>> given = new LinkedHashMap<>();
    private final List<Map.Entry<String, String>> sequence = new ArrayList<>();
    private List<String> arguments = List.of();

    /**
     * The definition of a flag.
     *
     * @param form the placeholder for the flag's value: {@code <number>}, {@code <value>} or {@code <pretty|json>}. A
     *     repeatable flag has {@code <value>...}, and a boolean flag has an empty string.
     */
    private record Flag(String form, String description) {
        private boolean isBoolean() {
            return form.isEmpty();
        }

        private boolean isRepeatable() {
            return form.endsWith("...");
        }
    }

    /** The flags that are recognized after the first positional argument. */
    public enum Trailing {
        /** None, as in Go. All remaining words are arguments. */
        NONE,
        /** The defined flags. Any other word is an argument, even if it starts with a dash. */
        KNOWN,
        /** Every word that starts with a dash, so that a misspelled flag is an error. */
        ALL
    }

    /** Thrown when the flags or arguments are invalid. */
    public static final class UsageException extends RuntimeException {
        private final @Nullable String suggestion;

        private UsageException(String message) {
            this(message, null);
        }

        private UsageException(String message, @Nullable String suggestion) {
            super(message, null, false, false);
            this.suggestion = suggestion;
        }

        /** Returns the flag that the user probably meant, including its dash. */
        Optional<String> suggestion() {
            return Optional.ofNullable(suggestion);
        }
    }

    /**
     * Creates a parser for the given flags.
     *
     * @param options the flag definitions, one per line. A boolean flag is written as {@code -name Description.} Any
     *     other flag is written as {@code -name=<value> Description.} See {@link Flag} for the supported value
     *     placeholders.
     */
    Flags(String options) {
        options.lines().forEach(line -> {
            if (!line.startsWith("-")) {
                throw new IllegalArgumentException("expected a flag definition that starts with \"-\": " + line);
            }
            String[] parts = line.split(" ", 2);
            String[] option = parts[0].substring(1).split("=", 2);
            known.put(option[0], new Flag(option.length == 1 ? "" : option[1], parts[1]));
        });
    }

    /**
     * Parses the command line.
     *
     * @return false if the user requested help
     * @throws UsageException with Go's error message if a flag is invalid
     */
    public boolean parse(List<String> words, Trailing trailing) {
        List<String> positional = new ArrayList<>();
        int position = 0;
        while (position < words.size()) {
            String word = words.get(position);
            boolean isArgument = word.length() < 2
                    || word.charAt(0) != '-'
                    || (trailing == Trailing.KNOWN && !positional.isEmpty() && !isKnown(word));
            if (isArgument) {
                if (trailing == Trailing.NONE) {
                    break;
                }
                positional.add(word);
                position++;
                continue;
            }
            position++;
            if (word.equals("--")) {
                break;
            }
            String name = word.substring(word.startsWith("--") ? 2 : 1);
            if (name.isEmpty() || name.charAt(0) == '-' || name.charAt(0) == '=') {
                throw new UsageException("bad flag syntax: " + word);
            }
            int equals = name.indexOf('=');
            String value = equals < 0 ? null : name.substring(equals + 1);
            name = equals < 0 ? name : name.substring(0, equals);
            Flag flag = known.get(name);
            if (flag == null) {
                if (isHelp(name)) {
                    return false;
                }
                throw unknownFlag(name);
            }
            if (value == null && flag.isBoolean()) {
                value = "true";
            } else if (value == null) {
                if (position == words.size()) {
                    throw new UsageException("flag needs an argument: -" + name);
                }
                value = words.get(position++);
            }
            accept(name, flag, flag.form().equals("<number>") ? toDecimal(name, value) : value);
        }
        positional.addAll(words.subList(position, words.size()));
        arguments = List.copyOf(positional);
        return true;
    }

    private boolean isKnown(String word) {
        String name = word.substring(word.startsWith("--") ? 2 : 1).split("=", 2)[0];
        return word.equals("--") || known.containsKey(name) || isHelp(name);
    }

    private static boolean isHelp(String name) {
        return name.equals("h") || name.equals("help");
    }

    private UsageException unknownFlag(String name) {
        Optional<String> similar = SpellingSuggestions.of(name, known.keySet());
        return new UsageException(
                "flag provided but not defined: -" + name,
                similar.map("-"::concat).orElse(null));
    }

    private void accept(String name, Flag flag, String value) {
        if (flag.isBoolean() && GoBool.parse(value) == null) {
            throw new UsageException("invalid boolean value \"%s\" for -%s: parse error".formatted(value, name));
        }
        if (flag.form().equals("<pretty|json>") && !value.matches("pretty|json")) {
            throw new UsageException("Invalid format, valid formats are: pretty, json");
        }
        List<String> values = given.computeIfAbsent(name, _ -> new ArrayList<>());
        if (!flag.isRepeatable()) {
            values.clear();
        }
        values.add(flag.isBoolean() ? String.valueOf(GoBool.parse(value)) : value);
        sequence.add(Map.entry(name, value));
    }

    /** Converts a 64-bit integer in Go's syntax, in which a prefix such as {@code 0x} selects the base. */
    private static String toDecimal(String name, String value) {
        Matcher parts = NUMBER.matcher(value.toLowerCase(Locale.ROOT));
        try {
            if (parts.matches()) {
                int base = switch (parts.group("base")) {
                    case "0x" -> 16;
                    case "0", "0o" -> 8;
                    case "0b" -> 2;
                    default -> 10;
                };
                long magnitude = Long.parseUnsignedLong(parts.group("digits"), base);
                return (parts.group("sign").equals("-") ? "-" : "") + Long.toUnsignedString(magnitude);
            }
        } catch (NumberFormatException e) {
            // The invalid value is reported below.
        }
        throw new UsageException("invalid value \"%s\" for flag -%s: parse error".formatted(value, name));
    }

    public boolean isGiven(String name) {
        return given.containsKey(name);
    }

    /** Returns whether {@code -format=json} is set. */
    public boolean isJson() {
        return get("format").equals("json");
    }

    /** Returns the values of the flags that were set, by name. Boolean values are {@code true} or {@code false}. */
    public Map<String, List<String>> given() {
        return Collections.unmodifiableMap(given);
    }

    public String get(String name) {
        return get(name, "");
    }

    public String get(String name, String defaultValue) {
        return given.getOrDefault(name, List.of(defaultValue)).getLast();
    }

    /** Returns the value of a flag, or {@code defaultValue} if it is missing or empty, as from an unset variable. */
    public String nonEmpty(String name, String defaultValue) {
        return get(name).isEmpty() ? defaultValue : get(name);
    }

    /** Returns whether a flag has a value that is not empty. */
    public boolean hasValue(String name) {
        return all(name).stream().anyMatch(value -> !value.isEmpty());
    }

    /**
     * Parses the value of a flag as a Go duration, such as {@code 1m30s}. Uses {@code defaultValue} if the flag is not
     * set.
     *
     * @throws UsageException if the value is invalid or negative
     */
    public Duration duration(String name, String defaultValue) {
        String text = get(name, defaultValue);
        try {
            Duration value = GoDuration.parse(text);
            if (value.isNegative()) {
                throw new IllegalArgumentException("must not be negative");
            }
            return value;
        } catch (IllegalArgumentException e) {
            throw new UsageException("Invalid -%s \"%s\": %s".formatted(name, text, e.getMessage()));
        }
    }

    /**
     * Returns the value of an integer flag, or {@code defaultValue} if the flag is not set.
     *
     * @throws UsageException if the value is not an integer from {@code min} to 999,999,999
     */
    public int number(String name, int min, int defaultValue) {
        String text = get(name, Integer.toString(defaultValue));
        if (text.matches("[0-9]{1,9}") && Integer.parseInt(text) >= min) {
            return Integer.parseInt(text);
        }
        throw new UsageException(
                "Invalid -%s \"%s\": must be an integer from %d to 999999999".formatted(name, text, min));
    }

    public List<String> all(String name) {
        return List.copyOf(given.getOrDefault(name, List.of()));
    }

    /** Returns the values of several flags in command-line order. */
    public List<String> inOrder(Set<String> names) {
        return sequence.stream()
                .filter(option -> names.contains(option.getKey()))
                .map(Map.Entry::getValue)
                .toList();
    }

    public boolean isOn(String name) {
        return Boolean.TRUE.equals(GoBool.parse(get(name)));
    }

    /** Returns the positional arguments. */
    public List<String> arguments() {
        return arguments;
    }

    /**
     * Returns the only positional argument, or "" if there is none.
     *
     * @throws UsageException if there is more than one
     */
    public String argument() {
        if (arguments.size() > 1) {
            throw new UsageException("Too many arguments (expected 1, got %d)".formatted(arguments.size()));
        }
        return arguments.isEmpty() ? "" : arguments.getFirst();
    }

    /** Throws a {@link UsageException} if there is a positional argument. */
    public void requireNoArguments() {
        if (!arguments.isEmpty()) {
            throw new UsageException("Too many arguments (expected 0, got %d)".formatted(arguments.size()));
        }
    }

    /** Returns the names of all defined flags, without the leading dash. */
    public Set<String> names() {
        return Collections.unmodifiableSet(known.keySet());
    }

    /** Returns the description of a defined flag. */
    public String description(String name) {
        return Objects.requireNonNull(known.get(name)).description();
    }

    /** Returns whether a flag is defined and is not a boolean flag. */
    public boolean takesValue(String name) {
        Flag flag = known.get(name);
        return flag != null && !flag.isBoolean();
    }

    /** Returns the flag descriptions, keyed by flag synopsis, such as {@code -name=<value>}. */
    Map<String, String> descriptions() {
        Map<String, String> descriptions = new LinkedHashMap<>();
        known.forEach((name, flag) -> descriptions.put(
                "-" + name + (flag.isBoolean() ? "" : "=" + flag.form().replace("...", "")),
                flag.description() + (flag.isRepeatable() ? " May be repeated." : "")));
        return descriptions;
    }
}
