package registry.common.identity;

import java.util.List;
import java.util.Optional;

/**
 * The facts about a cluster that its servers need even without a leader. Each server stores them outside the Raft log,
 * and copies them from the {@link ServerStatus} of the others.
 *
 * @param createdMillis when the cluster first had a leader, in epoch milliseconds, or 0 if unknown
 * @param servers the other servers of the cluster, including a few former ones
 * @param ancestry the recoveries that led to this cluster, oldest first
 * @param claims the recoveries from this cluster that suspend voting
 * @param dismissed the recoveries from this cluster that no longer count
 */
public record ClusterNotes(
        long createdMillis,
        List<Server> servers,
        List<Recovery> ancestry,
        List<Recovery> claims,
        List<Recovery> dismissed) {
    public static final ClusterNotes NONE = new ClusterNotes(0, List.of(), List.of(), List.of(), List.of());

    /**
     * An installation of a server.
     *
     * @param address the advertised RPC address as {@code ip:port}
     */
    public record Server(String raftId, String nodeId, String name, String address) {}

    public Optional<Server> server(String raftId) {
        for (Server server : servers) {
            if (server.raftId().equals(raftId)) {
                return Optional.of(server);
            }
        }
        return Optional.empty();
    }

    /** Returns the recovery by which this cluster, or one of its ancestors, replaced a cluster. */
    public Optional<Recovery> recoveryFrom(String clusterId) {
        return ancestry.stream()
                .filter(each -> each.oldClusterId().equals(clusterId))
                .findFirst();
    }
}
