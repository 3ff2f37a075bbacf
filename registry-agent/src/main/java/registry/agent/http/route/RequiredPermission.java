package registry.agent.http.route;

import org.jspecify.annotations.Nullable;
import registry.common.acl.AccessLevel;
import registry.common.acl.Authorizer;
import registry.common.acl.Permission;
import registry.common.acl.Resource;

/**
 * The ACL permission that a route requires, and where it is enforced. The requirements follow Consul's ACL
 * documentation.
 */
public final class RequiredPermission {
    /** No permission is required. */
    public static final RequiredPermission NONE = new RequiredPermission(null, AccessLevel.DENY);

    /** The servers enforce the permission, using the token that is forwarded with the request. */
    public static final RequiredPermission SERVERS = new RequiredPermission(null, AccessLevel.DENY);

    /** The permission depends on the request, so the handler checks {@link ApiRequest#authorizer()}. */
    public static final RequiredPermission HANDLER = new RequiredPermission(null, AccessLevel.DENY);

    private final @Nullable Resource resource;
    private final AccessLevel access;

    private RequiredPermission(@Nullable Resource resource, AccessLevel access) {
        this.resource = resource;
        this.access = access;
    }

    /**
     * Requires read access to a resource. Some resource types, such as {@code agent} and {@code node}, have ACL rules
     * that match by name. Those rules are matched against this agent's node name.
     */
    public static RequiredPermission read(Resource resource) {
        return new RequiredPermission(resource, AccessLevel.READ);
    }

    /**
     * Requires write access to a resource. Some resource types, such as {@code agent} and {@code node}, have ACL rules
     * that match by name. Those rules are matched against this agent's node name.
     */
    public static RequiredPermission write(Resource resource) {
        return new RequiredPermission(resource, AccessLevel.WRITE);
    }

    /** Returns whether this agent must resolve the request's ACL token itself. */
    public boolean isLocal() {
        return this != NONE && this != SERVERS;
    }

    /**
     * Verifies that the request's token has this permission, which may block. Does nothing for {@code NONE} and
     * {@code SERVERS}. For {@code HANDLER}, only verifies that the token is valid.
     *
     * @param node the name of this agent's node
     * @throws registry.api.ApiException FORBIDDEN if the token is invalid or lacks the permission
     */
    public void check(ApiRequest request, String node) {
        if (!isLocal()) {
            return;
        }
        Authorizer caller = request.authorizer();
        if (resource != null) {
            caller.require(new Permission(resource, access, resource.isNamed() ? node : ""));
        }
    }
}
