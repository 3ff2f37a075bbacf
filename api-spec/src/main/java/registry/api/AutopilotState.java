package registry.api;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;

/**
 * The response of {@code GET /v1/operator/autopilot/state}.
 *
 * @param leader the ID of the leader
 * @param servers the servers by ID
 */
public record AutopilotState(
        boolean healthy,
        int failureTolerance,
        int optimisticFailureTolerance,
        String leader,
        Map<String, Server> servers,
        List<String> voters) {
    /**
     * The state of one server.
     *
     * @param nodeStatus the gossip state, such as {@code alive}
     * @param status {@code leader}, {@code voter} or {@code non-voter}
     */
    public record Server(
            String id,
            String name,
            String address,
            String version,
            Duration lastContact,
            long lastTerm,
            long lastIndex,
            boolean healthy,
            String stableSince,
            SortedMap<String, String> meta,
            String nodeStatus,
            String status,
            String nodeType,
            boolean readReplica) {}
}
