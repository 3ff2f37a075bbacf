package registry.agent;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import registry.agent.config.AgentConfig;
import registry.agent.gossip.GossipMembership;
import registry.agent.metrics.MeteredServerClient;
import registry.agent.metrics.Metrics;
import registry.agent.metrics.RaftMetrics;
import registry.agent.rpc.ClusterBinding;
import registry.agent.rpc.FailoverServerClient;
import registry.agent.rpc.RpcClient;
import registry.agent.rpc.WanAddressTranslator;
import registry.agent.rpc.WanDirectory;
import registry.agent.token.AgentTokenType;
import registry.agent.token.MemberMetadataPublisher;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.net.IpAddresses;
import registry.common.os.AsyncLogStream;
import registry.rpc.Datacenters;
import registry.rpc.RetryingServerClient;
import registry.rpc.ServerClient;
import registry.rpc.membership.MembershipView;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;
import registry.server.Server;
import registry.server.ServerRoutes;
import registry.server.acl.PrimaryDatacenter;
import registry.server.autopilot.ClusterConsensus;
import registry.server.config.ServerConfig;
import registry.server.preparedquery.QueryFailover;
import registry.server.raft.RaftStorage;
import registry.server.rpc.LeaderForwarder;

/**
 * The components that connect this agent to its cluster: gossip, the RPC client and, on a server,
 * Raft and the RPC listener.
 */
final class ClusterComponents {
    private final AgentConfig config;
    final GossipMembership membership;
    final MemberMetadataPublisher members;

    /** The local server, or null on a client agent. */
    final @Nullable Server server;

    /** The directory of remote datacenters, or null on a client agent or if none is configured. */
    private final @Nullable WanDirectory datacenters;

    private final RetryingServerClient router;

    /**
     * The cluster that a client agent is bound to. Null on a server, whose cluster ID is part of
     * its Raft state.
     */
    private final @Nullable ClusterBinding binding;

    /**
     * Joins the gossip pool and, on a server, starts Raft and opens the RPC port.
     *
     * @param tls the TLS settings for connections between nodes, or null to disable TLS
     */
    ClusterComponents(
            AgentConfig config,
            NodeStorage data,
            @Nullable TransportTls tls,
            Metrics metrics,
            Closer closer)
            throws IOException {
        this.config = config;
        membership = closer.own(data.join());
        members = new MemberMetadataPublisher(membership, data.tokens.nodeSecret());
        members.publish(new TreeMap<>());
        RaftStorage disk = data.disk;
        if (disk == null) {
            server = null;
            datacenters = null;
            var selected =
                    closer.own(
                            new ClusterBinding(
                                    data.directory.kept(ClusterBinding.FILE),
                                    membership,
                                    config.node().datacenter(),
                                    data.node.id(),
                                    tls,
                                    data.keyring));
            selected.onChange(() ->
                    members.announce(Map.of(MembershipView.CLUSTER_ID, selected.clusterId())));
            binding = selected;
            router = closer.own(new RpcClient(membership, selected, data.node.id()));
            return;
        }
        binding = null;
        var transport = closer.own(new Transport(disk::clusterId, tls, data.keyring));
        server = closer.own(server(data, disk, transport, members, metrics));
        datacenters =
                config.wan().servers().isEmpty()
                        ? null
                        : closer.own(new WanDirectory(config, tls, data.keyring));
        if (datacenters != null && !config.wan().primary().isEmpty()) {
            server.follow(
                    new PrimaryDatacenter(
                            config.wan().primary(), datacenters, () -> replicationToken(data)));
        }
        var rpc = closer.own(rpc(server, data, transport));
        router = rpc;
        transport.serve(rpc.service());
        transport.serve(rpc.farService(config.node().datacenter(), membership::self));
        transport.listen(
                new InetSocketAddress(
                        InetAddress.ofLiteral(config.addresses().bind()), config.ports().server()));
    }

    /**
     * Returns the ACL replication token.
     *
     * @throws ApiException if remote servers are not authenticated, because any host at a
     *     configured address would then receive this privileged token
     */
    private String replicationToken(NodeStorage data) {
        if (!config.rpcTls().verifyOutgoing() && !data.keyring.isStrict()) {
            throw ApiException.refused(
                    "cannot send acl.tokens.replication over an unauthenticated connection;"
                            + " set encrypt or verify_outgoing");
        }
        return data.tokens.secret(AgentTokenType.REPLICATION);
    }

    private Server server(
            NodeStorage data,
            RaftStorage disk,
            Transport transport,
            MembershipView members,
            Metrics metrics) {
        ServerConfig serverConfig =
                config.ofServer(data.directory.path(), data.node.id(), data.keyring.isStrict());
        return new Server(
                serverConfig,
                stateMachine -> {
                    try {
                        return new ClusterConsensus(
                                disk,
                                serverConfig,
                                stateMachine,
                                transport,
                                members,
                                data.looksForCluster(membership),
                                new RaftMetrics(metrics));
                    } catch (IOException e) {
                        throw new UncheckedIOException(e);
                    }
                },
                membership,
                System::nanoTime,
                ClusterComponents::halt);
    }

    private static void halt(String why) {
        System.err.println("==> fatal error, stopping server immediately: " + why);
        AsyncLogStream.awaitWritten();
        Runtime.getRuntime().halt(4);
    }

    private LeaderForwarder rpc(Server own, NodeStorage data, Transport transport) {
        WanDirectory others = datacenters;
        return new LeaderForwarder(
                others == null
                        ? own
                        : new QueryFailover(own, others::names, others::in, others::missing),
                transport,
                data.node.id(),
                IpAddresses.withPort(config.addresses().advertise(), config.ports().server()),
                others == null ? Datacenters.NONE : others,
                ServerRoutes::find);
    }

    /** Clears a client agent's stored cluster ID. Blocks until it is written. */
    void forgetCluster() {
        if (binding != null) {
            binding.forget();
        }
    }

    /** Starts the discovery of remote datacenters, if any are configured. */
    void start() {
        if (datacenters != null) {
            datacenters.start();
        }
    }

    /**
     * Returns the client for this agent's requests to the servers, with metrics, failover and
     * optional WAN address translation.
     */
    ServerClient servers(Metrics metrics) {
        var asked = new MeteredServerClient(router, metrics, server == null);
        return new FailoverServerClient(
                config.wan().translateAddrs() ? new WanAddressTranslator(asked) : asked);
    }

    /** Returns the WAN members, or an empty list if no remote datacenter is configured. */
    List<Member> wanMembers() {
        return datacenters == null ? List.of() : datacenters.members();
    }

    /** Returns the reason if a connection to a remote datacenter is rejected by either side. */
    Optional<String> refusedDatacenter() {
        return datacenters == null ? Optional.empty() : datacenters.refused();
    }

    int datacenters() {
        return 1 + (datacenters == null ? 0 : datacenters.names().size());
    }
}
