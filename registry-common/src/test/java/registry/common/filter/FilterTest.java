package registry.common.filter;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.ApiException;
import registry.api.NodeService;
import registry.api.json.Json;

class FilterTest {
    private static final NodeService WEB = Json.read("""
                    {"ID":"web1","Service":"web","Tags":["primary","v1"],"Address":"10.0.0.1",
                     "Meta":{"version":"4","a-b":"x y"},"Port":8000,"Weights":{"Passing":1,"Warning":2}}
                    """.getBytes(UTF_8), NodeService.class);

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '~',
            value = {
                "Service == web | true",
                "Service==\"web\" | true",
                "Service != web | false",
                "Service == Web | false",
                "eb in Service | true",
                "Service contains eb | true",
                "Service not contains eb | false",
                "Service matches \"^w.b$\" | true",
                "Service not matches `^w` | false",
                "Port == 8000 | true",
                "Port != 8000 | false",
                "EnableTagOverride == f | true",
                "primary in Tags | true",
                "prim in Tags | false",
                "zz not in Tags | true",
                "Tags contains v1 | true",
                "Tags is not empty | true",
                "Meta is empty | false",
                "version in Meta | true",
                "Meta.version == 4 | true",
                "Meta[\"a-b\"] == \"x y\" | true",
                "Meta.none == 4 | false",
                "Meta.none != 4 | true",
                "4 in Meta.none | false",
                "Meta.none matches 4 | false",
                "Meta.none not matches 4 | true",
                "TaggedAddresses is empty | true",
                "TaggedAddresses.lan.Port == 1 | false",
                "TaggedAddresses.lan.Port != 1 | true",
                "Weights.Warning == 2 | true",
                "not Service == web | false",
                "not not Service == web | true",
                "Port == 1 or Service == web and Port == 8000 | true",
                "(Port == 1 or Service == web) and Port == 1 | false",
                "not ( Port == 1 ) and Service == web | true",
            })
    void evaluatesFiltersLikeConsul(String filter, boolean expected) {
        assertThat(Filter.of(filter, NodeService.class).test(WEB)).isEqualTo(expected);
    }

    record Values(
            @Nullable String text,
            int number,
            boolean flag,
            @Nullable List<String> list,
            @Nullable Map<String, String> map) {}

    record Row(Values plain, @Nullable Values absent, Map<String, Values> keyed, List<Values> elements) {}

    /**
     * The expected results are those of {@code evaluate.go} in go-bexpr 0.1.2, which Consul uses. The exception is
     * {@code matches} on a missing key, which is true there and false in later versions.
     */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # Operator           | Negated operator         | Missing | Null or empty
            $.Text == a          | $.Text != a              | false   | false
            $.Text == ``         | $.Text != ``             | false   | true
            a in $.Text          | a not in $.Text          | false   | false
            `` in $.Text         | `` not in $.Text         | false   | true
            $.Text contains a    | $.Text not contains a    | false   | false
            $.Text contains ``   | $.Text not contains ``   | false   | true
            $.Text matches a     | $.Text not matches a     | false   | false
            $.Text matches `.*`  | $.Text not matches `.*`  | false   | true
            $.Number == 0        | $.Number != 0            | false   | true
            $.Flag == false      | $.Flag != false          | false   | true
            `` in $.List         | `` not in $.List         | false   | false
            $.List contains a    | $.List not contains a    | false   | false
            $.List is empty      | $.List is not empty      | true    | true
            `` in $.Map          | `` not in $.Map          | false   | false
            $.Map contains a     | $.Map not contains a     | false   | false
            $.Map is empty       | $.Map is not empty       | true    | true
            $.Map.key == ``      | $.Map.key != ``          | false   | false
            """)
    void evaluatesMissingNullAndEmptyValues(String plain, String negated, boolean ifMissing, boolean ifEmpty) {
        var nulls = new Values(null, 0, false, null, null);
        var row = new Row(nulls, null, Map.of("blank", new Values("", 0, false, List.of(), Map.of())), List.of());

        Map.of("Keyed.none", ifMissing, "Absent", ifMissing, "Plain", ifEmpty, "Keyed.blank", ifEmpty)
                .forEach((selector, expected) -> {
                    assertResult(plain.replace("$", selector), row, expected);
                    assertResult(negated.replace("$", selector), row, !expected);
                });
        // A list without elements has none that satisfies either condition.
        assertResult(plain.replace("$", "Elements"), row, false);
        assertResult(negated.replace("$", "Elements"), row, false);
    }

    private static void assertResult(String filter, Row row, boolean expected) {
        assertThat(Filter.of(filter, Row.class).test(row)).as(filter).isEqualTo(expected);
        assertThat(Filter.of("not " + filter, Row.class).test(row))
                .as("not %s", filter)
                .isEqualTo(!expected);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '~',
            ignoreLeadingAndTrailingWhitespace = false,
            value = {
                "xx|character 3: expected an operator, found end of input",
                "bad |character 5: expected an operator, found end of input",
                "Foo == x|Selector \"Foo\" is not valid",
                "Weights == x|Selector \"Weights\" is not valid",
                "Meta.version is not empty|Invalid match operator \"Is Not Empty\" for selector \"Meta.version\"",
                "Port == abc|Failed to coerce value \"abc\" for selector \"Port\": strconv.ParseInt: parsing \"abc\": invalid syntax",
            })
    void invalidFilterErrorStatesCause(String filter, String message) {
        assertThatThrownBy(() -> Filter.of(filter, NodeService.class))
                .isInstanceOf(ApiException.class)
                .hasMessage("Failed to create boolean expression evaluator: " + message);
    }

    @Test
    void rejectsExcessiveDepthLengthOrRepetition() {
        String ok = "(".repeat(16) + "Port == 1" + ")".repeat(16);
        assertThat(Filter.of(ok, NodeService.class).test(WEB)).isFalse();
        for (String bad : List.of(
                "(" + ok + ")",
                "(".repeat(4000),
                "not ".repeat(17) + "Port == 1",
                "Service == " + "x".repeat(66_000),
                "Service matches `((a{1000}){1000}){1000}`",
                "Service matches `" + "(".repeat(2000) + "`",
                "Service matches `\\Q[\\E(a{300}){300}`",
                "Service matches `a{1000}(?i){9}(?i){9}`",
                "Service matches `a{1000}\\Q\\E{9}`",
                "Service matches `([]a)]{100}){100}`",
                "ID matches `a{1000}` or ".repeat(6) + "Port == 1",
                "Service matches `a**[`")) {
            assertThatThrownBy(() -> Filter.of(bad, NodeService.class)).isInstanceOf(ApiException.class);
        }
    }

    /** The timeout is for U+1C80 to U+1C88, whose case RE2/J 1.8 folded in an endless loop. */
    @ParameterizedTest
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    @CsvSource(delimiter = '|', textBlock = """
            [a-zà-ÿ]+ | CAFÉ
            [а-яё]{1,63} | ЁЛКА
            [α-ω]+ | ΔΕΛΤΑ
            [ա-ֆ]+ | ԲԱՌ
            ([一-鿿][가-힣]){1,200} | 名한
            [\\x{10428}-\\x{1044F}] | 𐐀
            [\\x{80}-\\x{10FFFF}]-[\\x{80}-\\x{10FFFF}]-[^\\x{80}-\\x{10FFFF}] | é-ß-a
            (\\pL\\p{Nd}){1,200} | я1
            \\x{1C80}[\\x{1C81}-\\x{1C88}] | \u1c80\u1c84
            """)
    void matchesAnyAlphabetIgnoringCase(String regex, String name) {
        Predicate<NodeService> filter = Filter.of("Service matches `(?i)^" + regex + "$`", NodeService.class);
        assertThat(filter)
                .accepts(Json.of(NodeService.class, json -> json.put("Service", name)))
                .rejects(Json.of(NodeService.class, json -> json.put("Service", "0")));
    }

    @ParameterizedTest
    @CsvSource({"[\\x{2000}-\\x{1E000}], 17", "[^\u2000-\ud7ff], 41", "\\P{Ll}, 95", "[\\pL], 95"})
    void limitsClassesThatAreSlowToCompile(String characterClass, int maxCount) {
        String largest = "(?i)" + characterClass.repeat(maxCount);
        assertThat(BoundedRegex.compile(largest).matches("")).isFalse();
        // RE2/J builds the classes before it notices an unclosed group.
        for (String excess : List.of(characterClass, "(" + characterClass, characterClass + "{0}")) {
            assertThatThrownBy(() -> BoundedRegex.compile(largest + excess + characterClass.repeat(5)))
                    .hasMessageContaining("expression too large");
        }
        String filter = String.join(" or ", Collections.nCopies(3, "ID matches `" + largest + "`"));
        assertThatThrownBy(() -> Filter.of(filter, NodeService.class)).hasMessageContaining("combined compiled size");
    }

    @Test
    void acceptsManyWideRangesThatAreCaseSensitive() {
        assertThat(BoundedRegex.compile("[b-\\x{1E000}]".repeat(1_000)).matches("b".repeat(1_000)))
                .isTrue();
    }

    /**
     * Filters with thousands of terms must work, because Dapr sends a single filter that lists every application it
     * resolves.
     */
    @Test
    void evaluatesFilterWithThousandsOfTerms() {
        Predicate<NodeService> any = Filter.of("ID==x or ".repeat(7000) + "ID != x", NodeService.class);
        Predicate<NodeService> all = Filter.of("ID!=x and ".repeat(6000) + "ID == x", NodeService.class);
        assertThat(any.test(WEB)).isTrue();
        assertThat(all.test(WEB)).isFalse();
    }

    /** This expression takes about 1,000 steps per character, or 0.2 s for a 4 KB value. */
    @Test
    @Tag("verify")
    void abortsEvaluationAfterTimeout() {
        Predicate<NodeService> costly = Filter.of("Service matches `((x?){20}){20}y`", NodeService.class);
        byte[] json = ("{\"Service\":\"" + "x".repeat(4_096) + "\"}").getBytes(UTF_8);
        NodeService named = Json.read(json, NodeService.class);

        assertThatThrownBy(() -> Stream.generate(() -> named)
                        .limit(10_000)
                        .filter(costly)
                        .count())
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("timed out after 2 s");
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void rejectsComparisonThatIsTooExpensiveForOneValue(boolean isRegex) {
        NodeService row = Json.of(NodeService.class, json -> json.put("Address", "a".repeat(1_000_000)));
        String costly = isRegex ? "Address matches `(?:a?){450}b`" : "Address contains " + "a".repeat(60_000) + "b";
        assertThatThrownBy(() -> Filter.of(costly, NodeService.class).test(row))
                .isInstanceOf(ApiException.class)
                .hasMessageContaining("a value of \"Address\" has 1000000 characters");
        String cheap = isRegex ? "Address matches `^a+`" : "Address contains aaa";
        assertThat(Filter.of(cheap, NodeService.class).test(row)).isTrue();
    }

    /** Each comparison is allowed, but all of them together would run for minutes. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    @Tag("verify")
    void timeoutAppliesWithinOneRow() {
        NodeService row = Json.of(NodeService.class, json -> json.put("ID", "a".repeat(1_000_000)));
        String costly = String.join(" or ", Collections.nCopies(1_000, "ID matches `a.b`"));
        assertThatThrownBy(() -> Filter.of(
                                costly + (" or ID contains " + "a".repeat(400) + "b").repeat(100), NodeService.class)
                        .test(row))
                .hasMessageContaining("timed out after 2 s");
    }

    @Test
    void randomInputCompilesOrFailsWithApiException() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        String[] words = {
            "Service", "Port", "Meta", ".", "version", "==", "!=", " ", " ", " in ", " not ",
            " contains ", " matches ", " is ", "empty", "(", ")", " and ", " or ", "[", "]", "\"",
            "`", "\\", "1", "-", "é", "\n", "*", "{9,}"
        };
        for (int i = 0; i < 50_000; i++) {
            var text = new StringBuilder();
            for (int n = random.nextInt(14); n >= 0; n--) {
                text.append(words[random.nextInt(words.length)]);
            }
            try {
                boolean _ = Filter.of(text.toString(), NodeService.class).test(WEB);
            } catch (ApiException e) {
                assertThat(e.text()).as("seed %s: %s", seed, text).startsWith("Failed to create");
            }
        }
    }

    @Test
    void booleanOperatorsMatchReferenceEvaluation() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new Random(seed);
        for (int i = 0; i < 5_000; i++) {
            var text = new StringBuilder();
            boolean expected = or(random, text, 5);
            assertThat(Filter.of(text.toString(), NodeService.class).test(WEB))
                    .as("seed %s: %s", seed, text)
                    .isEqualTo(expected);
        }
    }

    private static boolean or(Random random, StringBuilder out, int depth) {
        boolean value = and(random, out, depth);
        for (int n = random.nextInt(3); n > 0; n--) {
            out.append(" or ");
            value |= and(random, out, depth);
        }
        return value;
    }

    private static boolean and(Random random, StringBuilder out, int depth) {
        boolean value = unary(random, out, depth);
        for (int n = random.nextInt(3); n > 0; n--) {
            out.append(" and ");
            value &= unary(random, out, depth);
        }
        return value;
    }

    private static boolean unary(Random random, StringBuilder out, int depth) {
        return switch (depth == 0 ? 3 : random.nextInt(6)) {
            case 0 -> {
                out.append("not ");
                yield !unary(random, out, depth - 1);
            }
            case 1 -> {
                out.append('(');
                boolean value = or(random, out, Math.min(depth - 1, 1));
                out.append(')');
                yield value;
            }
            default -> {
                boolean value = random.nextBoolean();
                out.append(value ? "Port == 8000" : "Service == no");
                yield value;
            }
        };
    }
}
