package registry.server.leader;

import java.util.List;
import registry.rpc.membership.MembershipView;
import registry.server.raft.Consensus;

/** Distinguishes the gossip members of this server's cluster from those of other clusters. */
public record ClusterMembers(Consensus consensus) {
    /**
     * Returns whether a member says that it belongs to another cluster. A client agent of a
     * predecessor is not foreign, because it is about to follow this cluster.
     */
    public boolean isForeign(MembershipView.Peer member) {
        String own = consensus.clusterId();
        String theirs = member.clusterId();
        if (own.isEmpty() || theirs.isEmpty() || theirs.equals(own)) {
            return false;
        }
        return member.server()
                || consensus.predecessors().stream()
                        .noneMatch(predecessor -> predecessor.clusterId().equals(theirs));
    }

    /** Returns the live members of other clusters. */
    public List<MembershipView.Peer> foreign(List<MembershipView.Peer> members) {
        return members.stream()
                .filter(member -> member.state() == MembershipView.State.ALIVE && isForeign(member))
                .toList();
    }
}
