package registry.haproxy;

import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.common.cli.HelpPages;
import registry.common.cli.MarkdownReference;
import registry.common.os.TextFiles;

/** Prints the manual page ({@code man}), the command reference ({@code markdown}) or the bash completion script. */
final class ManualPages {
    static final HelpPages PAGES = new HelpPages(HaproxyMain.class, HaproxyMain.PROGRAM, HaproxyMain.COMMANDS);

    private static final String INTRODUCTION =
            "Each command also prints this information with `-h`. The configuration file is described in [registry-haproxy configuration](haproxy-configuration.md).";

    private ManualPages() {}

    public static void main(String[] args) {
        System.out.print(
                switch (args[0]) {
                    case "man" -> PAGES.manual();
                    case "markdown" ->
                        new MarkdownReference(HaproxyMain.PROGRAM, HaproxyMain.COMMANDS)
                                .render(INTRODUCTION, Map.of("Commands", HaproxyMain.COMMANDS.subcommands("")));
                    default -> completion();
                });
    }

    /** Returns the bash completion script, which lists the commands and the flags of each. */
    static String completion() {
        var cases = new StringBuilder(completionCase("", HaproxyMain.COMMANDS.names().stream()));
        for (String command : HaproxyMain.COMMANDS.names()) {
            Stream<String> flags =
                    HaproxyMain.COMMANDS.flags(command).names().stream().map(name -> "-" + name);
            cases.append(completionCase(command, flags));
        }
        return TextFiles.resource(HaproxyMain.class, "completion.bash").replace("# @COMMANDS@\n", cases);
    }

    private static String completionCase(String command, Stream<String> words) {
        return "        '%s') words='%s' ;;\n".formatted(command, words.sorted().collect(Collectors.joining(" ")));
    }
}
