package registry.server.identity;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import registry.api.AutopilotConfig;
import registry.common.identity.BootstrapVote;
import registry.common.identity.ClusterNotes;
import registry.common.identity.ClusterNotes.Server;
import registry.common.identity.FailureTimeouts;
import registry.common.identity.MembershipView;
import registry.common.identity.ServerStatus;
import registry.common.identity.ServerStatus.Phase;
import registry.rpc.ServerStatusPoller;

/**
 * Everything that a server knows at one moment. This is the only input of {@link ClusterRules}.
 *
 * @param raft the state of Raft, or null if it is not running
 * @param members the gossip members, which may be forged
 * @param responses the statuses of the servers that respond on the RPC port, in any cluster
 */
record ClusterView(
        long wallMillis,
        Local local,
        Disk disk,
        ClusterNotes notes,
        Discovery discovery,
        @Nullable RaftState raft,
        List<MembershipView.Peer> members,
        List<ServerStatus> responses) {

    /**
     * This server's configuration and resources.
     *
     * @param dataDir the data directory, for messages
     * @param isAclOmitted see {@link registry.server.config.AclConfig#omitted}
     * @param removed see {@link ServerStatus#removed}
     */
    record Local(
            String datacenter,
            Server server,
            String dataDir,
            int expect,
            boolean isAclOmitted,
            AutopilotConfig autopilot,
            FailureTimeouts failureTimeouts,
            int supportedFeatureLevel,
            ServerStatus.Resources resources,
            List<String> removed) {}

    /**
     * The contents of the data directory.
     *
     * @param owner the node ID under which the Raft data was written
     * @param clusterId the cluster that the server has joined or voted for, or an empty string
     * @param hasHistory whether there are log entries or a snapshot
     * @param hasPeersFile whether {@code peers.json} existed at startup and still exists
     * @param isOverridden whether an operator has deleted the file that marks a suspension
     */
    record Disk(
            String owner,
            String clusterId,
            List<String> initialVoters,
            boolean hasHistory,
            boolean provisional,
            boolean hasPeersFile,
            boolean isOverridden) {}

    /**
     * The progress of contacting the join addresses after startup.
     *
     * @param hasSeeds whether there are join addresses or remembered gossip members
     * @param hasAutoJoin see {@link MembershipView#hasAutoJoin}
     * @param joinTargets see {@link MembershipView#joinTargets}
     * @param elapsed the time since gossip started and the first cloud auto-join lookups ended
     * @param isFinished whether the server has heard enough to vote. A server that starts without history begins with
     *     true, because no recovery can have replaced its data.
     */
    record Discovery(
            boolean hasSeeds, boolean hasAutoJoin, Set<String> joinTargets, Duration elapsed, boolean isFinished) {}

    /**
     * The state of the local Raft node.
     *
     * @param leadership null unless this server is a ready leader
     */
    record RaftState(
            ServerStatus.Raft status,
            Set<String> learners,
            @Nullable Leadership leadership) {
        boolean hasPeer(String raftId) {
            return status.voters().contains(raftId) || learners.contains(raftId);
        }
    }

    /**
     * A leader's view of its peers. All IDs are Raft IDs.
     *
     * @param canChange whether no other membership change is in progress
     * @param aliveVoters the voters that respond to the leader
     * @param leavers the servers that have notified the leader that they are leaving
     * @param ready the responsive learners that have caught up, each with the time since then
     * @param featureLevels the feature level of each connected server
     * @param aheadOnDisk the voters that have stored an entry that the leader has not, and also the entry that was last
     *     in the previous round
     * @param isUnreachable whether no voter has been able to connect to this server for a while
     */
    record Leadership(
            boolean canChange,
            Set<String> aliveVoters,
            Set<String> leavers,
            Map<String, Duration> sinceLastContact,
            Map<String, Duration> ready,
            Map<String, Integer> featureLevels,
            Set<String> aheadOnDisk,
            boolean isUnreachable) {}

    Server self() {
        return local.server();
    }

    String clusterId() {
        return disk.clusterId();
    }

    ServerStatus.Raft raftStatus() {
        return raft == null ? ServerStatus.Raft.NOT_RUNNING : raft.status();
    }

    boolean hasLeader() {
        return !raftStatus().leader().isEmpty();
    }

    Phase phase() {
        if (disk.hasPeersFile()) {
            return Phase.RECOVERING;
        }
        if (!disk.owner().equals(self().nodeId())) {
            return Phase.NODE_ID_CHANGED;
        }
        boolean hasJoined = !clusterId().isEmpty() && disk.initialVoters().isEmpty();
        if (raft == null && !disk.hasHistory() && !hasJoined) {
            return Phase.EMPTY;
        }
        if (!notes.claims().isEmpty()) {
            return Phase.SUSPENDED;
        }
        return discovery.isFinished() ? Phase.ACTIVE : Phase.STARTING;
    }

    /** Returns whether Raft may vote and campaign. */
    boolean mayVote() {
        return discovery.isFinished() && notes.claims().isEmpty();
    }

    BootstrapVote vote() {
        return disk.initialVoters().isEmpty()
                ? BootstrapVote.NONE
                : new BootstrapVote(clusterId(), disk.initialVoters());
    }

    /** Returns the status that this server reports to others. */
    ServerStatus status() {
        return new ServerStatus(
                local.datacenter(),
                self(),
                phase(),
                phase() == Phase.EMPTY ? "" : clusterId(),
                local.expect(),
                vote(),
                disk.provisional(),
                raftStatus(),
                notes,
                local.resources(),
                local.removed(),
                ClusterRules.problem(this).orElse(""));
    }

    /** Returns the responses of the other members of this server's cluster. */
    List<ServerStatus> peers() {
        return responses.stream().filter(each -> each.isMemberOf(clusterId())).toList();
    }

    /** Returns the response of the member with a Raft ID, if it is at its known address. */
    Optional<ServerStatus> peer(String raftId) {
        Server known = notes.server(raftId).orElse(null);
        for (ServerStatus response : responses) {
            if (response.server().equals(known) && response.isMemberOf(clusterId())) {
                return Optional.of(response);
            }
        }
        return Optional.empty();
    }

    /** Returns the gossip record of a server's node, unless that node now has another role. */
    Optional<MembershipView.Peer> member(Server server) {
        return members.stream()
                .filter(member -> member.server()
                        && member.id().equals(server.nodeId())
                        && member.name().equals(server.name()))
                .findFirst();
    }

    /**
     * Returns the RPC addresses to poll: those of the servers in gossip and of the Raft peers. Former peers are polled
     * only while there is no leader.
     */
    Set<String> addressesToPoll() {
        Set<String> addresses = new TreeSet<>(ServerStatusPoller.proposedAddresses(members, discovery.joinTargets())
                .keySet());
        for (Server server : notes.servers()) {
            if (raft == null || !hasLeader() || raft.hasPeer(server.raftId())) {
                addresses.add(server.address());
            }
        }
        addresses.remove(self().address());
        return addresses;
    }

    /** Returns the Raft IDs to keep Raft connections to: the peers and the joining servers. */
    Set<String> raftConnections() {
        Set<String> raftIds = new HashSet<>(raftStatus().voters());
        raftIds.addAll(raft == null ? Set.of() : raft.learners());
        peers().forEach(peer -> raftIds.add(peer.raftId()));
        return raftIds;
    }
}
