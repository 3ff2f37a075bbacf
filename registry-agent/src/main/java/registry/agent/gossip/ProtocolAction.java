package registry.agent.gossip;

import java.net.InetSocketAddress;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** What {@link MembershipProtocol} wants to be done; {@link GossipEventLoop} does it. */
sealed interface ProtocolAction {
    /** What {@link GossipMembership} does. */
    sealed interface ForAgent extends ProtocolAction {}

    record Send(Datagram datagram, InetSocketAddress to) implements ProtocolAction {}

    /** Send a message over TCP. */
    record SendMessage(List<InetSocketAddress> to, GossipMessage message)
            implements ProtocolAction {}

    /**
     * Ping a process over TCP, or answer such a ping.
     *
     * @param wantsAck false: this is the answer
     */
    record Ping(InetSocketAddress to, boolean wantsAck) implements ProtocolAction {}

    /**
     * Close the connection to a dead process: the next one there is refused as long as it is open.
     */
    record Disconnect(InetSocketAddress from) implements ProtocolAction {}

    /** An event, an order for the keyring or what has become of one has arrived. */
    record Deliver(GossipMessage message) implements ForAgent {}

    /** A node responded at a join address. The node may belong to another datacenter. */
    record JoinResponse(String joinAddress, MemberRecord responder) implements ForAgent {}

    /** A node of another datacenter tried to join this node, or responded at a join address. */
    record WrongDatacenter(MemberRecord member) implements ForAgent {}

    /** A server has received this node's first announcement, or no server is known. */
    record Announced() implements ForAgent {}

    /** All neighbours know that this node leaves. */
    record Left() implements ForAgent {}

    /** The member table has changed. */
    record Changed() implements ForAgent {}

    /**
     * The heartbeats of a neighbor do not arrive, although the neighbor responds to pings.
     *
     * @param neighbor null when the heartbeats of all neighbors arrive again
     */
    record HeartbeatsMissing(@Nullable MemberRecord neighbor) implements ForAgent {}

    /** This node's name or id is another's: it can't go on. */
    record GiveUp(String reason) implements ForAgent {}

    record Log(boolean isError, String line) implements ForAgent {}
}
