package registry.server.rpc;

import registry.rpc.acl.Authorizer;
import registry.server.state.State;

/** A resolver of token secrets to permissions. */
@FunctionalInterface
public interface TokenResolver {
    /**
     * The index scope of tokens, policies and roles. Its index advances and its watchers wake
     * whenever the result of {@link #resolve} may have changed. There are two exceptions. When a
     * token expires, the index advances only once the leader has deleted the token. The guarantee
     * also does not cover the node tokens that agents generate for themselves.
     */
    String SCOPE = "acl";

    /** The resolver for disabled ACLs, which allows everything. */
    TokenResolver OFF = (state, secret) -> Authorizer.ALLOW_ALL;

    /**
     * Returns the permissions of a token.
     *
     * @param secret the secret in the request, or empty for the anonymous token
     * @throws registry.api.ApiException of kind {@code FORBIDDEN} ({@code ACL not found}) for an
     *     unknown or expired secret
     */
    Authorizer resolve(State state, String secret);
}
