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
    public static JraftNode start(NodeStore store, ServerConfig config, StateMachine stateMachine)
            throws IOException {
        RaftStorage disk = new RaftStorage(store, config.dataDir(), config.nodeName());
        if (disk.clusterId().isEmpty()) {
            disk.bind(UUID.randomUUID().toString(), List.of(disk.raftId()));
        }
        return start(disk, config, stateMachine, disk::halt, new RaftListener() {});
    }

    static JraftNode start(
            RaftStorage disk,
            ServerConfig config,
            StateMachine stateMachine,
            BiConsumer<String, Throwable> fatal,
            RaftListener listener)
            throws IOException {
        var closed = new Transport(disk::clusterId, null);
        return new JraftNode(disk, config, stateMachine, fatal, closed, raftId -> null, listener);
    }
}
