package registry.agent.http.forward;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import registry.agent.gossip.Membership;
import registry.agent.http.route.Handler;
import registry.agent.http.route.Need;
import registry.agent.http.route.Request;
import registry.agent.http.route.RouteTable;
import registry.api.Member;
import registry.common.net.IpText;
import registry.server.acl.policy.Resource;
import registry.server.operator.OperatorEndpoint;
import registry.server.autopilot.RaftServers;
import registry.server.autopilot.RaftServers.RaftServer;
import registry.rpc.Answer;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.rpc.Trait;

/**
 * {@code /v1/status} and some of {@code /v1/operator}: the servers as this agent knows them.
 * Source: Consul 1.9.8.
 */
record OperatorRoutes(
        ServerClient serverClient, ReadHandler reads, Membership membership, String datacenter) {
    private static final String PROTOCOL = "3";

    void addTo(RouteTable.Builder table) {
        reads.pass(table, OperatorEndpoint.ROUTES);
        table.with(Need.read(Resource.OPERATOR), Trait.FORWARDED)
                .add(
                        OperatorEndpoint.SERVERS.method(),
                        OperatorEndpoint.SERVERS.path(),
                        this::raftConfiguration);
        RouteTable.Builder open = table.with(Need.NOTHING);
        open.add("GET", "/v1/catalog/datacenters", r -> Answer.json(r, datacenters()));
        open.add(
                "GET",
                "/v1/status/leader",
                status(ServerClient::leader, ServerRequest.STATUS_LEADER));
        open.add(
                "GET", "/v1/status/peers", status(ServerClient::peers, ServerRequest.STATUS_PEERS));
    }

    /** The own one first, then by distance. */
    private List<String> datacenters() {
        return Stream.concat(Stream.of(datacenter), serverClient.datacenters().stream()).toList();
    }

    /**
     * @param known what this agent knows of its own servers
     * @param method asks those of another datacenter
     */
    private Handler status(Function<ServerClient, Object> known, String method) {
        return request -> {
            ServerClient servers = reads.servers(request);
            return servers == serverClient
                    ? Answer.json(request, known.apply(servers))
                    : Answer.json(servers.read(ServerRequest.now(method, "", Map.of())).body());
        };
    }

    private Answer raftConfiguration(Request request) throws InterruptedException {
        return request.query().has("stale") && reads.servers(request) == serverClient
                ? Answer.json(request, asSeenHere())
                : reads.write(OperatorEndpoint.SERVERS, request);
    }

    /** The voters as this agent knows them, even without a leader. */
    private RaftServers asSeenHere() {
        String leader = serverClient.leader();
        var rows = new ArrayList<RaftServer>();
        for (String address : serverClient.peers()) {
            String id = "";
            String node = "(unknown)";
            for (Member member : membership.members()) {
                if (address.equals(rpcAddress(member))) {
                    id = member.tags().getOrDefault("id", "");
                    node = member.name();
                }
            }
            rows.add(new RaftServer(id, node, address, address.equals(leader), PROTOCOL, true));
        }
        return new RaftServers(rows, 0);
    }

    private static String rpcAddress(Member member) {
        String port = member.tags().getOrDefault("port", "0");
        return IpText.withPort(member.addr(), Integer.parseInt(port));
    }
}
