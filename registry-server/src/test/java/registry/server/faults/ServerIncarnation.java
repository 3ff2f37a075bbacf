package registry.server.faults;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.ObjIntConsumer;
import registry.api.KvWrite;
import registry.common.os.HeapMonitor;
import registry.common.task.Clock;
import registry.rpc.ServerRequest;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;
import registry.server.fsm.Fsm;
import registry.server.fsm.LogProposer;
import registry.server.identity.ClusterConsensus;
import registry.server.kv.KvEndpoint;
import registry.server.kv.KvOp;
import registry.server.leader.LeaderLoop;
import registry.server.raft.Consensus;
import registry.server.raft.RaftListener;
import registry.server.raft.RaftStorage;
import registry.server.raft.StateMachine;
import registry.server.rpc.BlockingQueries;
import registry.server.rpc.OpenAccess;
import registry.server.state.StateStore;
import registry.server.state.StateWatches;
import registry.server.storage.NodeStore;
import registry.server.storage.TornStore;

/**
 * One run of a server, from its start until it crashes or is closed. It has the same wiring as {@code Server} but
 * serves only KV requests, and it uses a {@link TornStore} to simulate crashes.
 */
final class ServerIncarnation implements AutoCloseable {
    final Path dir;
    final TornStore store;
    final StateStore state;
    final Consensus consensus;
    private final RaftStorage storage;
    private final Transport transport;
    private final BlockingQueries blockingReads;
    private final LogProposer proposer;
    private final LeaderLoop leader;
    private final String address;
    private final AtomicInteger loads = new AtomicInteger();

    private volatile boolean dead;

    /**
     * Starts a server.
     *
     * @param log receives every KV write that is applied
     */
    ServerIncarnation(
            Path dir, ServerConfig config, FakeGossip.View members, AppliedWrites log, ObjIntConsumer<String> listening)
            throws IOException {
        this.dir = dir;
        this.address = config.address() + ":" + config.rpcPort();
        this.store = TornStore.open(dir);
        this.storage = new RaftStorage(store, config.dataDir(), config.nodeId());
        this.state = new StateStore(new StateWatches(BlockingQueries::wake));
        var responseCache = BlockingQueries.newCache();
        this.leader = new LeaderLoop(Clock.SYSTEM);
        var fsm = new Fsm(
                state,
                Clock.SYSTEM,
                leader::wake,
                responseCache::clear,
                line -> store.stop(4),
                HeapMonitor.ofProcess());
        this.transport = new Transport(storage::clusterId, null);
        InetSocketAddress at = transport.listen(new InetSocketAddress("127.0.0.1", 0));
        listening.accept(storage.raftId(), at.getPort());
        this.consensus = new ClusterConsensus(
                storage, config, new Observed(fsm, log), transport, members, members::publish, new RaftListener() {});
        this.proposer = new LogProposer(consensus, fsm, Clock.SYSTEM);
        var kv = new KvEndpoint(proposer, false);
        this.blockingReads = new BlockingQueries(state, consensus, kv::get, responseCache, new OpenAccess());
        leader.start(fsm::leadingTerm, List.of(), blockingReads::leadershipLost);
    }

    String raftId() {
        return storage.raftId();
    }

    boolean write(KvWrite write) {
        return proposer.propose(new KvOp.Write(write));
    }

    /** Returns a future that completes when a read of the local state is linearizable. */
    CompletableFuture<Void> readIndex() {
        return consensus.readIndex();
    }

    registry.rpc.ApiResponse call(ServerRequest request) throws InterruptedException {
        return blockingReads.read(request);
    }

    boolean isReadyLeader() {
        return consensus.isReadyLeader();
    }

    /**
     * Returns whether this server is a voter according to its own copy of the Raft configuration. The server is
     * identified by its address.
     */
    boolean isVoter() {
        return consensus.peers().stream()
                .anyMatch(peer -> peer.voter() && peer.address().equals(address));
    }

    void relinquishLeadership() {
        consensus.relinquishLeadership();
    }

    /**
     * Returns the number of snapshots that this server has installed from a leader. Snapshots loaded into an empty
     * state, such as at startup, are not counted.
     */
    int installedSnapshots() {
        return loads.get();
    }

    /** Reads the term and vote from a data directory. Call this before the server starts. */
    static void readBallot(Path dir, BallotReader reader) throws IOException {
        try (NodeStore store = NodeStore.open(dir)) {
            byte[] row = store.get(NodeStore.META, "ballot".getBytes(StandardCharsets.UTF_8));
            if (row == null) {
                reader.read(0, "");
                return;
            }
            ByteBuffer in = ByteBuffer.wrap(row);
            long term = in.getLong();
            String peer = StandardCharsets.UTF_8.decode(in).toString();
            int colon = peer.indexOf(':');
            reader.read(term, colon < 0 ? "" : peer.substring(0, colon));
        }
    }

    /** A consumer of the stored term and vote. */
    interface BallotReader {
        void read(long term, String votedFor);
    }

    /** Marks this server as crashed, so that clients ignore its responses. */
    void markCrashed() {
        dead = true;
    }

    boolean isDead() {
        return dead;
    }

    /** Releases all resources, whether or not the server has crashed. */
    @Override
    public void close() {
        dead = true;
        leader.close();
        consensus.close();
        blockingReads.close();
        transport.close();
        store.close();
    }

    /** A state machine decorator that records applied writes and snapshot installs. */
    private final class Observed implements StateMachine {
        private final StateMachine fsm;
        private final AppliedWrites log;

        Observed(StateMachine fsm, AppliedWrites log) {
            this.fsm = fsm;
            this.log = log;
        }

        @Override
        public Object apply(long index, byte[] command) {
            Object result = fsm.apply(index, command);
            log.applied(state.current().index(), command, result, System.nanoTime());
            return result;
        }

        @Override
        public void onBatchApplied() {
            fsm.onBatchApplied();
        }

        @Override
        public Snapshot snapshot() {
            return fsm.snapshot();
        }

        @Override
        public void load(InputStream in) throws IOException {
            if (state.current().index() > 0) {
                loads.incrementAndGet();
            }
            fsm.load(in);
        }

        @Override
        public void onLeadershipAcquired(long term) {
            fsm.onLeadershipAcquired(term);
        }

        @Override
        public void onLeadershipLost() {
            fsm.onLeadershipLost();
        }
    }

    /** Waits for a ReadIndex request to complete. */
    static void await(CompletableFuture<Void> readIndex, Duration timeout) throws Exception {
        readIndex.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }
}
