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
 * A member's description of itself, together with its state. Other members may change the state,
 * for example to FAILED. This record is the JSON wire format.
 *
 * @param facts key-value metadata for other members. It is not shown in {@code /v1/agent/members}.
 * @param process the random ID of the agent process, which changes on every restart
 * @param incarnation a number that orders records with the same name; the higher incarnation wins.
 *     It starts as the process's start time in milliseconds, and the member raises it to refute a
 *     conflicting record.
 * @param version a counter that only the member itself increments. A higher version overrides a
 *     state that other members have set.
 * @param since the wall-clock time in milliseconds at which {@code state} began, according to the
 *     node that set the state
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
     * How far an incarnation, read as a time in milliseconds, may be ahead of the local clock. A
     * record with a higher incarnation is rejected. Because this limit advances with the clock, a
     * member can always choose an incarnation that is higher than a forged one. The margin of about
     * a thousand years exceeds any clock error.
     */
    static final long INCARNATION_MARGIN_MILLIS = Duration.ofDays(365_000).toMillis();

    /** Returns the member's datacenter, or an empty string if the record has no {@code dc} tag. */
    String datacenter() {
        return tags.getOrDefault("dc", "");
    }

    /**
     * Returns whether a record received from the network has a valid name, address, ports and
     * incarnation.
     */
    boolean isWellFormed(long wallMillis) {
        InetSocketAddress socketAddress = socketAddress();
        // Only the canonical form of an address is accepted, so that per-address limits cannot be
        // bypassed.
        return !name.isBlank()
                && socketAddress != null
                && address.equals(IpAddresses.shortest(socketAddress.getAddress()))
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
        marked.putIfAbsent(MembershipView.AGENT_STOPPED, "1");
        return Json.write(
                        with(
                                marked,
                                Long.MIN_VALUE,
                                Long.MIN_VALUE,
                                State.STARTING,
                                Long.MIN_VALUE))
                .length;
    }

    /**
     * Returns a copy that entered the given state at wall-clock time {@code now}. The version is
     * unchanged.
     */
    MemberRecord withState(State next, long now) {
        return with(facts, incarnation, version, next, now);
    }

    /**
     * Returns a copy with a marker that the process has exited while its host is still reachable.
     */
    MemberRecord markExited() {
        return withMarker(MembershipView.AGENT_STOPPED);
    }

    /** Returns a copy with a marker that hides the member from member lists. */
    MemberRecord markPruned() {
        return withMarker(PRUNED);
    }

    boolean isPruned() {
        return facts.containsKey(PRUNED);
    }

    private MemberRecord withMarker(String fact) {
        var newFacts = new TreeMap<>(facts);
        newFacts.put(fact, "1");
        return with(newFacts, incarnation, version, state, since);
    }

    /**
     * Returns the record to store in place of {@code replaced}. If {@code replaced} has the same
     * incarnation and a higher version, the result keeps that version, so that stored versions
     * never decrease.
     */
    MemberRecord asReplacementOf(MemberRecord replaced) {
        return replaced.incarnation == incarnation && replaced.version > version
                ? with(facts, incarnation, replaced.version, state, since)
                : this;
    }

    /** Returns the member's gossip address, or null if its IP address or port is invalid. */
    @Nullable InetSocketAddress socketAddress() {
        try {
            return new InetSocketAddress(InetAddress.ofLiteral(address), port);
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    /**
     * Returns whether both records have the same address and port, in which case only one of the
     * processes can be running.
     */
    boolean sharesAddress(MemberRecord other) {
        return port == other.port && address.equals(other.address);
    }

    /**
     * Returns whether the member is believed to be running, meaning that its state is {@code ALIVE}
     * or {@code LEAVING}.
     */
    boolean isLive() {
        return state == State.ALIVE || state == State.LEAVING;
    }

    /**
     * Returns whether the other record belongs to a different process with the same name (ignoring
     * case) or node ID.
     */
    boolean conflictsWith(MemberRecord other) {
        return !process.equals(other.process)
                && (name.equalsIgnoreCase(other.name) || id.equals(other.id));
    }

    /**
     * Returns whether this record is a restart of {@code earlier}: a later process with the same
     * name or node ID at the same address.
     */
    boolean replaces(MemberRecord earlier) {
        return conflictsWith(earlier)
                && sharesAddress(earlier)
                && incarnation > earlier.incarnation;
    }

    /** Returns the error message for a node that tries to use this member's name or node ID. */
    String nameConflictMessage() {
        return ("node name or node ID is already in use by live member \"%s\" (node ID "
                        + "%s) at %s:%d; choose a different -node and -node-id, or stop that "
                        + "agent")
                .formatted(name, id, address, port);
    }

    /** Returns a copy with new values for the fields that can change while the process runs. */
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

    /** Converts this record to the form that the rest of the agent uses. */
    Peer peer() {
        return new Peer(id, name, address, server, rpcPort, state, tags, facts);
    }

    /**
     * Converts this record to an entry of {@code /v1/agent/members}, with the protocol versions of
     * Consul 1.9.
     */
    Member member() {
        int status =
                switch (state) {
                    case STARTING, ALIVE -> Member.ALIVE;
                    // A leaving member has announced its departure and only has to exit, so it is
                    // shown as left.
                    case LEAVING, LEFT -> Member.LEFT;
                    case FAILED -> Member.FAILED;
                };
        return Member.of(name, address, port, tags, status);
    }
}
