package registry.agent.gossip.protocol;

import java.net.InetSocketAddress;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.event.Level;
import registry.agent.gossip.member.MemberRecord;

/** An action that {@link MembershipProtocol} requests and {@code GossipEventLoop} executes. */
public sealed interface ProtocolAction {
    /** An action that is handled by {@code GossipMembership} and is not a network operation. */
    sealed interface ForAgent extends ProtocolAction {}

    record Send(Datagram datagram, InetSocketAddress to) implements ProtocolAction {}

    /** A request to send a message over TCP. */
    record SendMessage(List<InetSocketAddress> to, GossipMessage message) implements ProtocolAction {}

    /**
     * A request to send either a TCP ping or a ping response.
     *
     * @param wantsAck true for a ping, false for a response
     */
    record Ping(InetSocketAddress to, boolean wantsAck) implements ProtocolAction {
        static Ping request(InetSocketAddress to) {
            return new Ping(to, true);
        }

        static Ping ack(InetSocketAddress to) {
            return new Ping(to, false);
        }
    }

    /**
     * A request to close the connection to a failed process. While that connection stays open, the transport rejects
     * connections from a new process at the same address.
     */
    record Disconnect(InetSocketAddress from) implements ProtocolAction {}

    /** A request to look up the seeds and to respond with {@link ProtocolEvent.Seeds}. */
    record FindSeeds() implements ForAgent {}

    /** A notification that no name conflict delays startup anymore. See {@link NameConflictResolver#proceedAt}. */
    record NameChecked() implements ForAgent {}

    /**
     * A notification that startup waits until the member with this node's name or ID responds or fails. It is repeated
     * with each report of the conflict.
     */
    record AwaitsNameHolder(MemberRecord holder) implements ForAgent {}

    /** A received user event, keyring request or keyring response. */
    record Deliver(GossipMessage message) implements ForAgent {}

    /** A notification that a node responded at a join address. The node may belong to another datacenter. */
    record JoinResponse(String joinAddress, MemberRecord responder) implements ForAgent {}

    /**
     * A notification that this node has exchanged a join request with a node of another datacenter. Either node may
     * have sent the request.
     */
    record WrongDatacenter(MemberRecord member) implements ForAgent {}

    /**
     * A notification that startup can continue. Either a server has acknowledged this node's first announcement, or
     * this node knows no other live server.
     */
    record Announced() implements ForAgent {}

    /** A notification that all neighbors and servers have acknowledged that this node is leaving. */
    record Left() implements ForAgent {}

    /** A notification that the member table has changed. */
    record Changed() implements ForAgent {}

    /**
     * A notification that a neighbor's heartbeats do not arrive, although the neighbor responds to pings.
     *
     * @param neighbor the affected neighbor, or null to report that heartbeats are no longer missing
     */
    record HeartbeatsMissing(@Nullable MemberRecord neighbor) implements ForAgent {}

    /** A notification that this node must stop, because of a name conflict or {@code retry_max}. */
    record GiveUp(String reason) implements ForAgent {}

    record Measure(GossipMetric metric, long value) implements ForAgent {}

    record Log(Level level, String line) implements ForAgent {}
}
