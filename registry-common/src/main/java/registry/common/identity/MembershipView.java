package registry.common.identity;

import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import org.jspecify.annotations.Nullable;
import registry.api.Node;

/** A view of the gossip members for code that does not depend on the gossip implementation. */
public interface MembershipView {
    /**
     * The prefix of the metadata keys that report why the catalog rejected a service. The service ID follows the
     * prefix.
     */
    String REJECTED_SERVICE_PREFIX = "refused:";

    /** The number of rejected services, and of warnings, that a member reports at most. */
    int MAX_REPORTS = 4;

    /** The prefix of the metadata keys that carry operator warnings about a member's host. */
    String WARNING = "warning:";

    /** The metadata key of the warning that a server publishes while a write to its disk is stalled. */
    String DISK_STALLED = WARNING + "disk_stalled";

    /** The metadata key of the warning that a server publishes while its scheduled snapshots fail. */
    String SNAPSHOTS_FAILING = WARNING + "snapshots";

    /** The metadata key for the time of a server's last successful scheduled snapshot, in ISO 8601. */
    String LAST_SNAPSHOT = "last_snapshot";

    /** The metadata key that marks a failed member whose agent has stopped but whose host is still reachable. */
    String AGENT_STOPPED = "ended";

    /**
     * The metadata key for the ID of a member's cluster. The value is absent or empty until the member has joined a
     * cluster.
     */
    String CLUSTER_ID = "cluster_id";

    /** The metadata key for the digest of the token that identifies a member's data directory. */
    String NODE_TOKEN = "node_token";

    /**
     * The metadata key for the {@code ModifyIndex} of a member's catalog node when the member last read it. The value
     * is 0 unless that read showed the member as the node's owner in its current cluster. It can be forged, so it only
     * decides name conflicts in gossip.
     */
    String NODE_INDEX = "node_index";

    /**
     * The metadata key for the validity period of a member's TLS certificate. A member that uses several certificates
     * reports the one that expires first.
     */
    String CERTIFICATE = "tls:cert";

    /**
     * The metadata key for the validity period of the CA certificate that issued a member's TLS certificate. A member
     * that uses several CA certificates reports the one that expires first.
     */
    String CA_CERTIFICATE = "tls:ca";

    /**
     * A gossip member.
     *
     * @param rpcPort the server's RPC port, or 0 for a client agent
     * @param tags the tags that {@code /v1/agent/members} reports
     * @param metadata the internal metadata that members exchange, such as {@code cluster_id}
     */
    record Peer(
            String id,
            String name,
            String address,
            boolean server,
            int rpcPort,
            State state,
            SortedMap<String, String> tags,
            SortedMap<String, String> metadata) {
        /** Returns the ID of the member's cluster, or an empty string if it has none yet. */
        public String clusterId() {
            return metadata.getOrDefault(CLUSTER_ID, "");
        }
    }

    enum State {
        /**
         * The state of the local agent before its startup has completed. This state is not gossiped to other members.
         *
         * <p>The leader also uses this state as a placeholder while it cannot yet decide whether a member is alive in
         * this cluster. The leader does not update the catalog node of a member in this state.
         */
        STARTING,
        ALIVE,
        LEAVING,
        LEFT,
        FAILED
    }

    /** The result of {@link #probe}. */
    enum ProbeResult {
        /** The node's agent is running and has not joined a different cluster. */
        RUNNING,

        /** The node's client agent is running, but belongs to a different cluster. */
        OTHER_CLUSTER,

        /** The host is up, but its agent is stopped, starting or leaving. */
        AGENT_DOWN,

        /** Nothing responded in time, or a different node has taken the address. */
        NOT_FOUND
    }

    List<Peer> all();

    /** Returns the members that have left and that {@code force-leave -prune} hides from {@link #all}. */
    default List<Peer> pruned() {
        return List.of();
    }

    /**
     * Checks directly whether the agent of a catalog node is running, without adding it to gossip. Blocks for a few
     * seconds at most.
     *
     * @param tokenDigest the {@link #NODE_TOKEN} that the agent must have, or an empty string
     */
    ProbeResult probe(Node node, String tokenDigest);

    /** Returns the member with a node ID and name. A renamed node shares its ID with the record of its old name. */
    default @Nullable Peer member(String id, String name) {
        return all().stream()
                .filter(peer -> peer.id().equals(id) && peer.name().equals(name))
                .findFirst()
                .orElse(null);
    }

    /**
     * Returns the IDs of the nodes at this agent's join addresses. Join addresses come from the configuration or from
     * {@code registry join}.
     */
    Set<String> joinTargets();

    /** Returns this agent's join addresses as they were given, without resolving host names. */
    List<String> joinAddresses();

    /** Returns whether there are join addresses or remembered members other than this node. */
    boolean hasSeeds();

    /** Returns whether this node has just started and has not discovered the other members yet. */
    boolean isJoining();

    /** Returns whether the join addresses include a cloud auto-join entry. */
    boolean hasAutoJoin();

    /** Returns whether a cloud auto-join entry is still being looked up for the first time. */
    boolean isFirstLookupPending();

    /** Registers a listener that is called whenever a member changes. The listener must not block. */
    void onChange(Runnable listener);
}
