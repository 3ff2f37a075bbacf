package registry.agent.http.local;

import static java.nio.charset.StandardCharsets.UTF_8;

import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.agent.metrics.Metrics;
import registry.common.acl.Resource;
import registry.rpc.ApiResponse;

/** The {@code /v1/agent/metrics} and {@code /v1/agent/host} endpoints, compatible with Consul 1.9.8. */
record AgentMetricsRoutes(Metrics metrics) {
    private static final String PROMETHEUS = "text/plain; version=0.0.4; charset=utf-8";

    void addTo(RouteTable.Builder table) {
        table.with(RequiredPermission.read(Resource.AGENT)).add("GET", "/v1/agent/metrics", this::metrics);
        table.with(RequiredPermission.read(Resource.OPERATOR))
                .add("GET", "/v1/agent/host", r -> ApiResponse.json(r, HostInfo.collect()));
    }

    private ApiResponse metrics(ApiRequest request) {
        if (request.query().first("format").equals("prometheus")
                || ApiResponse.isAccepted(request.header("Accept"), "application/openmetrics-text")) {
            return metrics.isPrometheusEnabled()
                    ? ApiResponse.json(metrics.prometheus().getBytes(UTF_8)).withContentType(PROMETHEUS)
                    : ApiResponse.text(415, "Prometheus is not enabled since its retention time is not positive");
        }
        return ApiResponse.json(request, metrics.report());
    }
}
