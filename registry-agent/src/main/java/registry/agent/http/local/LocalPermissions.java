package registry.agent.http.local;

import org.jspecify.annotations.Nullable;
import registry.agent.http.route.ApiRequest;
import registry.agent.local.LocalState;
import registry.api.HealthCheck;
import registry.rpc.acl.AccessLevel;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.Permission;
import registry.rpc.acl.Resource;

/**
 * The ACL enforcement for this agent's services and health checks. Access to a service's health
 * check requires permission on that service. Access to a node-level health check requires
 * permission on the node.
 *
 * @param node the name of this agent's node
 */
record LocalPermissions(LocalState local, String node) {
    boolean canRead(Authorizer caller, HealthCheck check) {
        return caller.allows(permissionFor(check, AccessLevel.READ));
    }

    /**
     * Requires read permission on a service.
     *
     * @param requestedAs the ID or name that the request used, for the error message
     */
    void requireServiceRead(ApiRequest request, String name, String requestedAs) {
        request.authorizer().require(Permission.read(Resource.SERVICE, name), requestedAs);
    }

    private Permission permissionFor(HealthCheck check, AccessLevel access) {
        return check.serviceId().isEmpty()
                ? new Permission(Resource.NODE, access, node)
                : new Permission(Resource.SERVICE, access, check.serviceName());
    }

    /** Requires write permission on a service. Does nothing if the service does not exist. */
    void requireServiceWrite(ApiRequest request, String id) {
        local.serviceName(id)
                .ifPresent(name ->
                        request.authorizer().require(Permission.write(Resource.SERVICE, name), id));
    }

    /**
     * Requires write permission on all checks that were defined with the given ID. Several services
     * may use the same check ID.
     */
    void requireCheckWrite(ApiRequest request, String id) {
        Authorizer caller = request.authorizer();
        local.checksNamed(id)
                .forEach(check -> caller.require(permissionFor(check, AccessLevel.WRITE), id));
    }

    /**
     * Requires write permission on the service or node that a new check will belong to. No
     * permission is required if the service does not exist.
     *
     * @param serviceId the ID of the service, or empty or null for a node-level check
     */
    void requireCheckOwnerWrite(ApiRequest request, @Nullable String serviceId) {
        if (serviceId == null || serviceId.isEmpty()) {
            request.authorizer().require(Permission.write(Resource.NODE, node));
        } else {
            requireServiceWrite(request, serviceId);
        }
    }
}
