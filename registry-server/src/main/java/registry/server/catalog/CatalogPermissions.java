package registry.server.catalog;

import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import registry.api.CatalogDeregistration;
import registry.api.CatalogRegistration;
import registry.api.HealthCheck;
import registry.api.Node;
import registry.api.NodeService;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.Permission;
import registry.rpc.acl.Resource;
import registry.server.state.Keys;
import registry.server.state.State;

/**
 * The permission checks for catalog operations. Each check throws an exception of kind {@code
 * FORBIDDEN} if the caller lacks a permission. Source: Consul's ACL documentation
 */
public final class CatalogPermissions {
    private CatalogPermissions() {}

    /**
     * Authorizes a registration. It needs {@code node:write} for a new or changed node and for node
     * checks, and {@code service:write} for an instance and its checks, under both the current and
     * the new service name.
     */
    static void register(State state, Authorizer caller, CatalogRegistration r) {
        Node node = CatalogTable.node(state, r.node());
        // Without this case, re-registering an unchanged node would need no permission at all.
        boolean onlyNode = r.service() == null && r.checks().isEmpty();
        if (node == null || onlyNode || !r.skipNodeUpdate() && changes(node, r)) {
            putNode(state, caller, r.id(), r.node());
        }
        NodeService service = r.service();
        if (service != null) {
            putService(state, caller, r.node(), service);
        }
        for (HealthCheck check : r.checks()) {
            boolean ofService =
                    service != null
                            && Keys.fold(idOf(service)).equals(Keys.fold(check.serviceId()));
            String future = service == null || !ofService ? null : service.service();
            putCheck(state, caller, r.node(), check, future);
        }
    }

    private static boolean changes(Node known, CatalogRegistration r) {
        return !Keys.fold(known.id()).equals(Keys.fold(r.id()))
                || !known.address().equals(r.address())
                || !same(known.taggedAddresses(), r.taggedAddresses())
                || !same(known.meta(), r.nodeMeta());
    }

    private static boolean same(
            @Nullable Map<String, String> one, @Nullable Map<String, String> other) {
        return Objects.equals(one == null ? Map.of() : one, other == null ? Map.of() : other);
    }

    /**
     * Authorizes writing a node. If another node has the same ID, the write removes that node, so
     * it needs {@code node:write} on that node too.
     */
    public static void putNode(State state, Authorizer caller, String id, String name) {
        writeNode(state, caller, name);
        Node holder = id.isEmpty() ? null : CatalogTable.nodeById(state, id);
        if (holder != null) {
            caller.require(Permission.write(Resource.NODE, holder.node()), name);
        }
    }

    public static void putService(
            State state, Authorizer caller, String node, NodeService service) {
        writeService(state, caller, service.service());
        for (String destination : NodeService.proxyDestinations(service.kind(), service.proxy())) {
            writeService(state, caller, destination);
        }
        Instance known = CatalogTable.instance(state, node, idOf(service));
        if (known != null) {
            writeInstance(state, caller, known);
        }
    }

    public static String idOf(NodeService service) {
        return service.id().isEmpty() ? service.service() : service.id();
    }

    /**
     * Authorizes writing a check, and replacing any existing check with the same ID.
     *
     * @param newServiceName the name of the check's service if the same request registers that
     *     service, or else null
     */
    public static void putCheck(
            State state,
            Authorizer caller,
            String node,
            HealthCheck check,
            @Nullable String future) {
        if (future == null) {
            writeBound(state, caller, node, check.serviceId());
        } else {
            writeService(state, caller, future);
        }
        String id = check.checkId().isEmpty() ? check.name() : check.checkId();
        HealthCheck known = CatalogTable.check(state, node, id);
        if (known != null) {
            writeBound(state, caller, node, known.serviceId());
        }
    }

    /**
     * Requires write permission on the instance, or on the node if the service ID is empty or
     * unknown.
     */
    private static void writeBound(State state, Authorizer caller, String node, String serviceId) {
        Instance instance =
                serviceId.isEmpty() ? null : CatalogTable.instance(state, node, serviceId);
        if (instance == null) {
            writeNode(state, caller, node);
        } else {
            writeInstance(state, caller, instance);
        }
    }

    private static void writeInstance(State state, Authorizer caller, Instance instance) {
        NodeService service = instance.service();
        caller.require(Permission.write(Resource.SERVICE, service.service()), service.id());
        writeService(state, caller, service.service());
    }

    /**
     * Requires read permission on a node.
     *
     * @param requestedName the name or ID by which the request refers to the node, for the error
     *     message
     */
    public static void readNode(State state, Authorizer caller, String name, String asked) {
        caller.require(Permission.read(Resource.NODE, CatalogTable.spelled(state, name)), asked);
    }

    private static void writeNode(State state, Authorizer caller, String name) {
        caller.require(Permission.write(Resource.NODE, CatalogTable.spelled(state, name)), name);
    }

    /**
     * Requires write permission on every registered spelling of a service name, because names that
     * differ only in case are one service.
     */
    private static void writeService(State state, Authorizer caller, String name) {
        caller.require(Permission.write(Resource.SERVICE, name));
        for (Instance instance : CatalogTable.instancesOf(state, name)) {
            if (!instance.service().service().equals(name)) {
                caller.require(
                        Permission.write(Resource.SERVICE, instance.service().service()), name);
            }
        }
    }

    /**
     * Authorizes a deregistration. {@code node:write} is sufficient for everything on the node, so
     * that an agent can remove services whose tokens it does not have.
     */
    public static void deregister(State state, Authorizer caller, CatalogDeregistration target) {
        String serviceId = target.serviceId();
        if (serviceId.isEmpty() && !target.checkId().isEmpty()) {
            HealthCheck check = CatalogTable.check(state, target.node(), target.checkId());
            serviceId = check == null ? "" : check.serviceId();
        }
        Instance instance =
                serviceId.isEmpty() ? null : CatalogTable.instance(state, target.node(), serviceId);
        Permission ofNode =
                Permission.write(Resource.NODE, CatalogTable.spelled(state, target.node()));
        caller.requireEither(
                instance == null
                        ? ofNode
                        : Permission.write(Resource.SERVICE, instance.service().service()),
                ofNode,
                instance == null
                        ? target.node()
                        : target.serviceId().isEmpty() ? target.checkId() : serviceId);
    }
}
