package registry.server.rpc;

import registry.rpc.acl.Authorizer;
import registry.server.state.State;

/** Finds what the holder of a secret may do. */
@FunctionalInterface
public interface TokenResolver {
    /**
     * The scope of tokens, policies and roles: its index moves and its watchers wake whenever the
     * result of {@link #resolve} may have changed, but for secrets that agents have made for their
     * nodes.
     */
    String SCOPE = "acl";

    /** While access control is off. */
    TokenResolver OFF = (state, secret) -> Authorizer.ALLOW_ALL;

    /**
     * @param secret of the request; empty for the anonymous token
     * @throws registry.api.ApiException FORBIDDEN {@code ACL not found} for an unknown or expired
     *     secret
     */
    Authorizer resolve(State state, String secret);
}
