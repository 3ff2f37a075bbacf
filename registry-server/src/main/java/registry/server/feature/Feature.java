package registry.server.feature;

import java.util.List;
import registry.server.state.FeatureLevels;

/**
 * The declaration of one feature of the server. The state machine, the snapshot codec, ACL filtering, memory admission
 * control, the route tables and the leader loop are all built from these declarations. See
 * {@code docs/internals/adding-a-feature.md}.
 *
 * <p>An implementation has no state and is listed in {@code Features}. Client agents also load the features, because
 * they need the routes that {@link #endpoints} declares.
 */
public interface Feature {
    /**
     * Returns the highest {@linkplain FeatureLevels feature level} among this feature's commands, tables and fields. A
     * build supports the highest level of all its features.
     */
    default int featureLevel() {
        return FeatureLevels.BASE;
    }

    default List<TableSpec<?>> tables() {
        return List.of();
    }

    default List<CommandType<?>> commands() {
        return List.of();
    }

    default List<EndpointSpec<?>> endpoints() {
        return List.of();
    }

    /** Creates the tasks that a server runs while it is the leader. */
    default List<LeaderTask> leaderTasks(ServerContext server) {
        return List.of();
    }

    /** Starts background work that runs on every server, whether or not it is the leader. */
    default void start(ServerContext server) {}

    /** Stops all background work other than leader tasks. */
    default void stop(ServerContext server) {}
}
