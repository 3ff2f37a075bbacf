package registry.cli;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Map;
import registry.api.json.Json;
import registry.common.os.DurableFiles;

/** What a command reads and writes: the process's own streams and environment, or a test's. */
record Terminal(InputStream in, PrintStream out, PrintStream err, Map<String, String> environment) {
    /** A variable, empty when it is not set. */
    String variable(String name) {
        return environment.getOrDefault(name, "");
    }

    /**
     * A line on the standard output, ended as on every platform of Consul's. Line breaks and tabs
     * in it stay; see {@link #printable} for the rest.
     */
    void say(String line) {
        out.print(printable(line, "\n\t") + "\n");
        out.flush();
    }

    /** JSON as the HTTP API has it, indented; what {@link #printable} would replace is escaped. */
    void sayJson(Object value) {
        String json = new String(Json.writePretty(value), StandardCharsets.UTF_8).stripTrailing();
        out.print(escaped(json) + "\n");
        out.flush();
    }

    /** The same JSON in ASCII where {@link #printable} would replace a character. */
    static String escaped(String json) {
        var shown = new StringBuilder(json.length());
        json.chars()
                .forEach(c ->
                        shown.append(
                                c == '\n' || !isControl(c)
                                        ? Character.toString(c)
                                        : "\\u%04x".formatted(c)));
        return shown.toString();
    }

    /**
     * A text in which nothing moves the cursor, changes colours or the direction of writing: others
     * decide what names and outputs are.
     *
     * @param kept control characters that may stay
     */
    static String printable(String text, String kept) {
        return text.codePoints()
                .map(c -> isControl(c) && kept.indexOf(c) < 0 ? '?' : c)
                .collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append)
                .toString();
    }

    private static boolean isControl(int c) {
        return Character.isISOControl(c) || Character.getType(c) == Character.FORMAT;
    }

    void complain(String line) {
        err.print(printable(line, "\n\t") + "\n");
        err.flush();
    }

    /** Literal text, {@code -} for the standard input, {@code @file}. */
    byte[] data(String argument) throws IOException {
        if (argument.equals("-")) {
            return in.readAllBytes();
        }
        try (InputStream in = open(argument)) {
            return in.readAllBytes();
        }
    }

    String text(String argument) throws IOException {
        return new String(data(argument), StandardCharsets.UTF_8);
    }

    /** Literal text or {@code @file}. */
    static InputStream open(String argument) {
        if (!argument.startsWith("@")) {
            return new ByteArrayInputStream(argument.getBytes(StandardCharsets.UTF_8));
        }
        String name = argument.substring(1);
        try {
            return DurableFiles.open(Path.of(name));
        } catch (IOException e) {
            throw new CommandException(
                    "Error! Failed to read file: open " + name + ": " + DurableFiles.reason(e));
        }
    }
}
