package registry.server.catalog;

import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * The permission checks for catalog operations. Each check throws an exception of kind {@code FORBIDDEN} if the caller
 * lacks a permission. The required permissions follow Consul's ACL documentation.
 */
public final class CatalogPermissions {
    private static final String SERVICE_CONSUL = "consul";

    private CatalogPermissions() {}

    /**
     * Authorizes a registration.
     *
     * <p>The caller needs {@code node:write} to create or change the node, to write a node check, or to send a
     * registration that has no service or checks. The caller needs {@code service:write} to write a service instance or
     * its checks. If the instance is renamed, that permission is required for both the old and the new service name. A
     * proxy also requires it for its destination services.
     */
    public static void register(State state, Authorizer caller, CatalogRegistration registration) {
        Node node = CatalogTable.node(state, registration.node());
        // A registration with no service and no checks always requires node:write. Otherwise, any
        // caller could re-register an unchanged node without any permission.
        boolean onlyNode =
                registration.service() == null && registration.checks().isEmpty();
        if (node == null || onlyNode || (!registration.skipNodeUpdate() && changesNode(node, registration))) {
            putNode(state, caller, registration.id(), registration.node());
        }
        NodeService service = registration.service();
        if (service != null) {
            putService(state, caller, registration.node(), service);
        }
        for (HealthCheck check : registration.checks()) {
            boolean belongsToService =
                    service != null && Keys.fold(idOf(service)).equals(Keys.fold(check.serviceId()));
            String newServiceName = service == null || !belongsToService ? null : service.service();
            putCheck(state, caller, registration.node(), check, newServiceName);
        }
    }

    private static boolean changesNode(Node existing, CatalogRegistration registration) {
        return !Keys.fold(existing.id()).equals(Keys.fold(registration.id()))
                || !existing.node().equals(registration.node())
                || (!registration.datacenter().isEmpty()
                        && !registration.datacenter().equals(existing.datacenter()))
                || !Objects.equals(existing.locality(), registration.locality())
                || !existing.address().equals(registration.address())
                || !same(existing.taggedAddresses(), registration.taggedAddresses())
                || !same(existing.meta(), registration.nodeMeta());
    }

    private static boolean same(@Nullable Map<String, String> one, @Nullable Map<String, String> other) {
        return Objects.equals(one == null ? Map.of() : one, other == null ? Map.of() : other);
    }

    /**
     * Authorizes writing a node. If another node has the same ID, the write removes the other node, so the caller needs
     * {@code node:write} on both.
     */
    public static void putNode(State state, Authorizer caller, String id, String name) {
        requireNodeWrite(state, caller, name);
        Node sameId = id.isEmpty() ? null : CatalogTable.nodeById(state, id);
        if (sameId != null) {
            caller.require(Permission.write(Resource.NODE, sameId.node()), name);
        }
    }

    public static void putService(State state, Authorizer caller, String node, NodeService service) {
        requireServiceWrite(state, caller, service.service());
        for (String destination : NodeService.proxyDestinations(service.kind(), service.proxy())) {
            requireServiceWrite(state, caller, destination);
        }
        if (Keys.fold(idOf(service)).equals(SERVICE_CONSUL)) {
            // This ID belongs to the instance that the leader adds for a server.
            caller.require(Permission.write(Resource.SERVICE, SERVICE_CONSUL));
        }
        Instance existing = CatalogTable.instance(state, node, idOf(service));
        if (existing != null) {
            requireInstanceWrite(state, caller, existing);
        }
    }

    public static String idOf(NodeService service) {
        return service.id().isEmpty() ? service.service() : service.id();
    }

    public static String idOf(HealthCheck check) {
        return check.checkId().isEmpty() ? check.name() : check.checkId();
    }

    /**
     * Authorizes writing a check. If the check replaces one with the same ID, the caller must also be allowed to write
     * the existing check. The IDs of the node's built-in checks always require {@code node:write}.
     *
     * @param newServiceName the name of the check's service if the same request also registers that service, and
     *     otherwise null
     */
    public static void putCheck(
            State state, Authorizer caller, String node, HealthCheck check, @Nullable String newServiceName) {
        if (newServiceName == null) {
            requireOwnerWrite(state, caller, node, check.serviceId());
        } else {
            requireServiceWrite(state, caller, newServiceName);
        }
        String id = idOf(check);
        if (HealthCheck.isBuiltInNodeCheck(id)) {
            requireNodeWrite(state, caller, node);
        }
        HealthCheck existing = CatalogTable.check(state, node, id);
        if (existing != null) {
            requireOwnerWrite(state, caller, node, existing.serviceId());
        }
    }

    /**
     * Requires write permission on the owner of a check. The owner is the service instance with the given ID. If the ID
     * is empty or no such instance exists, the owner is the node.
     */
    private static void requireOwnerWrite(State state, Authorizer caller, String node, String serviceId) {
        Instance instance = serviceId.isEmpty() ? null : CatalogTable.instance(state, node, serviceId);
        if (instance == null) {
            requireNodeWrite(state, caller, node);
        } else {
            requireInstanceWrite(state, caller, instance);
        }
    }

    private static void requireInstanceWrite(State state, Authorizer caller, Instance instance) {
        NodeService service = instance.service();
        caller.require(Permission.write(Resource.SERVICE, service.service()), service.id());
        requireServiceWrite(state, caller, service.service());
    }

    /**
     * Requires read permission on a node.
     *
     * @param requestedName the name or ID by which the request refers to the node, for the error message
     */
    public static void readNode(State state, Authorizer caller, String name, String requestedName) {
        caller.require(Permission.read(Resource.NODE, CatalogTable.storedNodeName(state, name)), requestedName);
    }

    private static void requireNodeWrite(State state, Authorizer caller, String name) {
        caller.require(Permission.write(Resource.NODE, CatalogTable.storedNodeName(state, name)), name);
    }

    /**
     * Requires write permission on the given service name and on every registered name that differs from it only in
     * case. These names all refer to the same service.
     */
    private static void requireServiceWrite(State state, Authorizer caller, String name) {
        caller.require(Permission.write(Resource.SERVICE, name));
        for (Instance instance : CatalogTable.instancesOf(state, name)) {
            if (!instance.service().service().equals(name)) {
                caller.require(
                        Permission.write(Resource.SERVICE, instance.service().service()), name);
            }
        }
    }

    /**
     * Authorizes a deregistration. {@code node:write} is sufficient for everything on the node, so an agent can remove
     * a service without having the service's token.
     */
    public static void deregister(State state, Authorizer caller, CatalogDeregistration target) {
        String serviceId = target.serviceId();
        if (serviceId.isEmpty() && !target.checkId().isEmpty()) {
            HealthCheck check = CatalogTable.check(state, target.node(), target.checkId());
            serviceId = check == null ? "" : check.serviceId();
        }
        Instance instance = serviceId.isEmpty() ? null : CatalogTable.instance(state, target.node(), serviceId);
        Permission nodeWrite = Permission.write(Resource.NODE, CatalogTable.storedNodeName(state, target.node()));
        caller.requireEither(
                instance == null
                        ? nodeWrite
                        : Permission.write(Resource.SERVICE, instance.service().service()),
                nodeWrite,
                instance == null ? target.node() : target.serviceId().isEmpty() ? target.checkId() : serviceId);
    }
}
