package registry.agent.local;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import registry.agent.config.ServiceDefinition;
import registry.agent.local.LocalState.Source;
import registry.common.util.Sha256;

/**
 * The services and checks from configuration files that the agent is running. A restart compares the files with this
 * outline, as a reload compares them with the tables. Definitions can contain secrets, so the outline has only their
 * digests. The component names are part of the storage format.
 *
 * @param services the services by lowercase ID
 */
record FileOutline(Map<String, Service> services, List<Check> checks) {
    static final FileOutline EMPTY = new FileOutline(Map.of(), List.of());

    /** The fields of a service that {@link LocalService#isTakeover} compares. */
    record Service(String name, String tokenDigest) {
        static Service of(ServiceDefinition service) {
            return new Service(service.name(), Sha256.hex(service.token().getBytes(UTF_8), 8));
        }
    }

    /** A check with its assigned ID and its {@link LocalCheck#digest}. */
    record Check(String id, String serviceId, String digest) {}

    /** Returns the outline of the tables, whose lock the caller holds. */
    static FileOutline of(LocalTables tables) {
        Map<String, Service> services = new TreeMap<>();
        for (LocalService service : tables.allServices()) {
            if (service.source == Source.FILE) {
                services.put(service.group(), Service.of(service.definition));
            }
        }
        return new FileOutline(
                services,
                tables.allChecks().stream()
                        .filter(check -> check.source == Source.FILE)
                        .map(check -> new Check(check.id(), check.definition.serviceId(), check.digest()))
                        .toList());
    }

    /** Applies {@link LocalService#isTakeover} to a service and its outline, if it has one. */
    boolean isTakeover(ServiceDefinition replacement) {
        Service old = services.get(LocalTables.group(replacement.id()));
        return old != null
                && !old.name().equals(replacement.name())
                && !old.tokenDigest().equals(Service.of(replacement).tokenDigest());
    }
}
