package registry.server.catalog;

import java.util.List;
import registry.api.compat.RequestBodyDecoder;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;
import registry.rpc.ServerRequest;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;

/**
 * The {@code /v1/coordinate} endpoints. Network coordinates are not implemented, so the responses match those of a
 * Consul cluster that has not measured any yet. The endpoints exist because monitoring tools such as Netdata and
 * Datadog discard all their other data if these requests fail.
 */
public record CoordinateEndpoint() {
    /**
     * The key of the index that blocking queries wait on. No command advances this index, so a coordinate update never
     * wakes a blocking query.
     */
    private static final String INDEX_KEY = "coordinates";

    public static final ServerRoute<CoordinateEndpoint> NODES =
            ServerRoute.query("/v1/coordinate/nodes", CoordinateEndpoint::nodes);

    public static final List<ServerRoute<CoordinateEndpoint>> ROUTES = List.of(
            NODES,
            ServerRoute.query("/v1/coordinate/node/", CoordinateEndpoint::node),
            ServerRoute.write("PUT", "/v1/coordinate/update", CoordinateEndpoint::update));

    private ReadPlan nodes(ServerRequest request) {
        return ReadPlan.of(INDEX_KEY, (_, _) -> List.of());
    }

    private ReadPlan node(ServerRequest request) {
        return ReadPlan.of(INDEX_KEY, (_, _) -> ApiResponse.empty(404));
    }

    /**
     * Accepts a coordinate update from a caller with {@code node:write} and discards it. The consul-esm daemon sends
     * such an update after every successful ping.
     */
    private ApiResponse update(State state, Authorizer caller, ServerRequest request) {
        String node = RequestBodyDecoder.read(request.body(), body -> {
            body.ignore("Segment", "Coord");
            return body.text("Node");
        });
        caller.require(Permission.write(Resource.NODE, node));
        return ApiResponse.empty(200);
    }
}
