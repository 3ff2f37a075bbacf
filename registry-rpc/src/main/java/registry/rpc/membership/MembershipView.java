package registry.rpc.membership;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import registry.api.Node;

/** The gossip members, as the leader's duties need them. */
public interface MembershipView {
    /** Before the ID of a service: the fact that says why the catalogue refuses it. */
    String REFUSED = "refused:";

    /**
     * Begins the facts that are warnings about the machine of a member: sentences for operators.
     */
    String WARNING = "warning:";

    /** The warning that a server publishes while a write to its disk is stalled. */
    String DISK_STALLED = WARNING + "disk_stalled";

    /** The fact of a failed member whose machine answers: only its agent has ended. */
    String ENDED = "ended";

    /**
     * The fact with the ID of a member's cluster. It is absent or empty until the member has one.
     */
    String CLUSTER_ID = "cluster_id";

    /** The metadata key for a server's ID in the Raft configuration. */
    String RAFT_ID = "raft_id";

    /** The facts that say from when to when the certificates of a member are valid. */
    String CERTIFICATE = "tls:cert";

    /** The same of the authorities that have signed them. */
    String AUTHORITY = "tls:ca";

    /**
     * A gossip member with its data for the catalogue.
     *
     * @param rpcPort 0 on a client agent
     * @param tags as {@code /v1/agent/members} shows them
     * @param facts internal data that members exchange; on a server {@code raft_id}, {@code
     *     cluster_id} and {@code expect}
     */
    record Peer(
            String id,
            String name,
            String address,
            boolean server,
            int rpcPort,
            State state,
            SortedMap<String, String> tags,
            SortedMap<String, String> facts) {
        /** Returns the ID of the member's cluster, or an empty string if it has none yet. */
        public String clusterId() {
            return facts.getOrDefault(CLUSTER_ID, "");
        }
    }

    enum State {
        /** The local agent before its startup has completed. Other members never see this state. */
        STARTING,
        ALIVE,
        LEAVING,
        LEFT,
        FAILED
    }

    /** The result of {@link #probe}. */
    enum ProbeResult {
        /** The node's own agent responded, and does not belong to another cluster. */
        RUNNING,

        /** The host is up, but its agent is stopped, starting or leaving. */
        AGENT_DOWN,

        /** Nothing responded in time, or a different node has taken the address. */
        NOT_FOUND
    }

    List<Peer> all();

    /**
     * Checks directly whether the agent of a catalog node is running, without adding it to gossip.
     * Blocks for a few seconds at most.
     */
    default ProbeResult probe(Node node) {
        return ProbeResult.NOT_FOUND;
    }

    default @Nullable Peer member(String id) {
        return all().stream().filter(peer -> peer.id().equals(id)).findFirst().orElse(null);
    }

    /**
     * Returns the IDs of the nodes at this agent's join addresses, which are configured or were
     * given to {@code registry join}.
     */
    default Set<String> joinTargets() {
        return Set.of();
    }

    /** Returns the older agent that has this node's name or ID, if one has responded. */
    default Optional<Peer> rival() {
        return Optional.empty();
    }

    /** Whether this node has only just started, and does not know the others yet. */
    default boolean isJoining() {
        return false;
    }

    /** Calls the listener, on a thread that may not be blocked, whenever a member has changed. */
    void onChange(Runnable listener);

    /** Replaces this node's own facts and sends them to all members; does not block. */
    void publish(SortedMap<String, String> facts);
}
