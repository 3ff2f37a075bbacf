package registry.api;

import java.time.Duration;

/**
 * The settings with which Autopilot manages the Raft configuration. {@code redundancyZoneTag},
 * {@code disableUpgradeMigration} and {@code upgradeVersionTag} are stored and returned, but have no effect. See
 * developer.hashicorp.com/consul/api-docs/operator/autopilot.
 *
 * @param cleanupDeadServers whether failed voters are removed automatically
 * @param lastContactThreshold how long a server may go without contact with the leader before it is considered
 *     unhealthy
 * @param maxTrailingLogs the maximum number of log entries by which a healthy server may lag behind the leader
 * @param minQuorum the minimum number of voters that must remain after a failed voter is removed automatically
 * @param serverStabilizationTime how long a new server must stay caught up before it becomes a voter. In addition, a
 *     voter counts as failed only after it has been unresponsive for this time or for 10 seconds, whichever is longer.
 */
public record AutopilotConfig(
        boolean cleanupDeadServers,
        Duration lastContactThreshold,
        long maxTrailingLogs,
        long minQuorum,
        Duration serverStabilizationTime,
        String redundancyZoneTag,
        boolean disableUpgradeMigration,
        String upgradeVersionTag,
        long createIndex,
        long modifyIndex) {
    public static final AutopilotConfig DEFAULT = new AutopilotConfig(
            /* cleanupDeadServers= */ true,
            /* lastContactThreshold= */ Duration.ofMillis(200),
            /* maxTrailingLogs= */ 250,
            /* minQuorum= */ 0,
            /* serverStabilizationTime= */ Duration.ofSeconds(10),
            /* redundancyZoneTag= */ "",
            /* disableUpgradeMigration= */ false,
            /* upgradeVersionTag= */ "",
            /* createIndex= */ 0,
            /* modifyIndex= */ 0);

    public AutopilotConfig withIndexes(long created, long modified) {
        return new AutopilotConfig(
                cleanupDeadServers,
                lastContactThreshold,
                maxTrailingLogs,
                minQuorum,
                serverStabilizationTime,
                redundancyZoneTag,
                disableUpgradeMigration,
                upgradeVersionTag,
                /* createIndex= */ created,
                /* modifyIndex= */ modified);
    }
}
