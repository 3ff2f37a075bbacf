package registry.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.cli.Flags;

/** Tests help texts, their examples, and usage errors. */
class HelpTest {
    private static final Pattern SHELL_WORD = Pattern.compile("(?:'[^']*'|\"[^\"]*\"|\\S)+");

    @AutoClose
    private CommandLine line;

    @BeforeEach
    void start() throws IOException {
        line = new CommandLine();
    }

    @Test
    void everyCommandHasExamplesThatParse() {
        for (String command : Main.ACTIONS.keySet()) {
            assertThat(Main.COMMANDS.examples(command)).as(command).isNotEmpty().allSatisfy(example -> {
                List<String> words = SHELL_WORD
                        .matcher(example)
                        .results()
                        .map(MatchResult::group)
                        .takeWhile(word -> !word.equals(">"))
                        .toList();
                List<String> path = Main.COMMANDS.commandPath(words);
                assertThat(String.join(" ", path)).isEqualTo(command);
                Flags flags = Main.COMMANDS.flags(command);
                assertThat(flags.parse(words.subList(path.size(), words.size()), Main.trailingFlags(command)))
                        .isTrue();
                assertThat(flags.arguments()).noneMatch(argument -> argument.startsWith("-"));
            });
        }
    }

    @Test
    void everyHelpTextShowsAnExample() {
        // The connect group is unsupported and has no commands.
        for (String name : Main.COMMANDS.names().stream()
                .filter(each -> !each.equals("connect"))
                .toList()) {
            assertThat(line.run((name + " -h").split(" ")).out()).contains("\nExamples:\n  consul " + name);
        }
    }

    @Test
    void listsConnectionFlagsSeparately() {
        String[] sections = line.run("kv", "get", "-h").out().split("\nConnection options:\n", -1);
        assertThat(sections).hasSize(2);
        assertThat(sections[0]).contains("\nOptions:\n", "  -recurse\n").doesNotContain("-token");
        assertThat(sections[1])
                .contains("  -token=<value>\n", "  -datacenter=<value>\n")
                .doesNotContain("-recurse");
        assertThat(Stream.of(sections).flatMap(String::lines)).allMatch(each -> each.length() <= 80);
        assertThat(line.run("keygen", "-h").out()).doesNotContain("ptions");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    stauts | 127 | Unknown command "consul stauts". | Did you mean "consul status"? | consul
                    kv gte a | 1 | Unknown command "consul kv gte". | Did you mean "consul kv get"? | consul kv
                    acl token lst | 1 | Unknown command "consul acl token lst". | Did you mean "consul acl token list"? | consul acl token
                    kv get -recurce a | 1 | flag provided but not defined: -recurce | Did you mean -recurse? | consul kv get
                    join | 1 | At least one address to join must be specified. | Example: consul join 10.0.0.11 10.0.0.12 | consul join
                    """)
    void usageErrorShowsMistakeSuggestionAndHelpHint(
            String args, int code, String mistake, String suggestion, String helpCommand) {
        var result = line.run(args.split(" "));
        assertThat(result.code()).isEqualTo(code);
        assertThat(result.err().lines())
                .hasSizeLessThanOrEqualTo(5)
                .contains(mistake, suggestion)
                .endsWith("Run \"" + helpCommand + " -h\" for help.");
    }

    @Test
    void suggestsNothingIfNoCommandIsSimilar() {
        assertThat(line.run("logs").err()).contains("Unknown command").doesNotContain("Did you mean");
    }
}
