package registry.agent.http.local;

import java.util.Optional;
import java.util.function.Supplier;
import registry.agent.config.AgentConfig;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.api.ErrorTexts;
import registry.common.net.IpAddresses;
import registry.rpc.ApiResponse;
import registry.rpc.Freshness;
import registry.rpc.ServerClient;

/**
 * Serves {@code GET /v1/agent/ready} for readiness probes. The route needs no token and reads only local state, so it
 * never waits for another host.
 *
 * <p>A rolling restart stops the next server as soon as the restarted server is ready. To preserve the quorum, a server
 * is therefore ready only when it is a voter and has caught up with the leader. A client agent is not ready while its
 * node name is reserved, so that an automated replacement of hosts stops at the first one.
 *
 * @param rpcAddress the advertised RPC address of this server as {@code ip:port}; empty on a client agent
 * @param nameProblem see {@link registry.agent.local.LocalState#nameProblem}
 */
record ReadinessRoute(ServerClient servers, Optional<String> rpcAddress, Supplier<Optional<String>> nameProblem) {
    static ReadinessRoute of(AgentConfig config, ServerClient servers, Supplier<Optional<String>> nameProblem) {
        String address = IpAddresses.withPort(
                config.addresses().advertise(), config.ports().server());
        return new ReadinessRoute(
                servers, config.node().server() ? Optional.of(address) : Optional.empty(), nameProblem);
    }

    void addTo(RouteTable.Builder table) {
        table.with(RequiredPermission.NONE).add("GET", "/v1/agent/ready", _ -> check());
    }

    ApiResponse check() {
        if (servers.leaderAddress().isEmpty()) {
            return ApiResponse.text(503, ErrorTexts.NO_LEADER);
        }
        if (rpcAddress.isPresent()) {
            if (servers.freshness() != Freshness.CURRENT) {
                return ApiResponse.text(503, "Server has not caught up with the leader");
            }
            if (!servers.peers().contains(rpcAddress.get())) {
                return ApiResponse.text(503, "Server is not a voter");
            }
        } else {
            Optional<String> problem = nameProblem.get();
            if (problem.isPresent()) {
                return ApiResponse.text(503, "Node is not registered: " + problem.get());
            }
        }
        return ApiResponse.text(200, "Ready");
    }
}
