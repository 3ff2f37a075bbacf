package registry.cli;

import registry.agent.Version;
import registry.common.cli.HelpPages;
import registry.common.cli.MarkdownReference;

/**
 * Prints the manual page ({@code man}), the command reference ({@code markdown}) or the bash
 * completion script.
 */
final class ManualPages {
    static final HelpPages PAGES = new HelpPages(Main.class, "registry", Main.COMMANDS);

    private static final String INTRODUCTION =
            "Each command also prints this information with `-h`. For environment variables, exit codes and output formats, see [CLI conventions](cli-conventions.md).";

    private ManualPages() {}

    public static void main(String[] args) {
        String page =
                switch (args[0]) {
                    case "man" -> PAGES.manual();
                    case "markdown" ->
                            new MarkdownReference("registry", Main.COMMANDS).render(INTRODUCTION);
                    default -> CompletionCommand.script("bash");
                };
        System.out.print(page.replace("@VERSION@", Version.REGISTRY));
    }
}
