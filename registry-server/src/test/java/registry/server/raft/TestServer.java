package registry.server.raft;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import registry.server.config.ServerConfig;
import registry.server.storage.NodeStore;

/** A single-server Raft cluster with its own database. */
final class TestServer implements AutoCloseable {
    static final long SNAPSHOT_BYTES = 16 << 20;

    final RecordingStateMachine ledger;
    final JraftNode consensus;
    private final NodeStore store;

    private TestServer(NodeStore store, JraftNode consensus, RecordingStateMachine ledger) {
        this.store = store;
        this.consensus = consensus;
        this.ledger = ledger;
    }

    /** Starts a server and waits until it is the leader. */
    static TestServer open(Path dir) throws IOException {
        return open(dir, SNAPSHOT_BYTES);
    }

    static TestServer open(Path dir, long snapshotBytes) throws IOException {
        RecordingStateMachine ledger = new RecordingStateMachine();
        NodeStore store = NodeStore.open(dir);
        try {
            JraftNode consensus = SoleVoter.start(store, config(dir, snapshotBytes), ledger);
            TestServer server = new TestServer(store, consensus, ledger);
            await().pollInterval(Duration.ofMillis(1))
                    .atMost(30, SECONDS)
                    .until(consensus::isReadyLeader);
            return server;
        } catch (IOException | RuntimeException e) {
            store.close();
            throw e;
        }
    }

    /** Returns Raft storage that is set up to bootstrap a single-server cluster. */
    static RaftStorage disk(NodeStore store, Path dir) throws IOException {
        RaftStorage disk = new RaftStorage(store, dir, "agent-one");
        disk.bind("c1", List.of(disk.raftId()));
        return disk;
    }

    static ServerConfig config(Path dir, long snapshotBytes) {
        return config(dir, snapshotBytes, 5);
    }

    static ServerConfig config(Path dir, long snapshotBytes, int raftMultiplier) {
        return ServerConfig.of(
                dir,
                builder -> {
                    builder.nodeName = "agent-one";
                    builder.nodeId = "7f1bb9cb-5cd8-4e46-a2e9-3b5a1cbb3a55";
                    builder.options =
                            ServerConfig.Options.of(options -> {
                                options.raftMultiplier = raftMultiplier;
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
