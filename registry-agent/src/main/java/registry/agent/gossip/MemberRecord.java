package registry.agent.gossip;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import registry.api.Member;
import registry.api.json.Json;
import registry.common.net.IpAddresses;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.MembershipView.Peer;
import registry.rpc.membership.MembershipView.State;

/**
 * A member as it describes itself, with the state that others have seen it in. Also the wire form
 * (JSON).
 *
 * @param facts data for other members that {@code /v1/agent/members} does not show
 * @param process the ID of its process in the group; each process has a new one
 * @param incarnation milliseconds at which its process joined: a later one replaces an earlier one
 *     of the same name
 * @param version counts the member's own records: a later one overrides what others have seen
 * @param since milliseconds at which {@code state} began, by the clock of the node that noticed it
 */
record MemberRecord(
        String id,
        String name,
        String address,
        int port,
        boolean server,
        int rpcPort,
        SortedMap<String, String> tags,
        SortedMap<String, String> facts,
        @JsonProperty("Via") UUID process,
        long incarnation,
        long version,
        State state,
        long since) {
    MemberRecord {
        Objects.requireNonNull(process, "Via is missing");
        Objects.requireNonNull(state, "State is missing");
    }

    private static final String PRUNED = "pruned";
    private static final int MAX_PORT = 65_535;

    /**
     * The maximum distance by which an incarnation may be ahead of the local clock. The limit
     * advances with the clock, so a member can always refute a forged record with a higher
     * incarnation. The margin of about a thousand years exceeds any clock error.
     */
    static final long INCARNATION_MARGIN_MILLIS = Duration.ofDays(365_000).toMillis();

    /** Returns the member's datacenter, or an empty string if the record names none. */
    String datacenter() {
        return tags.getOrDefault("dc", "");
    }

    /** Returns whether a record that was received from the network may be used at all. */
    boolean isWellFormed(long wallMillis) {
        InetSocketAddress at = at();
        // Each address has one spelling, so that it counts once wherever addresses are limited.
        return !name.isBlank()
                && at != null
                && address.equals(IpAddresses.shortest(at.getAddress()))
                && rpcPort >= 0
                && rpcPort <= MAX_PORT
                && incarnation <= wallMillis + INCARNATION_MARGIN_MILLIS;
    }

    /** Returns whether both records agree in the fields that never change while a process runs. */
    boolean hasSameIdentity(MemberRecord other) {
        return process.equals(other.process)
                && isSameNode(other)
                && server == other.server
                && rpcPort == other.rpcPort
                && tags.equals(other.tags);
    }

    /** Returns whether both records have the same node ID, name and gossip address. */
    boolean isSameNode(MemberRecord other) {
        return id.equals(other.id) && name.equals(other.name) && sharesAddress(other);
    }

    /**
     * Returns an upper bound for the size of this record as JSON. The bound does not change when
     * other members mark the record as failed or left.
     */
    int maxJsonBytes() {
        var marked = new TreeMap<>(facts);
        marked.putIfAbsent(PRUNED, "1");
        marked.putIfAbsent(MembershipView.ENDED, "1");
        return Json.write(
                        with(
                                marked,
                                Long.MIN_VALUE,
                                Long.MIN_VALUE,
                                State.STARTING,
                                Long.MIN_VALUE))
                .length;
    }

    /** As others see it, in another state. */
    MemberRecord in(State next, long now) {
        return with(facts, incarnation, version, next, now);
    }

    /** The record of a process that has ended on a machine that answers. */
    MemberRecord ended() {
        return and(MembershipView.ENDED);
    }

    /** The record of a member that is to be forgotten. */
    MemberRecord pruned() {
        return and(PRUNED);
    }

    boolean isPruned() {
        return facts.containsKey(PRUNED);
    }

    private MemberRecord and(String fact) {
        var more = new TreeMap<>(facts);
        more.put(fact, "1");
        return with(more, incarnation, version, state, since);
    }

    /** This record, which replaces another: within an incarnation no version goes back. */
    MemberRecord after(MemberRecord replaced) {
        return replaced.incarnation == incarnation && replaced.version > version
                ? with(facts, incarnation, replaced.version, state, since)
                : this;
    }

    /** Where its port is; null for what is no address here. */
    @Nullable InetSocketAddress at() {
        try {
            return new InetSocketAddress(InetAddress.ofLiteral(address), port);
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    /** Whether both are processes of one address and port, of which one can live at a time. */
    boolean sharesAddress(MemberRecord other) {
        return port == other.port && address.equals(other.address);
    }

    /** Whether its process is there, as far as anybody knows. */
    boolean lives() {
        return state == State.ALIVE || state == State.LEAVING;
    }

    /** Whether another process has the same name or node id. */
    boolean clashesWith(MemberRecord other) {
        return !process.equals(other.process)
                && (name.equalsIgnoreCase(other.name) || id.equals(other.id));
    }

    /** Whether the other is an earlier process of the same name or id at the same address. */
    boolean replaces(MemberRecord earlier) {
        return clashesWith(earlier) && sharesAddress(earlier) && incarnation > earlier.incarnation;
    }

    /** What is told to a node that wants the same name or id. */
    String refusal() {
        return "node name \"%s\" with node id %s belongs to a member that is alive at %s:%d; choose another -node and -node-id, or stop that one"
                .formatted(name, id, address, port);
    }

    /** What may change while the process runs. */
    MemberRecord with(
            SortedMap<String, String> facts,
            long incarnation,
            long version,
            State state,
            long since) {
        return new MemberRecord(
                id,
                name,
                address,
                port,
                server,
                rpcPort,
                tags,
                facts,
                process,
                incarnation,
                version,
                state,
                since);
    }

    /** As the rest of the program knows it. */
    Peer peer() {
        return new Peer(id, name, address, server, rpcPort, state, tags, facts);
    }

    /** As {@code /v1/agent/members} shows it; the protocol numbers are Consul 1.9's. */
    Member member() {
        int status =
                switch (state) {
                    case STARTING, ALIVE -> Member.ALIVE;
                    // Its `leave` has returned, and it only ends.
                    case LEAVING, LEFT -> Member.LEFT;
                    case FAILED -> Member.FAILED;
                };
        return Member.of(name, address, port, tags, status);
    }
}
