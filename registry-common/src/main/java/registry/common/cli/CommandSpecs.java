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
 * The commands of a program and their help texts. They are read from the resource {@code commands.txt} next to the
 * program's main class. That file has one paragraph per command:
 *
 * <pre>
 * [NAME] ARGUMENTS
 * The description. Its first sentence is the summary in lists of commands.
 * -flag=&lt;value&gt; The description of a flag, in the format that {@link Flags} reads.
 * +SET
 * $ NAME -flag=example
 * </pre>
 *
 * <p>{@code +SET} includes the flags of the paragraph {@code [+SET]}. A line that starts with {@code $} is an example,
 * written without the program name. If the arguments of a command start with {@code <subcommand>}, the command is a
 * group. Its subcommands have the group's name as a prefix: for example, {@code kv get} belongs to {@code kv}.
 */
public final class CommandSpecs {
    private static final String EXAMPLE_PREFIX = "$ ";
    private static final int MAX_GROUP_EXAMPLES = 5;
    private static final int LINE_WIDTH = 80;

    private final Map<String, Command> commands = new LinkedHashMap<>();
    private final Map<String, Supplier<String>> flagSets = new HashMap<>();
    private final Map<String, String> flagSetTitles = new HashMap<>();
    private final String commonFlagSet;

    /**
     * A paragraph of {@code commands.txt}.
     *
     * @param body the flags and examples
     */
    private record Command(String arguments, String description, String body) {}

    /**
     * Reads the commands of a program from its {@code commands.txt}.
     *
     * @param commonFlagSet the name of the flag set that contains the common flags, such as {@code +agent}. Help texts
     *     list these flags in a separate section. The description of the flag set is the title of that section.
     */
    public CommandSpecs(Class<?> program, String commonFlagSet) {
        this.commonFlagSet = commonFlagSet;
        String[] paragraphs = TextFiles.resource(program, "commands.txt").split("\n\\[", -1);
        for (int i = 1; i < paragraphs.length; i++) {
            String[] lines = paragraphs[i].strip().split("\n", 3);
            String body = lines.length < 3 ? "" : lines[2];
            int end = lines[0].indexOf(']');
            String name = lines[0].substring(0, end);
            if (name.startsWith("+")) {
                flagSets.put(name, () -> body);
                flagSetTitles.put(name, lines[1]);
            } else {
                commands.put(name, new Command(lines[0].substring(end + 1).strip(), lines[1], body));
            }
        }
    }

    /**
     * Defines a flag set ({@code +SET}) that is generated at run time instead of being read from {@code commands.txt}.
     */
    public CommandSpecs with(String flagSet, Supplier<String> flags) {
        flagSets.put(flagSet, flags);
        return this;
    }

    /** Returns the full names of all commands and groups, in the order of the file. */
    public Set<String> names() {
        return commands.keySet();
    }

    public boolean isGroup(String name) {
        return get(name).arguments().startsWith("<subcommand>");
    }

    public boolean takesArguments(String name) {
        return !get(name).arguments().replace("[options]", "").isEmpty();
    }

    /**
     * Returns the direct subcommands of a group, without the group's name.
     *
     * @param group the full name of a group, or "" for the top-level commands
     */
    public List<String> subcommands(String group) {
        String prefix = group.isEmpty() ? "" : group + " ";
        return names().stream()
                .filter(name -> name.startsWith(prefix) && name.indexOf(' ', prefix.length()) < 0)
                .map(name -> name.substring(prefix.length()))
                .toList();
    }

    /** Returns the leading arguments that form the name of a command or group, or an empty list if there are none. */
    public List<String> commandPath(List<String> args) {
        int length = 0;
        while (length < args.size() && commands.containsKey(String.join(" ", args.subList(0, length + 1)))) {
            length++;
        }
        return args.subList(0, length);
    }

    private Command get(String name) {
        return Objects.requireNonNull(commands.get(name));
    }

    /** Returns a new parser for the flags of a command. */
    public Flags flags(String name) {
        return new Flags(expandFlags(get(name).body()));
    }

    private String expandFlags(String body) {
        return body.lines()
                .filter(line -> !line.startsWith(EXAMPLE_PREFIX))
                .map(line -> line.startsWith("+")
                        ? expandFlags(Objects.requireNonNull(flagSets.get(line)).get())
                        : line)
                .collect(Collectors.joining("\n"));
    }

    /** Returns the descriptions of all common flags. */
    Map<String, String> commonFlags() {
        return new Flags(expandFlags(commonFlagSet)).descriptions();
    }

    /** Returns the descriptions of the common flags that a command accepts. */
    Map<String, String> commonFlags(String name) {
        Map<String, String> accepted = flags(name).descriptions();
        accepted.entrySet().retainAll(commonFlags().entrySet());
        return accepted;
    }

    /** Returns the descriptions of a command's flags, except the common ones. */
    Map<String, String> specificFlags(String name) {
        Map<String, String> specific = flags(name).descriptions();
        specific.entrySet().removeAll(commonFlags().entrySet());
        return specific;
    }

    /**
     * Returns the examples of a command, without the program name. For a group, returns one example from each of its
     * first five subcommands.
     */
    public List<String> examples(String name) {
        if (isGroup(name)) {
            return subcommands(name).stream()
                    .flatMap(subcommand ->
                            examples(name + " " + subcommand).stream().limit(1))
                    .limit(MAX_GROUP_EXAMPLES)
                    .toList();
        }
        return get(name)
                .body()
                .lines()
                .filter(line -> line.startsWith(EXAMPLE_PREFIX))
                .map(line -> line.substring(EXAMPLE_PREFIX.length()))
                .toList();
    }

    /** Returns the name of a command followed by the placeholders for its arguments. */
    String synopsis(String name) {
        return (name + " " + get(name).arguments()).stripTrailing();
    }

    String description(String name) {
        return get(name).description();
    }

    String summary(String name) {
        return description(name).replaceFirst("\\. .*", ".");
    }

    /** Returns the full help text of a command or group. */
    public String usage(String program, String name) {
        var text = new StringBuilder(usageLine(program, name) + "\n\n");
        text.append(wrap(description(name), "  "));
        List<String> subcommands = subcommands(name).stream()
                .map(subcommand -> name + " " + subcommand)
                .toList();
        if (!subcommands.isEmpty()) {
            text.append("\n\nSubcommands:\n").append(summaries(subcommands));
        }
        List<String> examples = examples(name);
        if (!examples.isEmpty()) {
            text.append("\n\nExamples:");
            examples.forEach(example -> text.append("\n  %s %s".formatted(program, example)));
        }
        text.append(flagSection("Options", specificFlags(name)));
        String commonTitle = Objects.requireNonNull(flagSetTitles.get(commonFlagSet));
        return text.append(flagSection(commonTitle, commonFlags(name))).toString();
    }

    private static String flagSection(String title, Map<String, String> flags) {
        if (flags.isEmpty()) {
            return "";
        }
        var text = new StringBuilder("\n\n" + title + ":");
        flags.forEach((flag, description) -> text.append("\n  %s\n%s".formatted(flag, wrap(description, "      "))));
        return text.toString();
    }

    /** Wraps text at spaces to fit {@link #LINE_WIDTH}, and indents each line. */
    private static String wrap(String text, String indent) {
        int width = LINE_WIDTH - indent.length();
        return text.replaceAll("(.{1,%d}|\\S+)(?: |$)".formatted(width), indent + "$1\n")
                .stripTrailing();
    }

    /**
     * Returns the usage text to print after an argument error: the synopsis, an example and a hint to use {@code -h}.
     */
    public String shortUsage(String program, String name) {
        return "%s\nExample: %s %s\n%s"
                .formatted(
                        usageLine(program, name), program, examples(name).getFirst(), helpHint(program + " " + name));
    }

    /**
     * Returns the message to print for invalid flags. It contains the error, a usage synopsis, the flag that the user
     * probably meant (if any), and a hint to use {@code -h}. As in Go's flag package, a "Usage:" line directly follows
     * the error.
     */
    public String flagError(String program, String name, Flags.UsageException error) {
        return "%s\nUsage:\n  %s %s\n%s%s"
                .formatted(
                        error.getMessage(),
                        program,
                        synopsis(name),
                        error.suggestion().map("Did you mean %s?\n"::formatted).orElse(""),
                        helpHint(program + " " + name));
    }

    /**
     * Returns the message for an unknown command, with the most similar command if there is one.
     *
     * @param group the group that precedes the unknown word, or "" for a top-level command
     */
    public String unknownCommand(String program, String group, String word) {
        String parent = (program + " " + group).stripTrailing();
        String hint = SpellingSuggestions.of(word, subcommands(group))
                .map(similar -> "Did you mean \"%s %s\"?\n".formatted(parent, similar))
                .orElse("");
        return "Unknown command \"%s %s\".\n%s%s".formatted(parent, word, hint, helpHint(parent));
    }

    /** Returns the first line of the help text of a command or group. */
    public String usageLine(String program, String name) {
        return "Usage: " + program + " " + synopsis(name);
    }

    /**
     * Returns a help hint such as {@code Run "registry kv -h" for help.}
     *
     * @param command the command, including the program name
     */
    public static String helpHint(String command) {
        return "Run \"%s -h\" for help.".formatted(command);
    }

    /** Returns one line per command, with the last word of its name and its summary. */
    public String summaries(Collection<String> names) {
        return names.stream()
                .map(name -> "    %-16s  %s".formatted(name.substring(name.lastIndexOf(' ') + 1), summary(name)))
                .collect(Collectors.joining("\n"));
    }
}
