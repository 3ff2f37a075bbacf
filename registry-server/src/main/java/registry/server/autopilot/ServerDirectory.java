package registry.server.autopilot;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import registry.common.net.IpAddresses;
import registry.common.os.BackgroundWriter;
import registry.common.task.Clock;
import registry.rpc.membership.MembershipView;
import registry.rpc.membership.MembershipView.State;
import registry.rpc.membership.ServerIdentity;
import registry.rpc.membership.ServerIdentityPoller;
import registry.server.config.ServerConfig;
import registry.server.raft.Consensus.Peer;
import registry.server.raft.RaftStorage;

/**
 * A mapping from Raft IDs to nodes and addresses. This class is thread-safe.
 *
 * <p>Addresses from gossip are not trusted. A server is <em>verified</em> once it has reported its
 * identity on the RPC port. This class uses the address and metadata from a verified server's
 * latest report. For a server that has not responded since this process started, the address stored
 * on disk is used. Gossip supplies each server's membership state. It also supplies the name of a
 * server that has never responded.
 */
final class ServerDirectory {
    private final ServerConfig config;
    private final String address;
    private final RaftStorage storage;
    private final MembershipView members;

    /** The last identity that each server of this cluster reported, by Raft ID. */
    private final Map<String, ServerIdentity> verified = new ConcurrentHashMap<>();

    /**
     * The gossip members, keyed by Raft ID. When a member disappears from gossip, its entry is
     * removed only if the server is unverified and has no address stored on disk.
     */
    private final Map<String, MembershipView.Peer> gossipMembers = new ConcurrentHashMap<>();

    private volatile boolean changed = true;

    /**
     * The RPC addresses of the other Raft peers, keyed by Raft ID. This is the map that was last
     * saved to disk or is being saved.
     */
    private volatile SortedMap<String, InetSocketAddress> storedAddresses;

    private final BackgroundWriter writer;

    @GuardedBy("this")
    private boolean savedSinceStart;

    ServerDirectory(ServerConfig config, RaftStorage storage, MembershipView members) {
        this.config = config;
        this.address = IpAddresses.withPort(config.address(), config.rpcPort());
        this.storage = storage;
        this.members = members;
        this.storedAddresses = storage.addresses();
        this.writer =
                new BackgroundWriter(
                        "peer-addresses",
                        Clock.SYSTEM,
                        () -> storage.saveAddresses(storedAddresses));
        members.onChange(() -> changed = true);
    }

    /** Returns this server's own RPC address as {@code ip:port}. */
    String localAddress() {
        return address;
    }

    /**
     * Returns the RPC addresses to poll: those of the Raft peers and of the servers known from
     * gossip. This server's own address is excluded.
     */
    Set<String> addressesToMonitor() {
        Set<String> addresses =
                new HashSet<>(ServerIdentityPoller.proposedAddresses(members).keySet());
        storedAddresses.keySet().forEach(raftId -> addresses.add(addressOf(raftId)));
        // Also poll a server whose name or ID conflicts with this node's. Such a server is not in
        // the member list. Its response reveals whether the local server runs on a copy of the
        // conflicting server's disk.
        members.conflictingMember()
                .filter(MembershipView.Peer::server)
                .ifPresent(rival ->
                        addresses.add(IpAddresses.withPort(rival.address(), rival.rpcPort())));
        addresses.removeAll(List.of(address, ""));
        return addresses;
    }

    /**
     * Records the identities of the responding servers. A server that runs on a copy of another
     * server's disk reports the same Raft ID from a different address. Such a report is ignored as
     * long as the original server still responds at its known address.
     */
    void update(List<ServerIdentity> responding) {
        List<ServerIdentity> eligible =
                responding.stream()
                        .filter(server ->
                                server.clusterId().isEmpty()
                                        || server.clusterId().equals(storage.clusterId()))
                        .filter(server -> !server.raftId().equals(storage.raftId()))
                        .toList();
        for (ServerIdentity server : eligible) {
            ServerIdentity known = verified.get(server.raftId());
            boolean respondsAtKnownAddress =
                    known != null
                            && eligible.stream()
                                    .anyMatch(other ->
                                            other.raftId().equals(known.raftId())
                                                    && other.address().equals(known.address()));
            if (!server.equals(known)
                    && (known == null
                            || !respondsAtKnownAddress
                            || known.address().equals(server.address()))) {
                verified.put(server.raftId(), server);
                changed = true;
            }
        }
    }

    /**
     * Returns whether the server with this Raft ID has responded on the RPC port since this process
     * started. Responses from servers of another cluster do not count.
     */
    boolean isVerified(String raftId) {
        return verified.containsKey(raftId);
    }

    /**
     * Returns the metadata that each of the given servers last reported on the RPC port, keyed by
     * node ID. Servers that have not responded since this process started are omitted.
     */
    Map<String, Map<String, String>> reportedFacts(List<Peer> peers) {
        Map<String, Map<String, String>> facts = new HashMap<>();
        for (Peer peer : peers) {
            ServerIdentity server = verified.get(peer.id());
            if (server != null) {
                facts.put(server.nodeId(), server.facts());
            }
        }
        return facts;
    }

    /**
     * Returns the servers in gossip that advertise a Raft ID.
     *
     * <p>The identity that a server reports on the RPC port takes precedence over gossip. If a
     * server has reported a member's Raft ID, the reported metadata replaces the member's gossip
     * metadata. The member is omitted if its node ID or name differs from the report.
     */
    List<VoterChangePlanner.Candidate> candidates() {
        changed = false;
        List<VoterChangePlanner.Candidate> candidates = new ArrayList<>();
        for (MembershipView.Peer gossiped : members.all()) {
            String raftId = ServerMetadata.of(gossiped).map(ServerMetadata::raftId).orElse("");
            ServerIdentity server = verified.get(raftId);
            if (raftId.isEmpty()
                    || server != null
                            && !(server.nodeId().equals(gossiped.id())
                                    && server.name().equals(gossiped.name()))) {
                continue;
            }
            MembershipView.Peer member =
                    server == null ? gossiped : withFacts(gossiped, server.facts());
            candidates.add(
                    new VoterChangePlanner.Candidate(member, ServerMetadata.of(member.facts())));
            gossipMembers.merge(raftId, member, ServerDirectory::preferAlive);
        }
        Set<String> listed =
                candidates.stream()
                        .map(candidate -> candidate.facts().raftId())
                        .collect(Collectors.toSet());
        gossipMembers
                .keySet()
                .removeIf(raftId ->
                        !listed.contains(raftId)
                                && !isVerified(raftId)
                                && !storedAddresses.containsKey(raftId));
        return List.copyOf(candidates);
    }

    private static MembershipView.Peer withFacts(
            MembershipView.Peer member, SortedMap<String, String> facts) {
        return new MembershipView.Peer(
                member.id(),
                member.name(),
                member.address(),
                member.server(),
                member.rpcPort(),
                member.state(),
                member.tags(),
                facts);
    }

    /**
     * Chooses between two gossip members that advertise the same Raft ID. Returns {@code update},
     * unless that would replace a live member with one that is not alive and has a different node
     * ID. Duplicates occur because a server's old entry stays listed in gossip after the server
     * rejoins under a new identity.
     */
    private static MembershipView.Peer preferAlive(
            MembershipView.Peer known, MembershipView.Peer update) {
        return known.state() == State.ALIVE
                        && update.state() != State.ALIVE
                        && !known.id().equals(update.id())
                ? known
                : update;
    }

    MembershipView.@Nullable Peer member(String raftId) {
        if (changed) {
            candidates();
        }
        return gossipMembers.get(raftId);
    }

    /**
     * Returns the RPC address from the last identity that a server reported. Falls back to the
     * address stored on disk, and returns null if there is none.
     */
    @Nullable InetSocketAddress socketAddress(String raftId) {
        ServerIdentity server = verified.get(raftId);
        return server == null
                ? storedAddresses.get(raftId)
                : IpAddresses.socketAddress(server.address());
    }

    /**
     * Returns the result of {@link #socketAddress} as {@code ip:port}, or an empty string if the
     * address is unknown.
     */
    String addressOf(String raftId) {
        InetSocketAddress socketAddress = socketAddress(raftId);
        return socketAddress == null
                ? ""
                : IpAddresses.withPort(
                        IpAddresses.shortest(socketAddress.getAddress()), socketAddress.getPort());
    }

    /**
     * Stores the addresses of the Raft peers on disk for the next start. Call this periodically.
     *
     * <p>The addresses are written whenever they change. They are also written once after startup,
     * because each write refreshes the backup copy that is used to repair a damaged database. The
     * write runs in the background, so a stalled disk does not block the caller.
     */
    synchronized void saveAddresses(List<Peer> peers) {
        SortedMap<String, InetSocketAddress> found = new TreeMap<>();
        for (Peer peer : peers) {
            InetSocketAddress socketAddress = socketAddress(peer.id());
            if (socketAddress != null
                    && !socketAddress.isUnresolved()
                    && !peer.id().equals(storage.raftId())) {
                found.put(peer.id(), socketAddress);
            }
        }
        // An empty list on disk means that this is the only server. Do not store an empty list if
        // other servers exist but their addresses are unknown.
        boolean isKnown =
                !found.isEmpty()
                        || peers.stream().map(Peer::id).toList().equals(List.of(storage.raftId()));
        if (isKnown && (!savedSinceStart || !found.equals(storedAddresses))) {
            storedAddresses = found;
            savedSinceStart = true;
            writer.request();
        }
    }

    /** Completes the write that {@link #saveAddresses} has requested. */
    void close() {
        writer.close();
    }

    /**
     * Returns the node ID, name and address for a Raft ID. If the node is unknown, the result has
     * the Raft ID in place of the node ID.
     */
    Peer resolve(String raftId) {
        return resolve(new Peer(raftId, "", "", true, true));
    }

    /**
     * Returns a copy of a Raft peer with its node ID, name and address filled in if they are known.
     */
    Peer resolve(Peer peer) {
        if (peer.id().equals(storage.raftId())) {
            return new Peer(
                    config.nodeId(), config.nodeName(), address, peer.leader(), peer.voter());
        }
        ServerIdentity server = verified.get(peer.id());
        if (server != null) {
            return new Peer(
                    server.nodeId(), server.name(), server.address(), peer.leader(), peer.voter());
        }
        MembershipView.Peer member = member(peer.id());
        String stored = addressOf(peer.id());
        if (member == null) {
            return new Peer(peer.id(), "", stored, peer.leader(), peer.voter());
        }
        return new Peer(
                member.id(),
                member.name(),
                stored.isEmpty()
                        ? IpAddresses.withPort(member.address(), member.rpcPort())
                        : stored,
                peer.leader(),
                peer.voter());
    }
}
