package registry.common.cli;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Renders the help texts of a program as its command reference in {@code docs/reference}.
 *
 * @param sharedFlags the {@code +NAME} paragraph of flags that the page lists only once
 */
public record MarkdownReference(String program, CommandSpecs commands, String sharedFlags) {
    /** Returns the page, with the given Markdown paragraph below its title. */
    public String render(String introduction) {
        Map<String, String> common = commands.shared(sharedFlags).descriptions();
        var page = new StringBuilder();
        page.append(
                "<!-- Generated from commands.txt. Do not edit this page; run `make reference`. -->\n\n");
        page.append("# %s command reference\n\n%s\n\n".formatted(program, introduction));
        page.append("## Common flags\n").append(table(common));
        commands.names().forEach(name -> page.append(section(name, common)));
        return page.toString();
    }

    private String section(String name, Map<String, String> common) {
        var section = new StringBuilder();
        section.append("\n%s `%s`\n\n".formatted(name.contains(" ") ? "###" : "##", name));
        section.append(escape(commands.purpose(name))).append('\n');
        if (commands.isGroup(name)) {
            return section.toString();
        }
        section.append("\n```text\n%s %s\n```\n".formatted(program, commands.call(name)));

        Map<String, String> all = commands.flags(name).descriptions();
        Map<String, String> own = new LinkedHashMap<>(all);
        own.entrySet().removeAll(common.entrySet());
        section.append(table(own));
        if (own.size() < all.size()) {
            List<String> missing =
                    common.keySet().stream().filter(flag -> !all.containsKey(flag)).toList();
            section.append("\nAccepts the [common flags](#common-flags)");
            if (!missing.isEmpty()) {
                section.append(
                        missing.stream()
                                .map(flag -> flag.replaceFirst("=.*", ""))
                                .collect(Collectors.joining("`, `", " except `", "`")));
            }
            section.append(".\n");
        }
        return section.toString();
    }

    private static String table(Map<String, String> flags) {
        if (flags.isEmpty()) {
            return "";
        }
        var table = new StringBuilder("\n| Flag | Description |\n|---|---|\n");
        flags.forEach((flag, description) ->
                table.append(
                        "| `%s` | %s |\n"
                                .formatted(flag.replace("|", "\\|"), escape(description))));
        return table.toString();
    }

    /** Escapes the characters of a plain help text that Markdown would interpret. */
    private static String escape(String text) {
        return text.replaceAll("[\\\\<*|\\[]", "\\\\$0");
    }
}
