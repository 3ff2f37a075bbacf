package registry.server.autopilot;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.SortedMap;

/**
 * The health of the Raft servers, as seen by the leader.
 *
 * @param failureTolerance the number of healthy voters that can fail without loss of quorum
 */
public record AutopilotHealth(boolean healthy, int failureTolerance, List<ServerHealth> servers) {
    /**
     * The health of one server.
     *
     * @param status the gossip state in lowercase, such as {@code alive} or {@code failed}, or {@code none} if the
     *     server is not a gossip member
     * @param stableSince the time of the last health change, or {@code 0001-01-01T00:00:00Z} if the server has not been
     *     seen healthy yet
     */
    public record ServerHealth(
            String id,
            String name,
            String address,
            String status,
            String version,
            boolean leader,
            boolean voter,
            Duration lastContact,
            long lastTerm,
            long lastIndex,
            boolean healthy,
            Instant stableSince,
            SortedMap<String, String> meta) {}
}
