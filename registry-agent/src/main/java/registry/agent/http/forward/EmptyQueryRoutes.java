package registry.agent.http.forward;

import java.util.List;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.rpc.ApiResponse;
import registry.rpc.RouteFlag;
import registry.server.catalog.CoordinateEndpoint;

/**
 * The queries for configuration entries, gateways and cluster peerings, which never have results.
 *
 * <p>They must still block and return the query headers, or a client that watches them would poll in a busy loop. Each
 * runs the servers' query for coordinates, whose result never changes either.
 */
record EmptyQueryRoutes(ForwardingHandler forwarder) {
    void addTo(RouteTable.Builder table) {
        RouteTable.Builder routes = table.with(RequiredPermission.SERVERS, RouteFlag.READ);
        routes.add("GET", "/v1/config/", r -> query(r, configEntries(r)));
        routes.add("GET", "/v1/peerings", r -> query(r, ApiResponse.json(r, List.of())));
        routes.add(
                "GET", "/v1/catalog/gateway-services/", r -> query(r, ApiResponse.json(r, null)), RouteFlag.NAMESPACED);
    }

    private ApiResponse query(ApiRequest request, ApiResponse result) throws InterruptedException {
        return result.withAll(forwarder.readHeaders(CoordinateEndpoint.NODES, request));
    }

    private static ApiResponse configEntries(ApiRequest request) {
        String[] kindAndName = request.rest().split("/", 2);
        if (kindAndName.length == 1) {
            return ApiResponse.json(request, List.of());
        }
        return ApiResponse.text(
                404, "Config entry not found for \"%s\" / \"%s\"".formatted(kindAndName[0], kindAndName[1]));
    }
}
