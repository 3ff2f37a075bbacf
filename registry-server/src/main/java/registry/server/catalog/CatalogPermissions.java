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
 * The rights that changes of the catalogue need. Each method throws FORBIDDEN when the caller lacks
 * one. Source: Consul's ACL documentation
 */
public final class CatalogPermissions {
    private CatalogPermissions() {}

    /**
     * The node's right for a node that is new or changes, and for checks of the node; the services'
     * right for the instance and its checks, under their present and their future name.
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

    /** A node that has the id under another name is removed, so that takes its right too. */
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
     * @param future the name of the check's service, when that is registered by the same request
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

    /** The right of an instance, or of the node itself when the id is empty or unknown. */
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
     * @param asked how the request names the node
     */
    public static void readNode(State state, Authorizer caller, String name, String asked) {
        caller.require(Permission.read(Resource.NODE, CatalogTable.spelled(state, name)), asked);
    }

    private static void writeNode(State state, Authorizer caller, String name) {
        caller.require(Permission.write(Resource.NODE, CatalogTable.spelled(state, name)), name);
    }

    /** Instances whose names differ only in case are one service, which needs the right of each. */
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
     * The node's right suffices for all that is on it; an agent removes what it has no token of.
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
