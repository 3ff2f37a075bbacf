package registry.server.raft;

import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Set;
import java.util.SortedMap;
import java.util.concurrent.CompletableFuture;
import registry.api.AutopilotConfig;
import registry.rpc.Freshness;
import registry.rpc.membership.Predecessor;

/**
 * Orders commands. An acknowledged command survives any crash, and all servers apply the same
 * commands in the same order. Commands are bytes here.
 */
public interface Consensus extends AutoCloseable {
    /** The {@link #lastContactMillis} of a server that has not caught up since it started. */
    long NEVER = Freshness.NEVER;

    /**
     * A voter or learner. {@code id} is its node ID, or its Raft ID while no gossip member is known
     * to have that one; {@code address} is its RPC address as {@code ip:port}, empty when unknown.
     */
    record Peer(String id, String node, String address, boolean leader, boolean voter) {}

    /**
     * The leader's knowledge of a member.
     *
     * @param answers whether it answered within an election timeout
     * @param lastContactMillis since its last answer; 0 on the leader itself
     * @param lastIndex the last entry that it is known to have; {@code lastTerm} is the term of
     *     that entry
     */
    record FollowerProgress(
            String raftId,
            Peer peer,
            boolean answers,
            long lastContactMillis,
            long lastTerm,
            long lastIndex) {}

    /**
     * Proposes a command. The future completes with the result of {@link StateMachine#apply}, on
     * the applier's thread, once a quorum has the command on disk. It fails with an {@link
     * registry.api.ApiException}: NO_LEADER unless this server leads and has applied all earlier
     * terms, OVERLOADED when its bounded queue is full, UNKNOWN when the command may or may not
     * have been applied.
     */
    CompletableFuture<Object> propose(byte[] command);

    /**
     * Completes when the local state contains all that was acknowledged anywhere before the call: a
     * linearizable read may follow.
     */
    CompletableFuture<Void> readIndex();

    /**
     * True while this server leads, has applied an entry of its own term, and a quorum has answered
     * within an election timeout.
     */
    boolean isReadyLeader();

    /** ID of the leader as this server knows it; empty while there is none. */
    String leaderId();

    /**
     * Where {@link #leaderId} serves calls, as {@code ip:port}; empty text when that is unknown.
     */
    String leaderAddress();

    /**
     * Returns an upper bound for the age of the local state in milliseconds: 0 on a {@linkplain
     * #isReadyLeader ready leader}, and {@link #NEVER} until this process has caught up with a
     * leader. The bound holds for any state that is read after this call.
     */
    long lastContactMillis();

    List<Peer> peers();

    /**
     * A voter or learner with its feature level.
     *
     * @param level the level that the server supports, or empty if it is not connected
     */
    record PeerLevel(String raftId, Peer peer, OptionalInt level) {}

    /** Returns all voters and learners, including this server, with their feature levels. */
    default List<PeerLevel> featureLevels() {
        return List.of();
    }

    /**
     * Runs an action during which this leader adds no voter or learner. Blocks until a running
     * membership change has ended.
     */
    default void withoutNewMembers(Runnable action) {
        action.run();
    }

    /** Returns the ID of this server's cluster, or an empty string until it has joined one. */
    default String clusterId() {
        return "";
    }

    /** Returns the clusters that this cluster has replaced. */
    default List<Predecessor> predecessors() {
        return List.of();
    }

    /**
     * Returns the facts that the servers of this cluster have reported on the RPC port, by node ID.
     * The map is immutable, and the same instance is returned until a fact changes.
     */
    default Map<String, Map<String, String>> reportedFacts() {
        return Map.of();
    }

    /** The addresses of the voters to which this server has no connection. */
    default Set<String> unreached() {
        return Set.of();
    }

    /** The progress of all members on the leader; empty on other servers. */
    List<FollowerProgress> progress();

    /** Sets what this server does to the group by itself while it leads. */
    default void configure(AutopilotConfig autopilot) {}

    /**
     * Removes a voter. Only on the leader.
     *
     * @throws registry.api.ApiException REFUSED when the other voters that answer are not a quorum
     */
    void removeVoter(String raftId);

    /**
     * Transfers the leadership, and waits for it.
     *
     * @param id node ID of the new leader; empty for any other voter
     * @throws registry.api.ApiException REFUSED with the reason
     */
    void transferLeadership(String id);

    /**
     * Prepares the leaving of this server: if it leads, another voter does when this returns,
     * unless none takes over within seconds.
     */
    default void handOver() {}

    /** After gossip says that this server leaves, waits until it is no longer a voter. */
    default void awaitRelease() {}

    /** Figures for {@code registry info}: applied_index, commit_index, term, state, … */
    SortedMap<String, String> stats();

    /** Stops cleanly: a snapshot when it is worth it, then the stores are closed. */
    @Override
    void close();
}
