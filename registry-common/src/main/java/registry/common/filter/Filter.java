package registry.common.filter;

import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.compat.GoBool;
import registry.api.json.Json;
import registry.common.filter.Expression.And;
import registry.common.filter.Expression.Match;
import registry.common.filter.Expression.Not;
import registry.common.filter.Expression.Operator;
import registry.common.filter.Expression.Or;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.introspect.AnnotatedMember;

/**
 * A compiler from filter expressions to predicates on records. Selectors are the JSON field names. The behavior follows
 * Consul 1.9.8.
 */
public final class Filter {
    private static final String ERROR_PREFIX = "Failed to create boolean expression evaluator: ";

    private static final Duration EVALUATION_TIMEOUT = Duration.ofSeconds(2);

    /** The limit for the character comparisons that one substring search may need. */
    private static final long MAX_SEARCH_STEPS = 500_000_000;

    /** The fields that filters cannot select. */
    private static final List<String> HIDDEN_FIELDS = List.of("ContentHash", "CreateIndex", "ModifyIndex");

    private static final ClassValue<Map<String, AnnotatedMember>> FIELDS = new ClassValue<>() {
        @Override
        protected Map<String, AnnotatedMember> computeValue(Class<?> type) {
            var classes = Json.mapper().serializationConfig().classIntrospectorInstance();
            JavaType record = Json.mapper().constructType(type);
            var members = new HashMap<String, AnnotatedMember>();
            classes.introspectForSerialization(record, classes.introspectClassAnnotations(record))
                    .findProperties()
                    .forEach(member -> members.put(member.getName(), member.getAccessor()));
            members.keySet().removeAll(HIDDEN_FIELDS);
            members.values().forEach(member -> member.fixAccess(true));
            return members;
        }
    };

    /** The evaluation time that this filter has left, not counting the current row. */
    private long remainingNanos = EVALUATION_TIMEOUT.toNanos();

    private long rowStartNanos;

    private Filter() {}

    /**
     * Compiles a filter. An empty filter matches every record. The returned predicate is not thread-safe. It throws
     * {@link ApiException} once its evaluations have taken more than two seconds in total, or if a single comparison
     * would be too expensive.
     *
     * @throws ApiException if the filter is invalid or selects a field that the records do not have
     */
    public static <T> Predicate<T> of(String text, Class<T> type) {
        if (text.isEmpty()) {
            return row -> true;
        }
        // A compiled filter can take a thousand times as much memory as its text, and thousands of blocking queries may
        // be waiting. A weak reference lets the garbage collector drop the compiled filter between evaluations.
        var filter = new Filter();
        var compiled = new AtomicReference<>(new WeakReference<>(filter.compile(text, type)));
        return filter.timed(row -> {
            Predicate<Object> test = compiled.get().get();
            if (test == null) {
                test = filter.compile(text, type);
                compiled.set(new WeakReference<>(test));
            }
            return test.test(row);
        });
    }

    private Predicate<Object> compile(String text, Class<?> type) {
        try {
            return test(FilterParser.parse(text), Json.mapper().constructType(type));
        } catch (FilterParser.FilterSyntaxException e) {
            throw ApiException.rejected(ERROR_PREFIX + e.text());
        }
    }

    private <T> Predicate<T> timed(Predicate<Object> test) {
        return row -> {
            rowStartNanos = System.nanoTime();
            boolean matches = test.test(row);
            checkTimeout();
            remainingNanos -= System.nanoTime() - rowStartNanos;
            return matches;
        };
    }

    private void checkTimeout() {
        if (System.nanoTime() - rowStartNanos > remainingNanos) {
            throw ApiException.badRequest(
                    "filter evaluation timed out after %d s; simplify the filter", EVALUATION_TIMEOUT.toSeconds());
        }
    }

    private Predicate<Object> test(Expression expression, JavaType type) throws FilterParser.FilterSyntaxException {
        return switch (expression) {
            case Or(List<Expression> operands) -> anyReturns(true, operands, type);
            case And(List<Expression> operands) ->
                anyReturns(false, operands, type).negate();
            case Not(Expression of) -> test(of, type).negate();
            case Match match -> field(match, 0, type);
        };
    }

    /** Returns a predicate that is true if any operand evaluates to {@code result}. */
    private Predicate<Object> anyReturns(boolean result, List<Expression> operands, JavaType type)
            throws FilterParser.FilterSyntaxException {
        var tests = new ArrayList<Predicate<Object>>();
        for (Expression operand : operands) {
            tests.add(test(operand, type));
        }
        return row -> {
            for (Predicate<Object> test : tests) {
                if (test.test(row) == result) {
                    return true;
                }
            }
            return false;
        };
    }

    /** Compiles a match on one field of a record. The field's name is the selector element at index {@code depth}. */
    private Predicate<Object> field(Match match, int depth, JavaType record) throws FilterParser.FilterSyntaxException {
        AnnotatedMember member = depth < match.selector().size()
                ? FIELDS.get(record.getRawClass()).get(match.selector().get(depth))
                : null;
        if (member == null) {
            throw invalidSelector(match);
        }
        Predicate<@Nullable Object> test = value(match, depth + 1, member.getType());
        return row -> {
            // One row can need millions of comparisons, so the timeout also applies within a row.
            checkTimeout();
            return test.test(member.getValue(row));
        };
    }

    /**
     * Compiles a match into a predicate. The predicate tests the value that the first {@code depth} elements of the
     * match's selector refer to.
     */
    private Predicate<@Nullable Object> value(Match match, int depth, JavaType type)
            throws FilterParser.FilterSyntaxException {
        boolean negated = match.negated();
        Class<?> raw = type.getRawClass();
        if (type.isMapLikeType()) {
            return map(match, depth, type.getContentType());
        }
        if (type.isCollectionLikeType()) {
            return collection(match, depth, type.getContentType());
        }
        if (raw.isRecord()) {
            Predicate<Object> test = field(match, depth, type);
            return value -> value == null ? matchesMissing(match) : test.test(value);
        }
        if (depth < match.selector().size()) {
            throw invalidSelector(match);
        }
        if (raw == String.class) {
            Predicate<String> test = text(match);
            return value -> test.test(Objects.toString(value, ""));
        }
        if (raw == boolean.class) {
            requireOperator(match, Operator.EQUAL);
            Boolean expected = GoBool.parse(match.value());
            if (expected == null) {
                throw coercionError(match, "ParseBool", "invalid syntax");
            }
            return value -> expected.equals(value) != negated;
        }
        if (raw == int.class || raw == long.class) {
            requireOperator(match, Operator.EQUAL);
            long expected = number(match);
            return value -> (value instanceof Number n && n.longValue() == expected) != negated;
        }
        throw invalidSelector(match);
    }

    /**
     * Compiles a match on a map. If the selector ends at the map, the match applies to its keys. Otherwise the next
     * element of the selector is a key, and the match applies to that key's value.
     */
    private Predicate<@Nullable Object> map(Match match, int depth, JavaType values)
            throws FilterParser.FilterSyntaxException {
        if (depth == match.selector().size()) {
            requireOperator(match, Operator.IN, Operator.IS_EMPTY);
            return value -> matchesCollection(match, value instanceof Map<?, ?> map ? map.keySet() : List.of());
        }
        String key = match.selector().get(depth);
        Predicate<@Nullable Object> test = value(match, depth + 1, values);
        return value -> {
            Object found = value instanceof Map<?, ?> map ? map.get(key) : null;
            return found == null ? matchesMissing(match) : test.test(found);
        };
    }

    /**
     * Compiles a match on a collection. If the selector ends at the collection, the match applies to the collection as
     * a whole. Otherwise the selector names a field of the elements, and the match succeeds if that field matches in
     * any element.
     */
    private Predicate<@Nullable Object> collection(Match match, int depth, JavaType elements)
            throws FilterParser.FilterSyntaxException {
        boolean hasStrings = elements.hasRawClass(String.class);
        if (depth == match.selector().size()) {
            requireOperator(match, Operator.IS_EMPTY, hasStrings ? Operator.IN : Operator.IS_EMPTY);
            return value -> matchesCollection(match, value instanceof Collection<?> all ? all : List.of());
        }
        if (hasStrings) {
            throw invalidSelector(match);
        }
        Predicate<Object> test = field(match, depth, elements);
        return value -> value instanceof Collection<?> all && all.stream().anyMatch(test);
    }

    /**
     * Returns the result for a missing map key or object, which is empty, and neither equals, contains nor matches any
     * value. See {@code NotPresentDisposition} in github.com/hashicorp/go-bexpr.
     */
    private static boolean matchesMissing(Match match) {
        return (match.operator() == Operator.IS_EMPTY) != match.negated();
    }

    private static boolean matchesCollection(Match match, Collection<?> all) {
        boolean found = match.operator() == Operator.IS_EMPTY ? all.isEmpty() : all.contains(match.value());
        return found != match.negated();
    }

    private static Predicate<String> text(Match match) throws FilterParser.FilterSyntaxException {
        String value = match.value();
        boolean negated = match.negated();
        return switch (match.operator()) {
            case EQUAL -> text -> text.equals(value) != negated;
            case IN ->
                limited(
                        match,
                        value.length() + MAX_SEARCH_STEPS / Math.max(1, value.length()),
                        text -> text.contains(value) != negated);
            case MATCHES -> {
                Pattern regex = regex(match);
                yield limited(
                        match,
                        BoundedRegex.maxInputLength(regex),
                        text -> regex.matcher(text).find() != negated);
            }
            case IS_EMPTY -> throw wrongOperator(match);
        };
    }

    /** Limits the input of a comparison, because the timeout cannot interrupt a comparison. */
    private static Predicate<String> limited(Match match, long maxLength, Predicate<String> test) {
        return text -> {
            if (text.length() > maxLength) {
                throw ApiException.badRequest(
                        "filter is too expensive: a value of \"%s\" has %d characters, and this comparison allows at most %d; simplify the filter",
                        match.selectorText(), text.length(), maxLength);
            }
            return test.test(text);
        };
    }

    private static Pattern regex(Match match) throws FilterParser.FilterSyntaxException {
        try {
            return BoundedRegex.compile(match.value());
        } catch (PatternSyntaxException e) {
            throw new FilterParser.FilterSyntaxException(
                    "Failed to compile regular expression for selector \"%s\": error parsing regexp: %s: `%s`"
                            .formatted(match.selectorText(), e.getDescription(), e.getPattern()));
        }
    }

    private static long number(Match match) throws FilterParser.FilterSyntaxException {
        try {
            return Long.decode(match.value());
        } catch (NumberFormatException e) {
            boolean tooLarge = match.value().matches("-?[0-9]+");
            throw coercionError(match, "ParseInt", tooLarge ? "value out of range" : "invalid syntax");
        }
    }

    private static FilterParser.FilterSyntaxException coercionError(Match match, String function, String reason) {
        return new FilterParser.FilterSyntaxException(
                "Failed to coerce value \"%s\" for selector \"%s\": strconv.%s: parsing \"%s\": %s"
                        .formatted(match.value(), match.selectorText(), function, match.value(), reason));
    }

    private static void requireOperator(Match match, Operator... allowed) throws FilterParser.FilterSyntaxException {
        if (!List.of(allowed).contains(match.operator())) {
            throw wrongOperator(match);
        }
    }

    private static FilterParser.FilterSyntaxException wrongOperator(Match match) {
        return new FilterParser.FilterSyntaxException("Invalid match operator \"%s\" for selector \"%s\""
                .formatted(match.operatorText(), match.selectorText()));
    }

    private static FilterParser.FilterSyntaxException invalidSelector(Match match) {
        return new FilterParser.FilterSyntaxException("Selector \"%s\" is not valid".formatted(match.selectorText()));
    }
}
