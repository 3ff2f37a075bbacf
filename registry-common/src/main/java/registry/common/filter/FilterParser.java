package registry.common.filter;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import registry.common.filter.Expression.And;
import registry.common.filter.Expression.Match;
import registry.common.filter.Expression.Not;
import registry.common.filter.Expression.Operator;
import registry.common.filter.Expression.Or;

/** A single-pass recursive descent parser for filter expressions, with limits on length and nesting depth. */
final class FilterParser {
    static final int MAX_LENGTH = 64 << 10;

    /** The maximum nesting depth of parentheses and negations. */
    static final int MAX_DEPTH = 16;

    /** The maximum combined size of a filter's regular expressions, in instructions. */
    private static final int MAX_REGEX_SIZE = 5_000;

    /** An exception indicating that a filter expression is invalid. */
    static final class FilterSyntaxException extends Exception {
        FilterSyntaxException(String message) {
            super(message, null, false, false);
        }

        String text() {
            return String.valueOf(getMessage());
        }
    }

    /** The token syntax: a name, a number, a raw string in backticks, a quoted string with escapes, or a symbol. */
    private static final Pattern TOKEN = Pattern.compile(
            "(?<name>[a-zA-Z][a-zA-Z0-9_]*)|(?<number>-?(?:0|[1-9][0-9]*)(?:\\.[0-9]+)?(?=\\z|[) \\t\\r\\n]))"
                    + "|`(?<raw>[^`]*)`|\"(?<text>(?:[^\"\\\\]++|\\\\[ntr\"\\\\])*+)\"|==|!=|[().\\[\\]]");

    private static final Pattern WHITESPACE = Pattern.compile("[ \\t\\r\\n]*");

    /**
     * The tokens that identify a preceding {@code not} as a field name. Before any other token, {@code not} is parsed
     * as a negation.
     */
    private static final Set<String> AFTER_SELECTOR = Set.of("==", "!=", "in", "is", "contains", "matches", ".", "[");

    private enum Type {
        NAME,
        VALUE,
        SYMBOL,
        END
    }

    /**
     * A lexical token.
     *
     * @param offset the position in the filter at which the token starts
     */
    private record Token(Type type, String text, int offset) {
        /** Returns whether this token is the given keyword or symbol. A quoted string never matches. */
        boolean is(String word) {
            return text.equals(word) && type != Type.VALUE;
        }
    }

    private final List<Token> tokens;
    private int next;
    private int depth;
    private long regexSize;

    private FilterParser(List<Token> tokens) {
        this.tokens = tokens;
    }

    static Expression parse(String text) throws FilterSyntaxException {
        if (text.length() > MAX_LENGTH) {
            throw new FilterSyntaxException(
                    "expression is too long (%d > %d characters)".formatted(text.length(), MAX_LENGTH));
        }
        var parser = new FilterParser(tokens(text));
        Expression expression = parser.or();
        if (parser.peek().type() != Type.END) {
            throw parser.expected("\"and\", \"or\" or end of input");
        }
        return expression;
    }

    private static List<Token> tokens(String text) throws FilterSyntaxException {
        var tokens = new ArrayList<Token>();
        Matcher whitespace = WHITESPACE.matcher(text);
        Matcher token = TOKEN.matcher(text);
        int offset = 0;
        while (whitespace.region(offset, text.length()).lookingAt() && whitespace.end() < text.length()) {
            offset = whitespace.end();
            if (!token.region(offset, text.length()).lookingAt()) {
                throw new FilterSyntaxException(
                        "character %d: invalid token; if this is a value, enclose it in double quotes"
                                .formatted(offset + 1));
            }
            String quoted = token.group("text");
            String value = quoted == null ? token.group("raw") : quoted.translateEscapes();
            if (token.group("name") != null) {
                tokens.add(new Token(Type.NAME, token.group(), offset));
            } else if (token.group("number") != null || value != null) {
                tokens.add(new Token(Type.VALUE, value == null ? token.group() : value, offset));
            } else {
                tokens.add(new Token(Type.SYMBOL, token.group(), offset));
            }
            offset = token.end();
        }
        tokens.add(new Token(Type.END, "", text.length()));
        return tokens;
    }

    private Expression or() throws FilterSyntaxException {
        var operands = new ArrayList<Expression>();
        do {
            operands.add(and());
        } while (take("or"));
        return operands.size() == 1 ? operands.getFirst() : new Or(operands);
    }

    private Expression and() throws FilterSyntaxException {
        var operands = new ArrayList<Expression>();
        do {
            operands.add(unary());
        } while (take("and"));
        return operands.size() == 1 ? operands.getFirst() : new And(operands);
    }

    private Expression unary() throws FilterSyntaxException {
        boolean not = peek().is("not") && AFTER_SELECTOR.stream().noneMatch(tokens.get(next + 1)::is);
        if (!not && !peek().is("(")) {
            return match();
        }
        next++;
        if (++depth > MAX_DEPTH) {
            throw new FilterSyntaxException("expression is nested more than " + MAX_DEPTH + " levels deep");
        }
        Expression inner = not ? new Not(unary()) : or();
        depth--;
        if (!not) {
            require(")");
        }
        return inner;
    }

    private Match match() throws FilterSyntaxException {
        boolean isSelector = peek().type() == Type.NAME;
        List<String> selector = isSelector ? selector() : List.of();
        String value = isSelector ? String.join(".", selector) : value();
        if (isSelector && take("==")) {
            return new Match(selector, Operator.EQUAL, false, value());
        }
        if (isSelector && take("!=")) {
            return new Match(selector, Operator.EQUAL, true, value());
        }
        if (isSelector && take("is")) {
            boolean negated = take("not");
            require("empty");
            return new Match(selector, Operator.IS_EMPTY, negated, "");
        }
        boolean negated = take("not");
        if (isSelector && take("contains")) {
            return new Match(selector, Operator.IN, negated, value());
        }
        if (isSelector && take("matches")) {
            return new Match(selector, Operator.MATCHES, negated, regex());
        }
        if (!take("in")) {
            throw expected("an operator");
        }
        return new Match(selector(), Operator.IN, negated, value);
    }

    /** Parses a selector, whose names are separated by dots or written as quoted strings in brackets. */
    private List<String> selector() throws FilterSyntaxException {
        var names = new ArrayList<String>();
        do {
            names.add(take(Type.NAME, "a name"));
            while (take("[")) {
                names.add(take(Type.VALUE, "a quoted string"));
                require("]");
            }
        } while (take("."));
        return names;
    }

    private String value() throws FilterSyntaxException {
        return peek().type() == Type.NAME ? String.join(".", selector()) : take(Type.VALUE, "a value");
    }

    private String regex() throws FilterSyntaxException {
        String regex = value();
        regexSize += BoundedRegex.size(regex);
        if (regexSize > MAX_REGEX_SIZE) {
            throw new FilterSyntaxException(("regular expressions are too large: their combined compiled size exceeds "
                            + "%d instructions; shorten them or reduce repetition counts")
                    .formatted(MAX_REGEX_SIZE));
        }
        return regex;
    }

    private Token peek() {
        return tokens.get(next);
    }

    private boolean take(String word) {
        boolean found = peek().is(word);
        next += found ? 1 : 0;
        return found;
    }

    private String take(Type type, String description) throws FilterSyntaxException {
        if (peek().type() != type) {
            throw expected(description);
        }
        return tokens.get(next++).text();
    }

    private void require(String word) throws FilterSyntaxException {
        if (!take(word)) {
            throw expected('"' + word + '"');
        }
    }

    private FilterSyntaxException expected(String description) {
        return new FilterSyntaxException("character %d: expected %s, found %s"
                .formatted(
                        peek().offset() + 1,
                        description,
                        peek().type() == Type.END ? "end of input" : '"' + peek().text() + '"'));
    }
}
