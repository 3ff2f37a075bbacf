package registry.server.autopilot;

import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.MembershipView.State;
import registry.server.config.ServerConfig;
import registry.server.raft.Consensus;
import registry.server.raft.Consensus.Peer;
import registry.server.raft.JraftNode;
import registry.server.raft.MemberChange;
import registry.server.raft.RaftStorage;
import registry.server.state.FeatureLevels;

/**
 * The component that applies the decisions of {@link VoterChangePlanner} on the leader. It also
 * transfers leadership when an operator requests it, before this server leaves, and when the
 * leader's disk is stalled or its RPC port is unreachable.
 */
final class VoterManager {
    private static final long LEAVE_SECONDS = 5;

    /**
     * The metadata key that lists the Raft IDs of the voters to which a server has no connection.
     */
    static final String UNREACHED = "unreached";

    /**
     * The time without an incoming connection from any voter after which the leader transfers
     * leadership.
     */
    private static final long UNREACHED_SECONDS = 10;

    /**
     * The minimum interval between leadership transfers due to unreachability, because a transfer
     * may not fix the problem.
     */
    private static final long AGAIN_SECONDS = 300;

    private static final Logger log = LoggerFactory.getLogger(VoterManager.class);

    private final RaftStorage disk;
    private final ServerDirectory directory;
    private final Duration deadServerDelay;
    private final IntSupplier requiredFeatureLevel;

    /**
     * Held while members change and while the feature level is raised. Otherwise an older server
     * could become a voter between the check of all levels and the raise.
     */
    private final ReentrantLock membershipLock = new ReentrantLock();

    private volatile AutopilotConfig autopilot;

    /**
     * The {@link System#nanoTime} at which each learner first caught up with this leader. Used only
     * by the {@code cluster} thread.
     */
    private final Map<String, Long> readySince = new HashMap<>();

    /**
     * The earliest {@link System#nanoTime} for a leadership transfer due to unreachability. Used
     * only by the {@code cluster} thread.
     */
    private long handOverAt = System.nanoTime();

    /** The last log index at the previous call of {@link #transferIfDiskStalled}. */
    private long previousLastIndex = Long.MAX_VALUE;

    VoterManager(
            RaftStorage disk,
            ServerDirectory directory,
            ServerConfig config,
            IntSupplier requiredFeatureLevel) {
        this.requiredFeatureLevel = requiredFeatureLevel;
        this.disk = disk;
        this.directory = directory;
        this.deadServerDelay = config.options().deadServerDelay();
        this.autopilot = config.options().autopilot();
    }

    void configure(AutopilotConfig config) {
        autopilot = config;
    }

    /**
     * Resets the leader state while this server is a follower. If it becomes the leader again, the
     * stabilization time of each learner starts over.
     */
    void follow() {
        keepFor(UNREACHED_SECONDS);
        readySince.clear();
        previousLastIndex = Long.MAX_VALUE;
    }

    private void keepFor(long seconds) {
        long then = System.nanoTime() + TimeUnit.SECONDS.toNanos(seconds);
        handOverAt = then - handOverAt > 0 ? then : handOverAt;
    }

    /**
     * Transfers leadership if no voter can connect to this leader, for example because of a
     * firewall. Other servers cannot forward writes in that case. The new leader must be able to
     * reach a quorum without this server.
     */
    private void handOverIfUnreached(JraftNode leading) {
        if (!leading.members().votersWithIncomingConnection().isEmpty()) {
            keepFor(UNREACHED_SECONDS);
        } else if (System.nanoTime() - handOverAt > 0
                && transferToSome(leading, other -> reachesQuorum(other, ids(leading, true)))) {
            log.warn(
                    "transferring leadership because no voter can connect to this server's RPC port");
            keepFor(AGAIN_SECONDS);
        }
    }

    private boolean reachesQuorum(String other, Set<String> voters) {
        MembershipView.Peer member = directory.member(other);
        String unreached = member == null ? "" : member.facts().getOrDefault(UNREACHED, "");
        var reached = new HashSet<>(voters);
        reached.remove(disk.raftId());
        reached.removeAll(List.of(unreached.split(",")));
        return reached.size() > voters.size() / 2;
    }

    /**
     * Transfers leadership away from a stalled disk. The followers can commit without the leader's
     * disk, but only until its write queue is full.
     *
     * <p>This server cannot vote while its disk is stalled, so the voters with a working disk must
     * be a quorum. Otherwise it remains the leader and continues to serve reads.
     *
     * @return whether a transfer has started
     */
    private boolean transferIfDiskStalled(JraftNode leading) {
        long index = previousLastIndex;
        previousLastIndex = leading.members().lastAppendedIndex();
        if (!disk.isStalled()) {
            return false;
        }
        Set<String> healthy = new HashSet<>(leading.members().aliveVoters());
        healthy.removeIf(voter ->
                voter.equals(disk.raftId())
                        || reportsStalledDisk(voter)
                        || !leading.members().hasAcknowledged(voter, index));
        if (healthy.size() <= ids(leading, true).size() / 2
                || !transferToSome(leading, healthy::contains)) {
            return false;
        }
        log.warn("transferring leadership because the disk is stalled");
        return true;
    }

    private boolean reportsStalledDisk(String raftId) {
        MembershipView.Peer member = directory.member(raftId);
        return member != null && member.facts().containsKey(MembershipView.DISK_STALLED);
    }

    /** Makes the next membership changes. Returns true if there were any, as more may follow. */
    boolean change(JraftNode leading) {
        if (transferIfDiskStalled(leading)) {
            return false;
        }
        handOverIfUnreached(leading);
        if (!membershipLock.tryLock()) {
            return false;
        }
        try {
            return changeMembers(leading);
        } finally {
            membershipLock.unlock();
        }
    }

    /** Runs an action as described in {@link Consensus#withoutNewMembers}. */
    void withoutNewMembers(Runnable action) {
        membershipLock.lock();
        try {
            action.run();
        } finally {
            membershipLock.unlock();
        }
    }

    private boolean changeMembers(JraftNode leading) {
        long now = System.nanoTime();
        // A learner that fails in gossip is removed from the configuration, so the remaining
        // learners have been alive since they caught up.
        readySince.keySet().retainAll(ids(leading, false));
        Map<String, Duration> readyFor = new HashMap<>();
        for (String learner : leading.members().readyLearners()) {
            long since = readySince.computeIfAbsent(learner, id -> now);
            readyFor.put(learner, Duration.ofNanos(now - since));
        }
        VoterChangePlanner group = group(leading, readyFor);
        List<MemberChange> changes =
                group.next(
                        candidates(leading, group), disk.clusterId(), RaftStorage::belongsToNode);
        for (MemberChange change : changes) {
            log.debug("changing Raft configuration: change={}", change);
            if (change instanceof MemberChange.AddVoter promoted) {
                leading.members().change(new MemberChange.RemoveLearner(promoted.raftId()));
            }
            leading.members().change(change);
            log.info(
                    "Raft configuration changed: change={} node={} last_contact={}",
                    change,
                    directory.named(change.raftId()).node(),
                    group.silent().getOrDefault(change.raftId(), Duration.ZERO));
        }
        return !changes.isEmpty();
    }

    /**
     * Returns the candidates for the planner, omitting new servers that are known only from gossip
     * and non-voters whose feature level is too low.
     */
    private List<VoterChangePlanner.Candidate> candidates(
            JraftNode leading, VoterChangePlanner group) {
        int required = requiredFeatureLevel.getAsInt();
        return directory.candidates().stream()
                .filter(candidate -> {
                    String raftId = candidate.facts().raftId();
                    if (group.voters().contains(raftId)) {
                        return true;
                    }
                    OptionalInt level = leading.members().featureLevel(raftId);
                    // Keep a learner whose level is unknown because it is reconnecting.
                    return group.learners().contains(raftId)
                            ? level.orElse(required) >= required
                            : directory.isVerified(raftId)
                                    && level.orElse(FeatureLevels.BASE) >= required;
                })
                .toList();
    }

    void remove(JraftNode leading, String raftId) {
        if (!group(leading, Map.of()).canDoWithout(raftId)) {
            throw ApiException.refused(
                    "cannot remove the server: the remaining responsive voters would not form a quorum");
        }
        leading.members().change(new MemberChange.RemoveVoter(raftId));
    }

    private VoterChangePlanner group(JraftNode leading, Map<String, Duration> ready) {
        return new VoterChangePlanner(
                disk.raftId(),
                ids(leading, true),
                leading.members().aliveVoters(),
                leading.members().leaving(),
                leading.members().timeSinceLastContact(),
                ids(leading, false),
                ready,
                autopilot,
                deadServerDelay);
    }

    static Set<String> ids(JraftNode of, boolean voters) {
        return of.members().peers().stream()
                .filter(peer -> peer.voter() == voters)
                .map(Peer::id)
                .collect(Collectors.toSet());
    }

    /** Transfers leadership as described in {@link Consensus#transferLeadership}. */
    void transfer(JraftNode leading, String id) {
        if (id.equals(directory.named(disk.raftId()).id()) || id.equals(disk.raftId())) {
            throw ApiException.refused("server \"%s\" is already the leader", id);
        }
        String to = "";
        for (Peer peer : leading.members().peers()) {
            if (peer.voter() && (peer.id().equals(id) || directory.named(peer).id().equals(id))) {
                to = peer.id();
            }
        }
        if (to.isEmpty() && !id.isEmpty()) {
            throw ApiException.refused("no voter has the ID \"%s\"", id);
        }
        if (leading.members().aliveVoters().size() < 2) {
            throw ApiException.refused("cannot transfer leadership: no other voter is responding");
        }
        leading.transferLeadership(to);
        await(() -> anotherLeads(leading));
        if (!anotherLeads(leading)) {
            throw ApiException.refused("timed out waiting for the leadership transfer to complete");
        }
    }

    void handOver(JraftNode leading) {
        if (ids(leading, true).size() < 2) {
            return;
        }
        await(() -> {
            if (leading.isLeader()) {
                // JRaft rejects the transfer during a membership change, so keep retrying until
                // the timeout.
                transferToSome(leading, _ -> true);
            }
            return anotherLeads(leading);
        });
    }

    /**
     * Returns whether another server has become the leader. Checking {@code isLeader} is not
     * enough: during a transfer it returns false while this server still reports itself as the
     * leader.
     */
    private boolean anotherLeads(JraftNode here) {
        String leader = here.members().leaderId();
        return !here.isLeader() && !leader.isEmpty() && !leader.equals(disk.raftId());
    }

    /**
     * Starts a leadership transfer to a responsive, healthy voter that matches the predicate.
     * Returns false if no transfer could be started.
     */
    private boolean transferToSome(JraftNode leading, Predicate<String> fit) {
        Set<String> others = new TreeSet<>(leading.members().aliveVoters());
        others.remove(disk.raftId());
        others.removeIf(other -> {
            MembershipView.Peer member = directory.member(other);
            return (member != null && member.state() != State.ALIVE)
                    || reportsStalledDisk(other)
                    || !fit.test(other);
        });
        for (String other : others) {
            try {
                leading.transferLeadership(other);
                return true;
            } catch (ApiException refused) {
                // Try the next voter.
            }
        }
        return false;
    }

    void awaitRelease(JraftNode leaving) {
        leaving.members().announceLeave();
        await(() -> {
            Set<String> voters = ids(leaving, true);
            return !voters.contains(disk.raftId()) || voters.size() == 1;
        });
    }

    private static void await(BooleanSupplier done) {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(LEAVE_SECONDS);
        while (!done.getAsBoolean()
                && System.nanoTime() - deadline < 0
                && !Thread.currentThread().isInterrupted()) {
            LockSupport.parkNanos(10_000_000);
        }
    }
}
