package registry.common.cli;

import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import registry.common.os.TextFiles;

/**
 * The commands of a program and their usage texts. The resource {@code commands.txt} beside its
 * class has a paragraph for each:
 *
 * <pre>
 * [NAME] ARGUMENTS
 * What it does. The first sentence stands in lists.
 * -option=&lt;value&gt; What the option does, as {@link Flags} reads it.
 * +NAME
 * </pre>
 *
 * {@code +NAME} stands for the options of the paragraph {@code [+NAME]}. A command whose arguments
 * begin with {@code <subcommand>} is a group of those whose names begin with its own.
 */
public final class CommandSpecs {
    private final Map<String, Command> all = new LinkedHashMap<>();
    private final Map<String, Supplier<String>> shared = new HashMap<>();

    private record Command(String synopsis, String purpose, String options) {}

    public CommandSpecs(Class<?> program) {
        String[] paragraphs = TextFiles.resource(program, "commands.txt").split("\n\\[", -1);
        for (int i = 1; i < paragraphs.length; i++) {
            String[] lines = paragraphs[i].strip().split("\n", 3);
            String options = lines.length < 3 ? "" : lines[2];
            int end = lines[0].indexOf(']');
            String name = lines[0].substring(0, end);
            if (name.startsWith("+")) {
                shared.put(name, () -> options);
            } else {
                all.put(name, new Command(lines[0].substring(end + 1).strip(), lines[1], options));
            }
        }
    }

    /** Adds options that the program lists itself: what {@code +NAME} stands for. */
    public CommandSpecs with(String name, Supplier<String> options) {
        shared.put(name, options);
        return this;
    }

    /** In the order of the text. */
    public Set<String> names() {
        return all.keySet();
    }

    public boolean isGroup(String name) {
        return get(name).synopsis().startsWith("<subcommand>");
    }

    private Command get(String name) {
        return Objects.requireNonNull(all.get(name));
    }

    public Flags flags(String name) {
        return new Flags(expanded(get(name).options()));
    }

    /** The options of a paragraph that commands share. */
    Flags shared(String name) {
        return new Flags(expanded(name));
    }

    private String expanded(String options) {
        return options.lines()
                .map(line ->
                        line.startsWith("+")
                                ? expanded(Objects.requireNonNull(shared.get(line)).get())
                                : line)
                .collect(Collectors.joining("\n"));
    }

    /** A command with its arguments, and what it does. */
    String call(String name) {
        return (name + " " + get(name).synopsis()).stripTrailing();
    }

    String purpose(String name) {
        return get(name).purpose();
    }

    /** How a command is called and what it does, with its options or subcommands. */
    public String usage(String program, String name) {
        List<String> below =
                all.keySet().stream()
                        .filter(each -> each.startsWith(name + " "))
                        .filter(each -> each.indexOf(' ', name.length() + 1) < 0)
                        .toList();
        String more =
                below.isEmpty() ? flags(name).help() : "Subcommands are:\n" + summaries(below);
        String title = more.isEmpty() ? "" : below.isEmpty() ? "\nOptions\n" : "\n";
        return "Usage: %s %s\n\n  %s\n%s%s"
                .formatted(program, call(name), purpose(name), title, more);
    }

    /** A line for each of these commands. */
    public String summaries(Collection<String> names) {
        return names.stream()
                .map(name ->
                        "    %-16s  %s"
                                .formatted(
                                        name.substring(name.lastIndexOf(' ') + 1),
                                        purpose(name).replaceFirst("\\. .*", ".")))
                .collect(Collectors.joining("\n"));
    }
}
