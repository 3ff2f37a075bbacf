package registry.server.state;

/**
 * Signals that a command tried to write a row that needs a higher feature level than the state has. This is a bug: the
 * command did not declare the level that it needs.
 *
 * <p>The server must halt, because older servers may apply the same command without writing that row. If this server
 * continued, its state would differ from theirs whether it wrote the row or rejected the command.
 */
public final class UndeclaredFeatureLevelException extends IllegalStateException {
    UndeclaredFeatureLevelException(String table, int neededLevel) {
        super("a row of table \"%s\" needs feature level %d: declare that level on the command"
                .formatted(table, neededLevel));
    }
}
