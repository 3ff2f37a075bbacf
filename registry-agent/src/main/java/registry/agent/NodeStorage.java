package registry.agent;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AclOmissionCheck;
import registry.agent.config.AgentConfig;
import registry.agent.config.ConfigException;
import registry.agent.datadir.ConsulFingerprint;
import registry.agent.datadir.ConsulMigration;
import registry.agent.datadir.DataDirResolver;
import registry.agent.datadir.DatabaseRecovery;
import registry.agent.gossip.GossipMembership;
import registry.agent.gossip.seed.GossipFiles;
import registry.agent.gossip.seed.IsolationCheck;
import registry.agent.gossip.transport.GossipConfig;
import registry.agent.local.LocalStore;
import registry.agent.metrics.GossipMetrics;
import registry.agent.process.Shutdown;
import registry.agent.process.SystemdStatus;
import registry.agent.token.AgentTokens;
import registry.api.Node;
import registry.common.encryption.Keyring;
import registry.rpc.transport.TransportTls;
import registry.server.raft.RaftStorage;
import registry.server.storage.DamagedDatabaseException;
import registry.server.storage.DataDirectory;
import registry.server.storage.NodeStore;

/**
 * The persistent state in this node's data directory: the node ID, ACL tokens, the gossip keyring, local registrations
 * and, on a server, the Raft log.
 */
final class NodeStorage {
    private static final Logger log = LoggerFactory.getLogger(NodeStorage.class);

    private final AgentConfig config;
    private final GossipMetrics gossipMetrics;
    final DataDirResolver directory;
    final AgentTokens tokens;
    final Keyring keyring;
    final ConsulMigration migration;

    /** The Raft storage, or null on a client agent. */
    final @Nullable RaftStorage raftStorage;

    final LocalStore localStore;
    final Node node;

    /** The gossip membership that was opened to recover a damaged database, or null if no recovery was needed. */
    private final @Nullable GossipMembership recovered;

    /**
     * Creates and locks the data directory, writes the PID file, and opens the database. If the database is damaged,
     * blocks until {@link DatabaseRecovery} has replaced it.
     *
     * @param tls the TLS settings for connections between nodes, or null to disable TLS
     */
    NodeStorage(
            AgentConfig config,
            @Nullable TransportTls tls,
            GossipMetrics gossipMetrics,
            SystemdStatus status,
            Closer closer)
            throws IOException {
        this.config = config;
        this.gossipMetrics = gossipMetrics;
        new IsolationCheck(config, Path.of("")).enforce();
        directory = closer.register(DataDirResolver.open(config));
        AclOmissionCheck.error(config, directory.path()).ifPresent(error -> {
            throw new ConfigException("Error starting agent: " + error);
        });
        // These come first, because an opened directory no longer looks like Consul's.
        if (config.node().server() && !directory.temporary()) {
            ConsulFingerprint.verifyOrRecord(directory.path());
        }
        migration = ConsulMigration.begin(directory.path());
        DataDirectory locked = closer.register(DataDirectory.open(directory.path()));
        writePidFile(config.process().pidFile(), closer);
        tokens = new AgentTokens(directory.path(), config.acl().tokens());
        if (config.node().server()) {
            tokens.setAclEnabled(config.acl().server().enabled());
        }
        keyring = Keyring.open(config.gossip().security(), directory.persistentFile(GossipFiles.KEYRING));
        GossipFiles.recordAdmission(directory.path(), keyring.isOwnHostOnly());
        String configuredId = migration.nodeId(config.node().id()).orElse("");
        GossipMembership member = null;
        Database database;
        try {
            database = Database.open(config, locked, directory.path(), configuredId);
        } catch (DamagedDatabaseException e) {
            status.starting("the local database is damaged and will be replaced when a leader is reachable");
            var recovery = new DatabaseRecovery(config, directory.path(), e);
            member = recovery.run(locked, this::gossip, tls, keyring);
            database = Database.open(config, locked, directory.path(), configuredId);
        }
        recovered = member;
        closer.register(database.store);
        raftStorage = database.raftStorage;
        localStore = database.localStore;
        node = config.catalogNode(database.nodeId);
    }

    /**
     * Writes the PID file. The lock of the data directory keeps a second agent from changing it. An agent with
     * {@code -dev} does not take that lock, so each agent also holds a shared lock on the file, and a development agent
     * leaves a locked file alone.
     */
    private void writePidFile(@Nullable Path file, Closer closer) throws IOException {
        if (file == null) {
            return;
        }
        FileChannel channel = closer.register(FileChannel.open(file, CREATE, READ, WRITE));
        try (FileLock exclusive = channel.tryLock()) {
            if (exclusive == null && config.node().devMode()) {
                log.warn("not writing pid_file, because it belongs to a running agent: path={}", file);
                return;
            }
        }
        String pid = ProcessHandle.current().pid() + "\n";
        Files.writeString(file, pid);
        // The write comes first, because closing any descriptor of a file releases the process's locks on it.
        channel.tryLock(0, Long.MAX_VALUE, /* shared= */ true);
        closer.register(() -> {
            // A real agent that started later may have replaced the process ID.
            if (Files.isRegularFile(file) && Files.readString(file).equals(pid)) {
                Files.delete(file);
            }
        });
    }

    private record Database(
            NodeStore store,
            LocalStore localStore,
            String nodeId,
            @Nullable RaftStorage raftStorage) {
        /**
         * Opens the database.
         *
         * @throws DamagedDatabaseException if data is corrupt or missing
         */
        static Database open(AgentConfig config, DataDirectory locked, Path dataDir, String configuredId)
                throws IOException {
            NodeStore store = NodeStore.open(locked);
            try {
                var localStore = new LocalStore(store);
                String nodeId = localStore.nodeId(configuredId);
                return new Database(
                        store,
                        localStore,
                        nodeId,
                        config.node().server() ? new RaftStorage(store, dataDir, nodeId) : null);
            } catch (IOException | RuntimeException e) {
                store.close();
                throw e;
            }
        }
    }

    /**
     * Opens the gossip membership and returns it, or returns the membership that database recovery has already opened.
     * Opening normally happens in the background. On a server that has seed addresses but no stored Raft peers, this
     * method blocks instead, because the server must discover the existing members before it decides whether to
     * bootstrap a cluster.
     */
    GossipMembership join(Shutdown shutdown) throws IOException {
        if (recovered != null) {
            return recovered;
        }
        GossipMembership gossip = gossip(node.id());
        shutdown.onSignal(gossip::cancelStartupWaits);
        if (raftStorage != null && !raftStorage.hasPeers() && gossip.hasSeeds()) {
            gossip.open();
        } else {
            gossip.openInBackground();
        }
        return gossip;
    }

    private GossipMembership gossip(String nodeId) {
        return new GossipMembership(
                GossipConfig.of(
                        config,
                        nodeId,
                        MemberTags.of(config, nodeId),
                        directory.persistentFile(GossipFiles.MEMBERS),
                        keyring,
                        config.acl().server().enabled() || tokens.isAclEnabled()),
                gossipMetrics::add);
    }
}
