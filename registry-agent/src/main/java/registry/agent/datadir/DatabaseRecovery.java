package registry.agent.datadir;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.GossipMembership;
import registry.agent.local.LocalStore;
import registry.agent.rpc.ClusterBinding;
import registry.agent.rpc.RpcClient;
import registry.agent.snapshot.SnapshotStore;
import registry.api.ApiException;
import registry.common.limit.LogRateLimiter;
import registry.common.os.DurableFiles;
import registry.rpc.Consistency;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.encryption.Keyring;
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
 * Puts a new database in the place of a damaged one. Nothing is changed before the leader of the
 * same cluster has answered a linearizable read: so there is a quorum without this node, and what
 * it has forgotten can't be missed. A server comes back under a new raft id and has no vote until
 * it has caught up: it can't vote twice, and founds nothing. The node keeps its id and its
 * services.
 */
public final class DatabaseRecovery {
    private static final Logger log = LoggerFactory.getLogger(DatabaseRecovery.class);
    private static final Duration PAUSE = Duration.ofMillis(200);

    private final AgentConfig config;
    private final Path dataDir;
    private final List<RowBackups.Row> copies;
    private final LogRateLimiter warnings = new LogRateLimiter(Duration.ofSeconds(10));
    private final String clusterId;

    /**
     * @throws IOException for a server without others; the message says what is damaged and what to
     *     do
     */
    public DatabaseRecovery(AgentConfig config, Path dataDir, DamagedDatabaseException damage)
            throws IOException {
        this.config = config;
        this.dataDir = dataDir;
        this.copies = new RowBackups(dataDir).read();
        this.clusterId = RaftStorage.clusterId(copies);
        if (config.node().server() && isAlone()) {
            throw new IOException(
                    "the database is damaged: %s. This is the only server of its cluster; nothing was changed. %s"
                            .formatted(damage.getMessage(), whatToDo()));
        }
        log.error(
                "the database is damaged; a new one takes its place when the servers have answered: reason=\"{}\"",
                damage.getMessage());
    }

    /** Decides by the copy of the peers' addresses, or by the configuration if that is lost. */
    private boolean isAlone() {
        boolean isConfiguredAlone =
                config.server().bootstrapExpect() == 1 && !config.gossip().joinsOthers();
        return !RaftStorage.hasPeers(copies).orElse(!isConfiguredAlone);
    }

    private String whatToDo() throws IOException {
        Path moved = dataDir.resolveSibling(dataDir.getFileName() + ".damaged");
        List<Path> snapshots = new ArrayList<>();
        SnapshotFile.newest(dataDir).ifPresent(snapshots::add);
        if (config.snapshotAgent() != null) {
            new SnapshotStore(config.snapshotAgent(), dataDir)
                    .newestFile()
                    .ifPresent(snapshots::add);
        }
        return "To start again, run \"mv %s %s\" and start the agent. ".formatted(dataDir, moved)
                + snapshots.stream()
                        .max(Comparator.comparingLong(file -> file.toFile().lastModified()))
                        .map(file ->
                                file.startsWith(dataDir)
                                        ? moved.resolve(dataDir.relativize(file))
                                        : file)
                        .map(file ->
                                "To go back to the newest snapshot, run \"registry snapshot restore %s\" then"
                                        .formatted(file))
                        .orElse("There is no snapshot to go back to, unless you have saved one");
    }

    /** The ID that this node had, or a new one when it is unknown here. */
    private String nodeId() {
        String known =
                config.node().id().isEmpty() ? LocalStore.nodeId(copies) : config.node().id();
        return known.isEmpty() ? UUID.randomUUID().toString() : known;
    }

    /**
     * Blocks until the servers have answered, then replaces the database.
     *
     * @param gossip makes this node's membership, under an ID
     * @return the membership, which is open
     */
    public GossipMembership run(
            Function<String, GossipMembership> gossip, @Nullable TransportTls tls, Keyring keys)
            throws IOException {
        String id = nodeId();
        GossipMembership membership = gossip.apply(id);
        membership.open();
        try (var directory = DataDirectory.open(dataDir)) {
            awaitLeader(membership, id, tls, keys);
            Path fresh = dataDir.resolve("recovering");
            DurableFiles.deleteTree(fresh);
            try (NodeStore store = NodeStore.open(fresh)) {
                for (RowBackups.Row row : copies) {
                    store.put(row.family(), row.key(), row.value(), false);
                }
                var localStore = new LocalStore(store);
                localStore.nodeId(id);
                localStore.markResultsLost();
                if (config.node().server()) {
                    // A member of this cluster that has not taken part yet: the leader lets it in.
                    new RaftStorage(store, fresh, config.node().name()).bind(clusterId, List.of());
                }
                store.syncTo(store.mark());
            }
            Path aside = directory.replaceDatabase(fresh);
            log.warn("a new database has taken the place of the damaged one: old={}", aside);
            return membership;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted while waiting for the servers", e);
        }
    }

    /** Waits for the stored cluster of a server, or for the one that a client agent would use. */
    private void awaitLeader(
            GossipMembership membership, String id, @Nullable TransportTls tls, Keyring keys)
            throws InterruptedException {
        if (!clusterId.isEmpty()) {
            try (var transport = new Transport(() -> clusterId, tls, keys);
                    var servers = new RpcClient(membership, transport, id)) {
                awaitLeader(servers);
            }
            return;
        }
        Path file = config.node().server() ? null : dataDir.resolve(ClusterBinding.FILE);
        try (var binding =
                        new ClusterBinding(
                                file, membership, config.node().datacenter(), id, tls, keys);
                var servers = new RpcClient(membership, binding, id)) {
            awaitLeader(servers);
        }
    }

    /** Returns when a quorum of servers has answered a linearizable read. */
    private void awaitLeader(ServerClient servers) throws InterruptedException {
        var request =
                ServerRequest.of(CatalogEndpoint.NODE, config.node().name())
                        .with(Consistency.CONSISTENT);
        while (true) {
            try {
                servers.call(request);
                return;
            } catch (ApiException e) {
                if (warnings.allows(e.text())) {
                    log.warn(
                            "the damaged database stays as it is until the servers have answered: error=\"{}\"",
                            e.text());
                }
                Thread.sleep(PAUSE);
            }
        }
    }
}
