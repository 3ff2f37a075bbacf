package registry.cli.terminal;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.Console;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.api.json.Json;
import registry.common.os.DurableFiles;
import registry.common.os.TextFiles;

/**
 * The standard streams and environment variables of a command. Tests create an instance with their own streams and
 * variables.
 *
 * @param isOutTty whether standard output is an interactive terminal
 * @param isErrTty whether standard error is an interactive terminal
 */
public record Terminal(
        InputStream in,
        PrintStream out,
        PrintStream err,
        Map<String, String> environment,
        boolean isOutTty,
        boolean isErrTty) {
    public Terminal withOut(PrintStream newOut) {
        return new Terminal(in, newOut, err, environment, isOutTty, isErrTty);
    }

    /** Returns an environment variable, or "" if it is not set. */
    public String variable(String name) {
        return environment.getOrDefault(name, "");
    }

    /**
     * Returns the command line that runs a script in the user's shell. That is {@code $SHELL}, or {@code /bin/sh} if
     * the variable is empty or names a program that only rejects logins.
     */
    public List<String> inShell(String script) {
        String shell = variable("SHELL");
        return List.of(shell.matches("|(.*/)?(nologin|false)") ? "/bin/sh" : shell, "-c", script);
    }

    /**
     * Prints a line to standard output, terminated by LF on every platform as in Consul. Control characters other than
     * tabs and line endings (LF or CRLF) are replaced; see {@link #printable}.
     */
    public void println(String line) {
        out.print(printableLines(line));
        out.flush();
    }

    /**
     * Prints a line like {@link #println}, with the characters from {@code start} to {@code end} in color. Color is
     * only used on a terminal, and is disabled by {@code NO_COLOR} (see no-color.org) and {@code TERM=dumb}.
     */
    public void printHighlighted(String line, int start, int end, Color color) {
        if (!isOutTty || !variable("NO_COLOR").isEmpty() || variable("TERM").equals("dumb")) {
            println(line);
            return;
        }
        out.print(printable(line.substring(0, start), ""));
        out.print(color.apply(printable(line.substring(start, end), "")));
        println(line.substring(end));
    }

    /** Prints indented JSON to standard output, with control characters escaped. */
    public void printJson(Object value) {
        String json = new String(Json.writePretty(value), StandardCharsets.UTF_8).stripTrailing();
        out.print(escaped(json) + "\n");
        out.flush();
    }

    /** Replaces the control characters in JSON, except newlines, with Unicode escapes. */
    public static String escaped(String json) {
        var result = new StringBuilder(json.length());
        json.chars()
                .forEach(c ->
                        result.append(c == '\n' || !isControl(c) ? Character.toString(c) : "\\u%04x".formatted(c)));
        return result.toString();
    }

    /**
     * Replaces control and format characters with question marks. Names and check output are untrusted, and could
     * otherwise move the cursor or change the color or text direction.
     *
     * @param allowed the control characters to preserve
     */
    public static String printable(String text, String allowed) {
        return text.codePoints()
                .map(c -> isControl(c) && allowed.indexOf(c) < 0 ? '?' : c)
                .collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append)
                .toString();
    }

    /** Returns the text and a final LF. A CR is kept only before an LF, where it cannot overwrite a line. */
    private static String printableLines(String text) {
        return Stream.of((text + "\n").split("\r\n", -1))
                .map(part -> printable(part, "\n\t"))
                .collect(Collectors.joining("\r\n"));
    }

    private static boolean isControl(int c) {
        return Character.isISOControl(c) || Character.getType(c) == Character.FORMAT;
    }

    public void printError(String line) {
        err.print(printableLines(line));
        err.flush();
    }

    /**
     * Returns the data for an argument: standard input for {@code -}, the contents of a file for {@code @FILE}, and
     * otherwise the argument itself.
     */
    public byte[] data(String argument) throws IOException {
        if (argument.equals("-")) {
            return in.readAllBytes();
        }
        try (InputStream in = open(argument)) {
            return in.readAllBytes();
        }
    }

    public String text(String argument) throws IOException {
        return TextFiles.decode(data(argument), argument);
    }

    /**
     * Returns the secret for an argument like {@link #text}, without surrounding whitespace. For {@code -}, reads only
     * one line. On a terminal, prompts for that line and does not echo it.
     */
    public String secret(String argument, String prompt) throws IOException {
        if (!argument.equals("-")) {
            return text(argument).strip();
        }
        Console console = isOutTty ? System.console() : null;
        if (console != null) {
            char[] typed = console.readPassword("%s: ", prompt);
            return typed == null ? "" : new String(typed).strip();
        }
        var line = new ByteArrayOutputStream();
        for (int next = in.read(); next >= 0 && next != '\n'; next = in.read()) {
            line.write(next);
        }
        return TextFiles.decode(line.toByteArray(), "standard input").strip();
    }

    /**
     * Returns a stream of the data that a command-line argument specifies. For {@code @FILE}, the stream reads that
     * file. For any other argument, the stream contains the argument's own text.
     */
    public static InputStream open(String argument) {
        if (!argument.startsWith("@")) {
            return new ByteArrayInputStream(argument.getBytes(StandardCharsets.UTF_8));
        }
        String name = argument.substring(1);
        try {
            return DurableFiles.open(Path.of(name));
        } catch (IOException e) {
            throw new CommandException("Error! Failed to read file: open " + name + ": " + DurableFiles.reason(e));
        }
    }
}
