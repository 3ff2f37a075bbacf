package registry.server.acl;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.api.Node;
import registry.api.json.Strings;
import registry.common.util.BoundedCache;
import registry.rpc.membership.MembershipView;
import registry.server.catalog.CatalogTable;
import registry.server.rpc.Proposer;
import registry.server.state.Keys;
import registry.server.state.State;
import registry.server.state.StateStore;

/**
 * The leader task that binds each node to its agent's node token. An agent generates this token
 * itself and announces the token's digest in gossip. The first announced token is bound to the node
 * until the node is removed from the catalog. Any other token that is announced for that node
 * belongs to a new installation, and has only the permissions of the anonymous token.
 */
public final class NodeTokenBinder {
    private static final Logger log = LoggerFactory.getLogger(NodeTokenBinder.class);
    private static final Duration INTERVAL = Duration.ofSeconds(60);

    private final StateStore store;
    private final Proposer proposer;
    private final MembershipView members;

    /**
     * The tokens for which a warning has been logged because their node is bound to a different
     * token. The cache is bounded, because a member can announce any number of digests.
     */
    private final BoundedCache<NodeToken, Boolean> logged = new BoundedCache<>(1 << 20);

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
                    && matchesCatalogNode(state, member)) {
                bind(AclTables.boundTo(state, member.name()), new NodeToken(member.name(), digest));
            }
        }
        return INTERVAL;
    }

    /**
     * Returns whether the catalog has an agent's node with the member's name and ID. The ID is
     * compared because another agent may claim the name of a live node.
     */
    private static boolean matchesCatalogNode(State state, MembershipView.Peer member) {
        Node node = CatalogTable.node(state, member.name());
        return node != null
                && CatalogTable.hasSerfHealth(state, node.node())
                && !node.id().isEmpty()
                && node.id().equals(Keys.fold(member.id()));
    }

    private void bind(@Nullable String bound, NodeToken announced) {
        if (bound == null) {
            proposer.propose(new AclOp.BindNode(announced));
        } else if (!bound.equals(announced.digest()) && logged.get(announced) == null) {
            logged.put(
                    announced,
                    true,
                    Strings.heapBytes(announced.node()) + Strings.heapBytes(announced.digest()));
            log.warn(
                    "agent has a new data directory, and cannot take over its node until the "
                            + "previous agent has failed: node={}",
                    announced.node());
        }
    }
}
