package registry.common.hcl;

import java.io.ByteArrayOutputStream;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.common.hcl.HclValue.Block;
import registry.common.hcl.HclValue.Item;
import registry.common.hcl.HclValue.Literal;
import registry.common.hcl.HclValue.Sequence;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.JsonNodeFactory;
import tools.jackson.databind.node.ObjectNode;

/**
 * Parses HCL version 1 (github.com/hashicorp/hcl). Interpolations such as {@code ${…}} are not evaluated.
 *
 * <p>A document that starts with an opening brace is in HCL's dialect of JSON, which allows repeated names and trailing
 * commas, and has the escape sequences of Go.
 *
 * <p>ACL rules rely on this parser: a document that both this parser and Consul accept must have the same items in
 * both.
 */
public final class HclParser {
    /** The maximum nesting depth, which prevents a stack overflow. */
    private static final int MAX_DEPTH = 64;

    /**
     * The maximum number of characters in a number. The limit is needed because the time to parse a number grows
     * quadratically with its length.
     */
    private static final int MAX_DIGITS = 400;

    private static final int END = -1;
    private static final JsonNodeFactory NODES = JsonNodeFactory.instance;
    private static final Pattern WHITESPACE = Pattern.compile("(?:[ \\t\\r\\n]++|(?:#|//)[^\\n]*+|/\\*(?s:.*?)\\*/)*+");

    private static final Pattern JSON_WHITESPACE = Pattern.compile("[ \\t\\r\\n]*+");
    private static final Pattern JSON_START = Pattern.compile("\ufeff?[ \\t\\r\\n]*+\\{");

    /** An identifier or a number. */
    private static final Pattern WORD = Pattern.compile("[\\p{L}_][\\p{L}\\p{Nd}_.-]*+|[0-9-][\\p{L}\\p{Nd}_.+-]*+");

    private static final Pattern HEREDOC = Pattern.compile("<<(-?)([\\p{L}\\p{Nd}_]+)[ \\t\\r]*\\n");

    private final String source;
    private final boolean isJson;
    private final Matcher matcher;
    private int position;
    private int depth;

    private HclParser(String text) {
        source = (text.startsWith("\ufeff") ? text.substring(1) : text).replace("\r\n", "\n");
        isJson = isJson(text);
        matcher = WHITESPACE.matcher(source);
    }

    /**
     * A syntax error and its position. Lines and columns start at 1. The message quotes no word or string, because it
     * may be a secret.
     */
    public static final class SyntaxException extends Exception {
        private final int line;
        private final int column;

        private SyntaxException(String before, String message) {
            super(message, null, false, false);
            line = 1 + (int) before.chars().filter(c -> c == '\n').count();
            column = before.length() - before.lastIndexOf('\n');
        }

        public int line() {
            return line;
        }

        public int column() {
            return column;
        }
    }

    /** Returns whether a document uses the JSON syntax. */
    public static boolean isJson(String text) {
        return JSON_START.matcher(text).lookingAt();
    }

    /**
     * Parses a complete document into the {@linkplain Block#toJson equivalent JSON tree}.
     *
     * @throws SyntaxException at the first syntax error
     */
    public static ObjectNode parse(String text) throws SyntaxException {
        return parseDocument(text).toJson();
    }

    /**
     * Parses a complete document.
     *
     * @throws SyntaxException at the first syntax error
     */
    public static Block parseDocument(String text) throws SyntaxException {
        var parser = new HclParser(text);
        if (parser.peek() == '{' && parser.isJson) {
            Block document = parser.object();
            if (parser.peek() != END) {
                throw parser.unexpected("the end of the input");
            }
            return document;
        }
        var items = new ArrayList<Item>();
        while (parser.peek() != END) {
            items.add(parser.item());
        }
        return new Block(items);
    }

    /** Parses {@code "name": value}. */
    private Item jsonItem() throws SyntaxException {
        if (peek() != '"') {
            throw unexpected("a name in double quotes");
        }
        String name = string();
        if (!skip(':')) {
            throw unexpected("':'");
        }
        var item = new Item(name, value());
        if (!skip(',') && peek() != '}') {
            throw unexpected("',' or '}'");
        }
        return item;
    }

    /** Parses {@code name = value}, {@code name { … }} or {@code name "label" { … }}. */
    private Item item() throws SyntaxException {
        List<String> names = new ArrayList<>();
        while (Character.isLetter(peek()) || peek() == '_' || peek() == '"') {
            names.add(peek() == '"' ? string() : take(WORD));
            if (names.size() > MAX_DEPTH) {
                throw syntaxError(position, "nested too deeply");
            }
        }
        if (names.isEmpty()) {
            throw unexpected("a name");
        }
        if (peek() == '=' && names.size() > 1) {
            throw syntaxError(position, "found '=' after a block label, expected '{'");
        }
        HclValue value;
        if (peek() == '=') {
            position++;
            value = value();
        } else if (peek() == '{') {
            depth += names.size() - 1;
            value = object();
            depth -= names.size() - 1;
            for (int i = names.size() - 1; i > 0; i--) {
                value = new Block(List.of(new Item(names.get(i), value)));
            }
        } else {
            throw unexpected("'=' or '{' after a name");
        }
        skip(',');
        return new Item(names.getFirst(), value);
    }

    private HclValue value() throws SyntaxException {
        return switch (peek()) {
            case '{' -> object();
            case '[' -> list();
            default -> new Literal(literal());
        };
    }

    private JsonNode literal() throws SyntaxException {
        int first = peek();
        int start = position;
        return switch (first) {
            case '"' -> NODES.stringNode(string());
            default -> {
                if (first == '<' && !isJson) {
                    yield NODES.stringNode(heredoc());
                }
                if (first == '-' || (first >= '0' && first <= '9')) {
                    yield number(start, take(WORD));
                }
                String word = take(WORD);
                if (word.equals("true") || word.equals("false")) {
                    yield NODES.booleanNode(word.equals("true"));
                }
                if (word.equals("null") && isJson) {
                    yield NODES.nullNode();
                }
                throw word.isEmpty()
                        ? unexpected("a value", /* suggestQuotes= */ true)
                        : syntaxError(start, "found a word, expected a value; strings must be in double quotes");
            }
        };
    }

    private JsonNode number(int start, String word) throws SyntaxException {
        boolean negative = word.startsWith("-");
        String digits = negative ? word.substring(1) : word;
        try {
            if (digits.length() <= MAX_DIGITS && digits.matches("0[xX].+")) {
                return integer(new BigInteger(digits.substring(2), 16), negative);
            }
            if (digits.length() <= MAX_DIGITS && digits.matches("[0-9]+")) {
                boolean octal = digits.length() > 1 && digits.startsWith("0");
                return integer(new BigInteger(digits, octal ? 8 : 10), negative);
            }
            if (digits.length() <= MAX_DIGITS
                    && digits.matches("[0-9]+(\\.[0-9]+)?([eE][+-]?[0-9]+)?")
                    && Double.isFinite(Double.parseDouble(word))) {
                return NODES.numberNode(Double.parseDouble(word));
            }
        } catch (NumberFormatException e) {
            // Fall through to the error for an invalid number.
        }
        throw syntaxError(start, "invalid number; strings must be in double quotes");
    }

    private static JsonNode integer(BigInteger magnitude, boolean negative) {
        BigInteger value = negative ? magnitude.negate() : magnitude;
        return value.bitLength() < Long.SIZE ? NODES.numberNode(value.longValueExact()) : NODES.numberNode(value);
    }

    private Block object() throws SyntaxException {
        enterNested();
        var items = new ArrayList<Item>();
        while (!skip('}')) {
            if (peek() == END) {
                throw unexpected("'}'");
            }
            items.add(isJson ? jsonItem() : item());
        }
        depth--;
        return new Block(items);
    }

    private Sequence list() throws SyntaxException {
        enterNested();
        var elements = new ArrayList<HclValue>();
        while (!skip(']')) {
            if (isJson && peek() == '[') {
                // Consul silently skips the rest of the enclosing object.
                throw syntaxError(position, "found a list in a list, which is not supported");
            }
            elements.add(value());
            if (!skip(',') && peek() != ']') {
                throw unexpected("',' or ']'");
            }
        }
        depth--;
        return new Sequence(elements);
    }

    /** Consumes the bracket that opens an object or a list, and checks the nesting depth. */
    private void enterNested() throws SyntaxException {
        if (++depth > MAX_DEPTH) {
            throw syntaxError(position, "nested too deeply");
        }
        position++;
    }

    /** Skips whitespace and comments, and returns the next character or {@link #END}. */
    private int peek() throws SyntaxException {
        take(isJson ? JSON_WHITESPACE : WHITESPACE);
        if (!isJson && source.startsWith("/*", position)) {
            throw syntaxError(position, "unterminated comment");
        }
        return position < source.length() ? source.charAt(position) : END;
    }

    private boolean skip(char mark) throws SyntaxException {
        boolean found = peek() == mark;
        position += found ? 1 : 0;
        return found;
    }

    /** Consumes and returns the input that matches the pattern, or returns an empty string if there is no match. */
    private String take(Pattern pattern) {
        if (!matcher.usePattern(pattern).region(position, source.length()).lookingAt()) {
            return "";
        }
        position = matcher.end();
        return matcher.group();
    }

    private String string() throws SyntaxException {
        int start = position++;
        var content = new StringBuilder();
        int braces = 0;
        while (position < source.length()) {
            char c = source.charAt(position++);
            if (braces > 0) {
                braces += c == '{' ? 1 : c == '}' ? -1 : 0;
            } else if (c == '"') {
                return content.toString();
            } else if (c == '\n') {
                break;
            } else if (c == '\\') {
                position--;
                content.append(escapeSequences());
                continue;
            } else if (c == '$' && !isJson && source.startsWith("{", position)) {
                content.append(c);
                c = source.charAt(position++);
                braces = 1;
            }
            content.append(c);
        }
        throw syntaxError(start, "unterminated string");
    }

    /**
     * Parses consecutive escape sequences. As in Go, a hexadecimal or octal sequence is one byte, so a character can
     * take several.
     */
    private String escapeSequences() throws SyntaxException {
        int start = position;
        var bytes = new ByteArrayOutputStream();
        while (source.startsWith("\\", position)) {
            bytes.writeBytes(escapeSequence());
        }
        try {
            return StandardCharsets.UTF_8
                    .newDecoder()
                    .decode(ByteBuffer.wrap(bytes.toByteArray()))
                    .toString();
        } catch (CharacterCodingException e) {
            throw syntaxError(start, "escape sequences are not valid UTF-8");
        }
    }

    private byte[] escapeSequence() throws SyntaxException {
        int start = position++;
        char c = position < source.length() ? source.charAt(position++) : '\0';
        int plain = "abfnrtv\"\\".indexOf(c);
        return switch (c) {
            case 'x' -> new byte[] {(byte) codePoint(start, 2, 16)};
            case 'u', 'U' ->
                Character.toString(codePoint(start, c == 'u' ? 4 : 8, 16)).getBytes(StandardCharsets.UTF_8);
            case '0', '1', '2', '3' -> {
                position--;
                yield new byte[] {(byte) codePoint(start, 3, 8)};
            }
            default -> {
                if (plain < 0) {
                    throw syntaxError(start, "invalid escape sequence");
                }
                yield new byte[] {(byte) "\u0007\b\f\n\r\t\u000b\"\\".charAt(plain)};
            }
        };
    }

    private int codePoint(int start, int length, int radix) throws SyntaxException {
        long value = 0;
        for (int i = 0; i < length; i++) {
            int digit = position < source.length() ? Character.digit(source.charAt(position++), radix) : -1;
            if (digit < 0) {
                throw syntaxError(start, "escape sequence has too few digits");
            }
            value = value * radix + digit;
        }
        if (value > Character.MAX_CODE_POINT
                || (value >= Character.MIN_SURROGATE && value <= Character.MAX_SURROGATE)) {
            throw syntaxError(start, "escape sequence is not a valid code point");
        }
        return (int) value;
    }

    /**
     * Parses a heredoc such as {@code <<END}. With {@code <<-END}, the indentation of the end marker is removed from
     * each line, provided that every non-empty line starts with that indentation.
     */
    private String heredoc() throws SyntaxException {
        int start = position;
        if (take(HEREDOC).isEmpty()) {
            throw syntaxError(start, "expected a heredoc marker such as <<EOF, then a newline");
        }
        boolean indented = !matcher.group(1).isEmpty();
        String marker = matcher.group(2);
        // In Consul, the end marker has no trailing spaces, and that of <<-END must be indented.
        int minLength = marker.codePointCount(0, marker.length()) + (indented ? 1 : 0);
        String endLine = "(?md)^(?=.{" + minLength + "})([\\s&&[^\\n]]*+)" + marker + "\\r*+$";
        Matcher end = Pattern.compile(endLine).matcher(source);
        if (!end.find(position)) {
            throw syntaxError(start, "unterminated heredoc: missing the end marker " + marker);
        }
        String content = source.substring(position, end.start());
        position = end.end();
        String indent = end.group(1);
        return indented && content.lines().allMatch(line -> line.isEmpty() || line.startsWith(indent))
                ? content.replaceAll("(?md)^" + indent, "")
                : content;
    }

    /** Returns the error for an unexpected token at the current position. */
    private SyntaxException unexpected(String expected) throws SyntaxException {
        return unexpected(expected, /* suggestQuotes= */ peek() == '\'');
    }

    private SyntaxException unexpected(String expected, boolean suggestQuotes) throws SyntaxException {
        int first = peek();
        int start = position;
        String word = take(WORD);
        if (first == '"') {
            word = "a string";
        } else if (!word.isEmpty()) {
            word = "a word";
        } else if (first == END) {
            word = "the end of the input";
        } else if ("=:,{}[]".indexOf(first) >= 0) {
            word = "'" + (char) first + "'";
        } else {
            String found = Character.toString(source.codePointAt(position));
            String hint = suggestQuotes ? "; strings must be in double quotes" : "";
            return syntaxError(start, "found \"" + found + "\", expected " + expected + hint);
        }
        return syntaxError(start, "found " + word + ", expected " + expected);
    }

    private SyntaxException syntaxError(int offset, String message) {
        return new SyntaxException(source.substring(0, offset), message);
    }
}
