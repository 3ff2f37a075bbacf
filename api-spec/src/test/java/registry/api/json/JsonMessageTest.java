package registry.api.json;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import java.nio.charset.StandardCharsets;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;

class JsonMessageTest {
    static Stream<Arguments> invalidDocuments() {
        return Stream.of(
                arguments("[".repeat(65), "Document nesting depth (65) exceeds the maximum allowed (64)"),
                arguments("[" + "1".repeat(1001) + "]", "exceeds the maximum allowed (1000)"),
                arguments("[NaN]", "Non-standard token 'NaN'"),
                arguments("[+1]", "does not allow numbers to have plus signs"),
                arguments("// comment", "maybe a (non-standard) comment?"),
                arguments("[\u001e]", "is allowed between tokens"),
                arguments("{]", "expected '}'"),
                arguments("[1", "expected close marker for Array"),
                arguments("{} {}", "Trailing token found after value"));
    }

    @ParameterizedTest(name = "{1}")
    @MethodSource("invalidDocuments")
    void omitsClassesAndOptionsOfJackson(String json, String ending) {
        var reader = Json.mapper().reader().with(DeserializationFeature.FAIL_ON_TRAILING_TOKENS);
        var failure = catchThrowableOfType(
                JacksonException.class, () -> reader.readTree(json.getBytes(StandardCharsets.UTF_8)));

        assertThat(Json.message(failure)).endsWith(ending).doesNotContain("`", "Feature");
    }
}
