package registry.agent;

import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.datadir.ConsulMigration;
import registry.agent.datadir.DataDirResolver;
import registry.agent.datadir.DatabaseRecovery;
import registry.agent.gossip.GossipConfig;
import registry.agent.gossip.GossipMembership;
import registry.agent.local.LocalStore;
import registry.agent.process.SystemdStatus;
import registry.agent.token.AgentTokens;
import registry.api.Node;
import registry.rpc.encryption.Keyring;
import registry.rpc.transport.TransportTls;
import registry.server.raft.RaftStorage;
import registry.server.storage.DamagedDatabaseException;
import registry.server.storage.NodeStore;

/** What this node keeps in its data directory: its ID, tokens, keys, services and log. */
final class NodeStorage {
    private final AgentConfig config;
    final DataDirResolver directory;
    final AgentTokens tokens;
    final Keyring keyring;
    final ConsulMigration takeOver;

    /** The server's place in its cluster; null on a client agent. */
    final @Nullable RaftStorage disk;

    final LocalStore localStore;
    final Node node;

    /** Gossip, which a damaged database had to be replaced by; null where it was not damaged. */
    private final @Nullable GossipMembership recovered;

    /**
     * Opens all of it. Blocks while a damaged database is replaced with the help of the servers.
     *
     * @param tls to other nodes; null for none
     */
    NodeStorage(AgentConfig config, @Nullable TransportTls tls, SystemdStatus status, Closer closer)
            throws IOException {
        this.config = config;
        directory = closer.own(DataDirResolver.open(config));
        tokens = new AgentTokens(directory.path(), config.acl().tokens());
        takeOver = ConsulMigration.begin(directory.path());
        keyring = Keyring.of(config.gossip().security(), directory.kept("serf/local.keyring"));
        GossipMembership member = null;
        Database database;
        try {
            database = Database.open(config, directory.path());
        } catch (DamagedDatabaseException e) {
            status.starting("the database is damaged, waiting for the servers");
            var recovery = new DatabaseRecovery(config, directory.path(), e);
            member = recovery.run(this::gossip, tls, keyring);
            database = Database.open(config, directory.path());
        }
        recovered = member;
        closer.own(database.store);
        disk = database.disk;
        localStore = new LocalStore(database.store);
        node = config.catalogNode(localStore.nodeId(takeOver.nodeId(config.node().id())));
    }

    private record Database(NodeStore store, @Nullable RaftStorage disk) {
        /**
         * @throws DamagedDatabaseException when something in it is lost
         */
        static Database open(AgentConfig config, Path dataDir) throws IOException {
            NodeStore store = NodeStore.open(dataDir);
            try {
                return new Database(
                        store,
                        config.node().server()
                                ? new RaftStorage(store, dataDir, config.node().name())
                                : null);
            } catch (IOException | RuntimeException e) {
                store.close();
                throw e;
            }
        }
    }

    /**
     * Opens gossip. Blocks only where a server must know who is there before it founds a cluster.
     */
    GossipMembership join() throws IOException {
        if (recovered != null) {
            return recovered;
        }
        GossipMembership gossip = gossip(node.id());
        if (looksForCluster(gossip)) {
            gossip.open();
        } else {
            gossip.openInBackground();
        }
        return gossip;
    }

    /** Whether this is a server that does not know its peers from its disk. */
    boolean looksForCluster(GossipMembership gossip) {
        return disk != null && !disk.hasPeers() && gossip.hasSeeds();
    }

    private GossipMembership gossip(String nodeId) {
        return new GossipMembership(
                GossipConfig.of(
                        config,
                        nodeId,
                        MemberTags.of(config, nodeId),
                        directory.kept("serf/members.json"),
                        keyring));
    }
}
