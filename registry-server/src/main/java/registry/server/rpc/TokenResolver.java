package registry.server.rpc;

import registry.common.acl.Authorizer;
import registry.server.state.State;

/** A resolver of token secrets to permissions. */
@FunctionalInterface
public interface TokenResolver {
    /**
     * The index scope of tokens, policies and roles. Whenever the result of {@link #resolve} may have changed, the
     * index of this scope advances and the queries that watch it are woken. There are two exceptions:
     *
     * <ul>
     *   <li>When a token expires, the index does not advance until the leader has deleted the token.
     *   <li>The index does not track the node tokens that agents generate for themselves, because their permissions
     *       depend on gossip and the catalog.
     * </ul>
     */
    String SCOPE = "acl";

    /** The resolver for disabled ACLs, which allows everything. */
    TokenResolver OFF = (state, secret) -> Authorizer.ALLOW_ALL;

    /**
     * Returns the permissions of a token.
     *
     * @param secret the secret in the request, or empty for the anonymous token
     * @throws registry.api.ApiException of kind {@code FORBIDDEN} ({@code ACL not found}) for an unknown or expired
     *     secret, unless the default policy is {@code warn}
     */
    Authorizer resolve(State state, String secret);
}
