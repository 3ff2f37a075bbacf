package registry.agent.http.forward;

import java.time.Duration;
import java.util.List;
import java.util.TreeMap;
import registry.agent.http.route.ApiRequest;
import registry.agent.http.route.RequiredPermission;
import registry.agent.http.route.RouteTable;
import registry.api.ApiException;
import registry.api.HealthSummary;
import registry.api.HealthSummary.Problem;
import registry.api.HealthSummary.Subject;
import registry.api.HealthSummary.Symptom;
import registry.api.json.Json;
import registry.common.identity.ServerStatus;
import registry.rpc.ApiResponse;
import registry.rpc.Consistency;
import registry.rpc.RouteFlag;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.health.summary.HealthSummaryEndpoint;

/** The {@code /v1/health/summary} endpoint, which reports the overall health of the cluster. */
record HealthSummaryRoutes(ForwardingHandler forwarder) {
    /** The timeout of an attempt that has a fallback: another attempt, or a known cause to report. */
    private static final Duration ATTEMPT_TIMEOUT = Duration.ofSeconds(1);

    /**
     * The timeout of an attempt without a fallback, which allows for a busy server. Both attempts must fit in the eight
     * seconds that {@code registry status} and the web UI wait.
     */
    private static final Duration FINAL_ATTEMPT_TIMEOUT = Duration.ofSeconds(5);

    void addTo(RouteTable.Builder table) {
        table.with(RequiredPermission.SERVERS, RouteFlag.NAMESPACED).add("GET", "/v1/health/summary", this::summary);
    }

    /**
     * Returns the leader's health summary. If no leader responds in time, falls back to a stale read from any server.
     * That server reports its own view of the cluster, including the reason why there is no leader.
     */
    private ApiResponse summary(ApiRequest request) throws InterruptedException {
        var params = new TreeMap<>(request.query().only("service"));
        if (request.pretty()) {
            params.put(ServerRequest.PRETTY_PARAM, List.of(""));
        }
        var query = ServerRequest.of(HealthSummaryEndpoint.SUMMARY, request.credential(), "", params)
                .withClient(request.clientNetwork());
        ServerClient servers = forwarder.servers(request);

        for (Consistency consistency : List.of(Consistency.DEFAULT, Consistency.STALE)) {
            boolean hasFallback = consistency == Consistency.DEFAULT
                    || servers.clusterProblem().isPresent();
            Duration timeout = hasFallback ? ATTEMPT_TIMEOUT : FINAL_ATTEMPT_TIMEOUT;
            try {
                return ApiResponse.json(
                        servers.call(query.with(consistency), timeout).body());
            } catch (ApiException e) {
                if (e.kind() != ApiException.Kind.NO_LEADER && e.kind() != ApiException.Kind.TIMEOUT) {
                    throw e;
                }
            }
        }
        String reason = servers.clusterProblem().orElse(null);
        if (reason != null) {
            Problem problem = Problem.of(
                            HealthSummary.Kind.NO_LEADER,
                            HealthSummary.State.DOWN,
                            "",
                            "This agent cannot reach a leader",
                            reason)
                    .withId("servers")
                    .withSymptoms(List.of(Symptom.outage(Subject.SERVERS, "")));
            byte[] json = Json.write(HealthSummary.withoutLeader(problem));
            return ApiResponse.json(request.pretty() ? Json.pretty(json) : json);
        }
        if (forwarder.in("").leaderAddress().isPresent()) {
            // This agent reaches its cluster, so advice about its settings would mislead.
            throw new ApiException(
                    ApiException.Kind.NO_LEADER,
                    "No server returned the health summary in time. The servers may be starting, overloaded or unreachable; try again");
        }
        throw new ApiException(
                ApiException.Kind.NO_LEADER,
                "No server with current data is responding to this agent; known servers: %s. They may be overloaded or unreachable. %s"
                        .formatted(servers.peers(), ServerStatus.CONNECTION_ADVICE));
    }
}
