package registry.server.rpc;

import registry.common.acl.Authorizer;
import registry.rpc.ServerRequest;
import registry.server.state.State;

/** Access control for reads. */
public interface AclFilter {
    /**
     * Authenticates the caller and runs the route's ACL check.
     *
     * @throws registry.api.ApiException of kind {@code FORBIDDEN} if the token is unknown or lacks a required
     *     permission
     */
    Authorizer caller(State state, ServerRequest request);

    /**
     * Returns a view of the state that contains only the rows that the caller may see.
     *
     * @param onRow called for each row that the read examines in a filtered table. No table is filtered if the caller
     *     has all permissions.
     */
    State visible(State state, Authorizer caller, ServerRequest request, Runnable onRow);

    /**
     * Returns whether the response should report that ACLs filtered its results.
     *
     * @param hidden whether any row was hidden
     */
    boolean isFiltered(Authorizer caller, ServerRequest request, boolean hidden);
}
