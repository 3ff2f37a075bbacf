package registry.agent.gossip;

import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.SortedMap;
import java.util.UUID;

/** What happens to a node, as {@link MembershipProtocol} takes it in. */
sealed interface ProtocolEvent {
    /**
     * The time that {@link MembershipProtocol#wakeAt} named has come.
     *
     * @param wallMillis time of day, which records carry
     */
    record Tick(long wallMillis) implements ProtocolEvent {}

    /** An attempt to join: the addresses at which members may be found. */
    record Seeds(Collection<Seed> seeds) implements ProtocolEvent {}

    /** The agent's startup has completed, so this node becomes visible to the other members. */
    record Started() implements ProtocolEvent {}

    record Packet(Datagram datagram, InetSocketAddress from) implements ProtocolEvent {}

    /**
     * A ping over TCP, or the answer to one.
     *
     * @param wantsAck false: this is the answer
     */
    record Ping(UUID from, boolean wantsAck) implements ProtocolEvent {}

    record Message(UUID from, GossipMessage message) implements ProtocolEvent {}

    /** A TCP connection to the port at this address has ended. */
    record ConnectionLost(InetSocketAddress at) implements ProtocolEvent {}

    /** Nobody listens at an address that a message was for. */
    record Refused(InetSocketAddress at) implements ProtocolEvent {}

    /** This node has something for all members: an event, or an order for their keyrings. */
    record Broadcast(GossipMessage message) implements ProtocolEvent {}

    record Publish(SortedMap<String, String> facts) implements ProtocolEvent {}

    /** This node is about to leave on purpose. */
    record Leave() implements ProtocolEvent {}

    /**
     * An operator declares a member that is not alive left.
     *
     * @param prune and forgotten
     */
    record ForceLeave(String name, boolean prune) implements ProtocolEvent {}
}
