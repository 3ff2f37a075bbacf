package registry.server.cluster;

import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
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
import registry.api.os.HeapUse;
import registry.api.os.LogLimit;
import registry.server.cluster.Bootstrap.Step;
import registry.server.cluster.ServerFacts.BootstrapVote;
import registry.server.config.ServerConfig;
import registry.server.leader.GrowthLimit;
import registry.server.leader.Members;
import registry.server.leader.Members.State;
import registry.server.raft.Consensus;
import registry.server.raft.JraftConsensus;
import registry.server.raft.RaftDisk;
import registry.server.raft.RaftListener;
import registry.server.raft.StateMachine;
import registry.server.transport.Transport;

/**
 * Consensus among the servers that gossip knows. It finds or founds the cluster first ({@link
 * Bootstrap}); until then there is no leader. As the leader it takes newcomers in and lets leavers
 * go ({@link Voters}). One thread, {@code cluster}, does all of this; it wakes when a member has
 * changed, and each second.
 */
public final class ClusterConsensus implements Consensus {
    private static final Logger log = LoggerFactory.getLogger(ClusterConsensus.class);
    private static final long PERIOD_MILLIS = 1_000;
    private static final long RETRY_MILLIS = 100;
    private static final long SEEK_SECONDS = 5;

    private final ServerConfig config;
    private final RaftDisk disk;
    private final StateMachine stateMachine;
    private final Transport transport;
    private final Members members;
    private final ServerDirectory directory;
    private final VoterManager voters;
    private final boolean seeks;
    private final RaftListener listener;
    private final long opened = System.nanoTime();
    private final Semaphore changed = new Semaphore(0);
    private final Thread thread;
    private final HeapUse heap = HeapUse.ofProcess();
    private SortedMap<String, String> published = new TreeMap<>();
    private int heapTenths;

    private volatile @Nullable JraftConsensus raft;
    private volatile boolean closed;
    private final LogLimit reports = new LogLimit(Duration.ofSeconds(10));

    /**
     * Starts to look for the cluster. A server that needs no others takes part before this returns.
     *
     * @param transport serves Raft once this server takes part; the caller opens its port
     * @param seeks true when addresses of others are configured, even for a server that expects
     *     none
     * @throws IOException when the data on disk is unusable; the message says what is damaged and
     *     what to do
     */
    public ClusterConsensus(
            RaftDisk disk,
            ServerConfig config,
            StateMachine stateMachine,
            Transport transport,
            Members members,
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
        this.voters = new VoterManager(disk, directory, config);
        this.thread = Thread.ofPlatform().daemon().name("cluster").unstarted(this::loop);
        PeersFile.apply(disk, config);
        if (!disk.clusterId().isEmpty() && (disk.hasHistory() || disk.founders().isEmpty())) {
            takePart();
        } else {
            bootstrap();
        }
        publish();
        members.onChange(changed::release);
        thread.start();
    }

    private void loop() {
        try {
            while (!closed) {
                boolean again = false;
                try {
                    publish();
                    again = raft == null ? bootstrap() : maintain();
                } catch (ApiException e) {
                    log.warn("members not changed: error=\"{}\"", e.text());
                } catch (IOException | RuntimeException e) {
                    log.error("the cluster can't be maintained", e);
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

    private ServerFacts facts() {
        List<String> founders = disk.founders();
        var vote = new BootstrapVote(founders.isEmpty() ? "" : disk.clusterId(), founders);
        String cluster = raft == null ? "" : disk.clusterId();
        return new ServerFacts(disk.raftId(), cluster, config.options().bootstrapExpect(), vote);
    }

    private void publish() {
        SortedMap<String, String> facts = facts().toMap();
        String room = GrowthLimit.fact(heap);
        facts.put(GrowthLimit.FACT, room);
        Set<String> unreached = ofRaft(now -> now.members().unreached(), Set.of());
        if (!unreached.isEmpty()) {
            facts.put(VoterManager.UNREACHED, String.join(",", new TreeSet<>(unreached)));
        }
        if (disk.isStalled()) {
            facts.put(
                    Members.DISK_STALLED,
                    "writes to the data directory are stalled; check the disk");
            if (!published.containsKey(Members.DISK_STALLED)) {
                log.warn("disk write is stalled: data_dir={}", config.dataDir());
            }
        }
        if (!facts.equals(published)) {
            members.publish(facts);
            published = facts;
        }
        int used = heap.percent();
        if (used >= 50 && used / 10 > heapTenths) {
            log.warn("the heap fills: used={}% of={}MB", used, heap.max() >> 20);
        }
        heapTenths = used / 10;
    }

    /** Finds or founds the cluster. True when there may be more to do at once. */
    private boolean bootstrap() throws IOException {
        List<ServerFacts> others =
                directory.candidates().stream()
                        .filter(candidate -> candidate.member().state() == State.ALIVE)
                        .map(Voters.Candidate::facts)
                        .filter(facts -> !facts.raftId().equals(disk.raftId()))
                        .toList();
        boolean mayFoundAlone = !seeks || hasSoughtLongEnough(others);
        Step step =
                Bootstrap.next(facts(), others, mayFoundAlone, () -> UUID.randomUUID().toString());
        switch (step) {
            case Step.Wait wait -> report(wait.why(), false);
            case Step.Stuck stuck -> report(stuck.why(), true);
            case Step.Vote next -> {
                log.info(
                        "founding a cluster: cluster_id={} founders={}",
                        next.vote().clusterId(),
                        next.vote().founders());
                disk.bind(next.vote().clusterId(), next.vote().founders());
                publish();
                return next.vote().founders().size() > 1 || bootstrap();
            }
            case Step.TakePart part -> {
                takePart();
                publish();
            }
            case Step.Join join -> {
                log.info("joining a cluster: cluster_id={}", join.clusterId());
                disk.bind(join.clusterId(), List.of());
                takePart();
                publish();
            }
        }
        return false;
    }

    /** Of several that all look for a cluster, one gives up first. */
    private boolean hasSoughtLongEnough(List<ServerFacts> others) {
        boolean isFirst =
                others.stream()
                        .filter(other -> other.expect() == 1)
                        .allMatch(other -> disk.raftId().compareTo(other.raftId()) < 0);
        return isFirst && System.nanoTime() - opened > TimeUnit.SECONDS.toNanos(SEEK_SECONDS);
    }

    private void report(String why, boolean isTrouble) {
        if (reports.allows(why)) {
            log.atLevel(isTrouble ? Level.ERROR : Level.INFO)
                    .log("no cluster{}: reason=\"{}\"", isTrouble ? "" : " yet", why);
        }
    }

    private void takePart() throws IOException {
        JraftConsensus started =
                new JraftConsensus(
                        disk, config, stateMachine, disk::halt, transport, directory::at, listener);
        raft = started;
        connect(started);
        if (closed) {
            started.close();
        }
    }

    /** Keeps connections and members right. True when there may be more to do at once. */
    private boolean maintain() {
        JraftConsensus group = raft;
        if (group == null) {
            return false;
        }
        reportOtherClusters();
        connect(group);
        group.maintain();
        if (!group.isLeader()) {
            voters.follow();
            return false;
        }
        return !group.isReadyLeader() || voters.change(group);
    }

    /** Two clusters whose servers meet in one gossip cluster stay separate, and log it. */
    private void reportOtherClusters() {
        for (Voters.Candidate candidate : directory.candidates()) {
            String theirs = candidate.facts().clusterId();
            if (candidate.member().state() == State.ALIVE
                    && !theirs.isEmpty()
                    && !theirs.equals(disk.clusterId())) {
                report(
                        "server %s belongs to another cluster, %s; ours is %s: they stay apart"
                                .formatted(candidate.member().name(), theirs, disk.clusterId()),
                        true);
            }
        }
    }

    /** Keeps connections to all members and candidates, and stores their addresses. */
    private void connect(JraftConsensus group) {
        Set<String> wanted = new HashSet<>();
        group.members().peers().forEach(peer -> wanted.add(peer.id()));
        for (Voters.Candidate candidate : directory.candidates()) {
            if (candidate.member().state() == State.ALIVE
                    && candidate.facts().clusterId().equals(disk.clusterId())) {
                wanted.add(candidate.facts().raftId());
            }
        }
        group.members().connectOnly(wanted);
        directory.keep(group.members().peers());
    }

    @Override
    public void handOver() {
        JraftConsensus leading = raft;
        if (leading != null) {
            voters.handOver(leading);
        }
    }

    @Override
    public void awaitRelease() {
        JraftConsensus leaving = raft;
        if (leaving != null) {
            voters.awaitRelease(leaving);
        }
    }

    /** Asks Raft; {@code otherwise} before this server takes part in a cluster. */
    private <T> T ofRaft(Function<JraftConsensus, T> question, T otherwise) {
        JraftConsensus now = raft;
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
                JraftConsensus::readIndex, CompletableFuture.failedFuture(ApiException.noLeader()));
    }

    @Override
    public boolean isReadyLeader() {
        return ofRaft(JraftConsensus::isReadyLeader, false);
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
        return ofRaft(JraftConsensus::lastContactMillis, NEVER);
    }

    @Override
    public List<Peer> peers() {
        return ofRaft(
                now -> now.members().peers().stream().map(directory::named).toList(), List.of());
    }

    @Override
    public Set<String> unreached() {
        return ofRaft(now -> now.members().unreached(), Set.<String>of()).stream()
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

    private JraftConsensus leading() {
        JraftConsensus now = raft;
        if (now == null || !now.isLeader()) {
            throw ApiException.noLeader();
        }
        return now;
    }

    @Override
    public SortedMap<String, String> stats() {
        return ofRaft(
                JraftConsensus::stats,
                new TreeMap<>(Map.of("raft_id", disk.raftId(), "state", "Follower")));
    }

    @Override
    public void close() {
        closed = true;
        thread.interrupt();
        JraftConsensus now = raft;
        if (now != null) {
            now.close();
        }
    }
}
