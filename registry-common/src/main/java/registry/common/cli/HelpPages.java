package registry.common.cli;

import java.util.Map;
import registry.common.os.TextFiles;

/**
 * Generates the manual page of a program.
 *
 * @param program a class in the same package as the template {@code manual.1}. In the template, {@code @OPTIONS@} is
 *     replaced with the common flags and {@code @COMMANDS@} with the commands.
 * @param name the name of the program in examples
 */
public record HelpPages(Class<?> program, String name, CommandSpecs commands) {
    /** Returns the manual page in man(7) format. */
    public String manual() {
        var sections = new StringBuilder();
        commands.names().stream()
                .filter(command -> !commands.isGroup(command))
                .forEach(command -> sections.append(section(command)));
        return TextFiles.resource(program, "manual.1")
                .replace("@OPTIONS@\n", flagList(commands.commonFlags()))
                .replace("@COMMANDS@\n", sections);
    }

    private String section(String command) {
        var text = new StringBuilder(".SS \"%s\"\n".formatted(escape(commands.synopsis(command))));
        text.append(escape(commands.description(command))).append('\n');
        text.append(flagList(commands.specificFlags(command)));
        text.append(".PP\n.EX\n");
        commands.examples(command)
                .forEach(example -> text.append(escape(name + " " + example)).append('\n'));
        return text.append(".EE\n").toString();
    }

    private static String flagList(Map<String, String> flags) {
        var text = new StringBuilder();
        flags.forEach(
                (flag, description) -> text.append(".TP\n.B %s\n%s\n".formatted(escape(flag), escape(description))));
        return text.toString();
    }

    /**
     * Escapes a line for roff, the markup language of manual pages. A leading dot is also escaped, because roff would
     * read the line as a formatting command.
     */
    private static String escape(String text) {
        String escaped = text.replace("\\", "\\e")
                .replace("-", "\\-")
                .replace("\"", "\\(dq")
                .replace("'", "\\(aq")
                .replace("~", "\\(ti");
        return escaped.startsWith(".") ? "\\&" + escaped : escaped;
    }
}
