package registry.server.config;

import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Consumer;
import java.util.function.Function;
import registry.api.AutopilotConfig;
import registry.api.HealthCheckDefinition;
import registry.common.identity.FailureTimeouts;
import registry.rpc.BodyLimits;

/**
 * The configuration of a server. Create it with {@link #of}, so that adding a setting does not affect existing callers.
 *
 * @param dataDir the node's data directory; the server shares its RocksDB database with the agent
 * @param address the advertised IP address, which forms the RPC address with {@code rpcPort}
 * @param reconnectTimeout how long a failed node stays in the catalog
 * @param typeOf derives the type of a check that is registered without one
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
        FailureTimeouts failureTimeouts,
        AclConfig acl,
        boolean devMode,
        BodyLimits limits,
        Function<HealthCheckDefinition, String> typeOf) {
    /**
     * Creates a configuration by applying {@code changes} to a builder that holds the defaults. The defaults describe a
     * single local server.
     */
    public static ServerConfig of(Path dataDir, Consumer<Builder> changes) {
        var builder = new Builder();
        changes.accept(builder);
        return new ServerConfig(
                dataDir,
                builder.datacenter,
                builder.nodeName,
                builder.nodeId,
                builder.address,
                builder.rpcPort,
                builder.options,
                builder.reconnectTimeout,
                builder.failureTimeouts,
                builder.acl,
                builder.devMode,
                builder.limits,
                builder.typeOf);
    }

    /** A builder for {@link ServerConfig}. Each field starts with its default value. */
    public static final class Builder {
        public String datacenter = "dc1";
        public String nodeName = "";
        public String nodeId = "";
        public String address = "127.0.0.1";
        public int rpcPort = 8300;
        public Options options = Options.of(_ -> {});
        public Duration reconnectTimeout = Duration.ofHours(72);
        public FailureTimeouts failureTimeouts = FailureTimeouts.DEFAULT;
        public AclConfig acl = AclConfig.OFF;
        public boolean devMode;
        public BodyLimits limits = BodyLimits.DEFAULT;
        public Function<HealthCheckDefinition, String> typeOf = _ -> "";

        private Builder() {}
    }

    /**
     * The settings that only a server uses.
     *
     * @param bootstrapExpect the number of servers to wait for before the first election
     * @param electionTimeoutMillis how long a follower waits for the leader before it starts an election, excluding
     *     backoff and jitter
     * @param raftSnapshotBytes the log size that triggers a snapshot. If the previous snapshot was larger than this
     *     value, the size of that snapshot is the threshold instead.
     * @param sessionTtlMin the shortest TTL that a session may have
     * @param autopilot the Autopilot configuration that applies until an operator sets one
     */
    public record Options(
            int bootstrapExpect,
            int electionTimeoutMillis,
            long raftSnapshotBytes,
            Duration sessionTtlMin,
            AutopilotConfig autopilot) {
        /** Creates options by applying {@code changes} to a builder that holds the defaults. */
        public static Options of(Consumer<Builder> changes) {
            var builder = new Builder();
            changes.accept(builder);
            return new Options(
                    builder.bootstrapExpect,
                    builder.electionTimeoutMillis,
                    builder.raftSnapshotBytes,
                    builder.sessionTtlMin,
                    builder.autopilot);
        }

        /** A builder for {@link Options}. Each field starts with the agent's default for a single-server cluster. */
        public static final class Builder {
            public int bootstrapExpect = 1;
            public int electionTimeoutMillis = 1_000;
            public long raftSnapshotBytes = 64 << 20;
            public Duration sessionTtlMin = Duration.ofSeconds(10);
            public AutopilotConfig autopilot = AutopilotConfig.DEFAULT;

            private Builder() {}
        }
    }
}
