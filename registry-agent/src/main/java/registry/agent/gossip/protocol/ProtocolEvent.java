package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.Collection;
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

    /** An event that requests a join attempt through the given seed addresses. */
    record Seeds(Collection<Seed> seeds) implements ProtocolEvent {}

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

    /** A refused attempt to connect to a gossip address. */
    record Refused(InetSocketAddress address) implements ProtocolEvent {}

    /** A request to broadcast a user event or a keyring operation to all members. */
    record Broadcast(GossipMessage message) implements ProtocolEvent {}

    record Publish(SortedMap<String, String> facts) implements ProtocolEvent {}

    /** A request to leave the cluster gracefully. */
    record Leave() implements ProtocolEvent {}

    /**
     * An operator's request to mark a member as left. The request has no effect if the member is
     * alive or starting.
     *
     * @param prune whether to remove the member from the member list as well
     */
    record ForceLeave(String name, boolean prune) implements ProtocolEvent {}
}
