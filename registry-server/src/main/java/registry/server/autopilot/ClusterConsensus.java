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
import registry.rpc.membership.ServerMonitor;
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
 * <p>A background thread named {@code cluster} runs these steps every second and after each
 * membership change:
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
    private static final long PERIOD_MILLIS = 1_000;
    private static final long RETRY_MILLIS = 100;
    private static final long SEEK_SECONDS = 5;

    /**
     * The metadata key of the feature level that the cluster requires. Absent at the base level.
     */
    private static final String REQUIRED_LEVEL = "required_feature_level";

    private final ServerConfig config;
    private final RaftStorage disk;
    private final StateMachine stateMachine;
    private final Transport transport;
    private final MembershipView members;
    private final ServerDirectory directory;
    private final VoterManager voters;
    private final ServerMonitor monitor;
    private final Succession succession;
    private final boolean seeks;
    private final RaftListener listener;
    private final long opened = System.nanoTime();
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
    private final LogRateLimiter reports = new LogRateLimiter(Duration.ofSeconds(10));

    /**
     * Starts the search for a cluster. Raft is started before this constructor returns if the
     * server already belongs to a cluster or can bootstrap alone.
     *
     * @param transport the transport on which Raft is served; the caller opens its port
     * @param hasJoinAddresses whether join addresses are configured, in which case a server with
     *     {@code bootstrap_expect} 1 first looks for an existing cluster
     * @throws IOException if the data on disk is unusable; the message describes the problem and
     *     the remedy
     */
    public ClusterConsensus(
            RaftStorage disk,
            ServerConfig config,
            StateMachine stateMachine,
            Transport transport,
            MembershipView members,
            boolean seeks,
            RaftListener listener)
            throws IOException {
        this.disk = disk;
        this.config = config;
        this.stateMachine = stateMachine;
        this.transport = transport;
        this.members = members;
        this.seeks = seeks;
        this.listener = listener;
        this.directory = new ServerDirectory(config, disk, members);
        this.voters = new VoterManager(disk, directory, config, stateMachine::requiredFeatureLevel);
        this.thread = Thread.ofPlatform().daemon().name("cluster").unstarted(this::loop);
        this.monitor =
                new ServerMonitor(
                        transport, config.datacenter(), config.nodeId(), changed::release);
        this.succession = new Succession(disk.clonedClusterIds());
        this.identity = identity(new TreeMap<>());
        Succession.requireNotReplaced(config.dataDir());
        PeersFile.apply(disk, config);
        if (!disk.clusterId().isEmpty() && (disk.hasHistory() || disk.initialVoters().isEmpty())) {
            takePart();
        } else {
            bootstrap();
        }
        publish();
        transport.serve(ServerMonitor.service(config.nodeId(), () -> identity));
        members.onChange(changed::release);
        thread.start();
    }

    private void loop() {
        try {
            while (!closed) {
                boolean again = false;
                try {
                    publish();
                    monitor.poll(directory.addressesToMonitor());
                    directory.update(responding());
                    again = raft == null ? bootstrap() : maintain();
                } catch (ApiException e) {
                    log.warn("failed to change Raft configuration: error=\"{}\"", e.text());
                } catch (IOException | RuntimeException e) {
                    log.error("cluster maintenance failed", e);
                }
                if (changed.tryAcquire(
                        again ? RETRY_MILLIS : PERIOD_MILLIS, TimeUnit.MILLISECONDS)) {
                    changed.drainPermits();
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private List<ServerIdentity> responding() {
        return monitor.responses().stream().map(ServerMonitor.Response::server).toList();
    }

    private ServerIdentity identity(SortedMap<String, String> facts) {
        return new ServerIdentity(
                config.datacenter(),
                config.nodeId(),
                config.nodeName(),
                directory.ownAddress(),
                facts,
                succession.claims(disk.predecessors()),
                !ofRaft(now -> now.members().leaderId(), "").isEmpty(),
                ofRaft(now -> now.members().peers(), List.<Peer>of()).stream()
                        .map(Peer::id)
                        .toList());
    }

    private ServerMetadata facts() {
        List<String> founders = disk.initialVoters();
        var vote = new BootstrapVote(founders.isEmpty() ? "" : disk.clusterId(), founders);
        String cluster = raft == null ? "" : disk.clusterId();
        return new ServerMetadata(disk.raftId(), cluster, config.options().bootstrapExpect(), vote);
    }

    private void publish() {
        SortedMap<String, String> facts = facts().toMap();
        String room = MemoryAdmissionControl.fact(heap);
        facts.put(MemoryAdmissionControl.FACT, room);
        if (stateMachine.requiredFeatureLevel() > FeatureLevels.BASE) {
            facts.put(REQUIRED_LEVEL, String.valueOf(stateMachine.requiredFeatureLevel()));
        }
        Set<String> unreached = ofRaft(now -> now.members().unreachableVoters(), Set.of());
        if (!unreached.isEmpty()) {
            facts.put(VoterManager.UNREACHED, String.join(",", new TreeSet<>(unreached)));
        }
        if (disk.isStalled()) {
            facts.put(
                    MembershipView.DISK_STALLED,
                    "writes to the data directory are stalled; check the disk");
            if (!published.containsKey(MembershipView.DISK_STALLED)) {
                log.warn("disk write is stalled: data_dir={}", config.dataDir());
            }
        }
        // A change in gossip makes the other servers poll, so the identity has to be set first.
        identity = identity(facts);
        if (!facts.equals(published)) {
            members.publish(facts);
            published = facts;
        }
        int used = heap.percent();
        if (used >= 50 && used / 10 > heapTenths) {
            log.warn("heap usage is high: used={}% max={}MB", used, heap.max() >> 20);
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
                // A server that advertises a cluster in gossip but does not respond can only delay
                // the bootstrap. The rest of its metadata is ignored.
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
        boolean mayFoundAlone = !seeks || hasSoughtLongEnough(others);
        Step step =
                Bootstrap.next(facts(), others, mayFoundAlone, () -> UUID.randomUUID().toString());
        switch (step) {
            case Step.Wait wait -> report(wait.why(), false);
            case Step.Stuck stuck -> report(stuck.why(), true);
            case Step.Vote next -> {
                log.info(
                        "bootstrapping cluster: cluster_id={} initial_voters={}",
                        next.vote().clusterId(),
                        next.vote().founders());
                disk.bind(next.vote().clusterId(), next.vote().founders());
                publish();
                return next.vote().founders().size() > 1 || bootstrap();
            }
            case Step.StartRaft part -> {
                takePart();
                publish();
            }
            case Step.Join join
                    when responding.stream()
                            .noneMatch(server ->
                                    server.hasLeader()
                                            && server.clusterId().equals(join.clusterId())) ->
                    // Wait for a leader, because the cluster's servers may be in the process of
                    // being replaced by empty ones.
                    report(
                            "waiting for a leader of cluster %s to respond on the RPC port"
                                    .formatted(join.clusterId()),
                            false);
            case Step.Join join -> {
                if (reportIfTooOld(join.clusterId())) {
                    return false;
                }
                log.info("joining cluster: cluster_id={}", join.clusterId());
                disk.bind(join.clusterId(), List.of());
                takePart();
                publish();
            }
        }
        return false;
    }

    /**
     * Returns the cluster that all join addresses belong to, so that other clusters in gossip do
     * not prevent this server from joining. Returns empty if there is no such cluster or this
     * server has cast a bootstrap vote.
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
        return clusters.size() == 1 && disk.initialVoters().isEmpty()
                ? Optional.of(clusters.getFirst())
                : Optional.empty();
    }

    /**
     * Returns whether this server should stop looking for a cluster and bootstrap alone. If several
     * servers with {@code bootstrap_expect} 1 are looking, only the one with the lowest Raft ID
     * does so.
     */
    private boolean hasSoughtLongEnough(List<ServerMetadata> others) {
        boolean isFirst =
                others.stream()
                        .filter(other -> other.expect() == 1)
                        .allMatch(other -> disk.raftId().compareTo(other.raftId()) < 0);
        return isFirst && System.nanoTime() - opened > TimeUnit.SECONDS.toNanos(SEEK_SECONDS);
    }

    private void report(String why, boolean isTrouble) {
        if (reports.allows(why)) {
            log.atLevel(isTrouble ? Level.ERROR : Level.INFO)
                    .log(
                            isTrouble
                                    ? "failed to join or bootstrap cluster: reason=\"{}\""
                                    : "waiting to join or bootstrap cluster: reason=\"{}\"",
                            why);
        }
    }

    private void takePart() throws IOException {
        JraftNode started =
                new JraftNode(
                        disk, config, stateMachine, disk::halt, transport, directory::at, listener);
        raft = started;
        connect(started);
        if (closed) {
            started.close();
        }
    }

    /**
     * Updates the peer connections and, on the leader, the Raft configuration. Returns true if more
     * work may be possible soon.
     */
    private boolean maintain() throws IOException {
        JraftNode group = raft;
        if (group == null) {
            return false;
        }
        stopIfReplaced();
        learnPredecessors();
        reportOtherClusters();
        reportIfTooOld(disk.clusterId());
        connect(group);
        group.maintain();
        if (!group.isLeader()) {
            voters.follow();
            return false;
        }
        // Make no changes while a recovery claim is pending. Removing the recovered server from
        // the voters would make a valid claim appear false.
        return !group.isReadyLeader() || !succession.hasPendingClaim() && voters.change(group);
    }

    private void stopIfReplaced() throws IOException {
        Set<String> copies = succession.copies();
        Optional<ServerIdentity> successor =
                succession.successor(
                        identity, monitor.responses(), directory::addressOf, System.nanoTime());
        if (!succession.copies().equals(copies)) {
            log.warn(
                    "peers.json was applied to a copy of a server's disk; neither cluster replaces the other: other_cluster_ids={}",
                    succession.copies());
            disk.setClonedClusterIds(succession.copies());
        }
        if (successor.isPresent()) {
            disk.halt(Succession.markReplaced(config.dataDir(), successor.get()));
        }
    }

    /** Copies the predecessors to a server that joined after the recovery. */
    private void learnPredecessors() {
        for (ServerIdentity server : responding()) {
            if (server.clusterId().equals(disk.clusterId())
                    && server.predecessors().size() > disk.predecessors().size()) {
                disk.setPredecessors(server.predecessors());
            }
        }
    }

    /**
     * Logs an error for each responding server that belongs to another cluster. Clusters never
     * merge.
     */
    private void reportOtherClusters() {
        for (ServerIdentity server : responding()) {
            String theirs = server.clusterId();
            if (!theirs.isEmpty()
                    && !theirs.equals(disk.clusterId())
                    && reports.allows(server.nodeId())) {
                log.error(
                        "ignoring server that belongs to another cluster: server={} address={} "
                                + "cluster_id={} local_cluster_id={}",
                        server.name(),
                        server.address(),
                        theirs,
                        disk.clusterId());
            }
        }
    }

    /**
     * Maintains connections to all Raft peers and joining servers, and stores the addresses of the
     * peers.
     */
    private void connect(JraftNode group) {
        Set<String> wanted = new HashSet<>();
        group.members().peers().forEach(peer -> wanted.add(peer.id()));
        for (VoterChangePlanner.Candidate candidate : directory.candidates()) {
            if (candidate.member().state() == State.ALIVE
                    && directory.isVerified(candidate.facts().raftId())
                    && candidate.facts().clusterId().equals(disk.clusterId())) {
                wanted.add(candidate.facts().raftId());
            }
        }
        group.members().connectOnly(wanted);
        directory.keep(group.members().peers());
        Map<String, Map<String, String>> facts = directory.reportedFacts(group.members().peers());
        facts.put(config.nodeId(), identity.facts());
        if (!facts.equals(reportedFacts)) {
            reportedFacts = Map.copyOf(facts);
        }
    }

    /**
     * Logs an error and returns true if a cluster requires more than this server's feature level.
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
        if (required > supported && reports.allows(REQUIRED_LEVEL)) {
            log.error(
                    "failed to join cluster: cluster_id={} error=\"{}\"",
                    clusterId,
                    FeatureLevels.tooOldMessage(required, supported));
        }
        return required > supported;
    }

    @Override
    public List<PeerLevel> featureLevels() {
        return ofRaft(
                node ->
                        node.members().peers().stream()
                                .map(peer ->
                                        new PeerLevel(
                                                peer.id(),
                                                directory.named(peer),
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
        JraftNode leading = raft;
        if (leading != null) {
            voters.handOver(leading);
        }
    }

    @Override
    public void awaitRemoval() {
        JraftNode leaving = raft;
        if (leaving != null) {
            voters.awaitRelease(leaving);
        }
    }

    /** Applies a function to the Raft node, or returns {@code fallback} if Raft has not started. */
    private <T> T ofRaft(Function<JraftNode, T> question, T otherwise) {
        JraftNode now = raft;
        return now == null ? otherwise : question.apply(now);
    }

    @Override
    public CompletableFuture<Object> propose(byte[] command) {
        return ofRaft(
                now -> now.propose(command),
                CompletableFuture.failedFuture(ApiException.noLeader()));
    }

    @Override
    public CompletableFuture<Void> readIndex() {
        return ofRaft(
                JraftNode::readIndex, CompletableFuture.failedFuture(ApiException.noLeader()));
    }

    @Override
    public boolean isReadyLeader() {
        return ofRaft(JraftNode::isReadyLeader, false);
    }

    @Override
    public String leaderId() {
        return ofRaft(now -> directory.named(now.members().leaderId()).id(), "");
    }

    @Override
    public String leaderAddress() {
        String leader = ofRaft(now -> now.members().leaderId(), "");
        return leader.isEmpty() ? "" : directory.named(leader).address();
    }

    @Override
    public long lastContactMillis() {
        return ofRaft(JraftNode::lastContactMillis, NEVER);
    }

    @Override
    public List<Peer> peers() {
        return ofRaft(
                now -> now.members().peers().stream().map(directory::named).toList(), List.of());
    }

    @Override
    public Set<String> unreachableVoters() {
        return ofRaft(now -> now.members().unreachableVoters(), Set.<String>of()).stream()
                .map(raftId -> directory.named(raftId).address())
                .collect(Collectors.toSet());
    }

    @Override
    public List<FollowerProgress> progress() {
        return ofRaft(now -> now.members().progress(directory::named), List.of());
    }

    @Override
    public void configure(AutopilotConfig autopilot) {
        voters.configure(autopilot);
    }

    @Override
    public void removeVoter(String raftId) {
        voters.remove(leading(), raftId);
    }

    @Override
    public void transferLeadership(String id) {
        voters.transfer(leading(), id);
    }

    private JraftNode leading() {
        JraftNode now = raft;
        if (now == null || !now.isLeader()) {
            throw ApiException.noLeader();
        }
        return now;
    }

    @Override
    public SortedMap<String, String> stats() {
        SortedMap<String, String> stats =
                ofRaft(
                        JraftNode::stats,
                        new TreeMap<>(Map.of("raft_id", disk.raftId(), "state", "Follower")));
        stats.put("feature_level_required", String.valueOf(stateMachine.requiredFeatureLevel()));
        stats.put("feature_level_supported", String.valueOf(stateMachine.supportedFeatureLevel()));
        return stats;
    }

    @Override
    public void close() {
        closed = true;
        thread.interrupt();
        monitor.close();
        JraftNode now = raft;
        if (now != null) {
            now.close();
        }
        directory.awaitWritten();
    }
}
