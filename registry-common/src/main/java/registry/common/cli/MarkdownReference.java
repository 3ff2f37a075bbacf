package registry.common.cli;

import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** Generates a program's command reference page in {@code docs/reference} from its help texts. */
public record MarkdownReference(String program, CommandSpecs commands) {
    /**
     * Returns the command reference as a Markdown page, with {@code introduction} below its title.
     *
     * @param sections the top-level commands by section title, in the order of the page
     */
    public String render(String introduction, Map<String, List<String>> sections) {
        Map<String, String> common = commands.commonFlags();
        var page = new StringBuilder();
        page.append("<!-- Generated from commands.txt. Do not edit this page; run `make reference`. -->\n\n");
        page.append("# %s command reference\n\n%s\n\n".formatted(program, introduction));
        sections.forEach((title, names) -> page.append(overview(title, names)));
        page.append("## Common flags\n").append(table(common));
        sections.values().stream()
                .flatMap(List::stream)
                .flatMap(top -> commands.names().stream().filter(name -> (name + " ").startsWith(top + " ")))
                .forEach(name -> page.append(section(name, common)));
        return page.toString();
    }

    private String overview(String title, List<String> names) {
        return names.stream()
                .map(name -> "| [`%s`](#%1$s) | %s |\n".formatted(name, escape(commands.summary(name))))
                .collect(Collectors.joining("", "| %s | |\n|---|---|\n".formatted(title), "\n"));
    }

    private String section(String name, Map<String, String> common) {
        var section = new StringBuilder();
        section.append("\n%s `%s`\n\n".formatted(name.contains(" ") ? "###" : "##", name));
        section.append(escape(commands.description(name))).append('\n');
        if (commands.isGroup(name)) {
            return section.toString();
        }
        section.append("\n```text\n%s %s\n```\n".formatted(program, commands.synopsis(name)));

        section.append(table(commands.specificFlags(name)));
        Map<String, String> accepted = commands.commonFlags(name);
        if (!accepted.isEmpty()) {
            List<String> missing = common.keySet().stream()
                    .filter(flag -> !accepted.containsKey(flag))
                    .toList();
            section.append("\nAccepts the [common flags](#common-flags)");
            if (!missing.isEmpty()) {
                section.append(missing.stream()
                        .map(flag -> flag.replaceFirst("=.*", ""))
                        .collect(Collectors.joining("`, `", " except `", "`")));
            }
            section.append(".\n");
        }
        List<String> examples = commands.examples(name);
        section.append(examples.size() == 1 ? "\nExample:\n" : "\nExamples:\n").append("\n```shell\n");
        examples.forEach(example -> section.append(program + " " + example + "\n"));
        return section.append("```\n").toString();
    }

    private static String table(Map<String, String> flags) {
        if (flags.isEmpty()) {
            return "";
        }
        var table = new StringBuilder("\n| Flag | Description |\n|---|---|\n");
        flags.forEach((flag, description) ->
                table.append("| `%s` | %s |\n".formatted(flag.replace("|", "\\|"), escape(description))));
        return table.toString();
    }

    /**
     * Escapes a plain help text so that Markdown does not read it as HTML, a link, a table cell boundary, asterisk
     * emphasis or strikethrough.
     */
    private static String escape(String text) {
        return text.replaceAll("[\\\\<*|~\\[]", "\\\\$0");
    }
}
