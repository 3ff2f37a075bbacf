package registry.server.raft;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.SortedMap;
import registry.api.AutopilotConfig;
import registry.common.identity.Recovery;
import registry.common.identity.ServerStatus;

/**
 * The {@link ReplicatedLog} together with the administration of its Raft group: the cluster's identity, its voters and
 * learners, leadership transfers and shutdown.
 */
public interface Consensus extends ReplicatedLog, AutoCloseable {
    /**
     * A voter or learner in the Raft configuration.
     *
     * @param id the peer's node ID, or its Raft ID if the node is unknown
     * @param address the RPC address as {@code ip:port}, or an empty string if it is unknown
     */
    record Peer(String id, String node, String address, boolean leader, boolean voter) {}

    /**
     * The replication progress of a voter or learner, as seen by the leader.
     *
     * @param responsive whether the peer has responded within an election timeout
     * @param lastContactMillis the time since the peer's last response; 0 for the leader itself, and {@link #NEVER} if
     *     the peer has not responded to this leader
     * @param lastTerm the term of the entry at {@code lastIndex}, or 0 if it is unknown
     * @param lastIndex the index of the last entry that the peer is known to have
     */
    record FollowerProgress(
            String raftId, Peer peer, boolean responsive, long lastContactMillis, long lastTerm, long lastIndex) {}

    /** Returns the voters and learners in the Raft configuration. */
    List<Peer> peers();

    /**
     * A voter or learner with its feature level.
     *
     * @param level the level that the server supports, or empty if it is not connected
     */
    record PeerLevel(String raftId, Peer peer, OptionalInt level) {}

    /**
     * Returns all voters and learners, including this server, with their feature levels. The list is empty until Raft
     * has started on this server.
     */
    List<PeerLevel> featureLevels();

    /**
     * Runs an action while this leader is prevented from adding voters or learners. If Autopilot is currently changing
     * the membership, waits for that change to finish first.
     */
    void withoutNewMembers(Runnable action);

    /** Returns the ID of this server's cluster, or empty until it has joined one. */
    Optional<String> clusterId();

    /** Returns the recoveries with {@code peers.json} that led to this cluster. */
    List<Recovery> ancestry();

    /** Returns this server's status, followed by those of the responding servers of any cluster. */
    List<ServerStatus> statuses();

    /**
     * Must be called before a client's write is proposed. From then on, this server never abandons its cluster. May
     * block on the disk.
     *
     * @throws registry.api.ApiException {@code NO_LEADER} if it is abandoning its cluster already
     */
    void beforeClientWrite();

    /**
     * Returns the heap that each Raft peer last reported, by node ID. The map is immutable, and the same instance is
     * returned until its content changes.
     */
    Map<String, ServerStatus.Heap> heaps();

    /** Returns the RPC addresses of the voters to which this server has no connection. */
    Set<String> unreachableVoters();

    /**
     * Returns the replication progress of all voters and learners, or an empty list if this server is not the leader.
     */
    List<FollowerProgress> progress();

    /** Sets the Autopilot configuration that this server uses to add and remove voters while it is the leader. */
    void configure(AutopilotConfig autopilot);

    /**
     * Removes a voter or learner and blocks until the change is committed. If that server is responsive, Autopilot does
     * not add it again for a minute.
     *
     * @throws registry.api.ApiException if this server is not the leader, the remaining responsive voters would not
     *     form a quorum, or the change fails
     */
    void removePeer(String raftId);

    /**
     * Transfers leadership and blocks until another server is the leader. Waits for a pending membership change first.
     *
     * @param id the node ID or Raft ID of the new leader, or an empty string for any other voter
     * @throws registry.api.ApiException if this server is not the leader, or if the transfer is rejected or times out
     */
    void transferLeadership(String id);

    /**
     * Returns whether the previous leader transferred its leadership to this server.
     *
     * @param term the term in which this server is the leader
     */
    boolean wasTransferred(long term);

    /**
     * Prepares for a graceful leave by transferring leadership if this server is the leader. Blocks until another
     * server is the leader, but for no more than five seconds.
     */
    void relinquishLeadership();

    /**
     * Notifies the other servers that this server is leaving, and waits up to five seconds to be removed as a voter.
     * Call this after announcing the leave in gossip.
     */
    void awaitRemoval();

    /**
     * Returns the Raft statistics for {@code registry info}, such as {@code commit_index}, {@code term} and
     * {@code state}.
     */
    SortedMap<String, String> stats();

    /** Shuts down Raft. Takes a snapshot first if the log has grown enough since the last snapshot. */
    @Override
    void close();
}
