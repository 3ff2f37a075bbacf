package registry.rpc.membership;

import java.util.List;
import java.util.Optional;
import java.util.SortedMap;

/**
 * The identity that a server reports on the RPC port. Unlike a gossip record, which any member can
 * forge, it comes from a peer that was admitted as a server.
 *
 * @param address the server's advertised RPC address as {@code ip:port}
 * @param facts the metadata that the server also publishes in gossip
 * @param predecessors the clusters that this server's cluster replaced through {@code peers.json}
 * @param hasLeader whether the server knows a leader of its cluster
 * @param raftPeers the Raft IDs of the voters and learners that the server knows
 */
public record ServerIdentity(
        String datacenter,
        String nodeId,
        String name,
        String address,
        SortedMap<String, String> facts,
        List<Predecessor> predecessors,
        boolean hasLeader,
        List<String> raftPeers) {

    /** Returns the ID of the server's cluster, or an empty string if it has not joined one yet. */
    public String clusterId() {
        return facts.getOrDefault(MembershipView.CLUSTER_ID, "");
    }

    public String raftId() {
        return facts.getOrDefault(MembershipView.RAFT_ID, "");
    }

    /** Returns this server's claim that its cluster replaces the given one, if it makes one. */
    public Optional<Predecessor> claimOn(String clusterId) {
        return predecessors.stream()
                .filter(predecessor -> predecessor.clusterId().equals(clusterId))
                .findFirst();
    }

    /**
     * Returns whether this server's state shows that a recovery ran on a copy of a disk. This
     * server must belong to the cluster that is claimed to be replaced. The claim is disproved if
     * this server has the recovered server's Raft ID, or if it knows a leader and that Raft ID is
     * not among its peers.
     */
    public boolean disproves(Predecessor claim) {
        return raftId().equals(claim.raftId()) || hasLeader && !raftPeers.contains(claim.raftId());
    }
}
