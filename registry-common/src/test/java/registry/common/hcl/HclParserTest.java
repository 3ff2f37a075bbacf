package registry.common.hcl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.fail;

import java.nio.charset.StandardCharsets;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;

class HclParserTest {
    private static final String CONFIG = """
            # a node
            node_name = "web-1" // behind
            server    = true
            ports { http = 8500 dns = -1 }
            retry_join = ["10.0.0.1", /* two */ "10.0.0.2",]
            service {
              name = "web"
              port = 8080
              meta { version = "1.2" }
              check = { http = "http://localhost/${x}/\\"q\\"", interval = "10s" }
            }
            watches = [
              { type = "key", key = "a", args = ["sh", "-c", <<-EOF
                cat
                  done
                EOF
                ] },
            ]
            limits { rpc_rate = 1.5e2, mask = 0x1F }
            """;

    private static String json(String hcl) {
        try {
            return HclParser.parse(hcl).toString();
        } catch (HclParser.SyntaxException e) {
            throw new AssertionError(e.line() + ":" + e.column() + ": " + e.getMessage(), e);
        }
    }

    @Test
    void parsesConfigurationIntoJsonTree() {
        assertThat(json(CONFIG))
                .isEqualTo("{\"node_name\":\"web-1\",\"server\":true,\"ports\":{\"http\":8500,\"dns\":-1},"
                        + "\"retry_join\":[\"10.0.0.1\",\"10.0.0.2\"],"
                        + "\"service\":{\"name\":\"web\",\"port\":8080,\"meta\":{\"version\":\"1.2\"},"
                        + "\"check\":{\"http\":\"http://localhost/${x}/\\\"q\\\"\",\"interval\":\"10s\"}},"
                        + "\"watches\":[{\"type\":\"key\",\"key\":\"a\",\"args\":[\"sh\",\"-c\",\"cat\\n  done\\n\"]}],"
                        + "\"limits\":{\"rpc_rate\":150.0,\"mask\":31}}");
    }

    @Test
    void collectsRepeatedBlocksIntoList() {
        assertThat(json("a { x = 1 } a { x = 2 }\na = { x = 3 }")).isEqualTo("{\"a\":[{\"x\":1},{\"x\":2},{\"x\":3}]}");
        assertThat(json("key \"a\" { policy = \"read\" }\nkey \"\" \"b\" { y = false }"))
                .isEqualTo("{\"key\":[{\"a\":{\"policy\":\"read\"}},{\"\":{\"b\":{\"y\":false}}}]}");
        assertThat(json("a = 1\na = 2")).isEqualTo("{\"a\":2}");
        assertThat(json("\"quoted name\" = 1")).isEqualTo("{\"quoted name\":1}");
    }

    @ParameterizedTest
    @CsvSource(
            quoteCharacter = '`',
            value = {
                "`a = \"\\u00e9\\t\\x41\\101\\U0001F600\"`, `{\"a\":\"é\\tAA\uD83D\uDE00\"}`",
                "`a = \"${b(\"c\")} d\"`, `{\"a\":\"${b(\"c\")} d\"}`",
                "`a = \"\\xc3\\251\"`, `{\"a\":\"é\"}`",
                "`a = [1] a = [] a = [2]`, `{\"a\":[1,2]}`",
                "`a {} a = [{}] a {}`, `{\"a\":[{},{},{}]}`",
                "` {\"a\": [1], \"a\": [2,], \"b\": null,}`, `{\"a\":[1,2],\"b\":null}`",
                "`{\"a\": \"${\"}`, `{\"a\":\"${\"}`",
                "`a = <<-A\nA\n A \n A`, `{\"a\":\"A\\n A \\n\"}`",
                "`a = 010`, `{\"a\":8}`",
                "`a = -7`, `{\"a\":-7}`",
                "`a = 18446744073709551615`, `{\"a\":18446744073709551615}`",
                "`a = []`, `{\"a\":[]}`",
                "`a {}`, `{\"a\":{}}`",
                "`a-b.c_d = true`, `{\"a-b.c_d\":true}`",
                "``, `{}`",
            })
    void parsesEachValueType(String hcl, String expected) {
        String tree = json(hcl == null ? "" : hcl);
        assertThat(tree.replace("\\\"c\\\"", "\"c\"")).isEqualTo(expected);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "`a = `|1|5|`found the end of the input, expected a value`",
                "`a = 1\n\n  b c`|3|6|`found the end of the input, expected '=' or '{' after a name`",
                "`service {\n name = \"x\"\n`|3|1|`found the end of the input, expected '}'`",
                "`a = [1 2]`|1|8|`found a word, expected ',' or ']'`",
                "`a = web`|1|5|`found a word, expected a value; strings must be in double quotes`",
                "`a = \"x\nb = 1`|1|5|`unterminated string`",
                "`a = \"\\q\"`|1|6|`invalid escape sequence`",
                "`a = \"\\u12\"`|1|6|`escape sequence has too few digits`",
                "`a = \"\\xe9\"`|1|6|`escape sequences are not valid UTF-8`",
                "`a = \"\\ud83d\\ude00\"`|1|6|`escape sequence is not a valid code point`",
                "`{\"a\": 1\n`|2|1|`found the end of the input, expected ',' or '}'`",
                "`{\"a\": 1} {}`|1|10|`found '{', expected the end of the input`",
                "`{\"a\": [[1]]}`|1|8|`found a list in a list, which is not supported`",
                "`}`|1|1|`found '}', expected a name`",
                "`a b = 1`|1|5|`found '=' after a block label, expected '{'`",
                "`a = 1x`|1|5|`invalid number; strings must be in double quotes`",
                "`/* a`|1|1|`unterminated comment`",
                "`a = <<EOF\nx`|1|5|`unterminated heredoc: missing the end marker EOF`",
                "`a = <<\nx`|1|5|`expected a heredoc marker such as <<EOF, then a newline`",
                "`a = 'x'`|1|5|`found \"'\", expected a value; strings must be in double quotes`",
                "`a = /x`|1|5|`found \"/\", expected a value; strings must be in double quotes`",
            })
    void reportsLineAndColumnOfSyntaxError(String hcl, int line, int column, String message) {
        assertThatThrownBy(() -> HclParser.parse(hcl)).isInstanceOfSatisfying(HclParser.SyntaxException.class, e -> {
            assertThat(e).hasMessage(message);
            assertThat(e.line()).isEqualTo(line);
            assertThat(e.column()).isEqualTo(column);
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"a {", "[", "[{b = [", "\"a\" "})
    void rejectsDeepNesting(String nest) {
        assertThatThrownBy(() -> HclParser.parse((nest.startsWith("[") ? "a = " : "") + nest.repeat(100_000)))
                .isInstanceOf(HclParser.SyntaxException.class)
                .hasMessage("nested too deeply");
    }

    /**
     * The parser must reject an overlong number without converting it. Conversion takes quadratic time, and ACL rules
     * are untrusted input.
     */
    @Test
    void rejectsOverlongNumber() {
        assertThatThrownBy(() -> HclParser.parse("a = " + "1".repeat(500_000)))
                .isInstanceOf(HclParser.SyntaxException.class)
                .hasMessage("invalid number; strings must be in double quotes");
    }

    /** Checks that random input either parses or fails with a syntax error on a line within the input. */
    @Test
    @Tag("verify")
    void throwsOnlySyntaxExceptionForRandomInput() {
        long seed = Long.getLong("registry.seed", 1);
        var random = new SplittableRandom(seed);
        String alphabet = "{}[]=,\"\\<-$#/* \n\tabE019.xué\0\uD83D";
        for (int round = 0; round < 20_000; round++) {
            var text = new StringBuilder(round % 2 == 0 ? CONFIG : "");
            for (int i = random.nextInt(20); i >= 0; i--) {
                int position = random.nextInt(text.length() + 1);
                if (random.nextBoolean() || position == text.length()) {
                    text.insert(position, alphabet.charAt(random.nextInt(alphabet.length())));
                } else {
                    text.delete(position, Math.min(text.length(), position + random.nextInt(8)));
                }
            }
            try {
                Json.tree(HclParser.parse(text.toString()).toString().getBytes(StandardCharsets.UTF_8));
            } catch (HclParser.SyntaxException e) {
                long lines = text.chars().filter(c -> c == '\n').count() + 1;
                assertThat((long) e.line()).as("seed %d", seed).isBetween(1L, lines);
            } catch (RuntimeException e) {
                fail("seed " + seed + ": " + text, e);
            }
        }
    }
}
