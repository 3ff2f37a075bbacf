package registry.agent.http.route;

import org.jspecify.annotations.Nullable;
import registry.rpc.acl.AccessLevel;
import registry.rpc.acl.Authorizer;
import registry.rpc.acl.Permission;
import registry.rpc.acl.Resource;

/**
 * What a route needs of the token of a request, and who checks it. Source: Consul's ACL
 * documentation
 */
public final class RequiredPermission {
    /** Nothing: the answer is the same for everybody. */
    public static final RequiredPermission NOTHING = new RequiredPermission(null, AccessLevel.DENY);

    /** The servers check the token, which the handler's requests carry. */
    public static final RequiredPermission SERVERS = new RequiredPermission(null, AccessLevel.DENY);

    /** The right depends on the request: the handler checks {@link ApiRequest#rights()}. */
    public static final RequiredPermission HANDLER = new RequiredPermission(null, AccessLevel.DENY);

    private final @Nullable Resource resource;
    private final AccessLevel access;

    private RequiredPermission(@Nullable Resource resource, AccessLevel access) {
        this.resource = resource;
        this.access = access;
    }

    /** To read this agent's node, or a resource without names. */
    public static RequiredPermission read(Resource resource) {
        return new RequiredPermission(resource, AccessLevel.READ);
    }

    /** To change this agent's node, or a resource without names. */
    public static RequiredPermission write(Resource resource) {
        return new RequiredPermission(resource, AccessLevel.WRITE);
    }

    /** Whether this agent has to know the rights of the token. */
    public boolean isLocal() {
        return this != NOTHING && this != SERVERS;
    }

    /**
     * @param node the name of this agent's node
     * @throws registry.api.ApiException FORBIDDEN when the request's token lacks the right
     */
    public void check(ApiRequest request, String node) {
        if (!isLocal()) {
            return;
        }
        Authorizer caller = request.rights();
        if (resource != null) {
            caller.require(new Permission(resource, access, resource.isNamed() ? node : ""));
        }
    }
}
