package registry.rpc.membership;

/**
 * A cluster that was replaced by a recovery with {@code peers.json}.
 *
 * @param raftId the Raft ID that the recovered server had in that cluster
 */
public record Predecessor(String clusterId, String raftId) {}
