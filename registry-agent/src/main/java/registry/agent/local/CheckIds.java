package registry.agent.local;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import registry.agent.check.CheckDefinition;
import registry.agent.config.AgentConfig.Definitions;
import registry.agent.config.ServiceDefinition;
import registry.api.ApiException;
import registry.api.HealthCheck;
import registry.server.state.Keys;

/** Helpers that assign check IDs and names. A definition that omits them gets the same defaults as in Consul 1.9.8. */
public final class CheckIds {
    private CheckIds() {}

    /**
     * Returns the embedded and then the standalone checks, with their IDs and names filled in. If a service or the node
     * has several checks with the same ID, only the last one is returned.
     */
    public static List<CheckDefinition> ofFiles(Definitions files) {
        List<CheckDefinition> all = new ArrayList<>();
        files.services().forEach(service -> all.addAll(ofService(service)));
        files.checks().forEach(check -> all.add(withDefaults(check)));
        Map<List<String>, CheckDefinition> distinct = new LinkedHashMap<>();
        for (CheckDefinition check : all) {
            distinct.put(List.of(LocalTables.group(check.serviceId()), Keys.fold(check.id())), check);
        }
        return List.copyOf(distinct.values());
    }

    /** Returns the checks of a service, with the service ID set and with defaults for missing check IDs and names. */
    static List<CheckDefinition> ofService(ServiceDefinition service) {
        List<CheckDefinition> named = new ArrayList<>();
        for (int index = 0; index < service.checks().size(); index++) {
            CheckDefinition check = service.checks().get(index);
            String name = "Service '" + service.name() + "' check";
            named.add(check.withIdentity(
                    service.checkId(index), check.name().isEmpty() ? name : check.name(), service.id()));
        }
        return named;
    }

    /**
     * Returns a copy of a standalone check with its ID and name filled in. A missing ID defaults to the name, and a
     * missing name defaults to the ID.
     */
    static CheckDefinition withDefaults(CheckDefinition check) {
        String id = check.id().isEmpty() ? check.name() : check.id();
        return check.withIdentity(id, check.name().isEmpty() ? id : check.name(), check.serviceId());
    }

    /**
     * Returns the ID to use for a check whose original ID is already used by another service or by the node. The result
     * is {@code CHECK_ID@SERVICE_ID}, or {@code CHECK_ID@node} for a node-level check.
     */
    static String qualifiedId(CheckDefinition check) {
        return check.id() + ownerSuffix(check);
    }

    /** Returns the ID from the original definition, without the suffix that {@link #qualifiedId} adds. */
    static String originalId(CheckDefinition check) {
        String suffix = ownerSuffix(check);
        return check.id().endsWith(suffix)
                ? check.id().substring(0, check.id().length() - suffix.length())
                : check.id();
    }

    /**
     * Rejects an ID that only the leader or maintenance mode may use.
     *
     * @throws ApiException BAD_REQUEST if the ID is reserved
     */
    static void requireUnreserved(String id) {
        if (HealthCheck.isBuiltInNodeCheck(id) || HealthCheck.isMaintenance(Keys.fold(id))) {
            throw ApiException.badRequest(
                    "Invalid check: Check ID \"%s\" is reserved for built-in checks: use another ID", id);
        }
    }

    private static String ownerSuffix(CheckDefinition check) {
        return "@" + (check.serviceId().isEmpty() ? "node" : check.serviceId());
    }
}
