package registry.server.identity;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import registry.common.identity.ClusterNotes.Server;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.State;
import registry.common.identity.ServerStatus;
import registry.server.autopilot.VoterChangePlanner;
import registry.server.autopilot.VoterChangePlanner.Candidate;
import registry.server.identity.ClusterView.Leadership;
import registry.server.identity.ClusterView.RaftState;
import registry.server.raft.MemberChange;
import registry.server.state.FeatureLevels;

/**
 * The part of {@link ClusterRules} that applies to a leader. The first matching rule applies:
 *
 * <ol>
 *   <li>A leader whose disk is stalled transfers leadership, because the followers can commit only until its write
 *       queue is full. It cannot vote in that state, so the other voters with a working disk must form a quorum.
 *       Otherwise it remains the leader and serves reads. An idle server does not notice a stall, so a disk counts as
 *       working only if it has stored an entry that the leader has not.
 *   <li>A leader to which no voter can connect, for example because of a firewall, transfers leadership to a voter that
 *       can reach a quorum without it.
 *   <li>The leader adds and removes servers as {@link VoterChangePlanner} decides.
 * </ol>
 */
final class LeaderRules {
    private LeaderRules() {}

    static Action next(ClusterView view, RaftState raft, Leadership leadership) {
        Set<String> voters = new TreeSet<>(raft.status().voters());
        List<String> targets = transferTargets(view, leadership.aliveVoters());
        if (view.local().resources().diskStalled()) {
            List<String> healthy =
                    targets.stream().filter(leadership.aheadOnDisk()::contains).toList();
            if (healthy.size() > voters.size() / 2) {
                return new Action.Transfer(healthy, "this server's disk is stalled");
            }
        }
        if (leadership.isUnreachable()) {
            List<String> connected = targets.stream()
                    .filter(other -> reachesQuorum(view, other, voters))
                    .toList();
            if (!connected.isEmpty()) {
                return new Action.Transfer(connected, "no voter can connect to this server's RPC port");
            }
        }
        if (!leadership.canChange()) {
            return Action.NONE;
        }
        List<MemberChange> changes = new VoterChangePlanner(
                        view.self().raftId(),
                        voters,
                        leadership.aliveVoters(),
                        leadership.leavers(),
                        leadership.sinceLastContact(),
                        new TreeSet<>(raft.learners()),
                        leadership.ready(),
                        view.local().autopilot(),
                        view.local().failureTimeouts())
                .next(
                        candidates(view, raft, leadership),
                        (raftId, name) -> view.notes()
                                .server(raftId)
                                .filter(known -> known.name().equalsIgnoreCase(name))
                                .isPresent());
        return changes.isEmpty() ? Action.NONE : new Action.ChangeMembers(changes);
    }

    /**
     * Returns the responsive voters that can take over, which excludes those that gossip reports as not alive and those
     * with a stalled disk.
     */
    static List<String> transferTargets(ClusterView view, Set<String> aliveVoters) {
        return aliveVoters.stream()
                .filter(voter -> !voter.equals(view.self().raftId()))
                .filter(voter -> view.notes()
                        .server(voter)
                        .flatMap(view::member)
                        .filter(member -> member.state() != State.ALIVE)
                        .isEmpty())
                .filter(voter -> view.peer(voter)
                        .filter(peer -> peer.resources().diskStalled())
                        .isEmpty())
                .sorted()
                .toList();
    }

    private static boolean reachesQuorum(ClusterView view, String other, Set<String> voters) {
        var reachable = new HashSet<>(voters);
        reachable.remove(view.self().raftId());
        view.peer(other).ifPresent(peer -> peer.raft().unreachable().forEach(reachable::remove));
        return reachable.size() > voters.size() / 2;
    }

    /** Returns the Raft peers and joining servers whose node gossip lists. */
    private static List<Candidate> candidates(ClusterView view, RaftState raft, Leadership leadership) {
        Set<String> excluded = new HashSet<>(view.local().removed());
        view.peers().forEach(peer -> excluded.addAll(peer.removed()));
        view.status().otherHistory(view.responses()).forEach(peer -> excluded.add(peer.raftId()));
        int required = view.local().resources().requiredFeatureLevel();
        List<Candidate> candidates = new ArrayList<>();
        for (Server server : view.notes().servers()) {
            String raftId = server.raftId();
            Optional<MembershipView.Peer> member = view.member(server);
            boolean responds = view.peer(raftId).isPresent();
            if (member.isEmpty() || (!responds && isReplaced(view, server, member.get()))) {
                continue;
            }
            // While a learner is reconnecting, its feature level is unknown. Assume that the level
            // is sufficient, so that the learner is not removed.
            boolean isLearner = raft.learners().contains(raftId);
            int level = leadership.featureLevels().getOrDefault(raftId, isLearner ? required : FeatureLevels.BASE);
            boolean isAvailable =
                    view.peer(raftId).filter(peer -> !hasOwnLeader(peer)).isPresent();
            boolean mayJoin = isLearner || (isAvailable && !excluded.contains(raftId));
            if (raft.status().voters().contains(raftId) || (mayJoin && level >= required)) {
                candidates.add(new Candidate(raftId, server.name(), member.get().state()));
            }
        }
        return candidates;
    }

    /**
     * Returns whether a server outside this leader's configuration is a leader, or a voter that follows one. Either it
     * has another history, or its status is outdated and may lack a removal.
     */
    private static boolean hasOwnLeader(ServerStatus peer) {
        return peer.isLeader() || (peer.isVoter() && peer.hasLeader());
    }

    /** Returns whether another installation now runs under the node ID of a silent server. */
    private static boolean isReplaced(ClusterView view, Server server, MembershipView.Peer member) {
        return (!member.clusterId().isEmpty() && !member.clusterId().equals(view.clusterId()))
                || view.responses().stream()
                        .map(ServerStatus::server)
                        .anyMatch(other -> other.nodeId().equals(server.nodeId()));
    }
}
