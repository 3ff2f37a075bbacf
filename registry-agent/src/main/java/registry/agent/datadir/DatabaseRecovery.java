package registry.agent.datadir;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.backup.SnapshotStore;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.GossipMembership;
import registry.agent.local.LocalStore;
import registry.agent.rpc.ClusterBinding;
import registry.agent.rpc.RpcClient;
import registry.api.ApiException;
import registry.common.encryption.Keyring;
import registry.common.limit.LogRateLimiter;
import registry.common.os.DurableFiles;
import registry.common.os.ShellWords;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;
import registry.server.catalog.CatalogEndpoint;
import registry.server.raft.RaftStorage;
import registry.server.raft.SnapshotFile;
import registry.server.storage.DamagedDatabaseException;
import registry.server.storage.DataDirectory;
import registry.server.storage.NodeStore;
import registry.server.storage.RowBackups;

/**
 * The startup procedure that replaces a damaged database with a new one. The node keeps its node ID and its registered
 * services and checks.
 *
 * <ol>
 *   <li>Read the {@link RowBackups}, which are stored outside the database. They contain the node ID, the API
 *       registrations and, on a server, the cluster ID and whether it has peers.
 *   <li>If this is the cluster's only server, fail with instructions for the operator, because there is no replica to
 *       recover from.
 *   <li>Join gossip and retry a linearizable read until it succeeds. This proves that the same cluster has a quorum
 *       without this node, so discarding the local Raft log loses no committed write. The damaged database is not
 *       modified until then.
 *   <li>Build a new database from the backups in the {@code recovering} directory, and fsync it. Check results are
 *       marked as lost, so that TTL checks start as critical.
 *   <li>Move the damaged database aside and install the new one.
 * </ol>
 *
 * <p>A recovered server rejoins under a new Raft ID and is a non-voter until it has caught up. It therefore cannot vote
 * twice in one term, and it never bootstraps a new cluster.
 */
public final class DatabaseRecovery {
    private static final Logger log = LoggerFactory.getLogger(DatabaseRecovery.class);
    private static final Duration RETRY_DELAY = Duration.ofMillis(200);

    private final AgentConfig config;
    private final Path dataDir;
    private final List<RowBackups.Row> backups;
    private final LogRateLimiter warningLimiter = new LogRateLimiter(Duration.ofSeconds(10));
    private final Optional<String> clusterId;

    /**
     * Reads the row backups and verifies that recovery is possible.
     *
     * @throws IOException if this is the cluster's only server. The message describes the damage and how to restore a
     *     snapshot.
     */
    public DatabaseRecovery(AgentConfig config, Path dataDir, DamagedDatabaseException damage) throws IOException {
        this.config = config;
        this.dataDir = dataDir;
        this.backups = new RowBackups(dataDir).read();
        this.clusterId = RaftStorage.clusterId(backups);
        if (config.node().server() && isOnlyServer()) {
            throw new IOException(("the database is damaged: %s. It cannot be recovered automatically "
                            + "because this is the only server of its cluster; nothing was changed. %s")
                    .formatted(damage.getMessage(), recoveryInstructions()));
        }
        log.error(
                "the database is damaged and will be replaced once a leader is reachable: reason=\"{}\"",
                damage.getMessage());
    }

    /**
     * Returns whether this is the cluster's only server. If the backups do not record this, the result is based on the
     * agent's configuration.
     */
    private boolean isOnlyServer() {
        boolean isConfiguredAsOnlyServer =
                config.server().bootstrapExpect() == 1 && !config.gossip().joinsOthers();
        return !RaftStorage.hasPeers(backups).orElse(!isConfiguredAsOnlyServer);
    }

    private String recoveryInstructions() throws IOException {
        Path moved = dataDir.resolveSibling(dataDir.getFileName() + ".damaged");
        List<Path> snapshots = new ArrayList<>();
        SnapshotFile.newest(dataDir).ifPresent(snapshots::add);
        if (config.snapshotAgent() != null) {
            new SnapshotStore(config.snapshotAgent(), dataDir)
                    .newestFile(clusterId, Instant.now())
                    .ifPresent(snapshots::add);
        }
        return "To start with an empty database, run \"mv %s %s\" and start the agent. "
                        .formatted(ShellWords.argument(dataDir.toString()), ShellWords.quote(moved.toString()))
                + snapshots.stream()
                        .max(Comparator.comparingLong(file -> file.toFile().lastModified()))
                        .map(file -> file.startsWith(dataDir) ? moved.resolve(dataDir.relativize(file)) : file)
                        .map(file ->
                                "Then run \"registry snapshot restore %s\" to restore the newest snapshot. All writes after that snapshot are lost"
                                        .formatted(ShellWords.argument(file.toString())))
                        .orElse("No snapshot was found; if you saved one elsewhere, load it with "
                                + "\"registry snapshot restore\"");
    }

    /**
     * Returns the node ID. In order of preference, this is the configured ID, the ID in the backups or a new random ID.
     */
    private String nodeId() {
        return config.node().id().isEmpty()
                ? LocalStore.nodeId(backups).orElseGet(() -> UUID.randomUUID().toString())
                : config.node().id();
    }

    /**
     * Waits indefinitely until the cluster has a leader, and then replaces the database.
     *
     * @param gossip creates the gossip membership for a node ID
     * @return the open membership, which the caller must close
     * @throws IOException if the database cannot be replaced or the thread is interrupted
     */
    public GossipMembership run(
            DataDirectory directory,
            Function<String, GossipMembership> gossip,
            @Nullable TransportTls tls,
            Keyring keys)
            throws IOException {
        String id = nodeId();
        GossipMembership membership = gossip.apply(id);
        membership.open();
        try {
            awaitLeader(membership, id, tls, keys);
            Path stagingDir = dataDir.resolve("recovering");
            DurableFiles.deleteTree(stagingDir);
            try (NodeStore store = NodeStore.open(stagingDir)) {
                for (RowBackups.Row row : backups) {
                    store.put(row.family(), row.key(), row.value(), false);
                }
                var localStore = new LocalStore(store);
                localStore.nodeId(id);
                localStore.markResultsLost();
                if (config.node().server()) {
                    // Store the cluster ID with an empty peer list, so that the server waits for the leader to add it.
                    new RaftStorage(store, stagingDir, id).bind(clusterId.orElse(""), List.of());
                }
                store.syncTo(store.mark());
            }
            Path damagedDir = directory.replaceDatabase(stagingDir);
            log.warn("replaced damaged database: moved_to={}", damagedDir);
            return membership;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted while waiting for a leader", e);
        }
    }

    /**
     * Blocks until this node's cluster has a leader. The cluster is identified by the cluster ID in the backups. If the
     * backups contain no cluster ID, {@code ClusterBinding} selects the cluster, as it does on a client agent.
     */
    private void awaitLeader(GossipMembership membership, String id, @Nullable TransportTls tls, Keyring keys)
            throws InterruptedException {
        if (clusterId.isPresent()) {
            try (var transport = new Transport(clusterId::get, tls, keys);
                    var servers = new RpcClient(membership, transport, id)) {
                awaitLeader(servers);
            }
            return;
        }
        Path file = config.node().server() ? null : dataDir.resolve(ClusterBinding.FILE);
        try (var binding = new ClusterBinding(file, membership, config.node().datacenter(), id, tls, keys);
                var servers = new RpcClient(membership, binding, id)) {
            awaitLeader(servers);
        }
    }

    /** Blocks until a linearizable read succeeds, which requires a leader with a quorum. */
    private void awaitLeader(ServerClient servers) throws InterruptedException {
        String node = config.node().name();
        var request =
                ServerRequest.of(CatalogEndpoint.NODE, Credential.NONE, node).with(Consistency.CONSISTENT);
        while (true) {
            try {
                servers.call(request);
                return;
            } catch (ApiException e) {
                if (warningLimiter.tryAcquire(e.text())) {
                    log.warn("waiting for a leader before replacing the damaged database: error=\"{}\"", e.text());
                }
                Thread.sleep(RETRY_DELAY);
            }
        }
    }
}
