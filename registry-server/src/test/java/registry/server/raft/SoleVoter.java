package registry.server.raft;

import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.function.BiConsumer;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;
import registry.server.storage.NodeStore;

/** A factory for single-server Raft clusters. */
public final class SoleVoter {
    private SoleVoter() {}

    /** Starts a sole voter without waiting for it to become the leader. */
    public static JraftNode start(NodeStore store, ServerConfig config, StateMachine stateMachine) throws IOException {
        RaftStorage storage = new RaftStorage(store, config.dataDir(), config.nodeId());
        if (storage.clusterId().isEmpty()) {
            storage.bind(UUID.randomUUID().toString(), List.of(storage.raftId()));
        }
        return start(storage, config, stateMachine, storage::halt, new RaftListener() {});
    }

    static JraftNode start(
            RaftStorage storage,
            ServerConfig config,
            StateMachine stateMachine,
            BiConsumer<String, Throwable> onFatalError,
            RaftListener listener)
            throws IOException {
        var closed = new Transport(storage::clusterId, null);
        return new JraftNode(storage, config, stateMachine, onFatalError, closed, raftId -> null, () -> true, listener);
    }
}
