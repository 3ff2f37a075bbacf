package registry.agent.http.forward;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Stream;
import registry.agent.gossip.Membership;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteHandler;
import registry.agent.http.route.RouteTable;
import registry.api.Member;
import registry.api.RaftConfiguration;
import registry.api.RaftConfiguration.RaftServer;
import registry.common.acl.Resource;
import registry.common.net.IpAddresses;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.RouteFlag;
import registry.rpc.RpcRoute;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.operator.OperatorEndpoint;
import registry.server.operator.StatusEndpoint;

/**
 * The status, datacenter and Raft configuration endpoints, most of which use this agent's own view of the servers.
 * Compatible with Consul 1.9.8.
 */
record OperatorRoutes(
        ServerClient serverClient, ForwardingHandler forwarder, Membership membership, String datacenter) {
    private static final String RAFT_PROTOCOL_VERSION = "3";

    /** The order of the members at one address, which a renamed or replaced server shares with its predecessor. */
    private static final Comparator<Member> CURRENT_SERVER_FIRST =
            Comparator.comparingInt(member -> switch (member.status()) {
                case Member.ALIVE -> 0;
                case Member.FAILED -> 1;
                default -> 2;
            });

    void addTo(RouteTable.Builder table) {

        table.with(RequiredPermission.read(Resource.OPERATOR), RouteFlag.FORWARDED)
                .add(
                        OperatorEndpoint.RAFT_CONFIGURATION.method(),
                        OperatorEndpoint.RAFT_CONFIGURATION.path(),
                        this::raftConfiguration);
        RouteTable.Builder open = table.with(RequiredPermission.NONE);
        open.add("GET", "/v1/catalog/datacenters", r -> ApiResponse.json(r, datacenters()));
        // Tools such as Datadog's check fail on a datacenter that is listed without coordinates.
        open.add("GET", "/v1/coordinate/datacenters", r -> ApiResponse.json(r, List.of()));
        open.add(
                "GET",
                "/v1/status/leader",
                status(servers -> servers.leaderAddress().orElse(""), StatusEndpoint.LEADER));
        open.add("GET", "/v1/status/peers", status(ServerClient::peers, StatusEndpoint.PEERS));
    }

    /** Returns the local datacenter, followed by the others in order of round-trip time. */
    private List<String> datacenters() {
        return Stream.concat(Stream.of(datacenter), serverClient.datacenters().stream())
                .toList();
    }

    /**
     * Creates a handler for a status endpoint.
     *
     * @param localView returns this agent's view of the local datacenter
     * @param route the RPC to use for a remote datacenter
     */
    private RouteHandler status(Function<ServerClient, Object> localView, RpcRoute route) {
        return request -> {
            if (forwarder.isForLocalDatacenter(request)) {
                return ApiResponse.json(request, localView.apply(serverClient));
            }
            // Like the local view, the response needs neither a valid token nor a leader.
            var query = ServerRequest.of(route, Credential.NONE).with(Consistency.STALE);
            return ApiResponse.json(forwarder.servers(request).call(query).body());
        };
    }

    private ApiResponse raftConfiguration(ApiRequest request) throws InterruptedException {
        return request.query().has("stale") && forwarder.isForLocalDatacenter(request)
                ? ApiResponse.json(request, localRaftConfiguration())
                : forwarder.forward(OperatorEndpoint.RAFT_CONFIGURATION, request);
    }

    /** Returns the Raft voters known to this agent. This works even if the cluster has no leader. */
    private RaftConfiguration localRaftConfiguration() {
        Optional<String> leader = serverClient.leaderAddress();
        var rows = new ArrayList<RaftServer>();
        for (String address : serverClient.peers()) {
            Optional<Member> server = membership.members().stream()
                    .filter(member -> address.equals(rpcAddress(member)))
                    .min(CURRENT_SERVER_FIRST);
            String id = server.map(member -> member.tags().get("id")).orElse("");
            String node = server.map(Member::name).orElse("(unknown)");
            boolean isLeader = leader.equals(Optional.of(address));
            rows.add(new RaftServer(id, node, address, isLeader, RAFT_PROTOCOL_VERSION, /* voter= */ true));
        }
        return new RaftConfiguration(rows, 0);
    }

    private static String rpcAddress(Member member) {
        String port = member.tags().getOrDefault("port", "0");
        return IpAddresses.withPort(member.addr(), Integer.parseInt(port));
    }
}
