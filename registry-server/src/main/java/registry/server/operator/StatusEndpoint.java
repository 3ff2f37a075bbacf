package registry.server.operator;

import java.util.List;
import registry.rpc.ServerClient;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;

/**
 * The endpoint that reports the leader and the voters to agents in other datacenters. Those agents use it for
 * {@code /v1/status/leader?dc=} and {@code /v1/status/peers?dc=}.
 *
 * @param server the server in this process
 */
public record StatusEndpoint(ServerClient server) {
    /** The route that returns the leader's RPC address. */
    public static final ServerRoute<StatusEndpoint> LEADER = ServerRoute.query(
            "Status.Leader",
            (endpoint, _) ->
                    ReadPlan.now((_, _) -> endpoint.server.leaderAddress().orElse("")));

    /** The route that returns the RPC addresses of the voters. */
    public static final ServerRoute<StatusEndpoint> PEERS =
            ServerRoute.query("Status.Peers", (endpoint, _) -> ReadPlan.now((_, _) -> endpoint.server.peers()));

    public static final List<ServerRoute<StatusEndpoint>> ROUTES = List.of(LEADER, PEERS);
}
