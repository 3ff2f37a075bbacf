package registry.server.members;

import java.util.List;
import registry.api.ApiException;
import registry.api.CatalogDeregistration;
import registry.common.identity.MembershipView;
import registry.server.catalog.CatalogOp;
import registry.server.catalog.CatalogTable;
import registry.server.feature.ServerContext;
import registry.server.raft.Consensus.FollowerProgress;
import registry.server.state.State;

/**
 * The leader's part of {@code force-leave} for a node that gossip does not know. Gossip forgets a failed member when
 * all other agents restart, whereas the catalog and the Raft configuration keep it.
 */
record FailedNodeRemover(ServerContext server) {
    /**
     * Returns whether the {@code serfHealth} check of a node is critical, and no agent has returned under its name. An
     * external node has no such check.
     */
    boolean mayRemove(State state, String node) {
        return CatalogTable.hasFailed(state, node)
                && server.members().all().stream()
                        .filter(member -> member.name().equalsIgnoreCase(node))
                        .noneMatch(member -> member.state() == MembershipView.State.ALIVE);
    }

    /**
     * Removes a node from the Raft configuration and then from the catalog, so that a failed attempt can be repeated.
     *
     * @return the result of the deregistration
     * @throws ApiException if the node is a server that still responds to the leader, or that a quorum needs
     */
    Object remove(String node) {
        List<FollowerProgress> peers = server.consensus().progress().stream()
                .filter(follower -> follower.peer().node().equalsIgnoreCase(node))
                .toList();
        if (peers.stream().anyMatch(FollowerProgress::responsive)) {
            throw ApiException.rejected(
                    "failed to remove server %s: it still responds to the leader; stop it, and try again", node);
        }
        peers.forEach(peer -> server.consensus().removePeer(peer.raftId()));
        return server.requestProposer().propose(new CatalogOp.Deregister(new CatalogDeregistration("", node, "", "")));
    }
}
