package registry.server.state;

/**
 * Signals that a command wrote a row above the feature level of the state, because the command does
 * not declare the level that it needs. This is a bug. Older servers may apply the command without
 * that row, so the server can neither apply nor reject the command without diverging from them.
 */
public final class UndeclaredFeatureLevelException extends IllegalStateException {
    private static final long serialVersionUID = 1L;

    UndeclaredFeatureLevelException(String table, int neededLevel) {
        super(
                "a row of table \"%s\" needs feature level %d: declare that level on the command"
                        .formatted(table, neededLevel));
    }
}
