package registry.haproxy;

import registry.common.cli.HelpPages;

/** Prints the manual page ({@code man}) or the completion for bash, when packages are made. */
final class ManualPages {
    static final HelpPages PAGES = new HelpPages(HaproxyMain.class, HaproxyMain.COMMANDS, "+input");

    private ManualPages() {}

    public static void main(String[] words) {
        System.out.print(words[0].equals("man") ? PAGES.manual() : PAGES.completion());
    }
}
