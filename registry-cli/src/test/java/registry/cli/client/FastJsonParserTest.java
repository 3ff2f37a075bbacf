package registry.cli.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.UncheckedIOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import registry.api.json.Json;

class FastJsonParserTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "[]",
                " { } ",
                "{\"a\":[1,-2,{\"b\":null}],\"c\":true,\"d\":false}",
                "[\"\", \"ä€\", \"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00e4\\ud83d\\ude00\"]",
                "[2147483647,2147483648,9223372036854775807,18446744073709551615,1.5,-0,1e3]",
                "{\"a\":1,\"a\":2}",
                "\"text\"",
            })
    void parsesValidJsonLikeJackson(String json) {
        assertThat(FastJsonParser.read(json.getBytes(UTF_8)))
                .isEqualTo(Json.tree(json.getBytes(UTF_8)));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"{\"a\" 1}", "[1,]", "[01]", "[\"a", "[\"\\x\"]", "tru", "[\"\\u+123\"]"})
    void rejectsInvalidJson(String json) {
        assertThatThrownBy(() -> FastJsonParser.read(json.getBytes(UTF_8)))
                .isInstanceOf(UncheckedIOException.class);
    }
}
