package registry.server.health.summary;

import java.util.List;
import registry.api.ApiException;
import registry.api.BackendStatus;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.rpc.ServerRequest;
import registry.server.rpc.ReadPlan;
import registry.server.rpc.ServerRoute;
import registry.server.state.State;

/**
 * Serves {@code GET /v1/health/haproxy/SERVICE}. The route is unfiltered, because the token of a service cannot read
 * the reports, which describe other services too.
 */
record BackendStatusEndpoint(HealthSummarizer summarizer, String datacenter) {
    static final List<ServerRoute<BackendStatusEndpoint>> ROUTES = List.of(ServerRoute.unfilteredQuery(
            "/v1/health/haproxy/", BackendStatusEndpoint::authorize, BackendStatusEndpoint::read, "node", "instance"));

    private void authorize(State state, Authorizer caller, ServerRequest request) {
        caller.require(Permission.read(Resource.SERVICE, request.name("service name")));
        caller.require(Permission.read(Resource.NODE, request.first("node")));
    }

    private ReadPlan read(ServerRequest request) {
        String service = request.name("service name");
        String node = request.first("node");
        String serviceId = request.first("instance");
        if (node.isEmpty() || serviceId.isEmpty()) {
            throw ApiException.badRequest("Missing node or instance parameter");
        }
        return ReadPlan.now((state, caller) -> new BackendStatuses(state, datacenter, service, node, serviceId)
                .in(summarizer.balancers(state)).stream()
                        .map(each -> caller.allows(Permission.read(Resource.NODE, each.node()))
                                ? each
                                : new BackendStatus("", each.backend(), each.state()))
                        .toList());
    }
}
