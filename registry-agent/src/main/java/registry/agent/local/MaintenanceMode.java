package registry.agent.local;

import java.util.Locale;
import registry.agent.check.CheckDefinition;
import registry.api.AgentService;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.json.Json;

/**
 * Maintenance mode for the node or a service, implemented as a check that is always critical.
 * Enabling maintenance a second time has no effect and keeps the original reason.
 */
public record MaintenanceMode(LocalState local) {
    private static final String NO_REASON =
            "Maintenance mode is enabled for this %s, but no reason was provided. This is a default message.";

    /**
     * Enables or disables node maintenance. An empty reason is replaced by Consul's default
     * message.
     */
    public void setForNode(boolean enable, String reason) {
        set(enable, HealthCheck.NODE_MAINTENANCE, "Node", reason, "");
    }

    /**
     * Enables or disables maintenance for a service.
     *
     * @throws ApiException NOT_FOUND if the service does not exist
     */
    public void setForService(String serviceId, boolean enable, String reason) {
        String id =
                local.service(serviceId)
                        .map(AgentService::id)
                        .orElseThrow(() ->
                                ApiException.notFound(
                                        "No service registered with ID \"" + serviceId + "\""));
        set(enable, HealthCheck.SERVICE_MAINTENANCE_PREFIX + id, "Service", reason, id);
    }

    private void set(
            boolean enable, String checkId, String targetType, String reason, String serviceId) {
        boolean enabled = local.hasCheck(checkId);
        if (enable && !enabled) {
            String notes =
                    reason.isEmpty()
                            ? NO_REASON.formatted(targetType.toLowerCase(Locale.ROOT))
                            : reason;
            CheckDefinition maintenance =
                    Json.of(
                            CheckDefinition.class,
                            json ->
                                    json.put("ID", checkId)
                                            .put("Name", targetType + " Maintenance Mode")
                                            .put("Notes", notes)
                                            .put("ServiceID", serviceId)
                                            .put("Status", HealthCheck.CRITICAL));
            local.addCheck(maintenance);
        } else if (!enable && enabled) {
            local.removeCheck(checkId);
        }
    }
}
