package registry.server.members;

import java.util.List;
import java.util.Optional;
import registry.common.identity.MembershipView;
import registry.server.raft.Consensus;

/** A classifier that distinguishes the gossip members of this server's cluster from those of other clusters. */
public record ClusterMembers(Consensus consensus) {
    /**
     * Returns whether a member announces the ID of another cluster. After a recovery with {@code peers.json}, a client
     * agent may still announce the ID of the replaced cluster. Such an agent is not foreign, because it will soon
     * switch to this cluster.
     */
    public boolean isForeign(MembershipView.Peer member) {
        Optional<String> localId = consensus.clusterId();
        String memberId = member.clusterId();
        if (localId.isEmpty() || memberId.isEmpty() || memberId.equals(localId.get())) {
            return false;
        }
        return member.server()
                || consensus.ancestry().stream()
                        .noneMatch(recovery -> recovery.oldClusterId().equals(memberId));
    }

    /** Returns the live members of other clusters. */
    public List<MembershipView.Peer> foreign(List<MembershipView.Peer> members) {
        return members.stream()
                .filter(member -> member.state() == MembershipView.State.ALIVE && isForeign(member))
                .toList();
    }
}
