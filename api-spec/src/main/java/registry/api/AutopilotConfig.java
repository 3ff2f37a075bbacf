package registry.api;

import java.time.Duration;

/**
 * What the servers may do by themselves to their Raft group. The last three members before the
 * indexes are stored and shown, and have no effect. Source:
 * developer.hashicorp.com/consul/api-docs/operator/autopilot
 *
 * @param cleanupDeadServers remove a voter that has been dead for long
 * @param lastContactThreshold a server whose last contact is older is unhealthy
 * @param maxTrailingLogs a server that is more entries behind is unhealthy
 * @param minQuorum never remove a voter when fewer would remain
 * @param serverStabilizationTime how long a new server must have caught up before it votes, and a
 *     voter been silent before it is removed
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

    /** Returns a copy with other rules for removing dead servers. */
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
