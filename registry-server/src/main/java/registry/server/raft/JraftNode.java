package registry.server.raft;

import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.closure.ReadIndexClosure;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.entity.Task;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.google.protobuf.Message;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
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
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;

/**
 * A Raft server implemented with SOFAJRaft on top of the node's database. Peers are identified by Raft ID; see
 * {@link RaftStorage}.
 *
 * <p>A command is processed as follows:
 *
 * <ol>
 *   <li>{@link #propose} checks the queue limits and passes the command to JRaft.
 *   <li>JRaft's proposal thread assigns the index and term.
 *   <li>JRaft's log thread writes all queued commands in one batch with one fsync.
 *   <li>Once a quorum has the command, JRaft's state machine thread applies it and completes the future.
 * </ol>
 */
public final class JraftNode implements AutoCloseable {
    static {
        JraftOptions.load();
    }

    private static final Logger log = LoggerFactory.getLogger(JraftNode.class);

    /** A placeholder for the port that JRaft requires. Peers are identified by Raft ID alone. */
    static final int NO_PORT = 1;

    private static final long MAX_PENDING_BYTES = 32L << 20;
    private static final int LARGE_COMMAND_BYTES = 256 << 10;
    private static final int MAX_PENDING_LARGE_BYTES = 4 << 20;
    private static final long SHUTDOWN_SNAPSHOT_THRESHOLD_BYTES = 256 << 10;
    private static final int SHUTDOWN_SNAPSHOT_TIMEOUT_SECONDS = 30;

    /** Disables JRaft's timer, which would keep each completed read in memory until it fires. */
    private static final int NO_TIMEOUT = -1;

    private final ServerConfig config;
    private final RaftStorage storage;
    private final RaftLog raftLog;
    private final JraftServices services;
    private final List<PeerId> initialVoters = new ArrayList<>();
    private final RaftSnapshotStore snapshots;
    private final JraftStateMachine fsm;
    private final SnapshotPolicy snapshotPolicy;
    private final PeerId self;
    private final RaftNode node;
    private final RaftMembers members;
    private final ExecutorService snapshotThread = Executors.newSingleThreadExecutor(
            Thread.ofPlatform().daemon().name("raft-snapshot").factory());
    private final StateAge stateAge = new StateAge(this::readIndex);
    private final AtomicInteger pendingCommands = new AtomicInteger();
    private final AtomicLong pendingBytes = new AtomicLong();

    /**
     * The remaining byte budget for large commands in the log queue. Heartbeats share connections with log entries, so
     * a long queue could delay the heartbeats and cause an election.
     */
    private final Semaphore largeCommandPermits = new Semaphore(MAX_PENDING_LARGE_BYTES, true);

    /** The term that the last leadership transfer to this server started, or 0. */
    private volatile long transferTerm;

    private volatile boolean closed;

    /**
     * Starts Raft for the cluster that {@code storage} belongs to. Does not wait for a leader.
     *
     * @param onFatalError stops the process after an unrecoverable error
     * @param transport the transport on which this constructor registers the Raft protocol
     * @param addresses returns the current address of a server by Raft ID, or null if it is unknown
     * @param mayVote whether this server may vote and campaign; must not block. A sole voter becomes the leader in any
     *     case.
     * @throws IOException if JRaft fails to start
     */
    public JraftNode(
            RaftStorage storage,
            ServerConfig config,
            StateMachine stateMachine,
            BiConsumer<String, Throwable> onFatalError,
            Transport transport,
            Function<String, @Nullable InetSocketAddress> addresses,
            BooleanSupplier mayVote,
            RaftListener listener)
            throws IOException {
        this.config = config;
        this.storage = storage;
        this.self = new PeerId(storage.raftId(), NO_PORT);
        this.node = new RaftNode(JraftOptions.GROUP, self, this::hasAppliedEarlierTerms);
        var connections = new RaftConnections(
                storage.raftId(),
                stateMachine.supportedFeatureLevel(),
                transport,
                addresses,
                request -> filterRequest(request, mayVote, onFatalError),
                node::isStalled,
                stateAge::refresh);
        this.services = new JraftServices(storage, connections);
        storage.initialVoters().forEach(voter -> initialVoters.add(new PeerId(voter, NO_PORT)));
        connections.connectOnly(Set.copyOf(storage.initialVoters()));
        this.raftLog = storage.log();
        this.snapshots = storage.snapshots();
        this.members = new RaftMembers(config, node, self, services, listener);
        this.snapshotPolicy = new SnapshotPolicy(config.options().raftSnapshotBytes(), this::requestSnapshot);
        // Start the thread now. If that failed during a snapshot, JRaft would never take another.
        snapshotThread.execute(() -> {});
        this.fsm = new JraftStateMachine(
                stateMachine,
                snapshotThread,
                snapshotPolicy,
                () -> node.listPeers().size(),
                onFatalError,
                listener);
        storage.hardState()
                .onTerm(() -> RaftTimers.onTermStarted(node.getNodeId().toString()));
        storage.hardState().onVote(candidate -> {
            if (candidate.equals(self)) {
                listener.electionStarted();
            }
        });
        NodeManager.getInstance().addAddress(self.getEndpoint());
        String name = node.getNodeId().toString();
        RaftTimers.register(
                name,
                config.options().electionTimeoutMillis(),
                members::shouldCheckQuorum,
                members::reportFailedPreVote);
        if (!node.init(JraftOptions.of(name, config, services, initialVoters, fsm))) {
            close();
            throw new IOException("failed to start Raft; see the preceding log messages for the cause");
        }
        services.connections().setRaftRunning(true);
        log.debug(
                "Raft started: raft_id={} state={} term={} last_log_index={}",
                storage.raftId(),
                state(),
                storage.hardState().getTerm(),
                raftLog.getLastLogIndex());
        if (raftLog.isEmpty()
                && initialVoters.size() > 1
                && initialVoters.getFirst().equals(self)) {
            Thread.ofVirtual().name("first-election").start(this::startFirstElection);
        }
    }

    /**
     * Returns whether a request may be sent or handled. Also records a leadership transfer, and stops the server if the
     * logs have diverged.
     */
    private boolean filterRequest(
            Message request, BooleanSupplier mayVote, BiConsumer<String, Throwable> onFatalError) {
        if (request instanceof TimeoutNowRequest transfer) {
            transferTerm = transfer.getTerm() + 1;
        }
        if (request instanceof RequestVoteRequest || request instanceof TimeoutNowRequest) {
            return mayVote.getAsBoolean() && !leadsAlone();
        }
        // JRaft would only log a conflict, and the server would continue with a state that differs from the leader's.
        Optional<String> conflict = findConflict(request);
        conflict.ifPresent(
                text -> onFatalError.accept("Raft logs have diverged", new IOException(storage.markDiverged(text))));
        return conflict.isEmpty();
    }

    /** Returns how a leader's request conflicts with an applied command, if it does. */
    private Optional<String> findConflict(Message request) {
        // Read the term last, so that it is at least the term in which the entry was committed.
        AppliedEntry applied = fsm.lastApplied();
        // Test the sender first, so that this server's own requests do not take the node lock.
        return isFromCurrentRival(request) && leadsAlone()
                ? Optional.of("this server is the only voter, but its cluster has another leader")
                : applied.conflictWith(request, storage.hardState().getTerm());
    }

    /**
     * Returns whether this server leads as the only voter. Any candidate or later leader then has another history, even
     * if the terms of the two logs agree.
     */
    private boolean leadsAlone() {
        return fsm.isSoleVoter()
                && node.isLeader(false)
                && node.knownConfiguration().size() == 1;
    }

    private boolean isFromCurrentRival(Message request) {
        long term = storage.hardState().getTerm();
        return switch (request) {
            case AppendEntriesRequest append ->
                append.getTerm() >= term && !append.getServerId().equals(self.toString());
            case InstallSnapshotRequest install ->
                install.getTerm() >= term && !install.getServerId().equals(self.toString());
            default -> false;
        };
    }

    /**
     * Starts the first election of a new cluster as soon as a quorum is connected. A new cluster has no leader, so
     * there is no need to wait for the election timeout. Runs only on the first of the initial voters, and gives up
     * after one election timeout.
     */
    private void startFirstElection() {
        long deadlineNanos = System.nanoTime()
                + TimeUnit.MILLISECONDS.toNanos(config.options().electionTimeoutMillis());
        while (!closed && System.nanoTime() - deadlineNanos < 0) {
            long connected = initialVoters.stream()
                    .filter(peer -> peer.equals(self) || services.connections().isConnected(peer.getIp()))
                    .count();
            if (connected > initialVoters.size() / 2) {
                members.startFirstElection();
                return;
            }
            LockSupport.parkNanos(5_000_000);
        }
    }

    /**
     * Proposes a command as described in {@link ReplicatedLog#propose}. For a large command, this method waits up to
     * {@link ReplicatedLog#WRITE_TIMEOUT} for room in the queue.
     */
    public CompletableFuture<Object> propose(byte[] command, long term) {
        // Reject the command if this leader is still applying entries of earlier terms, because the
        // command was validated against an outdated state. Accepting the command would also let the
        // followers apply it long before the leader does.
        if (closed || !hasAppliedEarlierTerms() || !node.isLeader(false)) {
            return CompletableFuture.failedFuture(ApiException.noLeader());
        }
        int bytes = command.length;
        if (bytes > RaftConnections.MAX_COMMAND_BYTES) {
            // The command would not fit into an RPC frame, so the leader would keep trying to replicate it forever.
            return CompletableFuture.failedFuture(Proposal.tooLarge(bytes));
        }
        // Increment both counters before checking either limit, because decrementPending() always decrements both.
        int queuedCommands = pendingCommands.incrementAndGet();
        long queuedBytes = pendingBytes.addAndGet(bytes);
        if (queuedCommands > JraftOptions.MAX_PENDING_COMMANDS
                || queuedBytes > MAX_PENDING_BYTES
                || (bytes >= LARGE_COMMAND_BYTES && !acquireLargeCommandPermits(bytes))) {
            decrementPending(bytes);
            return CompletableFuture.failedFuture(Proposal.overloaded());
        }
        Proposal proposal = new Proposal(bytes, this::releaseQueueCapacity);
        try {
            node.apply(new Task(ByteBuffer.wrap(command), proposal, term));
        } catch (IllegalStateException shutDown) {
            proposal.run(new Status(RaftError.ENODESHUTDOWN, "stopped"));
        }
        return proposal;
    }

    private boolean acquireLargeCommandPermits(int bytes) {
        try {
            return largeCommandPermits.tryAcquire(
                    Math.min(bytes, MAX_PENDING_LARGE_BYTES),
                    ReplicatedLog.WRITE_TIMEOUT.toNanos(),
                    TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private void releaseQueueCapacity(int bytes) {
        decrementPending(bytes);
        if (bytes >= LARGE_COMMAND_BYTES) {
            largeCommandPermits.release(Math.min(bytes, MAX_PENDING_LARGE_BYTES));
        }
    }

    private void decrementPending(int bytes) {
        pendingCommands.decrementAndGet();
        pendingBytes.addAndGet(-bytes);
    }

    /** Runs JRaft's read index protocol. See {@link ReplicatedLog#readIndex}. */
    public CompletableFuture<Void> readIndex() {
        if (isReadyLeader() && fsm.isSoleVoter()) {
            // If this server is the only voter, it has applied every acknowledged command, and no
            // other server can be the leader.
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<Void> read = new CompletableFuture<>();
        try {
            node.readIndex(new byte[0], new ReadIndexClosure(NO_TIMEOUT) {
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
        return read.orTimeout(RaftNode.READ_INDEX_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS)
                .exceptionallyCompose(_ -> CompletableFuture.failedFuture(ApiException.noLeader()));
    }

    /**
     * Returns whether this server is the leader and has applied all entries of earlier terms. JRaft notifies the state
     * machine of lost leadership asynchronously, so this method also checks that the state machine's term is still the
     * current term.
     */
    private boolean hasAppliedEarlierTerms() {
        long term = fsm.leadingTerm();
        return term > 0 && term == storage.hardState().getTerm();
    }

    public long term() {
        return storage.hardState().getTerm();
    }

    public boolean isReadyLeader() {
        return hasAppliedEarlierTerms() && node.isLeader(false) && (fsm.isSoleVoter() || members.hasQuorumContact());
    }

    /** Returns the age of the local state as described in {@link ReplicatedLog#lastContactMillis}. */
    public long lastContactMillis() {
        return markCurrentIfLeader() ? 0 : stateAge.millis();
    }

    private boolean markCurrentIfLeader() {
        long now = System.nanoTime();
        boolean isCurrent = isReadyLeader() && (fsm.isSoleVoter() || members.holdsLease());
        if (isCurrent) {
            stateAge.markCurrent(now);
        }
        return isCurrent;
    }

    public boolean isLeader() {
        return node.isLeader(false);
    }

    /** Returns the object through which the Raft configuration is read and changed. */
    public RaftMembers members() {
        return members;
    }

    /**
     * Starts a leadership transfer without waiting for it to complete.
     *
     * @param id the Raft ID of the new leader, or an empty string for any other voter
     * @return false if a membership change or another transfer is in progress
     * @throws ApiException if JRaft rejects the transfer for another reason
     */
    public boolean transferLeadership(String id) {
        PeerId target = id.isEmpty() ? PeerId.ANY_PEER : new PeerId(id, NO_PORT);
        Status status = node.transferLeadershipTo(target, services.connections().replicators());
        if (status.getRaftError() == RaftError.EBUSY) {
            return false;
        }
        if (!status.isOk()) {
            throw ApiException.rejected(status.getErrorMsg());
        }
        log.debug("leadership transfer started: target={}", id.isEmpty() ? "any" : id);
        return true;
    }

    /** Implements {@link Consensus#wasTransferred}. */
    public boolean wasTransferred(long term) {
        return term == transferTerm;
    }

    public SortedMap<String, String> stats() {
        SortedMap<String, String> stats = new TreeMap<>();
        stats.put("applied_index", String.valueOf(appliedIndex()));
        stats.put("commit_index", String.valueOf(indexOrApplied(node::getLastCommittedIndex)));
        stats.put("fsm_pending", String.valueOf(pendingCommands.get()));
        long lastContact = lastContactMillis();
        stats.put("last_contact", lastContact == ReplicatedLog.NEVER ? "never" : lastContact + "ms");
        stats.put("last_log_index", String.valueOf(raftLog.getLastLogIndex()));
        // If the log is empty, the term of the last entry comes from the newest snapshot.
        stats.put("last_log_term", String.valueOf(Math.max(raftLog.lastTerm(), snapshotTerm())));
        stats.put("first_log_index", String.valueOf(raftLog.getFirstLogIndex()));
        stats.put("last_snapshot_index", String.valueOf(snapshotIndex()));
        stats.put("last_snapshot_term", String.valueOf(snapshotTerm()));
        stats.put("num_peers", String.valueOf(members.peers().size() - 1));
        stats.put("raft_id", storage.raftId());
        stats.put("cluster_id", storage.clusterId());
        stats.put("state", state());
        stats.put("term", String.valueOf(term()));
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

    /**
     * Calls one of JRaft's index getters and returns the result. If JRaft is stalled or stopped, returns the index of
     * the last applied command instead.
     */
    private long indexOrApplied(Supplier<Long> index) {
        return node.query(index, fsm.appliedIndex());
    }

    private long snapshotIndex() {
        RaftSnapshotStore.StoredSnapshot newest = snapshots.newest();
        return newest == null ? 0 : newest.index();
    }

    private long snapshotTerm() {
        RaftSnapshotStore.StoredSnapshot newest = snapshots.newest();
        return newest == null ? 0 : newest.meta().getLastIncludedTerm();
    }

    /**
     * Requests an early snapshot if the server is idle, the state is small and the log has grown enough. On a ready
     * leader, also records that the local state is current. Call this every second.
     */
    public void maintain() {
        if (!closed) {
            markCurrentIfLeader();
            snapshotPolicy.requestIfIdle();
        }
    }

    /**
     * Schedules a snapshot on the snapshot thread. A separate thread is needed because the caller may be the state
     * machine thread. JRaft puts snapshot requests into that thread's queue, so the caller would deadlock if the queue
     * were full.
     */
    private void requestSnapshot() {
        snapshotThread.execute(() -> {
            awaitAppliedIndex();
            var _ = takeSnapshot();
        });
    }

    /**
     * Waits until JRaft's applied index has caught up with the state machine. Otherwise JRaft could skip a requested
     * snapshot because it sees no new entries.
     */
    private void awaitAppliedIndex() {
        long targetIndex = fsm.appliedIndex();
        while (appliedIndex() < targetIndex) {
            LockSupport.parkNanos(100_000);
        }
    }

    /**
     * Takes a snapshot if an entry has been applied since the previous snapshot. Otherwise, this method must not call
     * JRaft, because JRaft would skip the snapshot but still truncate the log up to the previous snapshot.
     */
    private CompletableFuture<@Nullable Void> takeSnapshot() {
        if (appliedIndex() <= snapshotIndex()) {
            snapshotPolicy.onSnapshotFinished(false);
            return CompletableFuture.completedFuture(null);
        }
        CompletableFuture<@Nullable Void> taken = new CompletableFuture<>();
        node.snapshot(status -> {
            if (!status.isOk() && !closed) {
                log.warn("failed to take snapshot: status=\"{}\"", status);
            }
            snapshotPolicy.onSnapshotFinished(status.isOk());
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
                && snapshotPolicy.bytesSinceSnapshot() >= SHUTDOWN_SNAPSHOT_THRESHOLD_BYTES) {
            takeSnapshot()
                    .completeOnTimeout(null, SHUTDOWN_SNAPSHOT_TIMEOUT_SECONDS, TimeUnit.SECONDS)
                    .join();
        }
        services.connections().setRaftRunning(false);
        node.shutdown();
        try {
            node.join();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        NodeManager.getInstance().removeAddress(self.getEndpoint());
        RaftTimers.unregister(node.getNodeId().toString());
        services.connections().close();
        snapshotThread.close();
        log.debug("Raft stopped: raft_id={}", storage.raftId());
    }
}
