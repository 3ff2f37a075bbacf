package registry.server.raft;

import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import registry.server.config.ServerConfig;
import registry.server.storage.NodeStore;

/** A single-server Raft cluster with its own database. */
final class TestServer implements AutoCloseable {
    static final String NODE_ID = "7f1bb9cb-5cd8-4e46-a2e9-3b5a1cbb3a55";
    static final long SNAPSHOT_BYTES = 16 << 20;

    final RecordingStateMachine stateMachine;
    final JraftNode consensus;
    private final NodeStore store;

    private TestServer(NodeStore store, JraftNode consensus, RecordingStateMachine stateMachine) {
        this.store = store;
        this.consensus = consensus;
        this.stateMachine = stateMachine;
    }

    /** Starts a server and waits until it is the leader. */
    static TestServer open(Path dir) throws IOException {
        return open(dir, SNAPSHOT_BYTES);
    }

    static TestServer open(Path dir, long snapshotBytes) throws IOException {
        RecordingStateMachine stateMachine = new RecordingStateMachine();
        NodeStore store = NodeStore.open(dir);
        try {
            JraftNode consensus = SoleVoter.start(store, config(dir, snapshotBytes), stateMachine);
            TestServer server = new TestServer(store, consensus, stateMachine);
            await().pollInterval(Duration.ofMillis(1)).until(consensus::isReadyLeader);
            return server;
        } catch (IOException | RuntimeException e) {
            store.close();
            throw e;
        }
    }

    /** Returns Raft storage that is set up to bootstrap a single-server cluster. */
    static RaftStorage soleVoterStorage(NodeStore store, Path dir) throws IOException {
        RaftStorage storage = new RaftStorage(store, dir, NODE_ID);
        storage.bind("c1", List.of(storage.raftId()));
        return storage;
    }

    /**
     * Returns the configuration of a sole voter, which starts its election immediately. The long timeout avoids a race
     * in JRaft that ADR 7 describes.
     */
    static ServerConfig config(Path dir, long snapshotBytes) {
        return config(dir, snapshotBytes, 60_000);
    }

    static ServerConfig config(Path dir, long snapshotBytes, int electionTimeoutMillis) {
        return ServerConfig.of(dir, builder -> {
            builder.nodeName = "agent-one";
            builder.nodeId = NODE_ID;
            builder.options = ServerConfig.Options.of(options -> {
                options.electionTimeoutMillis = electionTimeoutMillis;
                options.raftSnapshotBytes = snapshotBytes;
            });
        });
    }

    @Override
    public void close() {
        consensus.close();
        store.close();
    }
}
