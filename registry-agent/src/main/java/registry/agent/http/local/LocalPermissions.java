package registry.agent.http.local;

import org.jspecify.annotations.Nullable;
import registry.agent.http.route.Request;
import registry.agent.local.LocalState;
import registry.api.HealthCheck;
import registry.server.acl.policy.Access;
import registry.server.acl.policy.Authorizer;
import registry.server.acl.policy.Resource;
import registry.server.acl.policy.Right;

/**
 * The rights that this agent's services and checks need. A check needs those of its service, or
 * else of the node.
 *
 * @param node the name of this agent's node
 */
record LocalPermissions(LocalState local, String node) {
    boolean sees(Authorizer caller, HealthCheck check) {
        return caller.allows(right(check, Access.READ));
    }

    /**
     * @param asked how the request names the service
     */
    void readService(Request request, String name, String asked) {
        request.rights().require(Right.read(Resource.SERVICE, name), asked);
    }

    private Right right(HealthCheck check, Access access) {
        return check.serviceId().isEmpty()
                ? new Right(Resource.NODE, access, node)
                : new Right(Resource.SERVICE, access, check.serviceName());
    }

    /** Of a service that exists; an unknown one needs no right. */
    void writeService(Request request, String id) {
        local.serviceName(id)
                .ifPresent(
                        name -> request.rights().require(Right.write(Resource.SERVICE, name), id));
    }

    /** Of a check that exists; an unknown one needs no right. */
    void writeCheck(Request request, String id) {
        Authorizer caller = request.rights();
        local.checksNamed(id).forEach(check -> caller.require(right(check, Access.WRITE), id));
    }

    /**
     * Of a check that is to be bound to a service.
     *
     * @param serviceId empty or null for a check of the node
     */
    void writeCheckOf(Request request, @Nullable String serviceId) {
        if (serviceId == null || serviceId.isEmpty()) {
            request.rights().require(Right.write(Resource.NODE, node));
        } else {
            writeService(request, serviceId);
        }
    }
}
