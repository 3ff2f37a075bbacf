package registry.server.catalog;

import registry.api.HealthCheck;
import registry.server.state.Deterministic;

/**
 * A factory for serfHealth, the node check that reports whether an agent is alive. The check has the same name and
 * output texts as in Consul.
 */
@Deterministic
public final class SerfHealth {
    private SerfHealth() {}

    public static HealthCheck passing(String node) {
        return check(node, HealthCheck.PASSING, "Agent alive and reachable");
    }

    public static HealthCheck critical(String node) {
        return check(node, HealthCheck.CRITICAL, "Agent not live or unreachable");
    }

    private static HealthCheck check(String node, String status, String output) {
        return HealthCheck.of(check -> {
            check.node = node;
            check.checkId = HealthCheck.SERF_HEALTH;
            check.name = "Serf Health Status";
            check.status = status;
            check.output = output;
        });
    }
}
