package registry.agent.local;

import org.jspecify.annotations.Nullable;
import registry.agent.check.CheckDefinition;
import registry.agent.local.LocalState.Source;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.api.json.Json;
import registry.common.acl.Permission;
import registry.server.rpc.FieldLimits;

/**
 * Maintenance mode for the node or a service, implemented as a check that is always critical. The agent recognizes this
 * check by {@link Source#MAINTENANCE}, and readers of the catalog by its ID.
 */
final class MaintenanceMode {
    private MaintenanceMode() {}

    /**
     * Implements {@link LocalState#setMaintenance} as an edit for {@link LocalChecks#change}, which holds the lock of
     * the tables. Returns null if nothing has changed.
     */
    static @Nullable ChangeSet set(
            LocalTables tables,
            LocalMemory memory,
            Authority authority,
            String serviceId,
            boolean enable,
            String reason) {
        LocalService service = tables.serviceEntry(serviceId);
        if (service == null && !serviceId.isEmpty()) {
            throw ApiException.notFound("No service registered with ID \"" + serviceId + "\"");
        }
        Permission permission = tables.writePermission(serviceId);
        authority.require(permission, service == null ? permission.name() : serviceId);
        CheckDefinition check = definition(service == null ? "" : service.definition.id(), reason);
        LocalCheck existing = tables.checkEntry(check.id());
        if (!enable) {
            return existing == null ? null : tables.removeCheck(authority, check.id());
        }
        if (existing != null && existing.source == Source.MAINTENANCE) {
            return null;
        }
        Runnable admission = () -> {
            FieldLimits.check(ServiceMapper.healthCheck(check, "", null));
            memory.admitMaintenance(check);
        };
        return tables.putCheck(new Registrant(authority, Source.MAINTENANCE, admission), check);
    }

    /**
     * Returns the source of a check from the database. The check registration routes accept neither a maintenance ID
     * nor a check without a type, so only this class can have stored both.
     */
    static Source sourceOfStored(CheckDefinition check) {
        return check.type().isEmpty() && HealthCheck.isMaintenance(check.id()) ? Source.MAINTENANCE : Source.API;
    }

    private static CheckDefinition definition(String serviceId, String reason) {
        String target = serviceId.isEmpty() ? "Node" : "Service";
        String id =
                serviceId.isEmpty() ? HealthCheck.NODE_MAINTENANCE : HealthCheck.SERVICE_MAINTENANCE_PREFIX + serviceId;
        String notes = HealthCheck.maintenanceNotes(serviceId.isEmpty(), reason);
        return Json.of(
                CheckDefinition.class,
                json -> json.put("ID", id)
                        .put("Name", target + " Maintenance Mode")
                        .put("Notes", notes)
                        .put("ServiceID", serviceId)
                        .put("Status", HealthCheck.CRITICAL));
    }
}
