package registry.server.state;

/**
 * A command that changes the replicated state. Commands in the Raft log are Java records that are encoded as JSON. Each
 * feature declares a {@code CommandType} for each of its commands.
 *
 * @param <R> the type of the result
 */
public interface Op<R> {
    /**
     * Applies this command. The outcome must be the same on every server, so an implementation uses no random numbers
     * and takes the time only from {@link Tx#time()} or {@code Tx.wallClock()}.
     *
     * @throws registry.api.ApiException to reject the command, which discards its changes
     */
    R apply(Tx tx);

    /**
     * Returns the feature level that this command needs in the given state. The leader calls this method before it
     * proposes the command.
     *
     * <p>Override it if the level cannot be derived from the command's declaration and annotated fields. For example,
     * the level of a restore depends on the content of the snapshot.
     *
     * @throws registry.api.ApiException to reject the command
     */
    default int featureLevelIn(StateView state) {
        return FeatureLevels.BASE;
    }
}
