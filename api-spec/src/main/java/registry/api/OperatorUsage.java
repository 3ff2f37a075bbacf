package registry.api;

import java.util.Map;

/**
 * The response of {@code GET /v1/operator/usage}.
 *
 * @param usage the size of the catalog, by datacenter
 */
public record OperatorUsage(Map<String, Counts> usage, long index, long lastContact, boolean knownLeader) {
    /** The size of one datacenter's catalog. The built-in {@code consul} service is not billable. */
    public record Counts(
            int nodes,
            int services,
            int serviceInstances,
            Map<String, Integer> connectServiceInstances,
            int billableServiceInstances) {}
}
