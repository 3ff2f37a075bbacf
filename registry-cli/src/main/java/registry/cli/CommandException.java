package registry.cli;

/**
 * An exception that ends a command with an exit code. A non-empty message is printed to standard
 * error.
 */
final class CommandException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    private final int code;
    private final Usage usage;

    /** Whether and where usage information is printed with the message. */
    enum Usage {
        NOT_SHOWN,
        WITH_MESSAGE,
        ON_STANDARD_OUTPUT
    }

    private CommandException(String message, int code, Usage usage) {
        super(message, null, false, false);
        this.code = code;
        this.usage = usage;
    }

    CommandException(String message) {
        this(message, 1, Usage.NOT_SHOWN);
    }

    CommandException(String message, int code) {
        this(message, code, Usage.NOT_SHOWN);
    }

    /** Returns an exception for invalid arguments. */
    static CommandException usageError(String message) {
        return new CommandException(message, 1, Usage.WITH_MESSAGE);
    }

    /**
     * Returns an exception for invalid arguments. The usage is printed to standard output, as
     * Consul does for some commands.
     */
    static CommandException usageErrorOnStdout(String message) {
        return new CommandException(message, 1, Usage.ON_STANDARD_OUTPUT);
    }

    String text() {
        return String.valueOf(getMessage());
    }

    int code() {
        return code;
    }

    Usage usage() {
        return usage;
    }
}
