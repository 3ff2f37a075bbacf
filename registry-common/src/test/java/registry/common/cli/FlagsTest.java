package registry.common.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that {@link Flags} follows the parsing rules of Go's flag package (pkg.go.dev/flag). */
class FlagsTest {
    private final Flags flags = new Flags("""
                    -data-dir=<value> A directory.
                    -server A switch: a=b.
                    -port=<number> A port.
                    -join=<value>... Nodes.
                    -file=<value>... Files.
                    -format=<pretty|json> A choice.
                    """);

    private Flags parse(String... words) {
        flags.parse(List.of(words), Flags.Trailing.NONE);
        return flags;
    }

    @ParameterizedTest
    @ValueSource(strings = {"-data-dir /x", "-data-dir=/x", "--data-dir /x", "--data-dir=/x"})
    void acceptsValueAfterSpaceOrEqualsSign(String line) {
        assertThat(parse(line.split(" ", -1)).get("data-dir")).isEqualTo("/x");
    }

    @Test
    void rejectsDefinitionThatIsNotAFlag() {
        assertThatThrownBy(() -> new Flags("A second line of the command's description."))
                .hasMessageContaining("expected a flag definition");
    }

    @Test
    void booleanFlagTakesValueOnlyAfterEqualsSign() {
        parse("-server", "false");
        assertThat(flags.isOn("server")).isTrue();
        assertThat(flags.arguments()).containsExactly("false");
        assertThat(parse("-server=false").isOn("server")).isFalse();
    }

    @Test
    void stopsAtFirstPositionalArgument() {
        parse("-server", "child", "-c", "-server=false");
        assertThat(flags.isOn("server")).isTrue();
        assertThat(flags.arguments()).containsExactly("child", "-c", "-server=false");
    }

    @Test
    void treatsDashAsArgumentAndDoubleDashAsTerminator() {
        assertThat(parse("-").arguments()).containsExactly("-");
        assertThat(parse("--", "-server").arguments()).containsExactly("-server");
    }

    @Test
    void lastValueWinsUnlessFlagIsRepeatable() {
        parse("-data-dir=a", "-join=a", "-data-dir=b", "-join", "b");
        assertThat(flags.get("data-dir")).isEqualTo("b");
        assertThat(flags.all("join")).containsExactly("a", "b");
    }

    @ParameterizedTest
    @CsvSource({
        "00, 0",
        "+7, 7",
        "-1, -1",
        "010, 8",
        "0o17, 15",
        "0xFF, 255",
        "0b11, 3",
        "18446744073709551615, 18446744073709551615"
    })
    void convertsNumberToDecimal(String text, String decimal) {
        assertThat(parse("-port=" + text).get("port")).isEqualTo(decimal);
    }

    @Test
    void preservesOrderAcrossFlags() {
        parse("-file=1", "-join=2", "-port=3", "-file=4");
        assertThat(flags.inOrder(Set.of("file", "join"))).containsExactly("1", "2", "4");
    }

    @Test
    void acceptsEmptyValueAndValueWithDash() {
        assertThat(parse("-data-dir=").get("data-dir", "absent")).isEmpty();
        assertThat(parse("-data-dir", "-server").get("data-dir")).isEqualTo("-server");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "-nope | flag provided but not defined: -nope",
                "--nope=1 | flag provided but not defined: -nope",
                "-data-dir | flag needs an argument: -data-dir",
                "-server=maybe | invalid boolean value \"maybe\" for -server: parse error",
                "-format=xml | Invalid format, valid formats are: pretty, json",
                "-port=x | invalid value \"x\" for flag -port: parse error",
                "-port=08 | invalid value \"08\" for flag -port: parse error",
                "-port=0x-1 | invalid value \"0x-1\" for flag -port: parse error",
                "---x | bad flag syntax: ---x",
                "-=x | bad flag syntax: -=x"
            })
    void reportsErrorsWithGoMessages(String word, String message) {
        assertThatThrownBy(() -> parse(word))
                .isInstanceOf(Flags.UsageException.class)
                .hasMessage(message);
    }

    @ParameterizedTest
    @ValueSource(strings = {"-h", "-help", "--help"})
    void recognizesHelpFlags(String word) {
        assertThat(flags.parse(List.of("-server", word), Flags.Trailing.NONE)).isFalse();
    }
}
