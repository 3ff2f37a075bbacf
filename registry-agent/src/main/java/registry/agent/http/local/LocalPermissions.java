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
 * The rights that this agent's services and checks need. A check needs those of its service, or
 * else of the node.
 *
 * @param node the name of this agent's node
 */
record LocalPermissions(LocalState local, String node) {
    boolean sees(Authorizer caller, HealthCheck check) {
        return caller.allows(right(check, AccessLevel.READ));
    }

    /**
     * @param asked how the request names the service
     */
    void readService(ApiRequest request, String name, String asked) {
        request.rights().require(Permission.read(Resource.SERVICE, name), asked);
    }

    private Permission right(HealthCheck check, AccessLevel access) {
        return check.serviceId().isEmpty()
                ? new Permission(Resource.NODE, access, node)
                : new Permission(Resource.SERVICE, access, check.serviceName());
    }

    /** Of a service that exists; an unknown one needs no right. */
    void writeService(ApiRequest request, String id) {
        local.serviceName(id)
                .ifPresent(name ->
                        request.rights().require(Permission.write(Resource.SERVICE, name), id));
    }

    /** Of a check that exists; an unknown one needs no right. */
    void writeCheck(ApiRequest request, String id) {
        Authorizer caller = request.rights();
        local.checksNamed(id).forEach(check -> caller.require(right(check, AccessLevel.WRITE), id));
    }

    /**
     * Of a check that is to be bound to a service.
     *
     * @param serviceId empty or null for a check of the node
     */
    void writeCheckOf(ApiRequest request, @Nullable String serviceId) {
        if (serviceId == null || serviceId.isEmpty()) {
            request.rights().require(Permission.write(Resource.NODE, node));
        } else {
            writeService(request, serviceId);
        }
    }
}
