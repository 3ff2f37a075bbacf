package registry.server.autopilot;

import java.time.Duration;
import java.util.List;
import java.util.SortedMap;

/**
 * How the servers are.
 *
 * @param failureTolerance how many healthy voters may fail before a quorum is lost
 */
public record AutopilotHealth(boolean healthy, int failureTolerance, List<ServerHealth> servers) {
    /**
     * @param status of the gossip member: alive, leaving, left, failed, none
     * @param stableSince last change of the health, as RFC 3339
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
            String stableSince,
            SortedMap<String, String> meta) {}
}
