package registry.agent.gossip;

import java.util.List;
import java.util.function.Consumer;
import registry.api.Member;
import registry.rpc.membership.MembershipView;

/** The gossip cluster as seen from this node. */
public interface Membership extends MembershipView, AutoCloseable {
    /** All members this node knows, in the shape of {@code /v1/agent/members}, sorted by name. */
    List<Member> members();

    /** This node's own entry. */
    Member self();

    /**
     * Contacts the addresses ({@code host} or {@code host:port}).
     *
     * @return how many of them answered
     * @throws registry.api.ApiException REFUSED with Consul's text when none did
     */
    int join(List<String> addresses);

    /**
     * Tells all members that this node leaves on purpose, then leaves the cluster; returns when
     * they know or after 5 s.
     */
    void leave();

    /**
     * Declares a failed member left; with {@code prune} it is also forgotten.
     *
     * @throws registry.api.ApiException REFUSED {@code agent: No node found with name 'x'}
     */
    void forceLeave(String node, boolean prune);

    /**
     * Calls the listener, once, when this node can't go on: its name or id belongs to another that
     * is alive, or {@code retry_max} attempts to join were in vain.
     */
    void onFatal(Consumer<String> listener);

    /**
     * Does something with the keyrings of all members, and tells what is in them then. Blocks, for
     * at most 10 s.
     *
     * @param key base64; empty to list
     * @param localOnly asks nobody but this node
     */
    KeyringReport keyring(KeyringOp op, String key, boolean localOnly);

    /** Hands a user's event to all members; does not block. */
    void fire(UserEvent event);

    /** The events that this node has received. */
    UserEvents events();

    /** Closes without leaving: the other members see a failure. */
    @Override
    void close();
}
