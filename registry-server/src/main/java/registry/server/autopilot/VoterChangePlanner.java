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
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.MembershipView.State;
import registry.server.raft.MemberChange;

/**
 * The next changes of members, as the leader decides them. A new server is a learner first, then a
 * voter. A server that left is removed. One that crashed stays a voter until a new server takes its
 * place: it may return, and the others may need it. Of an even number of voters a dead one is
 * removed without a replacement, because the others tolerate as many failures without it.
 *
 * @param self the leader's Raft ID
 * @param aliveVoters those that answer the leader
 * @param leavers those that have told the leader that they leave
 * @param silent how long each voter has not answered this leader
 * @param ready those that answer and have caught up, with the time since they first did; an earlier
 *     vote would delay commits
 * @param deadServerDelay how long a voter must be dead before it is removed in any case
 */
record VoterChangePlanner(
        String self,
        Set<String> voters,
        Set<String> aliveVoters,
        Set<String> leavers,
        Map<String, Duration> silent,
        Set<String> learners,
        Map<String, Duration> ready,
        AutopilotConfig autopilot,
        Duration deadServerDelay) {
    /** Longer than the restart of an agent. */
    private static final Duration LEAST_SILENCE = Duration.ofSeconds(10);

    /** A dead voter that nobody replaces is never removed if fewer would remain. */
    private static final int LEAST_VOTERS = 3;

    record Candidate(MembershipView.Peer member, ServerMetadata facts) {}

    /**
     * @param clusterId this cluster's ID; members of others are ignored
     * @param isOf whether a Raft ID was created on a node of that name
     * @return to be made one after the other; the next leader decides anew if one of them fails
     */
    List<MemberChange> next(
            Collection<Candidate> candidates, String clusterId, BiPredicate<String, String> isOf) {
        Set<String> alive = new HashSet<>();
        Set<String> leaving = new HashSet<>();
        for (Candidate candidate : candidates) {
            if (!candidate.facts().clusterId().equals(clusterId)) {
                continue;
            }
            String raftId = candidate.facts().raftId();
            State state = candidate.member().state();
            if (leavers.contains(raftId)
                    || state != State.ALIVE
                            && state != State.FAILED
                            && !aliveVoters.contains(raftId)) {
                leaving.add(raftId); // gossip alone takes no vote from a server that answers
            } else if (state == State.ALIVE) {
                alive.add(raftId);
            }
        }
        for (String learner : learners) {
            if (!alive.contains(learner)) {
                return List.of(new MemberChange.RemoveLearner(learner));
            }
        }
        for (String voter : voters) {
            if (leaving.contains(voter) && !voter.equals(self) && canDoWithout(voter)) {
                return List.of(new MemberChange.RemoveVoter(voter));
            }
        }
        List<String> dead = dead(alive);
        for (String voter : dead) {
            if ((voters.size() % 2 == 0 || silence(voter).compareTo(deadServerDelay) >= 0)
                    && voters.size() > Math.max(LEAST_VOTERS, autopilot.minQuorum())
                    && canDoWithout(voter)) {
                return List.of(new MemberChange.RemoveVoter(voter));
            }
        }
        for (Candidate candidate : candidates) {
            String raftId = candidate.facts().raftId();
            if (!alive.contains(raftId)) {
                continue;
            }
            boolean votes = voters.contains(raftId);
            if (!votes && !learners.contains(raftId)) {
                return List.of(new MemberChange.AddLearner(raftId));
            }
            if (!votes && !ready.containsKey(raftId)) {
                continue;
            }
            Optional<String> past = past(candidate, alive, isOf);
            if (past.isPresent()) {
                if (!aliveVoters.contains(past.get()) && canDoWithout(past.get())) {
                    var remove = new MemberChange.RemoveVoter(past.get());
                    return votes
                            ? List.of(remove)
                            : List.of(remove, new MemberChange.AddVoter(raftId));
                }
                // A new leader takes all servers for alive at first. If the dead one stayed beside
                // its replacement, every quorum would count it.
                continue;
            }
            if (!votes && isStable(raftId) && !isAnyMissing()) {
                return join(raftId, dead);
            }
        }
        return List.of();
    }

    /**
     * A newcomer takes the place of a dead voter, if there is one. It votes first, so that a dead
     * voter that returns meanwhile finds a quorum that needs it no more than before.
     */
    private List<MemberChange> join(String newcomer, List<String> dead) {
        List<MemberChange> changes = new ArrayList<>();
        changes.add(new MemberChange.AddVoter(newcomer));
        if (!dead.isEmpty() && voters.size() >= autopilot.minQuorum()) {
            changes.add(new MemberChange.RemoveVoter(dead.getFirst()));
        }
        return changes;
    }

    private boolean isStable(String learner) {
        return ready.getOrDefault(learner, Duration.ZERO)
                        .compareTo(autopilot.serverStabilizationTime())
                >= 0;
    }

    /**
     * Whether it is still open if a voter is dead. A newcomer waits until then: if it voted beside
     * the dead one, the next failure could cost the quorum.
     */
    private boolean isAnyMissing() {
        return autopilot.cleanupDeadServers()
                && silentVoters().anyMatch(voter -> !isSilentForLong(voter));
    }

    /**
     * Voters that gossip has declared failed, and Raft has not heard for long; the longest silent
     * first. None if they may not be removed.
     */
    private List<String> dead(Set<String> alive) {
        return silentVoters()
                .filter(voter -> autopilot.cleanupDeadServers())
                .filter(voter -> !alive.contains(voter) && isSilentForLong(voter))
                .sorted(Comparator.comparing(this::silence).reversed())
                .toList();
    }

    private Stream<String> silentVoters() {
        return voters.stream().filter(voter -> !voter.equals(self) && !aliveVoters.contains(voter));
    }

    private Duration silence(String voter) {
        return silent.getOrDefault(voter, Duration.ZERO);
    }

    private boolean isSilentForLong(String voter) {
        Duration silence = silence(voter);
        return silence.compareTo(LEAST_SILENCE) >= 0
                && silence.compareTo(autopilot.serverStabilizationTime()) >= 0;
    }

    /** The voter that the same node was before it lost its disk. */
    private Optional<String> past(
            Candidate present, Set<String> alive, BiPredicate<String, String> isOf) {
        return voters.stream()
                .filter(voter -> isOf.test(voter, present.member().name()))
                .filter(voter -> !alive.contains(voter))
                .findFirst();
    }

    /** True when the other voters that answer the leader are a quorum of the remaining ones. */
    boolean canDoWithout(String voter) {
        Set<String> remaining = new HashSet<>(voters);
        remaining.remove(voter);
        long heard = remaining.size() - silentVoters().filter(remaining::contains).count();
        return heard > remaining.size() / 2;
    }
}
