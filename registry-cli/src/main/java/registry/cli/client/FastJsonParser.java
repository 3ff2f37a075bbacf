package registry.cli.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import registry.api.json.Json;

/**
 * A JSON parser for agent responses that starts faster than Jackson. Jackson loads {@link
 * java.math.BigDecimal}, and initializing that class takes 50 ms. For comparison, a whole command
 * takes 160 ms. This parser falls back to Jackson if the input is invalid, or if it contains a
 * floating-point number or an integer that does not fit in a {@code long}.
 */
public final class FastJsonParser {
    private static final JsonNodeFactory NODES = JsonNodeFactory.instance;

    private final String text;
    private int position;
    private int depth;

    private FastJsonParser(String text) {
        this.text = text;
    }

    /** Parses JSON with the same results and exceptions as {@link Json#tree}. */
    public static JsonNode read(byte[] json) {
        var parser = new FastJsonParser(new String(json, StandardCharsets.UTF_8));
        try {
            JsonNode value = parser.value();
            parser.skipWhitespace();
            if (parser.position == parser.text.length()) {
                return value;
            }
        } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
            // Fall back to Jackson, which either parses the input or reports the error.
        }
        return Json.tree(json);
    }

    private JsonNode value() {
        skipWhitespace();
        switch (text.charAt(position)) {
            case '{' -> {
                ObjectNode object = NODES.objectNode();
                list(
                        '}',
                        () -> {
                            String name = string();
                            expect(':');
                            object.set(name, value());
                        });
                return object;
            }
            case '[' -> {
                ArrayNode array = NODES.arrayNode();
                list(']', () -> array.add(value()));
                return array;
            }
            case '"' -> {
                return NODES.textNode(string());
            }
            default -> {
                int from = position;
                while (position < text.length()
                        && " \t\r\n,]}".indexOf(text.charAt(position)) < 0) {
                    position++;
                }
                return literal(text.substring(from, position));
            }
        }
    }

    private static JsonNode literal(String word) {
        return switch (word) {
            case "true", "false" -> NODES.booleanNode(word.equals("true"));
            case "null" -> NODES.nullNode();
            default -> {
                long value = Long.parseLong(word);
                if (!Long.toString(value).equals(word)) {
                    throw new IllegalArgumentException();
                }
                yield value == (int) value
                        ? NODES.numberNode((int) value)
                        : NODES.numberNode(value);
            }
        };
    }

    private void list(char end, Runnable element) {
        if (++depth > Json.MAX_DEPTH) {
            throw new IllegalArgumentException();
        }
        position++;
        if (!skip(end)) {
            do {
                element.run();
            } while (skip(','));
            expect(end);
        }
        depth--;
    }

    private String string() {
        expect('"');
        var value = new StringBuilder();
        for (char c = text.charAt(position++); c != '"'; c = text.charAt(position++)) {
            if (c < ' ') {
                throw new IllegalArgumentException();
            }
            value.append(c == '\\' ? escaped() : c);
        }
        return value.toString();
    }

    private char escaped() {
        char c = text.charAt(position++);
        if (c == 'u') {
            position += 4;
            return (char) HexFormat.fromHexDigits(text, position - 4, position);
        }
        return "\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(c));
    }

    private void expect(char c) {
        if (!skip(c)) {
            throw new IllegalArgumentException();
        }
    }

    /**
     * Skips whitespace, then consumes the next character if it is {@code c}. Returns whether the
     * character was consumed.
     */
    private boolean skip(char c) {
        skipWhitespace();
        boolean found = text.charAt(position) == c;
        position += found ? 1 : 0;
        return found;
    }

    private void skipWhitespace() {
        while (position < text.length() && " \t\r\n".indexOf(text.charAt(position)) >= 0) {
            position++;
        }
    }
}
