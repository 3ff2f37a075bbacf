package registry.server.rpc;

import registry.rpc.ServerRequest;
import registry.rpc.acl.Authorizer;
import registry.server.state.State;

/** Access control for reads. */
public interface AclFilter {
    /**
     * Who asks.
     *
     * @throws registry.api.ApiException FORBIDDEN for an unknown token, or one that lacks a right
     *     that the read needs
     */
    Authorizer caller(State state, ServerRequest request);

    /**
     * Returns the rows that the response may contain.
     *
     * @param onRow called for each row that a caller with restricted permissions examines
     */
    State visible(State state, Authorizer caller, ServerRequest request, Runnable onRow);

    /**
     * Whether the caller is told that rows were left out.
     *
     * @param hidden whether there were any
     */
    boolean isFiltered(Authorizer caller, ServerRequest request, boolean hidden);
}
