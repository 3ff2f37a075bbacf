package registry.server.operator;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.api.ApiException;
import registry.api.AutopilotConfig;
import registry.api.AutopilotState;
import registry.api.OperatorUsage;
import registry.api.RaftConfiguration;
import registry.api.RaftConfiguration.RaftServer;
import registry.api.compat.RequestBodyDecoder;
import registry.api.json.Json;
import registry.common.acl.AccessLevel;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.rpc.ServerRequest;
import registry.server.autopilot.AutopilotHealth;
import registry.server.autopilot.AutopilotHealth.ServerHealth;
import registry.server.autopilot.AutopilotHealthMonitor;
import registry.server.autopilot.AutopilotTable;
import registry.server.catalog.CatalogTable;
import registry.server.health.UiEndpoint;
import registry.server.raft.Consensus;
import registry.server.rpc.Proposer;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;
import tools.jackson.databind.node.ObjectNode;

/**
 * The {@code /v1/operator} endpoints for Raft peers, Autopilot and usage. The endpoints that exist in Consul 1.9.8 are
 * modeled on that version.
 */
public record OperatorEndpoint(
        Proposer proposer, Consensus consensus, AutopilotHealthMonitor autopilot, String datacenter) {
    private static final String AUTOPILOT = "/v1/operator/autopilot/";
    private static final String RAFT = "/v1/operator/raft/";

    /**
     * The route that returns the Raft configuration. With {@code ?stale}, the agent responds from its local view if the
     * request is for its own datacenter.
     */
    public static final ServerRoute<OperatorEndpoint> RAFT_CONFIGURATION = ServerRoute.leaderQuery(
                    "GET", RAFT + "configuration", OperatorEndpoint::servers)
            .with(RouteFlag.AGENT_HANDLER);

    public static final ServerRoute<OperatorEndpoint> AUTOPILOT_STATE =
            ServerRoute.leaderQuery("GET", AUTOPILOT + "state", OperatorEndpoint::state);

    public static final List<ServerRoute<OperatorEndpoint>> ROUTES = List.of(
            RAFT_CONFIGURATION,
            ServerRoute.leaderQuery("GET", AUTOPILOT + "health", OperatorEndpoint::health),
            ServerRoute.write("DELETE", RAFT + "peer", OperatorEndpoint::removePeer, "id", "address")
                    .with(RouteFlag.RAFT_OPERATION),
            ServerRoute.write("POST", RAFT + "transfer-leader", OperatorEndpoint::transfer, "id")
                    .with(RouteFlag.RAFT_OPERATION),
            ServerRoute.leaderQuery("GET", AUTOPILOT + "configuration", OperatorEndpoint::configuration),
            ServerRoute.write("PUT", AUTOPILOT + "configuration", OperatorEndpoint::setConfiguration, "cas"),
            AUTOPILOT_STATE,
            ServerRoute.leaderQuery("GET", "/v1/operator/usage", OperatorEndpoint::usage));

    private static final String RAFT_PROTOCOL_VERSION = "3";
    private static final int UNHEALTHY_STATUS = 429;

    private void requireAccessOnLeader(Authorizer caller, AccessLevel access) {
        caller.require(new Permission(Resource.OPERATOR, access, ""));
        if (!consensus.isReadyLeader()) {
            throw ApiException.noLeader();
        }
    }

    ApiResponse servers(State state, Authorizer caller, ServerRequest request) {
        requireAccessOnLeader(caller, AccessLevel.READ);
        List<RaftServer> servers = new ArrayList<>();
        for (Consensus.Peer peer : consensus.peers()) {
            String node = peer.node().isEmpty() ? "(unknown)" : peer.node();
            var server =
                    new RaftServer(peer.id(), node, peer.address(), peer.leader(), RAFT_PROTOCOL_VERSION, peer.voter());
            servers.add(server);
        }
        return ApiResponse.json(request, new RaftConfiguration(servers, 0));
    }

    /**
     * Removes a Raft peer by ID or address.
     *
     * <p>After a server's disk has been wiped, its old and new Raft IDs can both be in the configuration with the same
     * node ID and address. If several peers match, this method therefore prefers an unresponsive one.
     */
    ApiResponse removePeer(State state, Authorizer caller, ServerRequest request) {
        String id = request.first("id");
        String address = request.first("address");
        boolean byId = !id.isEmpty();
        if (!byId && address.isEmpty()) {
            throw ApiException.badRequest("Bad request: Must specify either ?id with the server's ID or ?address with"
                    + " IP:port of peer to remove");
        }
        if (byId && !address.isEmpty()) {
            throw ApiException.badRequest("Bad request: Must specify only one of ?id or ?address");
        }
        requireAccessOnLeader(caller, AccessLevel.WRITE);
        List<Consensus.FollowerProgress> matches = consensus.progress().stream()
                .filter(follower -> byId
                        ? follower.peer().id().equals(id) || follower.raftId().equals(id)
                        : follower.peer().address().equals(address))
                .toList();
        if (matches.isEmpty()) {
            throw ApiException.rejected(
                    "%s \"%s\" was not found in the Raft configuration", byId ? "id" : "address", byId ? id : address);
        }
        Consensus.FollowerProgress peer = matches.stream()
                .filter(follower -> !follower.responsive())
                .findFirst()
                .orElse(matches.getFirst());
        consensus.removePeer(peer.raftId());
        return ApiResponse.empty(200);
    }

    ApiResponse transfer(State state, Authorizer caller, ServerRequest request) {
        requireAccessOnLeader(caller, AccessLevel.WRITE);
        consensus.transferLeadership(request.first("id"));
        return ApiResponse.json(request, Map.of("Success", true));
    }

    /**
     * Returns the number of nodes, services and instances in the catalog. Consul added this endpoint after version 1.9.
     */
    ApiResponse usage(State state, Authorizer caller, ServerRequest request) {
        requireAccessOnLeader(caller, AccessLevel.READ);
        UiEndpoint.Counts all = UiEndpoint.count(state);
        int billable = all.serviceInstances()
                - CatalogTable.instancesOf(state, "consul").size();
        var counts = new OperatorUsage.Counts(all.nodes(), all.services(), all.serviceInstances(), Map.of(), billable);
        return ApiResponse.json(request, new OperatorUsage(Map.of(datacenter, counts), state.index(), 0, true));
    }

    ApiResponse configuration(State state, Authorizer caller, ServerRequest request) {
        requireAccessOnLeader(caller, AccessLevel.READ);
        return ApiResponse.json(request, autopilot.config());
    }

    ApiResponse setConfiguration(State state, Authorizer caller, ServerRequest request) {
        AutopilotConfig config = RequestBodyDecoder.read(request.body(), OperatorEndpoint::parseConfig);
        boolean conditional = request.has("cas");
        long cas = conditional ? parseCas(request.first("cas")) : 0;
        caller.require(Permission.write(Resource.OPERATOR, ""));
        AutopilotTable.Verb verb = conditional ? AutopilotTable.Verb.CAS : AutopilotTable.Verb.SET;
        return ApiResponse.json(request, proposer.propose(new AutopilotTable.Write(config, verb, cas)));
    }

    private static long parseCas(String text) {
        try {
            return Long.parseUnsignedLong(text);
        } catch (NumberFormatException e) {
            throw ApiException.badRequest("Bad request: Error parsing cas value: " + text);
        }
    }

    private static AutopilotConfig parseConfig(RequestBodyDecoder body) {
        AutopilotConfig config = body.record(AutopilotConfig.class);
        if (config.lastContactThreshold().isNegative()
                || config.serverStabilizationTime().isNegative()) {
            throw ApiException.badRequest(
                    "Bad request: LastContactThreshold and ServerStabilizationTime must not be negative");
        }
        return config;
    }

    ApiResponse health(State state, Authorizer caller, ServerRequest request) {
        requireAccessOnLeader(caller, AccessLevel.READ);
        AutopilotHealth health = autopilot.evaluate();
        ObjectNode response = Json.mapper().valueToTree(health);
        for (int i = 0; i < health.servers().size(); i++) {
            var server = (ObjectNode) response.path("Servers").get(i);
            Instant since = health.servers().get(i).stableSince();
            server.put("StableSince", since.truncatedTo(ChronoUnit.SECONDS).toString());
            server.set("SerfStatus", server.remove("Status"));
            server.remove("Meta");
        }
        return ApiResponse.json(request, response).withStatus(health.healthy() ? 200 : UNHEALTHY_STATUS);
    }

    ApiResponse state(State state, Authorizer caller, ServerRequest request) {
        requireAccessOnLeader(caller, AccessLevel.READ);
        AutopilotHealth health = autopilot.evaluate();
        String leader = "";
        var servers = new TreeMap<String, AutopilotState.Server>();
        var voters = new ArrayList<String>();
        for (ServerHealth server : health.servers()) {
            servers.put(server.id(), stateOf(server));
            if (server.leader()) {
                leader = server.id();
            }
            if (server.voter()) {
                voters.add(server.id());
            }
        }
        int tolerance = health.failureTolerance();
        return ApiResponse.json(
                request, new AutopilotState(health.healthy(), tolerance, tolerance, leader, servers, voters));
    }

    private static AutopilotState.Server stateOf(ServerHealth server) {
        return new AutopilotState.Server(
                server.id(),
                server.name(),
                server.address(),
                server.version(),
                server.lastContact(),
                server.lastTerm(),
                server.lastIndex(),
                server.healthy(),
                server.stableSince().toString(),
                server.meta(),
                /* nodeStatus= */ server.status(),
                /* status= */ server.leader() ? "leader" : server.voter() ? "voter" : "non-voter",
                /* nodeType= */ "voter",
                /* readReplica= */ false);
    }
}
