package registry.common.os;

/** The quoting of names in commands that a user pastes into a POSIX shell. */
public final class ShellWords {
    private ShellWords() {}

    /** Quotes a word if it contains special characters. zsh also expands a leading {@code =}. */
    public static String quote(String word) {
        return word.matches("(?!=)[\\w@%+=:,./-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
    }

    /** Quotes a positional argument, and puts {@code --} before one that looks like a flag. */
    public static String argument(String word) {
        return (word.startsWith("-") ? "-- " : "") + quote(word);
    }
}
