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
import registry.agent.gossip.JGroupsMembership;
import registry.agent.metrics.MeteredServers;
import registry.agent.metrics.Metrics;
import registry.agent.metrics.RaftMetrics;
import registry.agent.rpc.AnyDatacenter;
import registry.agent.rpc.ClusterBinding;
import registry.agent.rpc.ListedDatacenters;
import registry.agent.rpc.RpcClient;
import registry.agent.rpc.WanAddresses;
import registry.agent.token.AnnouncedMembers;
import registry.agent.token.TokenUse;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.net.IpText;
import registry.common.os.NonBlockingOutput;
import registry.server.Server;
import registry.server.autopilot.ClusterConsensus;
import registry.server.config.ServerConfig;
import registry.server.leader.Members;
import registry.server.preparedquery.QueryFailover;
import registry.server.raft.RaftDisk;
import registry.rpc.Datacenters;
import registry.rpc.Router;
import registry.rpc.ServerClient;
import registry.server.rpc.ServerRpc;
import registry.server.acl.Primary;
import registry.rpc.transport.Transport;
import registry.rpc.transport.TransportTls;

/**
 * How this agent belongs to its cluster: by gossip, and by a server of its own or calls to the
 * others'.
 */
final class ClusterLink {
    private final AgentConfig config;
    final JGroupsMembership membership;
    final AnnouncedMembers members;

    /** Null on a client agent. */
    final @Nullable Server server;

    /** Null where none are configured. */
    private final @Nullable ListedDatacenters datacenters;

    private final Router router;

    /** Null on a server, whose cluster ID is part of its Raft state. */
    private final @Nullable ClusterBinding binding;

    /**
     * Joins the cluster, and on a server opens the port on which other nodes call it.
     *
     * @param tls to other nodes; null for none
     */
    ClusterLink(
            AgentConfig config,
            NodeData data,
            @Nullable TransportTls tls,
            Metrics metrics,
            Closer closer)
            throws IOException {
        this.config = config;
        membership = closer.own(data.join());
        members = new AnnouncedMembers(membership, data.tokens.nodeSecret());
        members.publish(new TreeMap<>());
        RaftDisk disk = data.disk;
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
            selected.onChange(
                    () -> members.announce(Map.of(Members.CLUSTER_ID, selected.clusterId())));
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
                        : closer.own(new ListedDatacenters(config, tls, data.keyring));
        if (datacenters != null && !config.wan().primary().isEmpty()) {
            server.follow(
                    new Primary(config.wan().primary(), datacenters, () -> replicationToken(data)));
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
     * @throws ApiException when whoever answers at a listed address would get it, and all rights
     */
    private String replicationToken(NodeData data) {
        if (!config.rpcTls().verifyOutgoing() && !data.keyring.isStrict()) {
            throw ApiException.refused(
                    "acl.tokens.replication is sent only with encrypt or verify_outgoing");
        }
        return data.tokens.secret(TokenUse.REPLICATION);
    }

    private Server server(
            NodeData data, RaftDisk disk, Transport transport, Members members, Metrics metrics) {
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
                ClusterLink::halt);
    }

    private static void halt(String why) {
        System.err.println("==> this server stops at once: " + why);
        NonBlockingOutput.awaitWritten();
        Runtime.getRuntime().halt(4);
    }

    private ServerRpc rpc(Server own, NodeData data, Transport transport) {
        ListedDatacenters others = datacenters;
        return new ServerRpc(
                others == null
                        ? own
                        : new QueryFailover(own, others::names, others::in, others::missing),
                transport,
                data.node.id(),
                IpText.withPort(config.addresses().advertise(), config.ports().server()),
                others == null ? Datacenters.NONE : others);
    }

    /** Clears a client agent's stored cluster ID. Blocks until it is written. */
    void forgetCluster() {
        if (binding != null) {
            binding.forget();
        }
    }

    /** Looks for other datacenters from now on. */
    void start() {
        if (datacenters != null) {
            datacenters.start();
        }
    }

    /** The servers, as this agent asks them. */
    ServerClient servers(Metrics metrics) {
        var asked = new MeteredServers(router, metrics, server == null);
        return new AnyDatacenter(config.wan().translateAddrs() ? new WanAddresses(asked) : asked);
    }

    /** The servers of other datacenters; none where no other is configured. */
    List<Member> wanMembers() {
        return datacenters == null ? List.of() : datacenters.members();
    }

    /** Why another datacenter can't be reached, if it or this one refuses. */
    Optional<String> refusedDatacenter() {
        return datacenters == null ? Optional.empty() : datacenters.refused();
    }

    int datacenters() {
        return 1 + (datacenters == null ? 0 : datacenters.names().size());
    }
}
