package registry.cli.terminal;

/** An exception that ends a command with an exit code. A non-empty message is printed to standard error. */
public final class CommandException extends RuntimeException {
    private final int code;
    private final Usage usage;

    /** Whether and where usage information is printed with the message. */
    public enum Usage {
        NOT_SHOWN,
        WITH_MESSAGE,
        ON_STANDARD_OUTPUT
    }

    private CommandException(String message, int code, Usage usage) {
        super(message, null, false, false);
        this.code = code;
        this.usage = usage;
    }

    public CommandException(String message) {
        this(message, 1, Usage.NOT_SHOWN);
    }

    public CommandException(String message, int code) {
        this(message, code, Usage.NOT_SHOWN);
    }

    /** Returns an exception that only sets the exit code, which may be 0. */
    public static CommandException silentExit(int code) {
        return new CommandException("", code);
    }

    /** Returns an exception for invalid arguments. */
    public static CommandException usageError(String message) {
        return new CommandException(message, 1, Usage.WITH_MESSAGE);
    }

    /**
     * Returns an exception for invalid arguments. The usage is printed to standard output, as Consul does for some
     * commands.
     */
    public static CommandException usageErrorOnStdout(String message) {
        return new CommandException(message, 1, Usage.ON_STANDARD_OUTPUT);
    }

    public String text() {
        return String.valueOf(getMessage());
    }

    public int code() {
        return code;
    }

    public Usage usage() {
        return usage;
    }
}
