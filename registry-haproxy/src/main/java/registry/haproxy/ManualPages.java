package registry.haproxy;

import registry.common.cli.HelpPages;
import registry.common.cli.MarkdownReference;

/**
 * Prints the manual page ({@code man}), the command reference ({@code markdown}) or the bash
 * completion script.
 */
final class ManualPages {
    static final HelpPages PAGES =
            new HelpPages(HaproxyMain.class, HaproxyMain.COMMANDS, "+common");

    private static final String INTRODUCTION =
            "Each command also prints this information with `-h`. The configuration file is described in [registry-haproxy configuration](haproxy-configuration.md).";

    private ManualPages() {}

    public static void main(String[] args) {
        System.out.print(
                switch (args[0]) {
                    case "man" -> PAGES.manual();
                    case "markdown" ->
                            new MarkdownReference(
                                            "registry-haproxy", PAGES.commands(), PAGES.shared())
                                    .render(INTRODUCTION);
                    default -> PAGES.completion();
                });
    }
}
