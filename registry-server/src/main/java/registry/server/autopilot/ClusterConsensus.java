package registry.server.autopilot;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.common.limit.LogRateLimiter;
import registry.common.os.HeapMonitor;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.MembershipView.State;
import registry.rpc.membership.Predecessor;
import registry.rpc.membership.ServerIdentity;
import registry.rpc.membership.ServerIdentityPoller;
import registry.rpc.transport.Transport;
import registry.server.autopilot.Bootstrap.Step;
import registry.server.autopilot.ServerMetadata.BootstrapVote;
import registry.server.config.ServerConfig;
import registry.server.leader.MemoryAdmissionControl;
import registry.server.raft.Consensus;
import registry.server.raft.JraftNode;
import registry.server.raft.RaftListener;
import registry.server.raft.RaftStorage;
import registry.server.raft.StateMachine;
import registry.server.state.FeatureLevels;

/**
 * The {@link Consensus} implementation for servers that discover each other through gossip.
 *
 * <p>A background thread named {@code cluster} runs the following steps about once a second. It
 * runs them sooner if the membership changes or more work is pending.
 *
 * <ol>
 *   <li>It publishes this server's metadata and requests the identities of the other servers.
 *   <li>If Raft has not started, it takes the next {@link Bootstrap} step and skips the remaining
 *       steps. Until Raft starts, requests fail because there is no leader.
 *   <li>It halts the process if a {@code peers.json} recovery has replaced this cluster; see {@link
 *       Succession}.
 *   <li>It updates the connections to the other servers and stores their addresses.
 *   <li>On the leader, it adds and removes servers as {@link VoterChangePlanner} decides.
 * </ol>
 */
public final class ClusterConsensus implements Consensus {
    private static final Logger log = LoggerFactory.getLogger(ClusterConsensus.class);
    private static final long MAINTENANCE_INTERVAL_MILLIS = 1_000;
    private static final long FOLLOW_UP_DELAY_MILLIS = 100;
    private static final long DISCOVERY_TIMEOUT_SECONDS = 5;

    /**
     * The metadata key under which a server publishes the feature level that its cluster requires.
     * The key is omitted while that level is {@code FeatureLevels.BASE}.
     */
    private static final String REQUIRED_LEVEL = "required_feature_level";

    private final ServerConfig config;
    private final RaftStorage storage;
    private final StateMachine stateMachine;
    private final Transport transport;
    private final MembershipView members;
    private final ServerDirectory directory;
    private final VoterManager voters;
    private final ServerIdentityPoller identityPoller;
    private final Succession succession;
    private final boolean hasJoinAddresses;
    private final RaftListener listener;
    private final long startNanos = System.nanoTime();
    private final Semaphore changed = new Semaphore(0);
    private final Thread thread;
    private final HeapMonitor heap = HeapMonitor.ofProcess();
    private SortedMap<String, String> published = new TreeMap<>();
    private int heapTenths;

    /** The identity that this server reports on the RPC port. */
    private volatile ServerIdentity identity;

    private volatile Map<String, Map<String, String>> reportedFacts = Map.of();
    private volatile @Nullable JraftNode raft;
    private volatile boolean closed;
    private final LogRateLimiter logLimiter = new LogRateLimiter(Duration.ofSeconds(10));

    /**
     * Starts looking for a cluster to join or bootstrap. If the server already belongs to a cluster
     * or can bootstrap alone, Raft is started before this constructor returns.
     *
     * @param transport the transport on which Raft is served; the caller opens its port
     * @param hasJoinAddresses whether join addresses are configured. If they are, a server with
     *     {@code bootstrap_expect} 1 looks for an existing cluster before it bootstraps.
     * @throws IOException if the data on disk is unusable; the message describes the problem and
     *     the remedy
     */
    public ClusterConsensus(
            RaftStorage storage,
            ServerConfig config,
            StateMachine stateMachine,
            Transport transport,
            MembershipView members,
            boolean hasJoinAddresses,
            RaftListener listener)
            throws IOException {
        this.storage = storage;
        this.config = config;
        this.stateMachine = stateMachine;
        this.transport = transport;
        this.members = members;
        this.hasJoinAddresses = hasJoinAddresses;
        this.listener = listener;
        this.directory = new ServerDirectory(config, storage, members);
        this.voters =
                new VoterManager(storage, directory, config, stateMachine::requiredFeatureLevel);
        this.thread = Thread.ofPlatform().daemon().name("cluster").unstarted(this::loop);
        this.identityPoller =
                new ServerIdentityPoller(
                        transport, config.datacenter(), config.nodeId(), changed::release);
        this.succession = new Succession(storage.clonedClusterIds());
        this.identity = identity(new TreeMap<>());
        Succession.requireNotReplaced(config.dataDir());
        PeersFile.apply(storage, config);
        if (!storage.clusterId().isEmpty()
                && (storage.hasHistory() || storage.initialVoters().isEmpty())) {
            startRaft();
        } else {
            bootstrap();
        }
        publish();
        transport.serve(ServerIdentityPoller.service(config.nodeId(), () -> identity));
        members.onChange(changed::release);
        thread.start();
    }

    private void loop() {
        try {
            while (!closed) {
                boolean hasMoreWork = false;
                try {
                    publish();
                    identityPoller.poll(directory.addressesToMonitor());
                    directory.update(responding());
                    hasMoreWork = raft == null ? bootstrap() : maintain();
                } catch (ApiException e) {
                    log.warn("failed to change Raft configuration: error=\"{}\"", e.text());
                } catch (IOException | RuntimeException e) {
                    log.error("cluster maintenance failed", e);
                }
                if (changed.tryAcquire(
                        hasMoreWork ? FOLLOW_UP_DELAY_MILLIS : MAINTENANCE_INTERVAL_MILLIS,
                        TimeUnit.MILLISECONDS)) {
                    changed.drainPermits();
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private List<ServerIdentity> responding() {
        return identityPoller.responses().stream()
                .map(ServerIdentityPoller.Response::server)
                .toList();
    }

    private ServerIdentity identity(SortedMap<String, String> facts) {
        return new ServerIdentity(
                config.datacenter(),
                config.nodeId(),
                config.nodeName(),
                directory.localAddress(),
                facts,
                succession.claims(storage.predecessors()),
                !queryRaft(node -> node.members().leaderId(), "").isEmpty(),
                queryRaft(node -> node.members().peers(), List.<Peer>of()).stream()
                        .map(Peer::id)
                        .toList());
    }

    private ServerMetadata localMetadata() {
        List<String> initialVoters = storage.initialVoters();
        var vote =
                new BootstrapVote(
                        initialVoters.isEmpty() ? "" : storage.clusterId(), initialVoters);
        String cluster = raft == null ? "" : storage.clusterId();
        return new ServerMetadata(
                storage.raftId(), cluster, config.options().bootstrapExpect(), vote);
    }

    private void publish() {
        SortedMap<String, String> facts = localMetadata().toMap();
        String memoryStatus = MemoryAdmissionControl.fact(heap);
        facts.put(MemoryAdmissionControl.FACT, memoryStatus);
        if (stateMachine.requiredFeatureLevel() > FeatureLevels.BASE) {
            facts.put(REQUIRED_LEVEL, String.valueOf(stateMachine.requiredFeatureLevel()));
        }
        Set<String> unreachable = queryRaft(node -> node.members().unreachableVoters(), Set.of());
        if (!unreachable.isEmpty()) {
            facts.put(
                    VoterManager.UNREACHABLE_VOTERS_KEY,
                    String.join(",", new TreeSet<>(unreachable)));
        }
        if (storage.isStalled()) {
            facts.put(
                    MembershipView.DISK_STALLED,
                    "writes to the data directory are stalled; check the disk");
            if (!published.containsKey(MembershipView.DISK_STALLED)) {
                log.warn("disk write is stalled: data_dir={}", config.dataDir());
            }
        }
        // Update the identity before publishing the gossip metadata. The other servers request this
        // server's identity when they see the metadata change.
        identity = identity(facts);
        if (!facts.equals(published)) {
            members.publish(facts);
            published = facts;
        }
        int used = heap.percent();
        if (used >= 50 && used / 10 > heapTenths) {
            log.warn("heap usage is high: used={}% max={}MiB", used, heap.max() >> 20);
        }
        heapTenths = used / 10;
    }

    /** Takes the next bootstrap step. Returns true if another step may be possible soon. */
    private boolean bootstrap() throws IOException {
        List<ServerIdentity> responding = responding();
        List<ServerMetadata> others = new ArrayList<>();
        for (MembershipView.Peer member : members.all()) {
            if (member.server()
                    && member.state() == State.ALIVE
                    && !member.id().equals(config.nodeId())) {
                // If a server does not respond on the RPC port, use only the cluster ID from its
                // gossip metadata. Such a server can delay the bootstrap, but it cannot cast a
                // vote or become an initial voter.
                responding.stream()
                        .filter(server -> server.nodeId().equals(member.id()))
                        .findFirst()
                        .map(server -> ServerMetadata.of(server.facts()))
                        .or(() -> ServerMetadata.unverified(member))
                        .ifPresent(others::add);
            }
        }
        clusterAtJoinAddresses()
                .ifPresent(cluster ->
                        others.removeIf(other ->
                                !other.clusterId().isEmpty()
                                        && !other.clusterId().equals(cluster)));
        boolean mayBootstrapAlone = !hasJoinAddresses || isDiscoveryOver(others);
        Step step =
                Bootstrap.next(
                        localMetadata(),
                        others,
                        mayBootstrapAlone,
                        () -> UUID.randomUUID().toString());
        switch (step) {
            case Step.Wait wait -> logBootstrapStatus(wait.reason(), false);
            case Step.Conflict conflict -> logBootstrapStatus(conflict.reason(), true);
            case Step.Vote next -> {
                log.info(
                        "bootstrapping cluster: cluster_id={} initial_voters={}",
                        next.vote().clusterId(),
                        next.vote().initialVoters());
                storage.bind(next.vote().clusterId(), next.vote().initialVoters());
                publish();
                return next.vote().initialVoters().size() > 1 || bootstrap();
            }
            case Step.StartRaft start -> {
                startRaft();
                publish();
            }
            case Step.Join join
                    when responding.stream()
                            .noneMatch(server ->
                                    server.hasLeader()
                                            && server.clusterId().equals(join.clusterId())) ->
                    // Wait until the cluster has a leader before joining it. A leaderless cluster
                    // may be about to disappear, for example while an operator restarts all of its
                    // servers with empty data directories.
                    logBootstrapStatus(
                            "waiting for a leader of cluster %s to respond on the RPC port"
                                    .formatted(join.clusterId()),
                            false);
            case Step.Join join -> {
                if (reportIfTooOld(join.clusterId())) {
                    return false;
                }
                log.info("joining cluster: cluster_id={}", join.clusterId());
                storage.bind(join.clusterId(), List.of());
                startRaft();
                publish();
            }
        }
        return false;
    }

    /**
     * Returns the cluster ID that the live members at this server's join addresses advertise. The
     * caller uses it to ignore other clusters in gossip. Returns empty if those members advertise
     * no ID or several IDs, or if this server has already cast a bootstrap vote.
     */
    private Optional<String> clusterAtJoinAddresses() {
        Set<String> joinTargets = members.joinTargets();
        List<String> clusters =
                members.all().stream()
                        .filter(member ->
                                member.state() == State.ALIVE && joinTargets.contains(member.id()))
                        .map(MembershipView.Peer::clusterId)
                        .filter(id -> !id.isEmpty())
                        .distinct()
                        .toList();
        return clusters.size() == 1 && storage.initialVoters().isEmpty()
                ? Optional.of(clusters.getFirst())
                : Optional.empty();
    }

    /**
     * Returns whether this server should stop looking for an existing cluster and bootstrap a
     * single-server cluster. The discovery timeout must have elapsed. In addition, this server must
     * have the lowest Raft ID of all servers with {@code bootstrap_expect} 1, so that only one of
     * them bootstraps.
     */
    private boolean isDiscoveryOver(List<ServerMetadata> others) {
        boolean isFirst =
                others.stream()
                        .filter(other -> other.expect() == 1)
                        .allMatch(other -> storage.raftId().compareTo(other.raftId()) < 0);
        return isFirst
                && System.nanoTime() - startNanos
                        > TimeUnit.SECONDS.toNanos(DISCOVERY_TIMEOUT_SECONDS);
    }

    private void logBootstrapStatus(String reason, boolean isError) {
        if (logLimiter.allows(reason)) {
            log.atLevel(isError ? Level.ERROR : Level.INFO)
                    .log(
                            isError
                                    ? "failed to join or bootstrap cluster: reason=\"{}\""
                                    : "waiting to join or bootstrap cluster: reason=\"{}\"",
                            reason);
        }
    }

    private void startRaft() throws IOException {
        JraftNode started =
                new JraftNode(
                        storage,
                        config,
                        stateMachine,
                        storage::halt,
                        transport,
                        directory::socketAddress,
                        listener);
        raft = started;
        connect(started);
        if (closed) {
            started.close();
        }
    }

    /**
     * Runs one round of maintenance after Raft has started. Halts the process if this cluster has
     * been replaced. Otherwise, updates the peer connections and, on the leader, adds or removes
     * servers. Returns true if the next round should run sooner than usual.
     */
    private boolean maintain() throws IOException {
        JraftNode node = raft;
        if (node == null) {
            return false;
        }
        stopIfReplaced();
        learnPredecessors();
        reportOtherClusters();
        reportIfTooOld(storage.clusterId());
        connect(node);
        node.maintain();
        if (!node.isLeader()) {
            voters.resetLeaderState();
            return false;
        }
        // A server that was recovered with peers.json claims that its new cluster replaces this one
        // (see Succession). Do not change the Raft peers while such a claim is undecided. A claim
        // counts as false if the recovered server is no longer a peer, so removing that server
        // could cause a valid claim to be rejected.
        return !node.isReadyLeader() || !succession.hasPendingClaim() && voters.reconcile(node);
    }

    private void stopIfReplaced() throws IOException {
        Set<String> copies = succession.copies();
        Optional<ServerIdentity> successor =
                succession.successor(
                        identity,
                        identityPoller.responses(),
                        directory::addressOf,
                        System.nanoTime());
        if (!succession.copies().equals(copies)) {
            log.warn(
                    "detected a peers.json recovery from a copy of a server's disk; the original "
                            + "cluster and the recovered cluster will keep running separately: "
                            + "other_cluster_ids={}",
                    succession.copies());
            storage.setClonedClusterIds(succession.copies());
        }
        if (successor.isPresent()) {
            storage.halt(Succession.markReplaced(config.dataDir(), successor.get()));
        }
    }

    /**
     * Updates the list of earlier clusters that this cluster has replaced. If another server of
     * this cluster has a longer list, this server copies it. A server that joined after a {@code
     * peers.json} recovery obtains the list this way.
     */
    private void learnPredecessors() {
        for (ServerIdentity server : responding()) {
            if (server.clusterId().equals(storage.clusterId())
                    && server.predecessors().size() > storage.predecessors().size()) {
                storage.setPredecessors(server.predecessors());
            }
        }
    }

    /**
     * Logs a rate-limited error for each responding server that belongs to another cluster.
     * Clusters never merge.
     */
    private void reportOtherClusters() {
        for (ServerIdentity server : responding()) {
            String otherClusterId = server.clusterId();
            if (!otherClusterId.isEmpty()
                    && !otherClusterId.equals(storage.clusterId())
                    && logLimiter.allows(server.nodeId())) {
                log.error(
                        "ignoring server that belongs to another cluster: server={} address={} "
                                + "cluster_id={} local_cluster_id={}",
                        server.name(),
                        server.address(),
                        otherClusterId,
                        storage.clusterId());
            }
        }
    }

    /**
     * Maintains connections to all Raft peers and joining servers, and stores the addresses of the
     * peers.
     */
    private void connect(JraftNode node) {
        Set<String> raftIds = new HashSet<>();
        node.members().peers().forEach(peer -> raftIds.add(peer.id()));
        for (VoterChangePlanner.Candidate candidate : directory.candidates()) {
            if (candidate.member().state() == State.ALIVE
                    && directory.isVerified(candidate.facts().raftId())
                    && candidate.facts().clusterId().equals(storage.clusterId())) {
                raftIds.add(candidate.facts().raftId());
            }
        }
        node.members().connectOnly(raftIds);
        directory.saveAddresses(node.members().peers());
        Map<String, Map<String, String>> facts = directory.reportedFacts(node.members().peers());
        facts.put(config.nodeId(), identity.facts());
        if (!facts.equals(reportedFacts)) {
            reportedFacts = Map.copyOf(facts);
        }
    }

    /**
     * Returns whether the given cluster requires a higher feature level than this server supports.
     * If so, logs a rate-limited error.
     */
    private boolean reportIfTooOld(String clusterId) {
        int required =
                responding().stream()
                        .filter(server -> server.clusterId().equals(clusterId))
                        .map(server -> server.facts().getOrDefault(REQUIRED_LEVEL, ""))
                        .filter(level -> !level.isEmpty() && level.matches("\\d{1,3}"))
                        .mapToInt(Integer::parseInt)
                        .max()
                        .orElse(FeatureLevels.BASE);
        int supported = stateMachine.supportedFeatureLevel();
        if (required > supported && logLimiter.allows(REQUIRED_LEVEL)) {
            log.error(
                    "server version is too old for the cluster: cluster_id={} error=\"{}\"",
                    clusterId,
                    FeatureLevels.tooOldMessage(required, supported));
        }
        return required > supported;
    }

    @Override
    public List<PeerLevel> featureLevels() {
        return queryRaft(
                node ->
                        node.members().peers().stream()
                                .map(peer ->
                                        new PeerLevel(
                                                peer.id(),
                                                directory.resolve(peer),
                                                node.members().featureLevel(peer.id())))
                                .toList(),
                List.of());
    }

    @Override
    public void withoutNewMembers(Runnable action) {
        voters.withoutNewMembers(action);
    }

    @Override
    public String clusterId() {
        return identity.clusterId();
    }

    @Override
    public List<Predecessor> predecessors() {
        return identity.predecessors();
    }

    @Override
    public Map<String, Map<String, String>> reportedFacts() {
        return reportedFacts;
    }

    @Override
    public void relinquishLeadership() {
        JraftNode node = raft;
        if (node != null) {
            voters.relinquishLeadership(node);
        }
    }

    @Override
    public void awaitRemoval() {
        JraftNode node = raft;
        if (node != null) {
            voters.awaitRemoval(node);
        }
    }

    /** Applies a function to the Raft node, or returns {@code fallback} if Raft has not started. */
    private <T> T queryRaft(Function<JraftNode, T> query, T fallback) {
        JraftNode node = raft;
        return node == null ? fallback : query.apply(node);
    }

    @Override
    public CompletableFuture<Object> propose(byte[] command) {
        return queryRaft(
                node -> node.propose(command),
                CompletableFuture.failedFuture(ApiException.noLeader()));
    }

    @Override
    public CompletableFuture<Void> readIndex() {
        return queryRaft(
                JraftNode::readIndex, CompletableFuture.failedFuture(ApiException.noLeader()));
    }

    @Override
    public boolean isReadyLeader() {
        return queryRaft(JraftNode::isReadyLeader, false);
    }

    @Override
    public String leaderId() {
        return queryRaft(node -> directory.resolve(node.members().leaderId()).id(), "");
    }

    @Override
    public String leaderAddress() {
        String leader = queryRaft(node -> node.members().leaderId(), "");
        return leader.isEmpty() ? "" : directory.resolve(leader).address();
    }

    @Override
    public long lastContactMillis() {
        return queryRaft(JraftNode::lastContactMillis, NEVER);
    }

    @Override
    public List<Peer> peers() {
        return queryRaft(
                node -> node.members().peers().stream().map(directory::resolve).toList(),
                List.of());
    }

    @Override
    public Set<String> unreachableVoters() {
        return queryRaft(node -> node.members().unreachableVoters(), Set.<String>of()).stream()
                .map(raftId -> directory.resolve(raftId).address())
                .collect(Collectors.toSet());
    }

    @Override
    public List<FollowerProgress> progress() {
        return queryRaft(node -> node.members().progress(directory::resolve), List.of());
    }

    @Override
    public void configure(AutopilotConfig autopilot) {
        voters.configure(autopilot);
    }

    @Override
    public void removeVoter(String raftId) {
        voters.remove(requireLeader(), raftId);
    }

    @Override
    public void transferLeadership(String id) {
        voters.transfer(requireLeader(), id);
    }

    private JraftNode requireLeader() {
        JraftNode node = raft;
        if (node == null || !node.isLeader()) {
            throw ApiException.noLeader();
        }
        return node;
    }

    @Override
    public SortedMap<String, String> stats() {
        SortedMap<String, String> stats =
                queryRaft(
                        JraftNode::stats,
                        new TreeMap<>(Map.of("raft_id", storage.raftId(), "state", "Follower")));
        stats.put("feature_level_required", String.valueOf(stateMachine.requiredFeatureLevel()));
        stats.put("feature_level_supported", String.valueOf(stateMachine.supportedFeatureLevel()));
        return stats;
    }

    @Override
    public void close() {
        closed = true;
        thread.interrupt();
        identityPoller.close();
        JraftNode node = raft;
        if (node != null) {
            node.close();
        }
        directory.close();
    }
}
