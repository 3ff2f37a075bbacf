package registry.agent.gossip;

import java.util.List;
import java.util.function.Consumer;
import registry.agent.gossip.event.UserEvent;
import registry.agent.gossip.event.UserEvents;
import registry.agent.gossip.keyring.KeyringOp;
import registry.agent.gossip.keyring.KeyringReport;
import registry.api.Member;
import registry.common.identity.MembershipView;

/** The gossip cluster as seen from this node. */
public interface Membership extends MembershipView, AutoCloseable {
    /** Returns all known members in the format of {@code /v1/agent/members}, sorted by name. */
    List<Member> members();

    /** Returns whether Consul would have a WAN gossip pool with the ports of these members. */
    default boolean hasWanPool() {
        return members().stream().anyMatch(member -> member.wanPort() > 0);
    }

    /** Returns this node's entry in the member list. */
    Member self();

    /**
     * Joins the agents at the given addresses ({@code host} or {@code host:port}). Blocks until every address has been
     * tried.
     *
     * @return the number of addresses that were joined
     * @throws registry.api.ApiException with Consul's message if no address could be joined
     */
    int join(List<String> addresses);

    /**
     * Leaves the cluster gracefully. Waits up to five seconds for this node's gossip neighbors and the servers to
     * acknowledge the departure.
     */
    void leave();

    /**
     * Marks a failed or leaving member as left. With {@code prune}, also removes it from the member list. Has no effect
     * on a member that is alive.
     *
     * @throws registry.api.ApiException with the message {@code agent: No node found with name 'x'} if the member is
     *     unknown
     */
    void forceLeave(String node, boolean prune);

    /**
     * Registers a listener that is called once, with the reason, if this node must stop. This happens if
     * {@code retry_max} is set and this node has not joined the cluster after that many retry intervals. It also
     * happens if an older live member has this node's name or ID, unless the cluster has already accepted this node.
     */
    void onFatal(Consumer<String> listener);

    /**
     * Runs a keyring operation on all members that are alive and reports their keys afterward. Waits up to 10 seconds
     * for the responses.
     *
     * @param key the Base64-encoded key; empty for {@code LIST}
     * @param localOnly whether to run the operation only on this node
     */
    KeyringReport keyring(KeyringOp op, String key, boolean localOnly);

    /** Broadcasts a user event to all members without waiting for delivery. */
    void fire(UserEvent event);

    /** Returns the user events that this node has received. */
    UserEvents events();

    /** Stops gossip without leaving, so other members will mark this node as failed. */
    @Override
    void close();
}
