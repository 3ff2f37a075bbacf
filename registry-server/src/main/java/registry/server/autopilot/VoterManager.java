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
 * transfers leadership on an operator's request, before this server leaves, when this server's disk
 * is stalled, and when its RPC port is unreachable.
 */
final class VoterManager {
    private static final long WAIT_TIMEOUT_SECONDS = 5;

    /**
     * The metadata key that lists the Raft IDs of the voters to which a server has no outgoing
     * connection.
     */
    static final String UNREACHABLE_VOTERS_KEY = "unreached";

    /** The time after which the leader transfers leadership if no voter can connect to it. */
    private static final long UNREACHABLE_TIMEOUT_SECONDS = 10;

    /**
     * The minimum interval between leadership transfers that are caused by an unreachable RPC port.
     * A transfer might not fix the problem, so it must not be repeated too often.
     */
    private static final long TRANSFER_COOLDOWN_SECONDS = 300;

    private static final Logger log = LoggerFactory.getLogger(VoterManager.class);

    private final RaftStorage storage;
    private final ServerDirectory directory;
    private final Duration deadServerDelay;
    private final IntSupplier requiredFeatureLevel;

    /**
     * The lock that is held while Autopilot changes the membership and while the cluster's feature
     * level is raised. Without it, a server with an older version could become a voter after the
     * leader has checked the servers' levels but before it has raised the cluster's level.
     */
    private final ReentrantLock membershipLock = new ReentrantLock();

    private volatile AutopilotConfig autopilot;

    /**
     * The {@link System#nanoTime} at which each learner first caught up with this leader. Used only
     * by the {@code cluster} thread.
     */
    private final Map<String, Long> readySince = new HashMap<>();

    /**
     * The earliest {@link System#nanoTime} at which an unreachable RPC port may cause a leadership
     * transfer. Used only by the {@code cluster} thread.
     */
    private long earliestTransferNanos = System.nanoTime();

    /**
     * The index of the last Raft log entry, as recorded by the previous call of {@link
     * #transferIfDiskStalled}. A follower's disk counts as working only if the follower has
     * acknowledged this entry.
     */
    private long previousLastIndex = Long.MAX_VALUE;

    VoterManager(
            RaftStorage storage,
            ServerDirectory directory,
            ServerConfig config,
            IntSupplier requiredFeatureLevel) {
        this.requiredFeatureLevel = requiredFeatureLevel;
        this.storage = storage;
        this.directory = directory;
        this.deadServerDelay = config.options().deadServerDelay();
        this.autopilot = config.options().autopilot();
    }

    void configure(AutopilotConfig config) {
        autopilot = config;
    }

    /**
     * Resets the leader state while this server is a follower. If this server becomes the leader
     * again, the stabilization time of each learner starts over.
     */
    void resetLeaderState() {
        postponeTransfer(UNREACHABLE_TIMEOUT_SECONDS);
        readySince.clear();
        previousLastIndex = Long.MAX_VALUE;
    }

    private void postponeTransfer(long seconds) {
        long deadlineNanos = System.nanoTime() + TimeUnit.SECONDS.toNanos(seconds);
        earliestTransferNanos =
                deadlineNanos - earliestTransferNanos > 0 ? deadlineNanos : earliestTransferNanos;
    }

    /**
     * Transfers leadership if no voter can connect to this leader, for example because of a
     * firewall. Other servers cannot forward writes in that case. The new leader must be able to
     * reach a quorum without this server.
     */
    private void transferIfUnreachable(JraftNode node) {
        if (!node.members().votersWithIncomingConnection().isEmpty()) {
            postponeTransfer(UNREACHABLE_TIMEOUT_SECONDS);
        } else if (System.nanoTime() - earliestTransferNanos > 0
                && transferToAny(node, other -> reachesQuorum(other, ids(node, true)))) {
            log.warn(
                    "transferring leadership because no voter can connect to this server's RPC port");
            postponeTransfer(TRANSFER_COOLDOWN_SECONDS);
        }
    }

    private boolean reachesQuorum(String other, Set<String> voters) {
        MembershipView.Peer member = directory.member(other);
        String unreachable =
                member == null ? "" : member.facts().getOrDefault(UNREACHABLE_VOTERS_KEY, "");
        var reachable = new HashSet<>(voters);
        reachable.remove(storage.raftId());
        reachable.removeAll(List.of(unreachable.split(",")));
        return reachable.size() > voters.size() / 2;
    }

    /**
     * Transfers leadership if this server's disk is stalled. The followers can commit without the
     * leader's disk, but only until the leader's write queue is full.
     *
     * <p>This server cannot vote while its disk is stalled. Leadership is therefore transferred
     * only if the other voters with a working disk form a quorum. If they do not, this server
     * remains the leader and continues to serve reads.
     *
     * @return whether a transfer has started
     */
    private boolean transferIfDiskStalled(JraftNode node) {
        long index = previousLastIndex;
        previousLastIndex = node.members().lastAppendedIndex();
        if (!storage.isStalled()) {
            return false;
        }
        Set<String> healthy = new HashSet<>(node.members().aliveVoters());
        healthy.removeIf(voter ->
                voter.equals(storage.raftId())
                        || reportsStalledDisk(voter)
                        || !node.members().hasAcknowledged(voter, index));
        if (healthy.size() <= ids(node, true).size() / 2
                || !transferToAny(node, healthy::contains)) {
            return false;
        }
        log.warn("transferring leadership because this server's disk is stalled");
        return true;
    }

    private boolean reportsStalledDisk(String raftId) {
        MembershipView.Peer member = directory.member(raftId);
        return member != null && member.facts().containsKey(MembershipView.DISK_STALLED);
    }

    /**
     * Runs one round of Autopilot on the leader. The round first transfers leadership if this
     * server's disk is stalled or its RPC port is unreachable. It then applies the next changes to
     * the Raft configuration, unless a stalled disk caused a transfer or another thread holds the
     * membership lock. Returns true if the configuration has changed. The caller should then run
     * another round soon.
     */
    boolean reconcile(JraftNode node) {
        if (transferIfDiskStalled(node)) {
            return false;
        }
        transferIfUnreachable(node);
        if (!membershipLock.tryLock()) {
            return false;
        }
        try {
            return changeMembers(node);
        } finally {
            membershipLock.unlock();
        }
    }

    /**
     * Runs an action while preventing Autopilot from changing the membership. See {@link
     * Consensus#withoutNewMembers}.
     */
    void withoutNewMembers(Runnable action) {
        membershipLock.lock();
        try {
            action.run();
        } finally {
            membershipLock.unlock();
        }
    }

    private boolean changeMembers(JraftNode node) {
        long now = System.nanoTime();
        // Forget servers that are no longer learners. A learner that fails in gossip is removed
        // from the configuration, so its stabilization time starts over when it returns.
        readySince.keySet().retainAll(ids(node, false));
        Map<String, Duration> readyFor = new HashMap<>();
        for (String learner : node.members().readyLearners()) {
            long since = readySince.computeIfAbsent(learner, id -> now);
            readyFor.put(learner, Duration.ofNanos(now - since));
        }
        VoterChangePlanner planner = newPlanner(node, readyFor);
        List<MemberChange> changes =
                planner.next(
                        candidates(node, planner), storage.clusterId(), RaftStorage::belongsToNode);
        for (MemberChange change : changes) {
            log.debug("changing Raft configuration: change={}", change);
            if (change instanceof MemberChange.AddVoter promoted) {
                node.members().change(new MemberChange.RemoveLearner(promoted.raftId()));
            }
            node.members().change(change);
            log.info(
                    "Raft configuration changed: change={} node={} last_contact={}",
                    change,
                    directory.resolve(change.raftId()).node(),
                    planner.sinceLastContact().getOrDefault(change.raftId(), Duration.ZERO));
        }
        return !changes.isEmpty();
    }

    /**
     * Returns the candidates for the planner. Omits new servers that have not responded on the RPC
     * port yet. Also omits learners and new servers whose feature level is too low.
     */
    private List<VoterChangePlanner.Candidate> candidates(
            JraftNode node, VoterChangePlanner planner) {
        int required = requiredFeatureLevel.getAsInt();
        return directory.candidates().stream()
                .filter(candidate -> {
                    String raftId = candidate.facts().raftId();
                    if (planner.voters().contains(raftId)) {
                        return true;
                    }
                    OptionalInt level = node.members().featureLevel(raftId);
                    // While a learner is reconnecting, its feature level is unknown. Assume that
                    // the level is sufficient, so that the learner is not removed.
                    return planner.learners().contains(raftId)
                            ? level.orElse(required) >= required
                            : directory.isVerified(raftId)
                                    && level.orElse(FeatureLevels.BASE) >= required;
                })
                .toList();
    }

    void remove(JraftNode node, String raftId) {
        if (!newPlanner(node, Map.of()).hasQuorumWithout(raftId)) {
            throw ApiException.rejected(
                    "cannot remove the server: the remaining responsive voters would not form a quorum");
        }
        node.members().change(new MemberChange.RemoveVoter(raftId));
    }

    private VoterChangePlanner newPlanner(JraftNode node, Map<String, Duration> ready) {
        return new VoterChangePlanner(
                storage.raftId(),
                ids(node, true),
                node.members().aliveVoters(),
                node.members().leaving(),
                node.members().timeSinceLastContact(),
                ids(node, false),
                ready,
                autopilot,
                deadServerDelay);
    }

    static Set<String> ids(JraftNode node, boolean voters) {
        return node.members().peers().stream()
                .filter(peer -> peer.voter() == voters)
                .map(Peer::id)
                .collect(Collectors.toSet());
    }

    /**
     * Transfers leadership to the voter with the given node ID or Raft ID, or to any voter if
     * {@code id} is empty. Blocks until another server has become the leader, and throws if that
     * does not happen within the timeout. See {@link Consensus#transferLeadership}.
     */
    void transfer(JraftNode node, String id) {
        if (id.equals(directory.resolve(storage.raftId()).id()) || id.equals(storage.raftId())) {
            throw ApiException.rejected("server \"%s\" is already the leader", id);
        }
        String targetRaftId = "";
        for (Peer peer : node.members().peers()) {
            if (peer.voter() && (peer.id().equals(id) || directory.resolve(peer).id().equals(id))) {
                targetRaftId = peer.id();
            }
        }
        if (targetRaftId.isEmpty() && !id.isEmpty()) {
            throw ApiException.rejected("no voter has the ID \"%s\"", id);
        }
        if (node.members().aliveVoters().size() < 2) {
            throw ApiException.rejected("cannot transfer leadership: no other voter is responding");
        }
        node.transferLeadership(targetRaftId);
        await(() -> isOtherServerLeader(node));
        if (!isOtherServerLeader(node)) {
            throw ApiException.rejected(
                    "timed out waiting for the leadership transfer to complete");
        }
    }

    void relinquishLeadership(JraftNode node) {
        if (ids(node, true).size() < 2) {
            return;
        }
        await(() -> {
            if (node.isLeader()) {
                // JRaft rejects the transfer during a membership change, so keep retrying until
                // the timeout.
                transferToAny(node, _ -> true);
            }
            return isOtherServerLeader(node);
        });
    }

    /**
     * Returns whether another server has become the leader. Checking {@code isLeader} is not
     * enough: during a transfer it already returns false, although {@code leaderId} still returns
     * this server's ID.
     */
    private boolean isOtherServerLeader(JraftNode node) {
        String leader = node.members().leaderId();
        return !node.isLeader() && !leader.isEmpty() && !leader.equals(storage.raftId());
    }

    /**
     * Starts a leadership transfer to a responsive voter that matches the predicate. Skips voters
     * that gossip reports as not alive, and voters whose disk has stalled. Returns false if no
     * transfer could be started.
     */
    private boolean transferToAny(JraftNode node, Predicate<String> isEligible) {
        Set<String> others = new TreeSet<>(node.members().aliveVoters());
        others.remove(storage.raftId());
        others.removeIf(other -> {
            MembershipView.Peer member = directory.member(other);
            return (member != null && member.state() != State.ALIVE)
                    || reportsStalledDisk(other)
                    || !isEligible.test(other);
        });
        for (String other : others) {
            try {
                node.transferLeadership(other);
                return true;
            } catch (ApiException rejected) {
                // Try the next voter.
            }
        }
        return false;
    }

    void awaitRemoval(JraftNode node) {
        node.members().announceLeave();
        await(() -> {
            Set<String> voters = ids(node, true);
            return !voters.contains(storage.raftId()) || voters.size() == 1;
        });
    }

    private static void await(BooleanSupplier done) {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(WAIT_TIMEOUT_SECONDS);
        while (!done.getAsBoolean()
                && System.nanoTime() - deadline < 0
                && !Thread.currentThread().isInterrupted()) {
            LockSupport.parkNanos(10_000_000);
        }
    }
}
