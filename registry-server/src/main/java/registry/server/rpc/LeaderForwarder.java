package registry.server.rpc;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import registry.api.ApiException;
import registry.api.Member;
import registry.common.net.IpAddresses;
import registry.rpc.ApiResponse;
import registry.rpc.Datacenters;
import registry.rpc.Freshness;
import registry.rpc.RemoteServer;
import registry.rpc.RetryingServerClient;
import registry.rpc.RpcProtocols;
import registry.rpc.RpcRoute;
import registry.rpc.RpcTarget;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.transport.PeerDialer;
import registry.rpc.transport.Protocol;
import registry.rpc.transport.Transport;

/**
 * The request router of a server. It routes requests from this process and from client agents.
 *
 * <ul>
 *   <li>Writes and non-stale reads go to the leader. If the leader is unknown or unreachable, they are relayed through
 *       another server.
 *   <li>Stale reads are served locally. If this server has fallen behind, they go to another server that is
 *       {@linkplain Freshness#CURRENT current}, provided that there is one.
 * </ul>
 */
public final class LeaderForwarder extends RetryingServerClient {
    private static final long MAX_RECONNECT_DELAY_MILLIS = 500;
    private static final long CHECK_INTERVAL_MILLIS = 200;

    /**
     * The number of times that {@code checkServers} aborts pending requests after a leader change. One abort is not
     * enough, because it can miss a request that is being sent to the old leader at the same moment.
     */
    private static final int ABANDON_CHECKS = 3;

    private final ServerClient local;
    private final Transport transport;
    private final String self;
    private final Protocol protocol;
    private final String nodeId;
    private final Datacenters datacenters;
    private final RpcRoute.Lookup routes;
    private final RpcTarget localTarget;

    /** The other voters and the leader, by RPC address. */
    private final Map<String, OtherServer> others = new ConcurrentHashMap<>();

    /**
     * The server that serves stale reads while this server is behind. It is null if this server is up to date, or if no
     * other server is known to be up to date.
     */
    private volatile @Nullable OtherServer substitute;

    /**
     * Whether the cluster has more than one voter. If it does not, writes need no request IDs, because they are never
     * retried on another server.
     */
    private volatile boolean hasOthers = true;

    // These fields are used only by checkServers.
    private Optional<String> lastLeader = Optional.empty();
    private int checksToAbandon;

    /** The connection to another server. */
    private final class OtherServer {
        /** The client for requests that the other server must handle itself. */
        final RemoteServer direct;

        /** The client for requests that the other server may forward to the leader. */
        final RemoteServer relay;

        /** Whether the other server reported {@code Freshness.CURRENT} in the last {@link #probe}. */
        volatile boolean reportedCurrent;

        OtherServer(String address) {
            InetSocketAddress socketAddress = IpAddresses.socketAddress(address);
            PeerDialer dialer = transport.dial("", protocol, () -> socketAddress, MAX_RECONNECT_DELAY_MILLIS);
            direct = new RemoteServer(address, dialer, true);
            relay = new RemoteServer(address, dialer, false);
        }

        void probe() {
            direct.requestStatus(
                    (status, _) -> reportedCurrent = status.freshness() == Freshness.CURRENT,
                    () -> reportedCurrent = false);
        }

        /**
         * Starts the connection's read timeout if requests are pending. A connection with only parked queries counts as
         * idle, so a hung server would otherwise be noticed much later.
         */
        void probeIfAwaited() {
            if (direct.hasRetriableRequests() || relay.hasRetriableRequests()) {
                direct.requestStatus((_, _) -> {}, () -> {});
            }
        }

        boolean isCurrent() {
            return reportedCurrent && direct.isConnected();
        }
    }

    /**
     * Creates a forwarder and starts its health checks.
     *
     * @param local the server of this process
     * @param transport the transport that connects to the other servers
     * @param address this server's own address, as {@code local} reports it when it is the leader
     * @param datacenters the other datacenters
     * @param routes the lookup that resolves the route names in incoming requests
     */
    public LeaderForwarder(
            ServerClient local,
            Transport transport,
            String nodeId,
            String address,
            Datacenters datacenters,
            RpcRoute.Lookup routes) {
        this.local = local;
        this.transport = transport;
        this.self = address;
        this.localTarget = RpcTarget.local(local);
        this.protocol = RpcProtocols.lanClient(nodeId, connection -> {});
        this.nodeId = nodeId;
        this.datacenters = datacenters;
        this.routes = routes;
        startHealthChecks();
    }

    @Override
    protected long checkServers(boolean idle) {
        List<String> voters = local.peers();
        Optional<String> leader = local.leaderAddress();
        hasOthers = voters.size() > 1;
        connect(voters, leader);
        abandonFormerLeaders(leader);
        boolean isCurrent = local.freshness() == Freshness.CURRENT;
        if (isCurrent) {
            substitute = null;
            others.values().forEach(other -> other.reportedCurrent = false);
            others.values().forEach(OtherServer::probeIfAwaited);
        } else {
            findSubstitute();
        }
        return idle && isCurrent && checksToAbandon == 0 ? IDLE_CHECK_INTERVAL_MILLIS : CHECK_INTERVAL_MILLIS;
    }

    /**
     * Connects to every voter in advance. If a firewall later blocks new connections, this server can still reach any
     * future leader and relay requests for other servers.
     */
    private void connect(List<String> voters, Optional<String> leader) {
        for (String voter : voters) {
            if (!voter.equals(self)) {
                others.computeIfAbsent(voter, OtherServer::new);
            }
        }
        others.forEach((address, other) -> {
            if (!voters.contains(address) && !leader.equals(Optional.of(address))) {
                others.remove(address);
                other.direct.close();
            }
        });
    }

    /**
     * Aborts the requests that may be waiting for a former leader, so that they are retried. The former leader may be
     * frozen and never respond.
     */
    private void abandonFormerLeaders(Optional<String> leader) {
        if (!leader.equals(lastLeader)) {
            lastLeader = leader;
            checksToAbandon = ABANDON_CHECKS;
        }
        if (checksToAbandon > 0 && leader.isPresent()) {
            checksToAbandon--;
            others.forEach((address, other) -> {
                other.relay.abandon();
                if (!address.equals(leader.get())) {
                    other.direct.abandon();
                }
            });
        }
    }

    /** Chooses an up-to-date server for stale reads, and moves blocked stale reads to it. */
    private void findSubstitute() {
        others.values().forEach(OtherServer::probe);
        OtherServer previous = substitute;
        if (previous == null || !previous.isCurrent()) {
            substitute = others.values().stream()
                    .filter(OtherServer::isCurrent)
                    .findAny()
                    .orElse(null);
            if (previous != null) {
                previous.direct.abandon();
            }
        }
        if (substitute != null) {
            local.abandonBlockedReads();
        }
    }

    /**
     * Returns the RPC service for the agents and servers of this datacenter.
     *
     * @param isImporting whether requests must be rejected because Consul's data has not been imported yet
     */
    public Protocol service(BooleanSupplier isImporting) {
        return new RpcServer(local, this, () -> null, datacenters, routes, isImporting).service(nodeId);
    }

    /**
     * Returns the RPC service for the servers of other datacenters. Their requests are never forwarded to a third
     * datacenter.
     *
     * @param self supplies the member entry with which this server identifies itself to those servers
     * @param isImporting see {@link #service}
     */
    public Protocol wanService(String datacenter, Supplier<Member> self, BooleanSupplier isImporting) {
        return new RpcServer(local, this, () -> self.get(), Datacenters.NONE, routes, isImporting)
                .wanService(datacenter);
    }

    @Override
    public @Nullable ApiResponse tryQuery(ServerRequest request) {
        return request.datacenter().isEmpty() && substitute == null ? local.tryQuery(request) : null;
    }

    @Override
    public List<String> datacenters() {
        return datacenters.names();
    }

    @Override
    public Optional<String> leaderAddress() {
        return local.leaderAddress();
    }

    @Override
    public List<String> peers() {
        return local.peers();
    }

    @Override
    public Optional<String> clusterProblem() {
        return local.clusterProblem();
    }

    @Override
    public Freshness freshness() {
        return local.freshness();
    }

    @Override
    public void close() {
        super.close();
        others.values().forEach(other -> other.direct.close());
    }

    @Override
    @SuppressWarnings("ReferenceEquality")
    protected RpcTarget selectServer(boolean allowStale, @Nullable RpcTarget lastFailed) {
        OtherServer current = substitute;
        if (allowStale && current != null && current.direct != lastFailed) {
            return current.direct;
        }
        Optional<String> leader = local.leaderAddress();
        if ((allowStale && lastFailed != localTarget) || leader.equals(Optional.of(self))) {
            return localTarget;
        }
        if (leader.isEmpty()) {
            return anyRelay().orElse(localTarget);
        }
        // Try the leader directly first. Relay through another server only if that attempt failed
        // and the leader is not connected. The relaying server makes only one attempt, so it does
        // not relay the request again, and no loop can form.
        RemoteServer direct = others.computeIfAbsent(leader.get(), OtherServer::new).direct;
        return direct == lastFailed && !direct.isConnected() ? anyRelay().orElse(direct) : direct;
    }

    /** Returns a random connected server to relay a request to the leader, or empty if no server is connected. */
    private Optional<RpcTarget> anyRelay() {
        List<RemoteServer> relays = others.values().stream()
                .map(other -> other.relay)
                .filter(RemoteServer::isConnected)
                .toList();
        return relays.isEmpty()
                ? Optional.empty()
                : Optional.of(relays.get(ThreadLocalRandom.current().nextInt(relays.size())));
    }

    @Override
    public ApiResponse call(ServerRequest request, int leaderWaitMillis) throws InterruptedException {
        if (!request.datacenter().isEmpty()) {
            RetryingServerClient remote = datacenters.in(request.datacenter());
            return remote.call(request.in(""), leaderWaitMillis);
        }
        // If leaderWaitMillis is 0, the request may have been relayed by a server that does not
        // know the leader. If this server does not know the leader either, handle the request
        // locally, because relaying it again could create a loop.
        return leaderWaitMillis == 0 && local.leaderAddress().isEmpty()
                ? local.call(request)
                : super.call(request, leaderWaitMillis);
    }

    @Override
    protected ApiException noServerError() {
        return ApiException.noLeader();
    }

    @Override
    protected int maxServerLeaderWaitMillis() {
        return 0;
    }

    @Override
    protected boolean requiresRequestIds() {
        return hasOthers;
    }
}
