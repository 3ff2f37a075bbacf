package registry.cli;

import registry.agent.Version;
import registry.common.cli.HelpPages;
import registry.common.cli.MarkdownReference;

/**
 * Prints the manual page ({@code man}), the command reference ({@code markdown}) or a completion script ({@code bash},
 * {@code zsh} or {@code fish}).
 */
final class ManualPages {
    static final HelpPages PAGES = new HelpPages(Main.class, "registry", Main.COMMANDS);

    private static final String INTRODUCTION =
            "To show the help for a command in your terminal, run the command with `-h`. For environment variables, exit codes and output formats, see [CLI conventions](cli-conventions.md).";

    private ManualPages() {}

    public static void main(String[] args) {
        String page = switch (args[0]) {
            case "man" -> PAGES.manual();
            case "markdown" -> new MarkdownReference("registry", Main.COMMANDS).render(INTRODUCTION, Main.sections());
            default -> CompletionCommand.script(args[0]);
        };
        System.out.print(page.replace("@VERSION@", Version.REGISTRY));
    }
}
