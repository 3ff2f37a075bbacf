package registry.server.acl;

import java.time.Duration;
import registry.api.Node;
import registry.common.identity.MembershipView;
import registry.server.catalog.CatalogTable;
import registry.server.rpc.Proposer;
import registry.server.state.Keys;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * The leader task that binds each node to its agent's node token. An agent generates this token itself and announces
 * the token's digest in gossip. The first announced token is bound to the node until the node is removed from the
 * catalog. Any other token that is announced for that node belongs to a new installation, and has only the permissions
 * of the anonymous token.
 */
public final class NodeTokenBinder {

    private static final Duration INTERVAL = Duration.ofSeconds(60);

    private final StateStore store;
    private final Proposer proposer;
    private final MembershipView members;

    public NodeTokenBinder(StateStore store, Proposer proposer, MembershipView members) {
        this.store = store;
        this.proposer = proposer;
        this.members = members;
    }

    public Duration run(long term) {
        State state = store.current();
        for (MembershipView.Peer member : members.all()) {
            String digest = member.metadata().get(StateTokenResolver.NODE_METADATA_KEY);
            // The digest is null if the agent has just started and has not announced it yet.
            if (digest != null
                    && member.state() == MembershipView.State.ALIVE
                    && matchesCatalogNode(state, member)
                    && AclTables.boundTo(state, member.name()) == null) {
                proposer.propose(new AclOp.BindNode(new NodeToken(member.name(), digest)));
            }
        }
        return INTERVAL;
    }

    /**
     * Returns whether the catalog has an agent's node with the member's name and ID. The ID is compared because another
     * agent may claim the name of a live node.
     */
    private static boolean matchesCatalogNode(State state, MembershipView.Peer member) {
        Node node = CatalogTable.node(state, member.name());
        return node != null
                && CatalogTable.hasSerfHealth(state, node.node())
                && !node.id().isEmpty()
                && node.id().equals(Keys.fold(member.id()));
    }
}
