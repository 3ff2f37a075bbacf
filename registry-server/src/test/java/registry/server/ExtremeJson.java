package registry.server;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import registry.api.json.ConsulNamingStrategy;
import tools.jackson.databind.JsonNode;

/**
 * Generates JSON for a record type by reflection. A few fields get an extreme value. Most fields are absent or valid,
 * so the server often accepts the result.
 */
final class ExtremeJson {
    static final List<String> STRINGS = List.of(
            "",
            "\0",
            "\1\2",
            "\n",
            "/",
            "*",
            "-1",
            "%s%n",
            "${",
            "${name.full}",
            "<&>\"\\",
            "\u2028",
            "\u0130",
            "\u03a3",
            "\ud800",
            "a\udc00",
            "\ud83d\ude00",
            "\uffff",
            "x".repeat(255) + "\ud83d\ude00",
            "x".repeat(4096),
            "x".repeat(50_001),
            "9223372036854775807",
            "18446744073709551615",
            "2562047h47m16.854775807s",
            "-2562047h47m16.854775808s",
            "+1000000000-12-31T23:59:59Z",
            "-1000000000-01-01T00:00:00Z");

    private static final List<String> NUMBERS = List.of(
            "0",
            "-1",
            "65536",
            "2147483647",
            "-2147483648",
            "9223372036854775807",
            "-9223372036854775808",
            "18446744073709551615");
    private static final List<String> DURATIONS =
            List.of("1", "9223372036854775807", "-9223372036854775808", "\"-1ns\"", "\"2562047h\"");
    private static final List<String> INSTANTS = List.of(
            "-999999999-01-01T00:00:00Z",
            "-1000000000-01-01T00:00:00Z",
            "+1000000000-12-31T23:59:59.999999999Z",
            "0000-01-01T00:00:00Z",
            "1970-01-01T00:00:00Z",
            "2016-12-31T23:59:60Z",
            "+10000-01-01T00:00:00Z");
    private static final List<String> FREE_FORM = List.of(
            "1e999",
            "-0.0",
            "1e-999",
            "9".repeat(1000),
            "null",
            "[]",
            "{}",
            "[".repeat(31) + "]".repeat(31),
            "[".repeat(60) + "]".repeat(60));

    private final Random random;
    private final Function<String, List<String>> validValues;
    private double extremeRate;

    /**
     * Creates a generator.
     *
     * @param validValues returns the valid JSON values for a field name of the form {@code Type.Field}. An empty list
     *     means that the field should usually be absent, and null means no preference.
     */
    ExtremeJson(Random random, Function<String, List<String>> validValues) {
        this.random = random;
        this.validValues = validValues;
    }

    /** Sets the probability that a value is extreme. */
    void setExtremeRate(double rate) {
        extremeRate = rate;
    }

    boolean nextIsExtreme() {
        return random.nextDouble() < extremeRate;
    }

    <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    /**
     * Returns the text as a JSON string literal. Every non-ASCII character is escaped, because the text may contain a
     * lone surrogate, which UTF-8 cannot encode.
     */
    static String quote(String text) {
        var json = new StringBuilder("\"");
        for (int i = 0; i < text.length(); i++) {
            char c = text.charAt(i);
            if (c < ' ' || c > '~' || c == '"' || c == '\\') {
                json.append("\\u%04x".formatted((int) c));
            } else {
                json.append(c);
            }
        }
        return json.append('"').toString();
    }

    String object(Class<?> type) {
        return object(type, ConsulNamingStrategy::of);
    }

    String object(Class<?> type, Function<RecordComponent, String> naming) {
        return "{" + String.join(",", fields(type, naming)) + "}";
    }

    private List<String> fields(Class<?> type, Function<RecordComponent, String> naming) {
        var fields = new ArrayList<String>();
        for (RecordComponent component : type.getRecordComponents()) {
            if (component.getAccessor().isAnnotationPresent(JsonUnwrapped.class)) {
                fields.addAll(fields(component.getType(), naming));
                continue;
            }
            String name = naming.apply(component);
            List<String> valid = validValues.apply(type.getSimpleName() + "." + name);
            boolean optional = component.getAnnotatedType().isAnnotationPresent(Nullable.class);
            if (valid != null && !nextIsExtreme()) {
                if (!valid.isEmpty()) {
                    fields.add(quote(name) + ":" + pick(valid));
                }
            } else if (!optional || random.nextBoolean()) {
                fields.add(quote(name) + ":" + value(component.getGenericType(), valid != null, naming));
            }
        }
        return fields;
    }

    private String value(Type type, boolean forceExtreme, Function<RecordComponent, String> naming) {
        boolean extreme = forceExtreme || nextIsExtreme();
        if (extreme && random.nextInt(20) == 0) {
            return "null";
        }
        if (type instanceof ParameterizedType generic) {
            Type[] arguments = generic.getActualTypeArguments();
            Supplier<String> element = () -> value(arguments[arguments.length - 1], forceExtreme, naming);
            return Map.class.isAssignableFrom((Class<?>) generic.getRawType())
                    ? "{"
                            + several(() ->
                                    value(String.class, extreme, naming).replace("null", "\"\"") + ":" + element.get())
                            + "}"
                    : "[" + several(element) + "]";
        }
        var plain = (Class<?>) type;
        if (plain.isRecord()) {
            return object(plain, naming);
        } else if (plain.isEnum()) {
            return quote(pick(List.of(plain.getEnumConstants())).toString());
        } else if (plain == String.class) {
            return quote(extreme ? pick(STRINGS) : pick(List.of("a", "b")));
        } else if (plain == int.class || plain == long.class) {
            return extreme ? pick(NUMBERS) : pick(List.of("0", "1"));
        } else if (plain == boolean.class) {
            return String.valueOf(random.nextBoolean());
        } else if (plain == byte[].class) {
            return quote(extreme ? "////".repeat(random.nextInt(3) * 10_000) : "YQ==");
        } else if (plain == Duration.class) {
            return extreme ? pick(DURATIONS) : "\"10s\"";
        } else if (plain == Instant.class) {
            return quote(
                    extreme || random.nextBoolean()
                            ? pick(INSTANTS)
                            : Instant.now().toString());
        } else if (plain == JsonNode.class) {
            String content = random.nextBoolean() ? pick(FREE_FORM) : quote(pick(STRINGS));
            return extreme ? "{" + quote(pick(STRINGS)) + ":" + content + "}" : "{}";
        }
        throw new AssertionError("add extreme values for " + type);
    }

    private String several(Supplier<String> element) {
        return Stream.generate(element).limit(random.nextInt(3)).collect(Collectors.joining(","));
    }
}
