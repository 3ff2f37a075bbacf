package registry.server.config;

import registry.rpc.BodyLimits;

import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Function;
import registry.api.AutopilotConfig;
import registry.api.HealthCheckDefinition;

/**
 * Configuration of a server.
 *
 * @param dataDir the node's data directory; its RocksDB is shared with the agent
 * @param address advertised address, with {@code rpcPort} the server's RPC address
 * @param reconnectTimeout how long a failed node stays in the catalogue
 * @param typeOf tells the type of a check that is registered without one, by its definition
 */
public record ServerConfig(
        Path dataDir,
        String datacenter,
        String nodeName,
        String nodeId,
        String address,
        int rpcPort,
        Options options,
        Duration reconnectTimeout,
        AclConfig acl,
        BodyLimits limits,
        Function<HealthCheckDefinition, String> typeOf) {
    /**
     * The keys of configuration files that only a server uses.
     *
     * @param bootstrapExpect number of servers that must be known before the first election; a
     *     single server elects itself
     * @param raftSnapshotBytes log bytes after which a snapshot is taken
     * @param sessionTtlMin the shortest TTL that a session may have
     * @param autopilot its configuration until one is written
     * @param deadServerDelay how long a voter must be dead before autopilot removes it
     */
    public record Options(
            int bootstrapExpect,
            int raftMultiplier,
            long raftSnapshotBytes,
            Duration sessionTtlMin,
            AutopilotConfig autopilot,
            Duration deadServerDelay) {}
}
