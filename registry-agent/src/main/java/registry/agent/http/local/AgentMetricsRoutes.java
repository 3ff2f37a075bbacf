package registry.agent.http.local;

import static java.nio.charset.StandardCharsets.UTF_8;

import registry.agent.http.route.Need;
import registry.agent.http.route.Request;
import registry.agent.http.route.RouteTable;
import registry.agent.metrics.Metrics;
import registry.server.acl.policy.Resource;
import registry.rpc.Answer;

/**
 * {@code /v1/agent/metrics} and {@code /v1/agent/host}: the process and its machine. Source: Consul
 * 1.9.8.
 */
record AgentMetricsRoutes(Metrics metrics) {
    private static final String PROMETHEUS = "text/plain; version=0.0.4; charset=utf-8";

    void addTo(RouteTable.Builder table) {
        table.with(Need.read(Resource.AGENT)).add("GET", "/v1/agent/metrics", this::metrics);
        table.with(Need.read(Resource.OPERATOR))
                .add("GET", "/v1/agent/host", r -> Answer.json(r, HostFacts.collect()));
    }

    private Answer metrics(Request request) {
        String accept = request.header("Accept");
        if (request.query().first("format").equals("prometheus")
                || accept != null && accept.startsWith("application/openmetrics-text")) {
            return metrics.isForPrometheus()
                    ? Answer.json(metrics.prometheus().getBytes(UTF_8)).withContentType(PROMETHEUS)
                    : Answer.text(
                            415,
                            "Prometheus is not enabled since its retention time is not positive");
        }
        return Answer.json(request, metrics.finished());
    }
}
