package registry.server.raft;

import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.closure.ReadIndexClosure;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.error.RaftError;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;

/**
 * Consensus by SOFAJRaft on the node's own store. Peers are identified by Raft ID; see {@link
 * RaftStorage}.
 *
 * <p>The steps of a command: {@link #propose} -> the engine's proposing thread assigns index and
 * term -> its log thread writes all waiting commands as one synced batch -> its state machine
 * thread applies the command and completes the future.
 */
public final class JraftNode implements AutoCloseable {
    static {
        JraftOptions.load();
    }

    private static final Logger LOG = LoggerFactory.getLogger(JraftNode.class);

    /** The port has no meaning: a peer is identified by its Raft ID. */
    static final int NO_PORT = 1;

    private static final long QUEUE_BYTES = 32L << 20;
    private static final int LARGE_BYTES = 256 << 10;
    private static final int LARGE_QUEUE_BYTES = 4 << 20;
    private static final long CLOSE_SNAPSHOT_BYTES = 256 << 10;
    private static final int CLOSE_SECONDS = 30;

    private final ServerConfig config;
    private final RaftStorage disk;
    private final RaftLog store;
    private final JraftServices parts;
    private final List<PeerId> founders = new ArrayList<>();
    private final RaftSnapshotStore snapshots;
    private final JraftStateMachine machine;
    private final SnapshotPolicy snapshotPolicy;
    private final PeerId self;
    private final RaftNode node;
    private final RaftMembers members;
    private final ExecutorService snapshotThread =
            Executors.newSingleThreadExecutor(
                    Thread.ofPlatform().daemon().name("raft-snapshot").factory());
    private final StateAge stateAge = new StateAge(this::readIndex);
    private final AtomicInteger pending = new AtomicInteger();
    private final AtomicLong pendingBytes = new AtomicLong();

    /**
     * Bytes of large commands that may still enter the log's queue. Heartbeats share connections
     * with entries: behind a long queue the leader would look dead to itself and to others.
     */
    private final Semaphore large = new Semaphore(LARGE_QUEUE_BYTES, true);

    private volatile boolean closed;

    /**
     * Takes part in the cluster that {@code disk} belongs to. Returns before a leader is known.
     *
     * @param transport serves Raft from now on
     * @param addresses the current address of each server by its Raft ID; null while it is unknown
     * @throws IOException when the engine does not start
     */
    public JraftNode(
            RaftStorage disk,
            ServerConfig config,
            StateMachine stateMachine,
            BiConsumer<String, Throwable> fatal,
            Transport transport,
            Function<String, @Nullable InetSocketAddress> addresses,
            RaftListener listener)
            throws IOException {
        this.config = config;
        this.disk = disk;
        this.self = new PeerId(disk.raftId(), NO_PORT);
        this.node = new RaftNode(JraftOptions.GROUP, self);
        var connections =
                new RaftConnections(
                        disk.raftId(), stateMachine.supportedFeatureLevel(), transport, addresses);
        this.parts = new JraftServices(disk, connections);
        disk.founders().forEach(founder -> founders.add(new PeerId(founder, NO_PORT)));
        connections.connectOnly(Set.copyOf(disk.founders()));
        this.store = disk.log();
        this.snapshots = disk.snapshots();
        this.members = new RaftMembers(config, node, self, parts, listener);
        this.snapshotPolicy =
                new SnapshotPolicy(config.options().raftSnapshotBytes(), this::askSnapshot);
        this.machine =
                new JraftStateMachine(
                        stateMachine,
                        snapshotThread,
                        snapshotPolicy,
                        () -> node.listPeers().size(),
                        fatal,
                        listener);
        disk.hardState().onTerm(() -> RaftTimers.termBegins(node.getNodeId().toString()));
        disk.hardState().onElection(listener::electionStarted);
        NodeManager.getInstance().addAddress(self.getEndpoint());
        String name = node.getNodeId().toString();
        RaftTimers.lookForQuorum(name, members::isTimeToLookForQuorum);
        if (!node.init(JraftOptions.of(name, config, parts, founders, machine))) {
            close();
            throw new IOException("the Raft engine did not start, the log says why");
        }
        connections.onLeaderMessage(stateAge::refresh);
        connections.rejectRequestsWhile(node::isStalled);
        parts.connections().engineRuns(true);
        if (store.isEmpty() && founders.size() > 1 && founders.getFirst().equals(self)) {
            Thread.ofVirtual().name("first-election").start(this::standFirst);
        }
    }

    /**
     * The first founder of a new cluster stands for election as soon as it is connected to a
     * quorum. Nobody can lead yet, so there is no leader to wait for.
     */
    private void standFirst() {
        long end =
                System.nanoTime()
                        + TimeUnit.MILLISECONDS.toNanos(JraftOptions.electionMillis(config));
        while (!closed && System.nanoTime() - end < 0) {
            long connected =
                    founders.stream()
                            .filter(peer ->
                                    peer.equals(self)
                                            || parts.connections().isConnected(peer.getIp()))
                            .count();
            if (connected > founders.size() / 2) {
                members.standNow();
                return;
            }
            LockSupport.parkNanos(5_000_000);
        }
    }

    public CompletableFuture<Object> propose(byte[] command) {
        // A new leader that is still applying earlier terms has validated the command against an
        // outdated state, and its followers could apply the command long before the leader does.
        if (closed || !hasAppliedEarlierTerms() || !node.isLeader(false)) {
            return CompletableFuture.failedFuture(ApiException.noLeader());
        }
        int bytes = command.length;
        if (bytes > RaftConnections.MAX_COMMAND_BYTES) {
            // In the log it would be sent to the others again and again.
            return CompletableFuture.failedFuture(Proposal.tooLarge(bytes));
        }
        // Update both counters before the comparison, because ended() decrements both.
        int queuedCommands = pending.incrementAndGet();
        long queuedBytes = pendingBytes.addAndGet(bytes);
        if (queuedCommands > JraftOptions.QUEUE || queuedBytes > QUEUE_BYTES) {
            ended(bytes);
            return CompletableFuture.failedFuture(Proposal.overloaded());
        }
        if (bytes >= LARGE_BYTES) {
            large.acquireUninterruptibly(Math.min(bytes, LARGE_QUEUE_BYTES));
        }
        Proposal proposal = new Proposal(bytes, this::left);
        try {
            node.apply(new Task(ByteBuffer.wrap(command), proposal));
        } catch (IllegalStateException shutDown) {
            proposal.run(new Status(RaftError.ENODESHUTDOWN, "stopped"));
        }
        return proposal;
    }

    private void left(int bytes) {
        ended(bytes);
        if (bytes >= LARGE_BYTES) {
            large.release(Math.min(bytes, LARGE_QUEUE_BYTES));
        }
    }

    private void ended(int bytes) {
        pending.decrementAndGet();
        pendingBytes.addAndGet(-bytes);
    }

    public CompletableFuture<Void> readIndex() {
        if (isReadyLeader() && machine.isSoleVoter()) {
            // Every acknowledged command was applied here, and no other server can lead.
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<Void> read = new CompletableFuture<>();
        try {
            node.readIndex(
                    new byte[0],
                    new ReadIndexClosure() {
                        @Override
                        public void run(Status status, long index, byte[] context) {
                            if (status.isOk()) {
                                read.complete(null);
                            } else {
                                read.completeExceptionally(ApiException.noLeader());
                            }
                        }
                    });
        } catch (IllegalStateException shutDown) {
            read.completeExceptionally(ApiException.noLeader());
        }
        return read;
    }

    /** The state machine learns of a lost leadership late, so its term must be the current one. */
    private boolean hasAppliedEarlierTerms() {
        long term = machine.leadingTerm();
        return term > 0 && term == disk.hardState().getTerm();
    }

    public boolean isReadyLeader() {
        return hasAppliedEarlierTerms()
                && node.isLeader(false)
                && (machine.isSoleVoter() || members.hearsQuorum());
    }

    /** See {@link Consensus#lastContactMillis}. */
    public long lastContactMillis() {
        return markCurrentIfLeader() ? 0 : stateAge.millis();
    }

    private boolean markCurrentIfLeader() {
        long now = System.nanoTime();
        boolean isReadyLeader = isReadyLeader();
        if (isReadyLeader) {
            stateAge.markCurrent(now);
        }
        return isReadyLeader;
    }

    public boolean isLeader() {
        return node.isLeader(false);
    }

    /** Who belongs to the group; the leader changes them here. */
    public RaftMembers members() {
        return members;
    }

    /**
     * @param id Raft ID of the new leader; empty for any other voter
     * @throws ApiException REFUSED with the reason
     */
    public void transferLeadership(String id) {
        Status status =
                node.transferLeadershipTo(id.isEmpty() ? PeerId.ANY_PEER : new PeerId(id, NO_PORT));
        if (!status.isOk()) {
            throw ApiException.refused(status.getErrorMsg());
        }
    }

    public SortedMap<String, String> stats() {
        SortedMap<String, String> stats = new TreeMap<>();
        stats.put("applied_index", String.valueOf(appliedIndex()));
        stats.put("commit_index", String.valueOf(indexOrApplied(node::getLastCommittedIndex)));
        stats.put("fsm_pending", String.valueOf(pending.get()));
        long lastContact = lastContactMillis();
        stats.put("last_contact", lastContact == Consensus.NEVER ? "never" : lastContact + "ms");
        stats.put("last_log_index", String.valueOf(store.getLastLogIndex()));
        stats.put("first_log_index", String.valueOf(store.getFirstLogIndex()));
        stats.put("last_snapshot_index", String.valueOf(snapshotIndex()));
        stats.put("num_peers", String.valueOf(members.peers().size() - 1));
        stats.put("raft_id", disk.raftId());
        stats.put("cluster_id", disk.clusterId());
        stats.put("state", state());
        stats.put("term", String.valueOf(disk.hardState().getTerm()));
        return stats;
    }

    private String state() {
        return switch (node.getNodeState()) {
            case STATE_LEADER, STATE_TRANSFERRING -> "Leader";
            case STATE_CANDIDATE -> "Candidate";
            case STATE_FOLLOWER -> "Follower";
            default -> "Shutdown";
        };
    }

    private long appliedIndex() {
        return indexOrApplied(node::getLastAppliedLogIndex);
    }

    /** Returns an index from JRaft, or that of the last applied command if it is unavailable. */
    private long indexOrApplied(Supplier<Long> index) {
        return node.query(index, machine.appliedIndex());
    }

    private long snapshotIndex() {
        RaftSnapshotStore.Saved newest = snapshots.newest();
        return newest == null ? 0 : newest.index();
    }

    /** Updates a leader's state age and takes a snapshot if one is due. Call every second. */
    public void maintain() {
        if (!closed) {
            markCurrentIfLeader();
            snapshotPolicy.lookForQuiet();
        }
    }

    /** From the state machine's thread, which must not wait for a place in its own queue. */
    private void askSnapshot() {
        snapshotThread.execute(() -> {
            awaitEngineKnowsWhatWasApplied();
            takeSnapshot();
        });
    }

    /** Else the engine would find that nothing has happened since the last snapshot. */
    private void awaitEngineKnowsWhatWasApplied() {
        long asked = machine.appliedIndex();
        while (appliedIndex() < asked) {
            LockSupport.parkNanos(100_000);
        }
    }

    /**
     * Not when nothing was applied since the last: the engine would then give the log free up to
     * it.
     */
    private CompletableFuture<@Nullable Void> takeSnapshot() {
        if (appliedIndex() <= snapshotIndex()) {
            snapshotPolicy.ended(false);
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<@Nullable Void> taken = new CompletableFuture<>();
        node.snapshot(status -> {
            if (!status.isOk() && !closed) {
                LOG.warn("no snapshot was taken: status=\"{}\"", status);
            }
            snapshotPolicy.ended(status.isOk());
            taken.complete(null);
        });
        return taken;
    }

    @Override
    public void close() {
        if (closed) {
            return;
        }
        closed = true;
        if (node.getNodeState().isActive()
                && snapshotPolicy.bytesSinceSnapshot() >= CLOSE_SNAPSHOT_BYTES) {
            takeSnapshot().completeOnTimeout(null, CLOSE_SECONDS, TimeUnit.SECONDS).join();
        }
        parts.connections().engineRuns(false);
        node.shutdown();
        try {
            node.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        NodeManager.getInstance().removeAddress(self.getEndpoint());
        RaftTimers.forget(node.getNodeId().toString());
        parts.connections().close();
        snapshotThread.close();
    }
}
