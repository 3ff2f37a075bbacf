package registry.agent.http.route;

import org.jspecify.annotations.Nullable;
import registry.server.acl.policy.Access;
import registry.server.acl.policy.Authorizer;
import registry.server.acl.policy.Resource;
import registry.server.acl.policy.Right;

/**
 * What a route needs of the token of a request, and who checks it. Source: Consul's ACL
 * documentation
 */
public final class Need {
    /** Nothing: the answer is the same for everybody. */
    public static final Need NOTHING = new Need(null, Access.DENY);

    /** The servers check the token, which the handler's requests carry. */
    public static final Need SERVERS = new Need(null, Access.DENY);

    /** The right depends on the request: the handler checks {@link Request#rights()}. */
    public static final Need HANDLER = new Need(null, Access.DENY);

    private final @Nullable Resource resource;
    private final Access access;

    private Need(@Nullable Resource resource, Access access) {
        this.resource = resource;
        this.access = access;
    }

    /** To read this agent's node, or a resource without names. */
    public static Need read(Resource resource) {
        return new Need(resource, Access.READ);
    }

    /** To change this agent's node, or a resource without names. */
    public static Need write(Resource resource) {
        return new Need(resource, Access.WRITE);
    }

    /** Whether this agent has to know the rights of the token. */
    public boolean isLocal() {
        return this != NOTHING && this != SERVERS;
    }

    /**
     * @param node the name of this agent's node
     * @throws registry.api.ApiException FORBIDDEN when the request's token lacks the right
     */
    public void check(Request request, String node) {
        if (!isLocal()) {
            return;
        }
        Authorizer caller = request.rights();
        if (resource != null) {
            caller.require(new Right(resource, access, resource.isNamed() ? node : ""));
        }
    }
}
