package registry.api;

import java.time.Duration;

/**
 * The settings with which Autopilot manages the Raft configuration. {@code redundancyZoneTag},
 * {@code disableUpgradeMigration} and {@code upgradeVersionTag} are stored and returned, but have
 * no effect. See developer.hashicorp.com/consul/api-docs/operator/autopilot.
 *
 * @param cleanupDeadServers whether failed voters are removed automatically
 * @param lastContactThreshold the longest time without contact to the leader before a server is
 *     unhealthy
 * @param maxTrailingLogs the most log entries that a healthy server may lag behind the leader
 * @param minQuorum the number of voters below which no voter is removed automatically
 * @param serverStabilizationTime how long a new server must be caught up before it becomes a voter,
 *     and how long a voter must be unresponsive before it is removed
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
    public static final AutopilotConfig DEFAULT =
            new AutopilotConfig(
                    true,
                    Duration.ofMillis(200),
                    250,
                    0,
                    Duration.ofSeconds(10),
                    "",
                    false,
                    "",
                    0,
                    0);

    /** Returns a copy with the given settings for removing dead servers. */
    public AutopilotConfig withCleanup(boolean cleanupDeadServers, long minQuorum) {
        return new AutopilotConfig(
                cleanupDeadServers,
                lastContactThreshold,
                maxTrailingLogs,
                minQuorum,
                serverStabilizationTime,
                redundancyZoneTag,
                disableUpgradeMigration,
                upgradeVersionTag,
                createIndex,
                modifyIndex);
    }

    public AutopilotConfig withServerStabilizationTime(Duration time) {
        return new AutopilotConfig(
                cleanupDeadServers,
                lastContactThreshold,
                maxTrailingLogs,
                minQuorum,
                time,
                redundancyZoneTag,
                disableUpgradeMigration,
                upgradeVersionTag,
                createIndex,
                modifyIndex);
    }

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
                created,
                modified);
    }
}
