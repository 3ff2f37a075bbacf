package registry.cli;

import registry.agent.Version;
import registry.common.cli.HelpPages;

/** Prints the manual page ({@code man}) or the completion for bash, when packages are made. */
final class ManualPages {
    static final HelpPages PAGES = new HelpPages(Main.class, Main.COMMANDS, "+agent");

    private ManualPages() {}

    public static void main(String[] words) {
        String page = words[0].equals("man") ? PAGES.manual() : PAGES.completion();
        System.out.print(page.replace("@VERSION@", Version.REGISTRY));
    }
}
