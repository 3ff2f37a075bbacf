package registry.server.identity;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ClusterNotes;
import registry.common.identity.ClusterNotes.Server;
import registry.common.identity.ClusterSelector;
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.State;
import registry.common.identity.Recovery;
import registry.common.identity.ServerStatus;
import registry.common.identity.ServerStatus.Phase;
import registry.common.os.ShellWords;
import registry.server.identity.Bootstrap.Participant;
import registry.server.state.FeatureLevels;

/**
 * The rules that decide which cluster a server belongs to and whether it may vote, as a function from a
 * {@link ClusterView} to an {@link Action}. {@code docs/internals/cluster-identity.md} lists the rules and their
 * reasons.
 */
final class ClusterRules {
    /** The file whose deletion overrides a suspension, relative to the data directory. */
    static final String SUSPENSION_FILE = "raft/suspended";

    private static final Duration DISCOVERY_TIMEOUT = ClusterSelector.DISCOVERY_TIMEOUT;

    private ClusterRules() {}

    /** Returns the next action. Has no side effects, except that it may call {@code newClusterId}. */
    static Action next(ClusterView view, Supplier<String> newClusterId) {
        ClusterNotes notes = NoteRules.update(view);
        if (!notes.equals(view.notes())) {
            return new Action.Remember(notes);
        }
        Action action = switch (view.phase()) {
            case EMPTY -> bootstrap(view, newClusterId);
            case RECOVERING -> recover(view, newClusterId);
            case NODE_ID_CHANGED -> rejoinAsNewServer(view);
            case STARTING, SUSPENDED, ACTIVE -> participate(view);
        };
        return AclRules.restrict(view, action);
    }

    /** Returns why a server waits for an operator or for its first cluster, if it does. */
    static Optional<String> problem(ClusterView view) {
        return switch (view.phase()) {
            case NODE_ID_CHANGED -> Optional.of(nodeIdProblem(view));
            case SUSPENDED -> Optional.of(suspensionProblem(view));
            case EMPTY ->
                AclRules.restrict(view, bootstrap(view, () -> "")) instanceof Action.Wait wait
                        ? Optional.of("server %s has not joined a cluster: %s"
                                .formatted(view.self().name(), wait.reason()))
                        : Optional.empty();
            case RECOVERING, STARTING, ACTIVE -> Optional.empty();
        };
    }

    private static String nodeIdProblem(ClusterView view) {
        return ("server %s does not vote because its data was written under node ID %s. It "
                        + "will join as a new server when it reaches the leader of "
                        + "cluster %s. If that cluster cannot elect a leader without this "
                        + "server, restore the old node_id or recover with peers.json. To "
                        + "join another cluster, move %s to another location")
                .formatted(
                        view.self().name(),
                        view.disk().owner(),
                        view.clusterId(),
                        view.local().dataDir());
    }

    private static String suspensionProblem(ClusterView view) {
        String dataDir = view.local().dataDir();
        return ("server %s does not vote because its cluster %s was replaced by a recovery "
                        + "with peers.json, which created cluster %s. Its data is "
                        + "unchanged. To join the recovered cluster, stop this server, "
                        + "move %s to another location and start it again. To return to "
                        + "the old cluster instead: (1) save a snapshot of the recovered cluster, "
                        + "(2) stop all of its servers and move their data directories aside, "
                        + "(3) only then run \"rm %s\" on this server, and (4) start the stopped servers again")
                .formatted(
                        view.self().name(),
                        view.clusterId(),
                        view.notes().claims().getFirst().newClusterId(),
                        dataDir,
                        ShellWords.argument(dataDir + "/" + SUSPENSION_FILE));
    }

    private static boolean hasDiscoveryTimedOut(ClusterView view) {
        return view.discovery().elapsed().compareTo(DISCOVERY_TIMEOUT) >= 0;
    }

    private static Action participate(ClusterView view) {
        if (!view.discovery().isFinished() && hasHeardEnough(view)) {
            return new Action.FinishDiscovery();
        }
        ClusterView.RaftState raft = view.raft();
        if (raft == null) {
            return new Action.StartRaft();
        }
        Optional<Action> move = betterCluster(view);
        if (move.isPresent()) {
            return move.get();
        }
        if (view.phase() == Phase.SUSPENDED) {
            return new Action.Wait(suspensionProblem(view), true);
        }
        return raft.leadership() == null
                ? ifSupported(view, view.clusterId(), Action.NONE)
                : LeaderRules.next(view, raft, raft.leadership());
    }

    /**
     * Returns whether a starting server may vote. It need not wait for its join addresses if the cluster has a leader,
     * or if all current and former servers are present, because either fact dismisses a claim by any of these servers.
     */
    private static boolean hasHeardEnough(ClusterView view) {
        List<Server> known = view.notes().servers();
        return !view.discovery().hasSeeds()
                || hasDiscoveryTimedOut(view)
                || view.hasLeader()
                || (view.raft() != null
                        && known.size() >= view.raftStatus().voters().size() - 1
                        && known.stream().allMatch(server -> isPresent(view, server)));
    }

    /**
     * Returns whether a server responds and knows this one at its address. A copy of this server fails that test, and
     * so waits until gossip has checked it for a conflict.
     */
    private static boolean isPresent(ClusterView view, Server server) {
        return view.peer(server.raftId())
                .filter(peer -> peer.notes().servers().contains(view.self()))
                .isPresent();
    }

    /** Returns the move of a server that has nothing to lose, if there is one. */
    private static Optional<Action> betterCluster(ClusterView view) {
        boolean isStranded = !view.disk().hasHistory()
                && !view.vote().isCast()
                && hasDiscoveryTimedOut(view)
                && view.peers().stream().noneMatch(ServerStatus::isServing);
        for (ServerStatus other : view.responses()) {
            if (!other.hasLeader() || other.clusterId().equals(view.clusterId())) {
                continue;
            }
            if (view.disk().provisional() && !other.provisional() && isFormerCluster(view, other)) {
                return rejoin(view, other, "this server was reinstalled and has met its former cluster");
            }
            if (isStranded && isAtJoinAddress(view, other)) {
                return rejoin(view, other, "this server is empty and its cluster is unreachable");
            }
        }
        return Optional.empty();
    }

    private static Optional<Action> rejoin(ClusterView view, ServerStatus other, String reason) {
        return Optional.of(new Action.Rejoin(other.clusterId(), reason))
                .map(action -> ifSupported(view, other.clusterId(), action))
                .filter(Action.Rejoin.class::isInstance);
    }

    private static boolean isAtJoinAddress(ClusterView view, ServerStatus other) {
        return view.discovery().joinTargets().contains(other.server().nodeId());
    }

    /**
     * Returns whether another cluster once had a server that this one replaces. Two of three facts must agree, because
     * each also occurs by chance: the name, the address, and the join address.
     */
    private static boolean isFormerCluster(ClusterView view, ServerStatus other) {
        boolean isConfigured = isAtJoinAddress(view, other);
        for (Server former : other.notes().servers()) {
            boolean hasName = former.name().equalsIgnoreCase(view.self().name());
            boolean hasAddress = former.address().equals(view.self().address());
            if (isConfigured ? hasName || hasAddress : hasName && hasAddress) {
                return true;
            }
        }
        return false;
    }

    /**
     * Waits for the cluster's leader. The discovery timeout must pass first, so that the leader cannot owe its quorum
     * to the previous process on this data directory.
     */
    private static Action rejoinAsNewServer(ClusterView view) {
        if (!hasDiscoveryTimedOut(view)) {
            return new Action.Wait("the node ID has changed, looking for the leader", false);
        }
        return view.peers().stream().anyMatch(ServerStatus::isLeader)
                ? new Action.Rejoin(
                        view.clusterId(),
                        "the data was written under node ID " + view.disk().owner())
                : new Action.Wait(nodeIdProblem(view), true);
    }

    private static Action recover(ClusterView view, Supplier<String> newClusterId) {
        Set<String> present = view.peers().stream()
                .filter(ServerStatus::isServing)
                .map(ServerStatus::raftId)
                .collect(Collectors.toSet());
        for (ServerStatus other : view.responses()) {
            List<String> voters = other.raft().voters();
            String name = other.server().name();
            if (other.isMemberOf(view.clusterId()) && other.hasLeader()) {
                return new Action.RejectRecovery("server " + name + " reports a leader");
            }
            if (other.isMemberOf(view.clusterId())
                    && voters.stream().filter(present::contains).count() > voters.size() / 2) {
                return new Action.RejectRecovery("a quorum of the other voters is running");
            }
            if (other.hasLeader()
                    && other.notes()
                            .recoveryFrom(view.clusterId())
                            .filter(recovery -> !view.notes().dismissed().contains(recovery))
                            .isPresent()) {
                return new Action.RejectRecovery(
                        "the cluster was already recovered, and server " + name + " belongs to it");
            }
        }
        boolean knowsOthers =
                view.discovery().hasSeeds() || !view.notes().servers().isEmpty();
        if (knowsOthers && !hasDiscoveryTimedOut(view)) {
            return new Action.Wait("found peers.json, checking that there is no leader", false);
        }
        var recovery = new Recovery(view.clusterId(), view.self().raftId(), newClusterId.get());
        List<Recovery> ancestry = Stream.concat(view.notes().ancestry().stream(), Stream.of(recovery))
                .toList();
        return new Action.Recover(
                recovery.newClusterId(), new ClusterNotes(0, view.notes().servers(), ancestry, List.of(), List.of()));
    }

    private static Action bootstrap(ClusterView view, Supplier<String> newClusterId) {
        List<Participant> others = participants(view);
        // Of several servers with bootstrap_expect 1, only the one with the lowest ID bootstraps.
        boolean isFirst = others.stream()
                .filter(other -> other.expect() == 1)
                .allMatch(other -> view.self().raftId().compareTo(other.raftId()) < 0);
        boolean mayBootstrapAlone = !view.discovery().hasSeeds() || (isFirst && hasDiscoveryTimedOut(view));
        var self = new Participant(view.self().raftId(), "", view.local().expect(), view.vote());
        Action action = Bootstrap.next(self, others, mayBootstrapAlone, newClusterId);
        if (view.discovery().hasAutoJoin() && !hasDiscoveryTimedOut(view) && assumesNoOtherCluster(view, action)) {
            return new Action.Wait("looking for an existing cluster through cloud auto-join", false);
        }
        if (!(action instanceof Action.Join(String clusterId))) {
            return action;
        }
        // A cluster without a leader may be about to disappear, for example while an operator
        // restarts all of its servers with empty data directories.
        return view.responses().stream().anyMatch(other -> other.isMemberOf(clusterId) && other.hasLeader())
                ? ifSupported(view, clusterId, action)
                : ServerStatus.lostQuorum(view.responses(), view.self())
                        .map(reason -> new Action.Wait(reason, true))
                        .orElse(waitForLeader(clusterId));
    }

    static Action.Wait waitForLeader(String clusterId) {
        return new Action.Wait(
                "waiting for a leader of cluster %s to respond on the RPC port".formatted(clusterId), false);
    }

    /** Returns whether a cluster at a join address would take precedence over an action. */
    private static boolean assumesNoOtherCluster(ClusterView view, Action action) {
        if (action instanceof Action.Join(String clusterId)) {
            return view.members().stream()
                    .filter(member -> view.discovery().joinTargets().contains(member.id()))
                    .noneMatch(member -> member.clusterId().equals(clusterId));
        }
        return action instanceof Action.Vote;
    }

    /**
     * Returns the servers that take part in the bootstrap: those that are alive in gossip, and those of this server's
     * former cluster. If they belong to several clusters, the servers that wait for an operator are left out, and so
     * are the clusters that are not at the join addresses.
     */
    private static List<Participant> participants(ClusterView view) {
        boolean anyServes = view.responses().stream().anyMatch(ServerStatus::isServing);
        List<Participant> others = new ArrayList<>();
        List<String> configured = new ArrayList<>();
        for (MembershipView.Peer member : view.members()) {
            if (member.state() != State.ALIVE || member.id().equals(view.self().nodeId())) {
                continue;
            }
            Optional<ServerStatus> response = view.responses().stream()
                    .filter(each -> each.server().nodeId().equals(member.id()))
                    .findFirst();
            if (anyServes && response.filter(ServerStatus::needsOperator).isPresent()) {
                continue;
            }
            String clusterId = response.map(ServerStatus::clusterId).orElse(member.clusterId());
            if (!clusterId.isEmpty() && view.discovery().joinTargets().contains(member.id())) {
                configured.add(clusterId);
            }
            if (response.isPresent()) {
                others.add(Participant.of(response.get()));
            } else if (member.server() && !clusterId.isEmpty()) {
                // Gossip alone can delay the bootstrap, but it cannot cast a vote.
                others.add(new Participant("", clusterId, 0, BootstrapVote.NONE));
            }
        }
        view.responses().stream()
                .filter(other -> other.isServing() && isFormerCluster(view, other))
                .map(Participant::of)
                .forEach(others::add);
        // A client agent at a join address may still announce a cluster that no longer exists.
        configured.retainAll(others.stream().map(Participant::clusterId).toList());
        if (Set.copyOf(configured).size() == 1 && !view.vote().isCast()) {
            others.removeIf(other -> !other.clusterId().isEmpty() && !configured.contains(other.clusterId()));
        }
        return others;
    }

    /** Returns {@code action}, unless the cluster requires a newer version than this server's. */
    private static Action ifSupported(ClusterView view, String clusterId, Action action) {
        int supported = view.local().supportedFeatureLevel();
        for (ServerStatus other : view.responses()) {
            int required = other.resources().requiredFeatureLevel();
            if (other.clusterId().equals(clusterId) && required > supported) {
                return new Action.Wait(
                        "server version is too old for the cluster: "
                                + FeatureLevels.tooOldMessage(required, supported),
                        true);
            }
        }
        return action;
    }
}
