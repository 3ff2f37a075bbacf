package registry.agent.metrics;

import java.util.List;
import registry.api.ApiException;
import registry.api.AutopilotState;
import registry.api.HealthSummary;
import registry.api.json.Json;
import registry.rpc.Consistency;
import registry.rpc.ServerClient;
import registry.rpc.ServerRequest;
import registry.server.health.UiEndpoint;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.operator.OperatorEndpoint;

/** Gauges for the size of this server's state store and, on the leader, for Autopilot and service health. */
public record StateGauges(ServerClient server, String datacenter) implements Metrics.Gauges {
    private static final ServerRequest COUNTS =
            ServerRequest.of(UiEndpoint.COUNTS).with(Consistency.STALE);

    private static final ServerRequest SERVERS = ServerRequest.of(OperatorEndpoint.AUTOPILOT_STATE);

    private static final ServerRequest SUMMARY = ServerRequest.of(HealthSummaryEndpoint.SUMMARY);

    /**
     * Reports the gauges in order and stops at the first query that fails. On a follower, for example, the leader-only
     * gauges are omitted.
     */
    @Override
    public void read(Sink sink) {
        try {
            var counts = Json.read(server.call(COUNTS).body(), UiEndpoint.Counts.class);
            var labels = new String[] {"datacenter", datacenter};
            sink.put("state.kv_entries", counts.kvEntries(), labels);
            sink.put("state.nodes", counts.nodes(), labels);
            sink.put("state.service_instances", counts.serviceInstances(), labels);
            sink.put("state.services", counts.services(), labels);
            var health = Json.read(server.call(SERVERS).body(), AutopilotState.class);
            sink.put("autopilot.healthy", health.healthy() ? 1 : 0);
            sink.put("autopilot.failure_tolerance", health.failureTolerance());
            readHealth(sink);
        } catch (ApiException notTheLeader) {
            return;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Reports whether the cluster is healthy, and how many services are down, flapping, degraded or in maintenance. */
    private void readHealth(Sink sink) throws InterruptedException {
        HealthSummary summary = Json.read(server.call(SUMMARY).body(), HealthSummary.class);
        sink.put("health.healthy", summary.state() == HealthSummary.State.HEALTHY ? 1 : 0);
        for (var state : List.of("down", "flapping", "degraded", "maintenance")) {
            sink.put(
                    "health.services",
                    summary.serviceStates().stream()
                            .filter(service -> service.state().jsonValue().equals(state))
                            .count(),
                    "state",
                    state);
        }
    }
}
