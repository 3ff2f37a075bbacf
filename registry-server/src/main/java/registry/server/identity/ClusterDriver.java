package registry.server.identity;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.commons.io.function.IORunnable;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.common.identity.ClusterNotes.Server;
import registry.common.identity.MembershipView;
import registry.common.identity.ServerStatus;
import registry.common.identity.ServerStatus.Phase;
import registry.common.limit.LogRateLimiter;
import registry.common.net.IpAddresses;
import registry.common.os.DiskIo;
import registry.common.task.Clock;
import registry.common.task.Loop;
import registry.common.util.LruMap;
import registry.rpc.ServerStatusPoller;
import registry.rpc.transport.Transport;
import registry.server.config.ServerConfig;
import registry.server.raft.JraftNode;
import registry.server.raft.RaftListener;
import registry.server.raft.RaftStorage;
import registry.server.raft.StateMachine;
import registry.server.raft.WriteTimeout;

/**
 * The loop that connects {@link ClusterRules} to the disk, gossip and JRaft. Each round builds a {@link ClusterView},
 * publishes the status that follows from it, and performs the next action.
 */
final class ClusterDriver implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ClusterDriver.class);
    private static final Clock CLOCK = Clock.SYSTEM;
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    /** The interval while the server is about to join a cluster or to start voting. */
    private static final Duration STARTUP_INTERVAL = Duration.ofMillis(200);

    private static final int MAX_CALLERS = 8;
    private static final WriteTimeout CONFIRMATION_TIMEOUT = new WriteTimeout(Duration.ofSeconds(30), CLOCK);

    private final ServerConfig config;
    private final RaftStorage storage;
    private final StateMachine stateMachine;
    private final Transport transport;
    private final MembershipView members;
    private final Consumer<SortedMap<String, String>> publisher;
    private final boolean hasSeeds;
    private final RaftListener listener;
    private final String address;
    private final StateMachine.Snapshot emptyState;
    private final NoteStore notes;
    private final PeersFile peersFile;
    private final ServerStatusPoller poller;
    private final Loop loop = new Loop("cluster", CLOCK, _ -> step());
    private final VoterManager voters = new VoterManager(this::view, loop::wake, CLOCK);
    private final LogRateLimiter logLimiter = new LogRateLimiter(Duration.ofSeconds(10));

    /**
     * The addresses of the servers that have polled this one. A reinstalled server without join addresses meets its
     * former cluster by polling them in return.
     */
    private final Map<String, Boolean> callers = Collections.synchronizedMap(new LruMap<>(MAX_CALLERS));

    /** The lock that makes a client's write and the abandonment of a cluster exclude each other. */
    private final Object provisionalLock = new Object();

    private volatile @Nullable ClusterView view;
    private volatile @Nullable JraftNode raft;
    private volatile AutopilotConfig autopilot;
    private volatile Map<String, ServerStatus.Heap> heaps = Map.of();
    private volatile boolean closed;

    /** The disk write that makes a provisional cluster permanent, or null until it has started. */
    private volatile @Nullable CompletableFuture<Void> confirmation;

    // Only the loop uses these fields.
    private SortedMap<String, String> published = new TreeMap<>();
    private long gossipStartNanos = CLOCK.nanos();
    private boolean isDiscoveryFinished;

    /** Performs the actions that need no other server, and starts the loop. */
    ClusterDriver(
            RaftStorage storage,
            ServerConfig config,
            StateMachine stateMachine,
            Transport transport,
            MembershipView members,
            Consumer<SortedMap<String, String>> publisher,
            RaftListener listener)
            throws IOException {
        this.storage = storage;
        this.config = config;
        this.stateMachine = stateMachine;
        this.transport = transport;
        this.members = members;
        this.publisher = publisher;
        this.hasSeeds = members.hasSeeds();
        this.listener = listener;
        this.address = IpAddresses.withPort(config.address(), config.rpcPort());
        this.autopilot = config.options().autopilot();
        this.emptyState = stateMachine.snapshot();
        this.notes = new NoteStore(storage, config.dataDir());
        this.peersFile = new PeersFile(config, storage.hasHistory());
        this.isDiscoveryFinished = !storage.hasHistory();
        this.poller = new ServerStatusPoller(transport, config.datacenter(), config.nodeId(), address, loop::wake);
        step();
        transport.serve(ServerStatusPoller.service(config.nodeId(), () -> view().status(), this::onCaller));
        members.onChange(loop::wake);
        loop.start();
    }

    /** Returns the most recent view. */
    ClusterView view() {
        return Objects.requireNonNull(view);
    }

    /** Returns the Raft node, or null while Raft is not running. */
    @Nullable
    JraftNode raft() {
        return raft;
    }

    VoterManager voters() {
        return voters;
    }

    Map<String, ServerStatus.Heap> heaps() {
        return heaps;
    }

    void configure(AutopilotConfig next) {
        autopilot = next;
    }

    /**
     * Makes a provisional cluster permanent, and waits until that is on disk.
     *
     * @throws ApiException if the cluster is being abandoned or the disk is stalled
     */
    void confirmCluster() {
        if (!storage.isProvisional()) {
            return;
        }
        CompletableFuture<Void> written;
        synchronized (provisionalLock) {
            if (raft == null) {
                throw ApiException.noLeader();
            }
            written = Objects.requireNonNullElseGet(
                    confirmation, () -> CompletableFuture.runAsync(storage::confirm, DiskIo.EXECUTOR));
            confirmation = written;
        }
        try {
            CONFIRMATION_TIMEOUT.await(written);
        } catch (ExecutionException e) {
            throw ApiException.of(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw ApiException.noLeader();
        }
    }

    private boolean isProvisional() {
        return storage.isProvisional() && confirmation == null;
    }

    private boolean looksForFormerCluster() {
        return isProvisional() || storage.clusterId().isEmpty();
    }

    private void onCaller(String caller) {
        if (looksForFormerCluster() && IpAddresses.isIpWithPort(caller) && callers.put(caller, true) == null) {
            loop.wake();
        }
    }

    private Duration step() throws IOException {
        boolean hasChanged = true;
        while (hasChanged && !closed) {
            hasChanged = decideAndAct();
        }
        ClusterView current = view();
        Set<String> addresses = current.addressesToPoll();
        if (looksForFormerCluster()) {
            synchronized (callers) {
                addresses.addAll(callers.keySet());
            }
            addresses.remove(address);
        }
        poller.poll(addresses);
        reportOtherClusters(current);
        reportAclMismatches(current);
        return current.phase() == Phase.ACTIVE || current.status().needsOperator() ? INTERVAL : STARTUP_INTERVAL;
    }

    /** Performs one action, and returns whether it has changed this server's own state. */
    private boolean decideAndAct() throws IOException {
        // Take the permit before building the view, so that no change is planned from a stale one.
        boolean hasPermit = voters.tryAcquire();
        try {
            ClusterView current = observe(hasPermit);
            publish(current);
            maintainRaft(current);
            Action action = ClusterRules.next(current, () -> UUID.randomUUID().toString());
            switch (action) {
                case Action.None _ -> {
                    return false;
                }
                case Action.Wait wait -> {
                    logWait(wait);
                    return false;
                }
                case Action.Stop stop -> {
                    storage.halt(stop.reason());
                    return false;
                }
                case Action.Transfer transfer -> {
                    voters.startTransfer(Objects.requireNonNull(raft), transfer);
                    return false;
                }
                case Action.ChangeMembers change -> {
                    confirmCluster();
                    if (storage.initialVoters().size() == 1) {
                        // Only a disk image from before this change still has the vote.
                        storage.forgetBootstrapVote();
                    }
                    voters.startChanges(Objects.requireNonNull(raft), change.changes());
                    hasPermit = false;
                    return false;
                }
                case Action.Remember remember -> remember(remember);
                case Action.Vote vote -> {
                    log.info(
                            "bootstrapping cluster: cluster_id={} initial_voters={}",
                            vote.vote().clusterId(),
                            vote.vote().initialVoters());
                    storage.bind(vote.vote().clusterId(), vote.vote().initialVoters());
                }
                case Action.Join join -> {
                    log.info("joining cluster: cluster_id={}", join.clusterId());
                    storage.bind(join.clusterId(), List.of());
                }
                case Action.StartRaft _ -> startRaft();
                case Action.FinishDiscovery _ -> isDiscoveryFinished = true;
                case Action.Recover recover -> recover(recover);
                case Action.RejectRecovery rejection -> removePeersFile(() -> peersFile.reject(rejection.reason()));
                case Action.Rejoin rejoin -> rejoin(rejoin);
            }
            return true;
        } finally {
            if (hasPermit) {
                voters.release();
            }
        }
    }

    private ClusterView observe(boolean canChange) {
        long now = CLOCK.nanos();
        if (members.isJoining() || members.isFirstLookupPending()) {
            gossipStartNanos = now;
        }
        JraftNode node = raft;
        return new ClusterView(
                CLOCK.millis(),
                new ClusterView.Local(
                        config.datacenter(),
                        new Server(storage.raftId(), config.nodeId(), config.nodeName(), address),
                        config.dataDir().toString(),
                        config.options().bootstrapExpect(),
                        config.acl().omitted(),
                        autopilot,
                        config.failureTimeouts(),
                        stateMachine.supportedFeatureLevel(),
                        new ServerStatus.Resources(
                                storage.isStalled(),
                                stateMachine.reportHeap(),
                                stateMachine.requiredFeatureLevel(),
                                config.acl().enabled()
                                        ? config.acl().defaultPolicy().toString()
                                        : ServerStatus.ACL_DISABLED),
                        voters.removed(now)),
                new ClusterView.Disk(
                        storage.owner(),
                        storage.clusterId(),
                        storage.initialVoters(),
                        storage.hasHistory(),
                        isProvisional(),
                        peersFile.isPending(),
                        notes.isOverridden()),
                notes.notes(),
                new ClusterView.Discovery(
                        hasSeeds,
                        members.hasAutoJoin(),
                        members.joinTargets(),
                        Duration.ofNanos(now - gossipStartNanos),
                        isDiscoveryFinished),
                node == null ? null : observeRaft(node, canChange, now),
                // A pruned server has left, so Autopilot must remove it.
                Stream.concat(members.all().stream(), members.pruned().stream()).toList(),
                poller.responses());
    }

    private ClusterView.RaftState observeRaft(JraftNode node, boolean canChange, long now) {
        boolean isLeader = node.isReadyLeader();
        if (!node.isLeader()) {
            voters.onFollowing(now);
        }
        Optional<String> leader = node.members().leaderId().filter(id -> isLeader || !id.equals(storage.raftId()));
        return new ClusterView.RaftState(
                new ServerStatus.Raft(
                        leader.orElse(""),
                        node.members().voters().stream().sorted().toList(),
                        node.members().unreachableVoters().stream().sorted().toList(),
                        storage.lastIndex()),
                node.members().learners(),
                isLeader ? voters.observe(node, notes.notes().servers(), canChange, now) : null);
    }

    /** Makes a view visible to requests and, through the status and gossip, to others. */
    private void publish(ClusterView current) {
        view = current;
        SortedMap<String, String> metadata = new TreeMap<>();
        metadata.put(MembershipView.CLUSTER_ID, current.raft() == null ? "" : current.clusterId());
        if (current.local().resources().diskStalled()) {
            metadata.put(MembershipView.DISK_STALLED, "writes to the data directory are stalled; check the disk");
            if (!published.containsKey(MembershipView.DISK_STALLED)) {
                log.warn("disk write is stalled: data_dir={}", config.dataDir());
            }
        }
        if (!metadata.equals(published)) {
            publisher.accept(metadata);
            published = metadata;
        }
    }

    /** Runs JRaft's periodic work, and updates the connections, the notes and the heaps for the current peers. */
    private void maintainRaft(ClusterView current) {
        JraftNode node = raft;
        ClusterView.RaftState state = current.raft();
        if (node != null && state != null) {
            node.members().connectOnly(current.raftConnections());
            node.maintain();
            boolean isAlone =
                    state.learners().isEmpty() && state.status().voters().equals(List.of(storage.raftId()));
            notes.setHasPeers(!isAlone);
            updateHeaps(current, state);
        }
    }

    /** Updates the heaps of the Raft peers. A peer that does not respond keeps its last report. */
    private void updateHeaps(ClusterView current, ClusterView.RaftState state) {
        Map<String, ServerStatus.Heap> next = new HashMap<>();
        for (Server server : current.notes().servers()) {
            ServerStatus.Heap reported = current.peer(server.raftId())
                    .map(peer -> peer.resources().heap())
                    .orElse(heaps.get(server.nodeId()));
            if (reported != null && state.hasPeer(server.raftId())) {
                next.put(server.nodeId(), reported);
            }
        }
        next.put(config.nodeId(), current.local().resources().heap());
        if (!next.equals(heaps)) {
            heaps = Map.copyOf(next);
        }
    }

    private void logWait(Action.Wait wait) {
        if (!logLimiter.tryAcquire(wait.reason())) {
            return;
        }
        if (wait.needsOperator()) {
            log.error("failed to join or bootstrap cluster: reason=\"{}\"", wait.reason());
        } else {
            log.info("waiting to join or bootstrap cluster: reason=\"{}\"", wait.reason());
        }
    }

    private void reportOtherClusters(ClusterView current) {
        for (ServerStatus other : current.responses()) {
            if (current.phase() != Phase.EMPTY
                    && !other.clusterId().isEmpty()
                    && !other.clusterId().equals(current.clusterId())
                    && logLimiter.tryAcquire(other.server().nodeId())) {
                log.error(
                        "ignoring server that belongs to another cluster: server={} address={} "
                                + "cluster_id={} local_cluster_id={}",
                        other.server().name(),
                        other.server().address(),
                        other.clusterId(),
                        current.clusterId());
            }
        }
    }

    private void reportAclMismatches(ClusterView current) {
        String local = current.local().resources().acl();
        for (ServerStatus other : current.responses()) {
            String acl = other.resources().acl();
            if (other.belongsToOrMayJoin(current.clusterId())
                    && !acl.equals(local)
                    && logLimiter.tryAcquire(other.server().nodeId() + " " + acl)) {
                log.warn(
                        "server has different ACL settings: server={} acl={} local_acl={}",
                        other.server().name(),
                        acl,
                        local);
            }
        }
    }

    private void remember(Action.Remember remember) throws IOException {
        remember.notes().dismissed().stream()
                .filter(recovery -> !notes.notes().dismissed().contains(recovery))
                .forEach(recovery -> log.warn(
                        "this cluster keeps running despite a recovery with peers.json: recovered_cluster_id={}",
                        recovery.newClusterId()));
        notes.set(remember.notes());
    }

    private void startRaft() throws IOException {
        JraftNode started = new JraftNode(
                storage,
                config,
                stateMachine,
                storage::halt,
                transport,
                this::socketAddress,
                () -> view().mayVote(),
                listener);
        raft = started;
        if (closed) {
            started.close();
        }
    }

    private @Nullable InetSocketAddress socketAddress(String raftId) {
        return notes.notes()
                .server(raftId)
                .map(server -> IpAddresses.socketAddress(server.address()))
                .orElse(null);
    }

    private void recover(Action.Recover recover) throws IOException {
        String previous = storage.clusterId();
        notes.reloadAfter(() -> storage.recoverAsSoleVoter(recover.clusterId(), recover.notes()));
        isDiscoveryFinished = true;
        removePeersFile(peersFile::delete);
        log.warn(
                "recovered from peers.json as the only voter of a new cluster: cluster_id={} previous_cluster_id={}",
                recover.clusterId(),
                previous);
    }

    /** Stops the server if the removal fails, because the file would start another recovery at a later start. */
    private void removePeersFile(IORunnable removal) throws IOException {
        try {
            removal.run();
        } catch (IOException e) {
            storage.halt("failed to remove raft/peers.json; remove it before you start the server again", e);
            throw e;
        }
    }

    private void rejoin(Action.Rejoin rejoin) throws IOException {
        JraftNode node = raft;
        synchronized (provisionalLock) {
            if (view().disk().provisional() && !isProvisional()) {
                return; // A client's write has arrived since the decision.
            }
            raft = null;
        }
        if (node != null) {
            node.close();
            stateMachine.onLeadershipLost();
            var empty = new ByteArrayOutputStream();
            emptyState.writeTo(empty);
            stateMachine.load(new ByteArrayInputStream(empty.toByteArray()));
        }
        try {
            notes.reloadAfter(() -> log.warn(
                    "set the Raft data aside to join as a new server: reason=\"{}\" cluster_id={} moved_to={}",
                    rejoin.reason(),
                    rejoin.clusterId(),
                    storage.setAside(rejoin.clusterId())));
        } catch (IOException e) {
            // The log cannot be passed to JRaft a second time, so only a restart can continue.
            storage.halt("failed to set the Raft data aside", e);
            throw e;
        }
        isDiscoveryFinished = true;
    }

    @Override
    public void close() {
        closed = true;
        loop.close();
        poller.close();
        JraftNode node = raft;
        if (node != null) {
            node.close();
        }
        notes.close();
    }
}
