package registry.haproxy;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import registry.common.cli.Flags;

class ManualPagesTest {
    @Test
    void manualListsCommandsAndOptions() {
        assertThat(ManualPages.PAGES.manual())
                .startsWith(".TH REGISTRY\\-HAPROXY 1 ")
                .contains(".SS \"check [options]\"\n", ".B \\-schema\n")
                .containsOnlyOnce(".B \\-config=<value>\n")
                .doesNotContain("@");
    }

    @ParameterizedTest
    @CsvSource({
        "registry-haproxy s, status",
        "registry-haproxy check -s, -schema",
        "registry-haproxy check -config x -a, -as",
        "registry-haproxy nonsense -, ''"
    })
    void bashCompletesCommandsAndOptions(String typed, String offered) throws Exception {
        List<String> words = List.of(typed.split(" ", -1));
        String script = ManualPages.completion()
                + "COMP_WORDS=(%s)\nCOMP_CWORD=%d\n_registry_haproxy\necho \"${COMPREPLY[@]}\"\n"
                        .formatted(typed, words.size() - 1);
        Process bash = new ProcessBuilder("bash", "--norc", "-c", script).start();
        assertThat(new String(bash.getInputStream().readAllBytes(), UTF_8).strip())
                .isEqualTo(offered);
    }

    @Test
    void everyCommandHasValidExamples() {
        for (String command : HaproxyMain.COMMANDS.names()) {
            assertThat(HaproxyMain.COMMANDS.examples(command))
                    .as(command)
                    .isNotEmpty()
                    .allSatisfy(example -> {
                        List<String> words = List.of(example.split(" ", -1));
                        Flags flags = HaproxyMain.COMMANDS.flags(command);
                        assertThat(words).startsWith(command);
                        assertThat(flags.parse(words.subList(1, words.size()), Flags.Trailing.ALL))
                                .isTrue();
                        assertThat(flags.arguments()).isEmpty();
                    });
        }
    }
}
