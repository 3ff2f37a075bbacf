package registry.rpc.membership;

import java.util.List;
import java.util.Optional;
import java.util.SortedMap;

/**
 * The identity that a server reports on the RPC port. Any member can forge a gossip record, so
 * agents request the identity from the server directly. The response is authenticated as strongly
 * as the RPC connection is, by TLS or by the gossip key.
 *
 * @param address the server's advertised RPC address as {@code ip:port}
 * @param facts the metadata that the server also publishes in gossip
 * @param predecessors the clusters that this server's cluster replaced through recovery with {@code
 *     peers.json}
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

    /**
     * Returns this server's claim that its cluster has replaced the cluster {@code clusterId}, or
     * empty if it makes no such claim. The claim is the matching entry of {@code predecessors}.
     */
    public Optional<Predecessor> claimOn(String clusterId) {
        return predecessors.stream()
                .filter(predecessor -> predecessor.clusterId().equals(clusterId))
                .findFirst();
    }

    /**
     * Returns whether this server's state disproves the claim of a recovered server. After a
     * recovery with {@code peers.json}, a server claims to have replaced its old cluster. The claim
     * is false if the recovery ran on a copy of a server's disk. Call this only on a server of the
     * cluster that {@code claim} names.
     *
     * <p>The claim is disproved in either of these cases:
     *
     * <ul>
     *   <li>This server has the Raft ID that the recovered server had before the recovery. The
     *       original server is therefore still running.
     *   <li>This server knows a leader, and none of its Raft peers has that Raft ID.
     * </ul>
     *
     * @param claim the cluster that the recovered server reports having replaced
     */
    public boolean disproves(Predecessor claim) {
        return raftId().equals(claim.raftId()) || hasLeader && !raftPeers.contains(claim.raftId());
    }
}
