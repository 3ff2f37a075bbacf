package registry.server.feature;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongFunction;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import registry.common.identity.MembershipView;
import registry.common.task.Clock;
import registry.rpc.ServerClient;
import registry.server.config.ServerConfig;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.state.StateStore;
import registry.server.state.TableDef;

/**
 * The dependencies that a server provides to its features. Each feature uses them to create its endpoints and leader
 * tasks.
 *
 * @param client sends requests to this server; usable only after the server has started
 * @param requestProposer proposes the commands of client requests, and enforces the size limits on their fields
 * @param internalProposer proposes the commands of leader tasks, restores and replication, to which those size limits
 *     do not apply
 * @param termProposer returns the proposer for a decision that is valid only in the given term. It checks no limits and
 *     no feature level.
 * @param clusterTime returns the time for a new command in milliseconds; see {@link registry.server.state.State#time}
 * @param tables the tables of all features
 * @param components the objects that several endpoints or tasks share
 */
public record ServerContext(
        ServerConfig config,
        StateStore store,
        Consensus consensus,
        MembershipView members,
        ServerClient client,
        Proposer requestProposer,
        Proposer internalProposer,
        LongFunction<Proposer> termProposer,
        HeapAdmission heapAdmission,
        LongSupplier clusterTime,
        Clock clock,
        List<TableDef<?>> tables,
        Components components) {
    /**
     * A registry of the objects that the endpoints and tasks of one server share. It holds at most one instance of each
     * class. This class is thread-safe.
     */
    public static final class Components {
        private final Map<Class<?>, Object> instances = new HashMap<>();

        /** Returns the shared instance of a type, or null if {@link #get} has not created one. */
        public synchronized <T> @Nullable T find(Class<T> type) {
            return type.cast(instances.get(type));
        }

        /** Returns the shared instance of a type. The first call creates it with {@code factory}. */
        public synchronized <T> T get(Class<T> type, Supplier<T> factory) {
            // Do not use computeIfAbsent here. The factory may call this method for another
            // component, and HashMap does not allow such a nested update.
            T instance = find(type);
            if (instance == null) {
                instance = factory.get();
                instances.put(type, instance);
            }
            return instance;
        }
    }
}
