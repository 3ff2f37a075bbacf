package registry.agent.gossip.member;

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
import registry.common.identity.MembershipView;
import registry.common.identity.MembershipView.Peer;
import registry.common.identity.MembershipView.State;
import registry.common.net.IpAddresses;

/**
 * The gossiped description and state of one member, in its JSON wire format. Each member creates its own record. Other
 * members may change the record's state, for example to FAILED.
 *
 * @param metadata key-value metadata for other members. It is not shown in {@code /v1/agent/members}.
 * @param process the random ID of the agent process, which changes on every restart
 * @param incarnation the number that decides between two records with the same name. The higher incarnation wins. The
 *     initial value is normally the process's start time in milliseconds. The member raises it to refute a conflicting
 *     record.
 * @param version the number that decides between two records with the same incarnation. Only the member itself
 *     increments it, so a new version overrides a state that other members have set.
 * @param since the wall-clock time in milliseconds at which {@code state} began, according to the node that set the
 *     state
 */
public record MemberRecord(
        String id,
        String name,
        String address,
        int port,
        boolean server,
        int rpcPort,
        SortedMap<String, String> tags,
        SortedMap<String, String> metadata,
        @JsonProperty("Via") UUID process,
        long incarnation,
        long version,
        State state,
        long since) {
    public MemberRecord {
        Objects.requireNonNull(process, "Via is missing");
        Objects.requireNonNull(state, "State is missing");
    }

    private static final String PRUNED = "pruned";
    private static final int MAX_PORT = 65_535;

    /**
     * The maximum amount by which an incarnation may exceed the current time in milliseconds. A record with a higher
     * incarnation is rejected.
     *
     * <p>With a fixed limit, an attacker could forge a record with the highest incarnation, and the member could never
     * refute it. This limit rises with the clock, so a higher incarnation always becomes available. The margin is about
     * a thousand years, which exceeds any clock error.
     */
    public static final long INCARNATION_MARGIN_MILLIS =
            Duration.ofDays(365_000).toMillis();

    /** Returns the member's datacenter, or an empty string if the record has no {@code dc} tag. */
    public String datacenter() {
        return tags.getOrDefault("dc", "");
    }

    /** Returns the {@link MembershipView#NODE_INDEX}, or -1 if it is missing or not a number. */
    public long nodeIndex() {
        try {
            return Long.parseLong(metadata.getOrDefault(MembershipView.NODE_INDEX, ""));
        } catch (NumberFormatException e) {
            return -1;
        }
    }

    /** Returns whether a record received from the network has a valid name, address, ports and incarnation. */
    public boolean isWellFormed(long wallMillis) {
        InetSocketAddress socketAddress = socketAddress();
        // Accept only the canonical form of an address. Otherwise, a peer could bypass per-address
        // limits by writing the same address in different ways.
        return !name.isBlank()
                && socketAddress != null
                && address.equals(IpAddresses.shortest(socketAddress.getAddress()))
                && rpcPort >= 0
                && rpcPort <= MAX_PORT
                && incarnation <= wallMillis + INCARNATION_MARGIN_MILLIS;
    }

    /** Returns whether both records agree in the fields that never change while a process runs. */
    public boolean hasSameIdentity(MemberRecord other) {
        return process.equals(other.process)
                && isSameNode(other)
                && server == other.server
                && rpcPort == other.rpcPort
                && tags.equals(other.tags);
    }

    /** Returns whether both records have the same node ID, name and gossip address. */
    public boolean isSameNode(MemberRecord other) {
        return id.equals(other.id) && name.equals(other.name) && sharesAddress(other);
    }

    /**
     * Returns an upper bound for the size of this record as JSON. The bound does not change when other members mark the
     * record as failed or left.
     */
    int maxJsonBytes() {
        var marked = new TreeMap<>(metadata);
        marked.putIfAbsent(PRUNED, "1");
        marked.putIfAbsent(MembershipView.AGENT_STOPPED, "1");
        return Json.write(with(marked, Long.MIN_VALUE, Long.MIN_VALUE, State.STARTING, Long.MIN_VALUE)).length;
    }

    /**
     * Returns a copy with the given state and with {@code since} set to the wall-clock time {@code now}. The version is
     * unchanged.
     */
    public MemberRecord withState(State next, long now) {
        return with(metadata, incarnation, version, next, now);
    }

    /**
     * Returns a copy with a marker that tells other members that the agent has stopped but its host is still reachable.
     */
    public MemberRecord markExited() {
        return withMarker(MembershipView.AGENT_STOPPED);
    }

    /** Returns a copy with a marker that hides the member from member lists. */
    public MemberRecord markPruned() {
        return withMarker(PRUNED);
    }

    public boolean isPruned() {
        return metadata.containsKey(PRUNED);
    }

    private MemberRecord withMarker(String key) {
        var newMetadata = new TreeMap<>(metadata);
        newMetadata.put(key, "1");
        return with(newMetadata, incarnation, version, state, since);
    }

    /**
     * Returns the record to store when this record replaces {@code replaced}. This is normally this record itself. If
     * {@code replaced} has the same incarnation and a higher version, the result is a copy with that higher version.
     * The stored version therefore never decreases within an incarnation.
     */
    MemberRecord asReplacementOf(MemberRecord replaced) {
        return replaced.incarnation == incarnation && replaced.version > version
                ? with(metadata, incarnation, replaced.version, state, since)
                : this;
    }

    /** Returns the member's gossip address, or null if its IP address or port is invalid. */
    public @Nullable InetSocketAddress socketAddress() {
        try {
            return new InetSocketAddress(InetAddress.ofLiteral(address), port);
        } catch (IllegalArgumentException e) {
            return null;
        }
    }

    /**
     * Returns whether both records have the same address and port, in which case only one of the processes can be
     * running.
     */
    public boolean sharesAddress(MemberRecord other) {
        return port == other.port && address.equals(other.address);
    }

    /**
     * Returns whether the member is believed to be running, meaning that its state is {@code ALIVE} or {@code LEAVING}.
     */
    public boolean isLive() {
        return state == State.ALIVE || state == State.LEAVING;
    }

    /**
     * Returns whether the other record belongs to a different process with the same name (ignoring case) or node ID.
     */
    public boolean conflictsWith(MemberRecord other) {
        return !process.equals(other.process) && (name.equalsIgnoreCase(other.name) || id.equals(other.id));
    }

    /**
     * Returns whether this record belongs to the same agent as {@code earlier}, after a restart. Such a record has a
     * different process ID and a higher incarnation. It has the same address and port, and either the same name or the
     * same node ID.
     */
    public boolean replaces(MemberRecord earlier) {
        return conflictsWith(earlier) && sharesAddress(earlier) && incarnation > earlier.incarnation;
    }

    /** Returns the error message for a node that tries to use this member's name or node ID. */
    public String nameConflictMessage() {
        return ("node name or node ID is already in use by live member \"%s\" (node ID "
                        + "%s) at %s:%d; give this agent a unique -node and -node-id, or stop "
                        + "one of the agents. If one host has replaced the other, stop the old "
                        + "one. If the data directory was copied from another host "
                        + "or a machine image, stop the agent that has the copy, and move db, rows, "
                        + "snapshots, acl-node-secret and serf/*.json out of that directory; "
                        + "deleting the node-id file has no effect")
                .formatted(name, id, address, port);
    }

    /** Returns a copy with new values for the fields that can change while the process runs. */
    public MemberRecord with(
            SortedMap<String, String> metadata, long incarnation, long version, State state, long since) {
        return new MemberRecord(
                id, name, address, port, server, rpcPort, tags, metadata, process, incarnation, version, state, since);
    }

    /** Converts this record to a {@code Peer}, the type that other packages use for a member. */
    public Peer peer() {
        return new Peer(id, name, address, server, rpcPort, state, tags, metadata);
    }

    /** Converts this record to an entry of {@code /v1/agent/members}, with the protocol versions of Consul 1.9. */
    public Member member() {
        int status = switch (state) {
            case STARTING, ALIVE -> Member.ALIVE;
            // Show a leaving member as left. It has already announced its departure, and its process is about to exit.
            case LEAVING, LEFT -> Member.LEFT;
            case FAILED -> Member.FAILED;
        };
        return Member.of(name, address, port, tags, status);
    }
}
