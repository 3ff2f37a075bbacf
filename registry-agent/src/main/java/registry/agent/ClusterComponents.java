package registry.agent;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.GossipMembership;
import registry.agent.metrics.MeteredServer;
import registry.agent.metrics.MeteredServerClient;
import registry.agent.metrics.Metrics;
import registry.agent.metrics.RaftMetrics;
import registry.agent.process.Shutdown;
import registry.agent.rpc.ClusterBinding;
import registry.agent.rpc.DatacenterFailoverClient;
import registry.agent.rpc.RpcClient;
import registry.agent.rpc.WanAddressTranslator;
import registry.agent.rpc.WanDirectory;
import registry.agent.token.AgentTokenType;
import registry.agent.token.MemberMetadataPublisher;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.identity.MembershipView;
import registry.common.net.IpAddresses;
import registry.common.os.AsyncLogStream;
import registry.common.task.Clock;
import registry.rpc.Credential;
import registry.rpc.Datacenters;
import registry.rpc.RetryingServerClient;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.ServerStatusPoller;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;
import registry.server.Server;
import registry.server.ServerRoutes;
import registry.server.acl.PrimaryDatacenter;
import registry.server.config.ServerConfig;
import registry.server.identity.ClusterConsensus;
import registry.server.members.AgentNodeEndpoint;
import registry.server.preparedquery.QueryFailover;
import registry.server.raft.RaftStorage;
import registry.server.rpc.LeaderForwarder;

/**
 * The components that connect this agent to its cluster: gossip, the RPC client and, on a server, Raft and the RPC
 * listener.
 */
final class ClusterComponents {
    private static final Logger log = LoggerFactory.getLogger(ClusterComponents.class);
    private static final Duration LEAVE_TIMEOUT = Duration.ofSeconds(4);
    private static final int FATAL_ERROR_EXIT_CODE = 4;

    private final AgentConfig config;
    final GossipMembership membership;
    final MemberMetadataPublisher members;

    /** The local server, or null on a client agent. */
    final @Nullable Server server;

    /**
     * The directory of remote datacenters. It is null on a client agent, and on a server that joins no other servers.
     */
    private final @Nullable WanDirectory datacenters;

    private final RetryingServerClient router;

    /**
     * Tracks which cluster a client agent belongs to. Null on a server, because a server's cluster ID is part of its
     * Raft state.
     */
    private final @Nullable ClusterBinding binding;

    /** Whether this agent would give up a cluster with a leader for one at its join addresses. */
    private final BooleanSupplier mayChangeCluster;

    /**
     * Joins the gossip pool and, on a server, starts Raft and opens the RPC port.
     *
     * @param tls the TLS settings for connections between nodes, or null to disable TLS
     */
    ClusterComponents(
            AgentConfig config,
            NodeStorage storage,
            @Nullable TransportTls tls,
            Metrics metrics,
            Shutdown shutdown,
            Closer closer)
            throws IOException {
        this.config = config;
        membership = closer.register(storage.join(shutdown));
        members = new MemberMetadataPublisher(membership::publish, storage.tokens.nodeSecret());
        members.publish(new TreeMap<>());
        RaftStorage raftStorage = storage.raftStorage;
        if (raftStorage == null) {
            server = null;
            datacenters = null;
            var selected = closer.register(new ClusterBinding(
                    storage.directory.persistentFile(ClusterBinding.FILE),
                    membership,
                    config.node().datacenter(),
                    storage.node.id(),
                    tls,
                    storage.keyring));
            selected.onChange(() -> members.announce(
                    Map.of(MembershipView.CLUSTER_ID, selected.clusterId().orElse(""))));
            binding = selected;
            mayChangeCluster = selected::hasNewJoinAddresses;
            router = closer.register(new RpcClient(membership, selected, storage.node.id()));
            return;
        }
        binding = null;
        mayChangeCluster = raftStorage::isProvisional;
        var transport = closer.register(new Transport(raftStorage::clusterId, tls, storage.keyring));
        server = closer.register(createServer(storage, raftStorage, transport, metrics));
        storage.migration.announceWith(members::set);
        // IsolationCheck has verified that such a server lists only itself, and it would reject its own connection.
        // In a secondary datacenter, that rejection explains why ACL replication fails.
        boolean isAlone = storage.keyring.excludesAllHosts()
                && !config.rpcTls().verifyIncoming()
                && config.wan().primary().isEmpty();
        datacenters = config.wan().joinsOthers() && !isAlone
                ? closer.register(new WanDirectory(config, tls, storage.keyring))
                : null;
        if (!config.wan().primary().isEmpty()) {
            // Even without a path to the primary, a secondary must not act as the ACL authority.
            server.startAclReplication(new PrimaryDatacenter(
                    config.wan().primary(),
                    datacenters == null ? Datacenters.NONE : datacenters,
                    () -> replicationToken(storage)));
        }
        var rpc = closer.register(createForwarder(server, storage, transport, metrics));
        router = rpc;
        transport.serve(rpc.service(storage.migration::isPending));
        transport.serve(rpc.wanService(config.node().datacenter(), membership::self, storage.migration::isPending));
        transport.listen(new InetSocketAddress(
                InetAddress.ofLiteral(config.addresses().bind()), config.ports().server()));
    }

    /**
     * Returns the ACL replication token. The token is withheld unless remote servers are authenticated, because any
     * host at a configured address could otherwise obtain it.
     *
     * @throws ApiException if there are no remote servers, or neither {@code verify_outgoing} nor enforced gossip
     *     encryption authenticates them
     */
    private String replicationToken(NodeStorage storage) {
        if (datacenters == null) {
            throw ApiException.rejected("retry_join_wan is not set");
        }
        if (!datacenters.authenticatesServers()) {
            throw ApiException.rejected("cannot send acl.tokens.replication over an unauthenticated connection; "
                    + "on this server, either enable verify_outgoing, or set encrypt "
                    + "with both encrypt_verify_incoming and encrypt_verify_outgoing enabled");
        }
        return storage.tokens.secret(AgentTokenType.REPLICATION).orElse("");
    }

    private Server createServer(NodeStorage storage, RaftStorage raftStorage, Transport transport, Metrics metrics) {
        ServerConfig serverConfig =
                config.serverConfig(storage.directory.path(), storage.node.id(), storage.keyring.isStrict());
        return new Server(
                serverConfig,
                stateMachine -> {
                    try {
                        return new ClusterConsensus(
                                raftStorage,
                                serverConfig,
                                stateMachine,
                                transport,
                                membership,
                                members::publish,
                                new RaftMetrics(metrics));
                    } catch (IOException e) {
                        throw new UncheckedIOException(e);
                    }
                },
                membership,
                Clock.SYSTEM,
                ClusterComponents::halt);
    }

    private static void halt(String reason) {
        System.err.println("==> fatal error, stopping server immediately: " + reason);
        AsyncLogStream.awaitWritten();
        Runtime.getRuntime().halt(FATAL_ERROR_EXIT_CODE);
    }

    private LeaderForwarder createForwarder(
            Server localServer, NodeStorage storage, Transport transport, Metrics metrics) {
        var metered = new MeteredServer(localServer, metrics);
        WanDirectory remoteDatacenters = datacenters;
        return new LeaderForwarder(
                remoteDatacenters == null
                        ? metered
                        : new QueryFailover(
                                metered, localServer::preparedQuery, remoteDatacenters::names, remoteDatacenters::in),
                transport,
                storage.node.id(),
                IpAddresses.withPort(
                        config.addresses().advertise(), config.ports().server()),
                remoteDatacenters == null ? Datacenters.NONE : remoteDatacenters,
                ServerRoutes::find);
    }

    /**
     * Clears a client agent's stored cluster ID, and blocks until the file has been updated. Does nothing on a server.
     */
    void forgetCluster() {
        if (binding != null) {
            binding.forget();
        }
    }

    /**
     * Removes this agent's node from the catalog if ACLs protect it from gossip. Call this after the gossip leave, or
     * the leader registers the node again. A failure is only logged.
     */
    void removeProtectedNode(NodeStorage storage) {
        var identity = new Credential.Token(storage.tokens.nodeSecret());
        var request = ServerRequest.of(
                AgentNodeEndpoint.LEAVE, identity, config.node().name(), Map.of("id", List.of(storage.node.id())));
        try {
            router.call(request, LEAVE_TIMEOUT);
        } catch (ApiException e) {
            log.warn(
                    "failed to confirm leave; if the node stays in the catalog, run registry force-leave: node={} error=\"{}\"",
                    config.node().name(),
                    e.text());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Lets cloud auto-join observe the leader, and starts the discovery of remote datacenters. */
    void start() {
        membership.setClusterChecks(() -> router.leaderAddress().isPresent(), this::hasFoundCluster);
        if (datacenters != null) {
            datacenters.start();
        }
    }

    /**
     * Returns whether this agent no longer depends on join requests. The leader must be a gossip member, because RPC
     * reconnects on its own after a partition in which the members were reaped.
     */
    private boolean hasFoundCluster() {
        return !mayChangeCluster.getAsBoolean()
                && router.leaderAddress()
                        .filter(ServerStatusPoller.proposedAddresses(membership)::containsKey)
                        .isPresent();
    }

    /**
     * Returns the leader, or empty if it is unknown or not a gossip member, or if the local server is not
     * {@linkplain Server#isInitialized initialized}.
     */
    Optional<ReadinessLog.Leader> usableLeader() {
        long term = raftTerm();
        Optional<String> leader = router.leaderAddress();
        if (leader.isEmpty() || term != raftTerm() || (server != null && !server.isInitialized())) {
            return Optional.empty();
        }
        return membership.all().stream()
                .filter(peer -> peer.server() && peer.state() == MembershipView.State.ALIVE)
                .filter(peer ->
                        IpAddresses.withPort(peer.address(), peer.rpcPort()).equals(leader.get()))
                .map(peer -> new ReadinessLog.Leader(peer.name(), term))
                .findFirst();
    }

    private long raftTerm() {
        return server == null ? 0 : server.consensus().term();
    }

    void onServersChecked(Runnable listener) {
        router.onServersChecked(listener);
    }

    /**
     * Returns the client for this agent's requests to the servers, with metrics, failover and optional WAN address
     * translation.
     */
    ServerClient servers(Metrics metrics) {
        var metered = new MeteredServerClient(router, metrics, config.node().server());
        return new DatacenterFailoverClient(
                config.wan().translateAddrs()
                        ? new WanAddressTranslator(metered, config.node().datacenter())
                        : metered);
    }

    /** Returns the WAN members. The list is empty on a client agent or if no remote datacenter is configured. */
    List<Member> wanMembers() {
        return datacenters == null ? List.of() : datacenters.members();
    }

    /** Returns the problem with {@code retry_join_wan}, or empty if there is none. */
    Optional<String> wanWarning() {
        return datacenters == null ? config.wan().replicationProblem() : datacenters.warning();
    }

    void onWanWarningChange(Runnable listener) {
        if (datacenters != null) {
            datacenters.onWarningChange(listener);
        }
    }

    int datacenterCount() {
        return 1 + (datacenters == null ? 0 : datacenters.names().size());
    }
}
