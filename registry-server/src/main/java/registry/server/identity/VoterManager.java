package registry.server.identity;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.ApiException;
import registry.common.identity.ClusterNotes.Server;
import registry.common.os.DiskIo;
import registry.common.task.Clock;
import registry.server.autopilot.VoterChangePlanner;
import registry.server.raft.Consensus;
import registry.server.raft.JraftNode;
import registry.server.raft.MemberChange;
import registry.server.raft.RaftMembers;

/**
 * The component that changes the Raft configuration and transfers leadership, for {@link LeaderRules} and for
 * operators.
 */
final class VoterManager {
    private static final Duration WAIT_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(10);
    private static final Logger log = LoggerFactory.getLogger(VoterManager.class);

    private final Supplier<ClusterView> latest;
    private final Runnable onChanged;
    private final Clock clock;
    private final LeaderTimers timers;

    /**
     * The permit to change the membership, to transfer leadership on request, or to raise the cluster's feature level.
     * Without it, a server with an older version could become a voter after the leader has checked the servers' levels
     * but before it has raised the cluster's level.
     */
    private final Semaphore permit = new Semaphore(1, true);

    /** The last log index at the previous call of {@link #observe}. */
    private long previousLastIndex = Long.MAX_VALUE;

    /**
     * Creates a manager.
     *
     * @param latest supplies the most recent view
     * @param onChanged called after the membership has changed
     */
    VoterManager(Supplier<ClusterView> latest, Runnable onChanged, Clock clock) {
        this.latest = latest;
        this.onChanged = onChanged;
        this.clock = clock;
        this.timers = new LeaderTimers(clock.nanos());
    }

    /** Takes the permit unless another thread holds it or waits for it. */
    boolean tryAcquire() {
        return !permit.hasQueuedThreads() && permit.tryAcquire();
    }

    void release() {
        permit.release();
    }

    /** Runs an action while holding the permit. See {@link Consensus#withoutNewMembers}. */
    void withoutNewMembers(Runnable action) {
        permit.acquireUninterruptibly();
        try {
            action.run();
        } finally {
            permit.release();
        }
    }

    List<String> removed(long now) {
        return timers.removed(now);
    }

    void onFollowing(long now) {
        timers.reset(now);
        previousLastIndex = Long.MAX_VALUE;
    }

    /**
     * Returns the leader's view of its peers.
     *
     * @param others the servers whose feature levels are needed
     */
    ClusterView.Leadership observe(JraftNode node, List<Server> others, boolean canChange, long now) {
        RaftMembers members = node.members();
        Map<String, Integer> levels = new HashMap<>();
        for (Server other : others) {
            members.featureLevel(other.raftId()).ifPresent(level -> levels.put(other.raftId(), level));
        }
        long index = Math.max(previousLastIndex, members.lastStoredIndex() + 1);
        previousLastIndex = members.lastAppendedIndex();
        Set<String> alive = members.aliveVoters();
        Map<String, Duration> sinceLastContact = members.timeSinceLastContact();
        return new ClusterView.Leadership(
                canChange,
                alive,
                members.leaving(),
                sinceLastContact,
                timers.measureReadiness(members.learners(), members.readyLearners(), sinceLastContact, now),
                levels,
                alive.stream()
                        .filter(voter -> members.hasAcknowledged(voter, index))
                        .collect(Collectors.toSet()),
                timers.measureUnreachable(
                        !members.votersWithIncomingConnection().isEmpty(), now));
    }

    /** Applies changes in the background. Takes over the caller's permit. */
    void startChanges(JraftNode node, List<MemberChange> changes) {
        DiskIo.EXECUTOR.execute(() -> {
            try {
                changes.forEach(change -> apply(node, change));
            } catch (ApiException e) {
                log.warn("failed to change Raft configuration: error=\"{}\"", e.text());
                return;
            } finally {
                permit.release();
            }
            onChanged.run();
        });
    }

    private void apply(JraftNode node, MemberChange change) {
        log.debug("changing Raft configuration: change={}", change);
        Duration lastContact = node.members().timeSinceLastContact().getOrDefault(change.raftId(), Duration.ZERO);
        if (change instanceof MemberChange.AddVoter promoted) {
            node.members().change(new MemberChange.RemoveLearner(promoted.raftId()));
        }
        node.members().change(change);
        log.info(
                "Raft configuration changed: change={} node={} last_contact={}",
                change,
                latest.get().notes().server(change.raftId()).map(Server::name).orElse(""),
                lastContact);
    }

    /** Implements {@link Consensus#removePeer}. */
    void remove(JraftNode node, String raftId) {
        withoutNewMembers(() -> {
            Set<String> voters = node.members().voters();
            Set<String> alive = node.members().aliveVoters();
            boolean isVoter = voters.contains(raftId);
            if (isVoter && !VoterChangePlanner.hasQuorumWithout(raftId, voters, alive)) {
                throw ApiException.rejected(
                        "cannot remove the server: the remaining responsive voters would not form a quorum");
            }
            if (!isVoter || alive.contains(raftId)) {
                // Report the delay first. If the leader removes itself, its successor must know.
                timers.onRemoved(raftId, clock.nanos());
                onChanged.run();
            }
            apply(node, isVoter ? new MemberChange.RemoveVoter(raftId) : new MemberChange.RemoveLearner(raftId));
        });
    }

    /** Implements {@link Consensus#transferLeadership}. */
    void transfer(JraftNode node, String id) {
        ClusterView view = latest.get();
        if (id.equals(view.self().nodeId()) || id.equals(view.self().raftId())) {
            throw ApiException.rejected("server \"%s\" is already the leader", id);
        }
        withoutNewMembers(() -> {
            String target = id.isEmpty() ? "" : findVoter(node, id);
            if (node.members().aliveVoters().size() < 2) {
                throw ApiException.rejected("cannot transfer leadership: no other voter is responding");
            }
            if (!await(() -> node.transferLeadership(target)) || !await(() -> isOtherServerLeader(node))) {
                throw ApiException.rejected("timed out waiting for the leadership transfer to complete");
            }
        });
    }

    private String findVoter(JraftNode node, String id) {
        Set<String> voters = node.members().voters();
        return voters.contains(id)
                ? id
                : latest.get().notes().servers().reversed().stream()
                        .filter(server -> server.nodeId().equals(id) && voters.contains(server.raftId()))
                        .map(Server::raftId)
                        .findFirst()
                        .orElseThrow(() -> ApiException.rejected("no voter has the ID \"%s\"", id));
    }

    void startTransfer(JraftNode node, Action.Transfer transfer) {
        if (transferToAny(node, transfer.raftIds())) {
            timers.onTransfer(clock.nanos());
            log.warn("transferring leadership because {}", transfer.reason());
        }
    }

    void relinquishLeadership(JraftNode node) {
        if (node.members().voters().size() < 2) {
            return;
        }
        await(() -> {
            if (node.isLeader()) {
                transferToAny(
                        node,
                        LeaderRules.transferTargets(latest.get(), node.members().aliveVoters()));
            }
            return isOtherServerLeader(node);
        });
    }

    /**
     * Returns whether another server has become the leader. Checking {@code isLeader} is not enough: during a transfer
     * it already returns false, although {@code leaderId} still returns this server's ID.
     */
    private boolean isOtherServerLeader(JraftNode node) {
        Optional<String> leader = node.members().leaderId();
        return !node.isLeader()
                && leader.isPresent()
                && !leader.get().equals(latest.get().self().raftId());
    }

    private static boolean transferToAny(JraftNode node, List<String> raftIds) {
        for (String other : raftIds) {
            try {
                return node.transferLeadership(other);
            } catch (ApiException rejected) {
                // Try the next voter.
            }
        }
        return false;
    }

    void awaitRemoval(JraftNode node) {
        node.members().announceLeave();
        await(() -> {
            Set<String> voters = node.members().voters();
            return !voters.contains(latest.get().self().raftId()) || voters.size() == 1;
        });
    }

    /** Returns whether the condition became true before the timeout. */
    private boolean await(BooleanSupplier done) {
        long deadline = clock.nanos() + WAIT_TIMEOUT.toNanos();
        while (!done.getAsBoolean()) {
            if (clock.nanos() - deadline >= 0 || Thread.currentThread().isInterrupted()) {
                return false;
            }
            var elapsed = new Semaphore(0);
            clock.after(POLL_INTERVAL, elapsed::release);
            elapsed.acquireUninterruptibly();
        }
        return true;
    }
}
