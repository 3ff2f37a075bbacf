package registry.server.autopilot;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.stream.Stream;
import registry.api.AutopilotConfig;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView.State;
import registry.server.raft.MemberChange;

/**
 * The Autopilot rules by which the leader adds and removes servers. An instance is a snapshot of the leader's view, and
 * {@link #next} returns the changes for the first rule that applies:
 *
 * <ol>
 *   <li>A learner that is leaving or is no longer alive in gossip is removed.
 *   <li>A voter that has left is removed.
 *   <li>A dead voter is removed, unless that would leave fewer than three voters or fewer than {@code min_quorum}. A
 *       dead voter that cannot be removed stays until it is replaced, because it may return and be needed for a quorum.
 *   <li>A new server is added as a learner, so that it can catch up without delaying commits.
 *   <li>A server that has returned with a wiped disk replaces its previous Raft ID as soon as it has caught up.
 *   <li>Any other learner is promoted after it has been caught up for the server stabilization time. It replaces a dead
 *       voter if there is one and {@code min_quorum} allows the removal. The promotion waits while a voter is
 *       unresponsive but may yet recover.
 * </ol>
 *
 * <p>A voter is <em>dead</em> if it is not alive in gossip and has stopped responding to the leader. It must have been
 * unresponsive for the {@linkplain FailureTimeouts#restartTimeout restart timeout} or the server stabilization time,
 * whichever is longer. No voter counts as dead if {@code cleanup_dead_servers} is disabled. Rules 2, 3 and 5 remove a
 * voter only if the remaining responsive voters form a quorum.
 *
 * @param self the leader's Raft ID
 * @param aliveVoters the voters that respond to the leader
 * @param leavers the servers that have notified the leader that they are leaving
 * @param sinceLastContact the time since each voter last responded to this leader
 * @param ready the responsive learners that have caught up, each with the time since it first caught up
 */
public record VoterChangePlanner(
        String self,
        Set<String> voters,
        Set<String> aliveVoters,
        Set<String> leavers,
        Map<String, Duration> sinceLastContact,
        Set<String> learners,
        Map<String, Duration> ready,
        AutopilotConfig autopilot,
        FailureTimeouts timeouts) {
    /** The minimum number of voters that must remain when a dead voter is removed without a replacement. */
    private static final int MIN_VOTERS = 3;

    /** A server of this cluster other than the leader, with the state of its node in gossip. */
    public record Candidate(String raftId, String name, State state) {}

    /**
     * Returns the next changes, or an empty list if none are needed. The changes must be applied in order. If one
     * fails, the leader discards the rest and plans again.
     *
     * @param belongsToNode tests whether a Raft ID belonged to the node with a given name
     */
    public List<MemberChange> next(Collection<Candidate> candidates, BiPredicate<String, String> belongsToNode) {
        Set<String> alive = new HashSet<>();
        Set<String> leaving = new HashSet<>();
        for (Candidate candidate : candidates) {
            if (isLeaving(candidate)) {
                leaving.add(candidate.raftId());
            } else if (candidate.state() == State.ALIVE) {
                alive.add(candidate.raftId());
            }
        }
        List<String> dead = deadVoters(alive);
        Optional<MemberChange> removal = nextRemoval(alive, leaving, dead);
        if (removal.isPresent()) {
            return List.of(removal.get());
        }
        return candidates.stream()
                .filter(candidate -> alive.contains(candidate.raftId()))
                .map(candidate -> admission(candidate, alive, dead, belongsToNode))
                .filter(changes -> !changes.isEmpty())
                .findFirst()
                .orElse(List.of());
    }

    /** A voter that still responds to the leader is leaving only if it says so itself, whatever gossip reports. */
    private boolean isLeaving(Candidate candidate) {
        boolean isLeavingInGossip = candidate.state() != State.ALIVE && candidate.state() != State.FAILED;
        return leavers.contains(candidate.raftId()) || (isLeavingInGossip && !aliveVoters.contains(candidate.raftId()));
    }

    /** Applies rules 1 to 3. */
    private Optional<MemberChange> nextRemoval(Set<String> alive, Set<String> leaving, List<String> dead) {
        for (String learner : learners) {
            if (!alive.contains(learner)) {
                return Optional.of(new MemberChange.RemoveLearner(learner));
            }
        }
        for (String voter : voters) {
            if (leaving.contains(voter) && !voter.equals(self) && hasQuorumWithout(voter)) {
                return Optional.of(new MemberChange.RemoveVoter(voter));
            }
        }
        if (voters.size() <= Math.max(MIN_VOTERS, autopilot.minQuorum())) {
            return Optional.empty();
        }
        return dead.stream().filter(this::hasQuorumWithout).findFirst().map(MemberChange.RemoveVoter::new);
    }

    /** Applies rules 4 to 6 to a live server. */
    private List<MemberChange> admission(
            Candidate candidate, Set<String> alive, List<String> dead, BiPredicate<String, String> belongsToNode) {
        String raftId = candidate.raftId();
        boolean isVoter = voters.contains(raftId);
        if (!isVoter && !learners.contains(raftId)) {
            return List.of(new MemberChange.AddLearner(raftId));
        }
        if (!isVoter && !ready.containsKey(raftId)) {
            return List.of();
        }
        Optional<String> previousId = findPreviousRaftId(candidate, alive, belongsToNode);
        if (previousId.isEmpty()) {
            return !isVoter && isStable(raftId) && !hasRecentlyUnresponsiveVoter() ? promote(raftId, dead) : List.of();
        }
        if (aliveVoters.contains(previousId.get()) || !hasQuorumWithout(previousId.get())) {
            // The candidate's disk was wiped, but its previous Raft ID cannot be removed yet. This can happen after
            // an election, because a new leader initially considers all voters alive. Delay the promotion.
            // Otherwise, the previous ID would remain as a dead voter and increase the quorum size.
            return List.of();
        }
        var remove = new MemberChange.RemoveVoter(previousId.get());
        return isVoter ? List.of(remove) : List.of(remove, new MemberChange.AddVoter(raftId));
    }

    /**
     * Returns the changes that promote a learner. If there is a dead voter and {@code min_quorum} allows its removal, a
     * second change removes it. The promotion comes first, so that the failure tolerance does not drop between the two
     * changes.
     */
    private List<MemberChange> promote(String learner, List<String> dead) {
        List<MemberChange> changes = new ArrayList<>();
        changes.add(new MemberChange.AddVoter(learner));
        if (!dead.isEmpty() && voters.size() >= autopilot.minQuorum()) {
            changes.add(new MemberChange.RemoveVoter(dead.getFirst()));
        }
        return changes;
    }

    private boolean isStable(String learner) {
        return ready.getOrDefault(learner, Duration.ZERO).compareTo(autopilot.serverStabilizationTime()) >= 0;
    }

    /**
     * Returns whether any voter is unresponsive but does not yet count as dead. Always returns false if
     * {@code cleanup_dead_servers} is disabled.
     *
     * <p>Promotions are postponed while such a voter exists. Adding a voter without removing the failed one would
     * enlarge the quorum, so the next failure could cause an outage.
     */
    private boolean hasRecentlyUnresponsiveVoter() {
        return autopilot.cleanupDeadServers() && unresponsiveVoters().anyMatch(voter -> !hasTimedOut(voter));
    }

    /**
     * Returns the voters that have timed out and are not in {@code alive}, starting with the one that has been
     * unresponsive longest. The list is empty if {@code cleanup_dead_servers} is disabled.
     */
    private List<String> deadVoters(Set<String> alive) {
        return unresponsiveVoters()
                .filter(voter -> autopilot.cleanupDeadServers())
                .filter(voter -> !alive.contains(voter) && hasTimedOut(voter))
                .sorted(Comparator.comparing(this::timeSinceContact).reversed())
                .toList();
    }

    private Stream<String> unresponsiveVoters() {
        return voters.stream().filter(voter -> !voter.equals(self) && !aliveVoters.contains(voter));
    }

    private Duration timeSinceContact(String voter) {
        return sinceLastContact.getOrDefault(voter, Duration.ZERO);
    }

    private boolean hasTimedOut(String voter) {
        Duration elapsed = timeSinceContact(voter);
        return elapsed.compareTo(timeouts.restartTimeout()) >= 0
                && elapsed.compareTo(autopilot.serverStabilizationTime()) >= 0;
    }

    /**
     * Returns the candidate's previous Raft ID if that ID is still a voter but is no longer alive. Otherwise returns
     * empty. A server gets a new Raft ID when its disk is wiped.
     */
    private Optional<String> findPreviousRaftId(
            Candidate candidate, Set<String> alive, BiPredicate<String, String> belongsToNode) {
        return voters.stream()
                .filter(voter -> belongsToNode.test(voter, candidate.name()))
                .filter(voter -> !voter.equals(self) && !alive.contains(voter))
                .findFirst();
    }

    private boolean hasQuorumWithout(String voter) {
        return hasQuorumWithout(voter, voters, aliveVoters);
    }

    /** Returns whether the responsive voters would still form a quorum after a voter is removed. */
    public static boolean hasQuorumWithout(String voter, Set<String> voters, Set<String> aliveVoters) {
        Set<String> remaining = new HashSet<>(voters);
        remaining.remove(voter);
        return remaining.stream().filter(aliveVoters::contains).count() > remaining.size() / 2;
    }
}
