package registry.agent.metrics;

import java.util.List;
import registry.api.ApiException;
import registry.api.AutopilotState;
import registry.api.HealthSummary;
import registry.api.HealthSummary.State;
import registry.api.json.Json;
import registry.rpc.Consistency;
import registry.rpc.Credential;
import registry.rpc.ServerRequest;
import registry.server.Server;
import registry.server.health.UiEndpoint;
import registry.server.health.summary.HealthSummaryEndpoint;
import registry.server.operator.OperatorEndpoint;

/** Gauges for the size of this server's state store, for Autopilot and for service health. */
public record StateGauges(Server server, String datacenter) implements Metrics.Gauges {
    private static final ServerRequest COUNTS = ServerRequest.of(UiEndpoint.COUNTS, Credential.ServerAuthority.INSTANCE)
            .with(Consistency.STALE);

    private static final ServerRequest SERVERS =
            ServerRequest.of(OperatorEndpoint.AUTOPILOT_STATE, Credential.ServerAuthority.INSTANCE);

    private static final ServerRequest SUMMARY =
            ServerRequest.of(HealthSummaryEndpoint.SUMMARY, Credential.ServerAuthority.INSTANCE);

    /**
     * Reports the gauges in order and stops at the first query that fails. On a follower, for example, the leader-only
     * gauges are omitted.
     */
    @Override
    public void read(Sink sink) {
        boolean knowsLeader = server.leaderAddress().isPresent();
        if (!knowsLeader) {
            // Without these values, alerts on Autopilot would resolve when the quorum is lost.
            putAutopilot(sink, /* isHealthy= */ false, /* failureTolerance= */ 0);
        }
        try {
            var counts = Json.read(server.call(COUNTS).body(), UiEndpoint.Counts.class);
            var labels = new String[] {"datacenter", datacenter};
            sink.put("state.kv_entries", counts.kvEntries(), labels);
            sink.put("state.nodes", counts.nodes(), labels);
            sink.put("state.service_instances", counts.serviceInstances(), labels);
            sink.put("state.services", counts.services(), labels);
            if (knowsLeader) {
                var health = Json.read(server.call(SERVERS).body(), AutopilotState.class);
                putAutopilot(sink, health.healthy(), health.failureTolerance());
                readHealth(sink);
            }
        } catch (ApiException notTheLeader) {
            return;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void putAutopilot(Sink sink, boolean isHealthy, int failureTolerance) {
        sink.put("autopilot.healthy", isHealthy ? 1 : 0);
        sink.put("autopilot.failure_tolerance", failureTolerance);
    }

    /** Reports whether the cluster is healthy, and how many services are down, flapping, degraded or in maintenance. */
    private void readHealth(Sink sink) throws InterruptedException {
        HealthSummary summary = Json.read(server.call(SUMMARY).body(), HealthSummary.class);
        sink.put("health.healthy", summary.state() == State.HEALTHY ? 1 : 0);
        for (var state : List.of(State.DOWN, State.FLAPPING, State.DEGRADED, State.MAINTENANCE)) {
            sink.put(
                    "health.services",
                    summary.serviceStates().stream()
                            .filter(service -> service.state() == state)
                            .count(),
                    "state",
                    state.jsonValue());
        }
    }
}
