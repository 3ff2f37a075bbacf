package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.List;
import java.util.SortedMap;
import java.util.UUID;

/** An input to {@link MembershipProtocol}. */
public sealed interface ProtocolEvent {
    /**
     * A timer tick, which is due at the time that {@link MembershipProtocol#wakeAt} returns.
     *
     * @param wallMillis the wall-clock time, which is used for the timestamps in member records
     */
    record Tick(long wallMillis) implements ProtocolEvent {}

    /** A request to keep sending heartbeats while a backlog of events delays the ticks. */
    record Backlog() implements ProtocolEvent {}

    /**
     * The response to {@link ProtocolAction.FindSeeds}.
     *
     * @param includesSelf whether a join address is this node's own. Such an address is not a seed.
     * @param isFirstLookupPending whether the addresses of a cloud auto-join entry are still missing
     */
    record Seeds(Collection<Seed> seeds, boolean includesSelf, boolean isFirstLookupPending) implements ProtocolEvent {}

    /** An operator's request to contact the given seeds now. */
    record Join(List<Seed> seeds) implements ProtocolEvent {}

    /**
     * A request to check that no other member has this node's name or ID. The result is
     * {@link ProtocolAction.NameChecked} or {@link ProtocolAction.GiveUp}.
     *
     * @param expectsOthers whether other members may exist
     */
    record CheckName(boolean expectsOthers) implements ProtocolEvent {}

    /** An event that reports that the agent has started. Other members can then see this node. */
    record Started() implements ProtocolEvent {}

    record Packet(Datagram datagram, InetSocketAddress from) implements ProtocolEvent {}

    /**
     * A received TCP ping or the response to one.
     *
     * @param wantsAck true for a ping, false for a response
     */
    record Ping(UUID from, boolean wantsAck) implements ProtocolEvent {}

    record Message(UUID from, GossipMessage message) implements ProtocolEvent {}

    /** The loss of the TCP connection to a gossip address. */
    record ConnectionLost(InetSocketAddress address) implements ProtocolEvent {}

    /**
     * A failed attempt to connect to a gossip address.
     *
     * @param isRefused whether the host refused the connection, which shows that no agent listens
     */
    record ConnectFailed(InetSocketAddress address, boolean isRefused) implements ProtocolEvent {}

    /** A request to broadcast a user event or a keyring operation to all members. */
    record Broadcast(GossipMessage message) implements ProtocolEvent {}

    record Publish(SortedMap<String, String> metadata) implements ProtocolEvent {}

    /** A request from a test to mark a member as failed without waiting for the timeout. */
    record Fail(String name) implements ProtocolEvent {}

    /** A request to leave the cluster gracefully. */
    record Leave() implements ProtocolEvent {}

    /**
     * An operator's request to mark a member as left. The request has no effect if the member is alive or starting.
     *
     * @param prune whether to remove the member from the member list as well
     */
    record ForceLeave(String name, boolean prune) implements ProtocolEvent {}
}
