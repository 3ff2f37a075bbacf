package registry.common.cli;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import registry.common.os.TextFiles;

/**
 * The manual page and the completion for bash that packages install beside a program.
 *
 * @param program has the resources {@code manual.1} and {@code completion.bash}, in which
 *     {@code @COMMANDS@} stands for what is made of its commands
 * @param shared the paragraph of options that commands have in common: {@code @OPTIONS@} of the
 *     page
 */
public record HelpPages(Class<?> program, CommandSpecs commands, String shared) {
    private Stream<String> names() {
        return commands.names().stream().filter(name -> !commands.isGroup(name));
    }

    /** In the format of man(7). */
    public String manual() {
        Map<String, String> common = commands.shared(shared).descriptions();
        var verbs = new StringBuilder();
        names().forEach(name -> {
            verbs.append(".SS \"%s\"\n".formatted(escaped(commands.call(name))));
            verbs.append(escaped(commands.purpose(name))).append('\n');
            Map<String, String> own = new LinkedHashMap<>(commands.flags(name).descriptions());
            own.entrySet().removeAll(common.entrySet());
            verbs.append(options(own));
        });
        return TextFiles.resource(program, "manual.1")
                .replace("@OPTIONS@\n", options(common))
                .replace("@COMMANDS@\n", verbs);
    }

    private static String options(Map<String, String> meanings) {
        var text = new StringBuilder();
        meanings.forEach((option, meaning) ->
                text.append(".TP\n.B %s\n%s\n".formatted(escaped(option), escaped(meaning))));
        return text.toString();
    }

    /** A line of text that holds no request: a dot or a quote at its begin would make one. */
    private static String escaped(String text) {
        String plain = text.replace("\\", "\\e").replace("-", "\\-").replace("\"", "\\(dq");
        return plain.startsWith(".") || plain.startsWith("'") ? "\\&" + plain : plain;
    }

    /** A case for each command: the words and options that may follow it. */
    public String completion() {
        SortedMap<String, SortedSet<String>> next = new TreeMap<>();
        names().forEach(name -> {
            String path = "";
            for (String word : name.split(" ", -1)) {
                next.computeIfAbsent(path, unused -> new TreeSet<>()).add(word);
                path = path.isEmpty() ? word : path + " " + word;
            }
            Set<String> options = next.computeIfAbsent(path, unused -> new TreeSet<>());
            commands.flags(name)
                    .descriptions()
                    .keySet()
                    .forEach(option -> options.add(option.replaceAll("=.*", "")));
        });
        var cases = new StringBuilder();
        next.forEach((path, words) ->
                cases.append(
                        "        '%s') words='%s' ;;\n".formatted(path, String.join(" ", words))));
        return TextFiles.resource(program, "completion.bash").replace("@COMMANDS@\n", cases);
    }
}
